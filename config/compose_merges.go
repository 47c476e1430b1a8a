package config

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/config/internal/yamltree"
)

// YAML's << doesn't combine values: a mapping's own key replaces the merged one. This file finds the access controls that a
// route loses that way.

// guardKeys are the keys of a route that hold access controls. A key comes before the keys within it.
var guardKeys = [][]string{
	{"auth"}, {"auth", "require"}, {"auth", "scopes"}, {"auth", "unknown_customer"}, {"auth", "default_plan"},
	{"auth", "jwt", "claims"}, {"auth", "jwt", "issuers"}, {"allow"}, {"deny"}, {"match", "listeners"},
}

// noteReplacedGuards warns of the first access control that route i merges and then lacks. written is the route as the file
// has it, and result has its shared settings too.
func (c *composer) noteReplacedGuards(i int, written, result *yaml.Node, defined map[string]sharedSettings) {
	if !hasMerge(written) {
		return
	}
	warn := func(lost, cause, remedy string) {
		name := "without a name" // That is reported as a fault.
		if n := valueAt(written, "name"); n != nil {
			name = n.Value
		}
		c.warnings[fmt.Sprintf("routes[%d]", i)] = fmt.Sprintf("the route %s loses the %s, because another `%s` replaces the one "+
			"that << merges: %s, or merge an anchor without it if that is intended", name, lost, cause, remedy)
	}
	replaced := c.replacedUses(i, written)
	for _, key := range guardKeys {
		path := strings.Join(key, ".")
		own := valueBelow(result, key)
		for _, name := range replaced {
			shared := valueBelow(defined[name].node, key)
			if shared != nil && !keepsGuard(own, shared, path) && valueBelow(written, key) == nil {
				warn(path+" of the shared setting "+name, useKey, "add "+name+" to the route's `use`")
				return
			}
		}
		for _, merged := range allValuesBelow(written, key, 0) {
			if own == nil && len(itemsOf(merged)) > 0 {
				warn(path+" on line "+c.faults.line(merged.Line), key[0], "repeat the value in the route")
				return
			}
		}
	}
}

// replacedUses returns the shared settings that route i merges with <<, but doesn't use.
func (c *composer) replacedUses(i int, route *yaml.Node) (names []string) {
	for _, use := range allValuesBelow(route, []string{useKey}, 0) {
		for _, n := range itemsOf(use) {
			name, _ := (&decoder{env: c.env}).resolve(yamltree.Follow(n).Value, false, &field{}) // A name that is invalid has no settings.
			if !slices.ContainsFunc(c.shared[i], func(u SharedUse) bool { return u.Name == name }) {
				names = append(names, name)
			}
		}
	}
	return names
}

// keepsGuard reports whether a route's value at path restricts clients as much as a shared one does. own may be nil.
func keepsGuard(own, shared *yaml.Node, path string) bool {
	if own == nil || own.Kind == yaml.MappingNode {
		return own != nil
	}
	some, all := itemsOf(own), itemsOf(shared)
	if slices.Contains(joinedLists, path) { // In these lists, each item is a restriction. In the others, each admits more.
		some, all = all, some
	}
	return !slices.ContainsFunc(some, func(a *yaml.Node) bool {
		return !slices.ContainsFunc(all, func(b *yaml.Node) bool { return sameValue(a, b) })
	})
}

// itemsOf returns the items of a list, or any other value but null as a list of one.
func itemsOf(n *yaml.Node) []*yaml.Node {
	if n.Kind == yaml.SequenceNode || yamltree.IsNull(n) {
		return n.Content
	}
	return []*yaml.Node{n}
}

// hasMerge reports whether a mapping, or a mapping within it, has the key <<.
func hasMerge(m *yaml.Node) bool {
	m = yamltree.Follow(m)
	if m == nil || m.Kind != yaml.MappingNode {
		return false
	}
	return slices.ContainsFunc(m.Content, func(n *yaml.Node) bool { return yamltree.IsMerge(n) || hasMerge(n) })
}

// valueBelow is valueAt for nested keys. m may be nil.
func valueBelow(m *yaml.Node, keys []string) *yaml.Node {
	for _, key := range keys {
		m = valueAt(m, key)
	}
	return m
}

// allValuesBelow is valueBelow, but also returns the merged values that others replace.
func allValuesBelow(m *yaml.Node, keys []string, depth int) (all []*yaml.Node) {
	m = yamltree.Follow(m)
	if m != nil && len(keys) == 0 {
		return []*yaml.Node{m}
	}
	if m == nil || m.Kind != yaml.MappingNode || depth > yamltree.MaxMerge {
		return nil
	}
	for i := 0; i+1 < len(m.Content); i += 2 {
		if key := yamltree.Follow(m.Content[i]); yamltree.IsMerge(key) {
			for _, from := range yamltree.MergeSources(m.Content[i+1]) {
				all = append(all, allValuesBelow(from, keys, depth+1)...)
			}
		} else if key.Value == keys[0] {
			all = append(all, allValuesBelow(m.Content[i+1], keys[1:], depth)...)
		}
	}
	return all
}
