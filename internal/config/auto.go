package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// This file tells a default from the same value in a file. A value that an operator has written is a strict bound. A default is
// only a guess, so it gives way where it would refuse a request without need. Package resolved turns that into behavior.
//
// A key with the tag auto accepts the word auto, which equals omitting it. The tag has one of two values:
//   - listed: the field's value doesn't say what applies, so package resolved must describe the key.
//   - plain: the field's value says it all, because it is nil or has been filled in.

const (
	autoWord   = "auto"
	autoListed = "listed"
)

// IsDefault reports whether a key such as limits.connections_per_ip is omitted or auto.
// It is false for keys whose default equals a written value in every way.
func (l *Listener) IsDefault(key string) bool { return l.defaulted&listenerAutoKeys.bit(key) != 0 }

// IsDefault is [Listener.IsDefault] for a key such as connections.dial_timeout.
func (p *Pool) IsDefault(key string) bool { return p.defaulted&poolAutoKeys.bit(key) != 0 }

// IsDefault is [Listener.IsDefault] for a key such as timeout or hold.
func (r *Route) IsDefault(key string) bool { return r.defaulted&routeAutoKeys.bit(key) != 0 }

var (
	listenerAutoKeys = autoKeysIn(reflect.TypeFor[Listener](), "")
	poolAutoKeys     = autoKeysIn(reflect.TypeFor[Pool](), "")
	routeAutoKeys    = autoKeysIn(reflect.TypeFor[Route](), "")
)

// keyList has up to 32 keys.
type keyList []string

// keySet has a bit for each key of a keyList.
type keySet uint32

func autoKeysIn(t reflect.Type, path string) (keys keyList) {
	for _, f := range layoutOf(t).fields {
		if f.auto == autoListed {
			keys = append(keys, under(path, f.key))
		}
		if isKeys(f.typ) {
			keys = append(keys, autoKeysIn(f.typ, under(path, f.key))...)
		}
	}
	return keys
}

// bit returns the set with only that key, or the empty set for an unknown key.
func (l keyList) bit(key string) keySet {
	if i := slices.Index(l, key); i >= 0 {
		return 1 << i
	}
	return 0
}

func (k *checker) noteDefaults() {
	for i := range k.c.Listeners {
		k.c.Listeners[i].defaulted = k.omitted(fmt.Sprintf("listeners[%d].", i), listenerAutoKeys)
	}
	for i := range k.c.Pools {
		k.c.Pools[i].defaulted = k.omitted(fmt.Sprintf("pools[%d].", i), poolAutoKeys)
	}
	for i := range k.c.Routes {
		k.c.Routes[i].defaulted = k.omitted(fmt.Sprintf("routes[%d].", i), routeAutoKeys)
	}
}

// omitted returns the keys below prefix that the file doesn't set.
func (k *checker) omitted(prefix string, keys keyList) (s keySet) {
	for i, key := range keys {
		if !k.given(prefix + key) {
			s |= 1 << i
		}
	}
	return s
}

// valueOrAuto decodes a key that accepts auto. A section is also auto if it has keys, and all of them are auto.
func (d *decoder) valueOrAuto(n *yaml.Node, v reflect.Value, f *field) {
	n = yamltree.Follow(n)
	if n.Kind == yaml.ScalarNode && d.isAuto(n.Value, f) {
		d.value(n, reflect.ValueOf(new(string)).Elem(), &field{key: f.key}) // This records the variables in it.
	} else {
		d.value(n, v, f)
		if n.Kind != yaml.MappingNode || !d.hasOnlyAuto(n, reflect.Indirect(v).Type()) {
			return
		}
	}
	if v.Kind() == reflect.Pointer {
		v.SetZero()
	}
	if d.auto == nil {
		d.auto = map[string]bool{}
	}
	d.auto[d.where()] = true
}

func (d *decoder) isAuto(text string, f *field) bool {
	if !d.verbatim {
		text, _ = d.resolve(text, false, f) // Decoding the value reports the problem.
	}
	return f.auto != "" && text == autoWord
}

// hasOnlyAuto reports whether a mapping that was just decoded into a t has an auto key, and no other value.
func (d *decoder) hasOnlyAuto(n *yaml.Node, t reflect.Type) (hasAuto bool) {
	if !isKeys(t) {
		return false
	}
	for _, key := range layoutOf(t).keys {
		if d.auto[under(d.where(), key)] {
			hasAuto = true
		} else if _, given := yamltree.Locate(n, key); given {
			return false
		}
	}
	return hasAuto
}

// withOverrides returns the tree with the values of flags and variables in it.
func (p *parser) withOverrides(overrides map[string]override) *yaml.Node {
	root := p.root
	d := &decoder{env: p.env}
	for _, key := range slices.Sorted(maps.Keys(overrides)) {
		text := overrides[key].text
		n, given := yamltree.Locate(root, key)
		if !given && d.isAuto(text, overridable[key]) {
			continue // Adding the key would enable its section.
		}
		steps := yamltree.Steps(key)
		if isInAutoSection := !given && d.isAuto(n.Value, overridable[key]); isInAutoSection {
			root = yamltree.WithNull(root, steps[:len(steps)-1])
		}
		root = yamltree.WithValue(root, steps, text)
	}
	return root
}

// givenOver returns the given keys after a backpressure text from the API. The text replaces each section that it has.
func (k *checker) givenOver(given map[string]bool) map[string]bool {
	given = maps.Clone(given)
	for path, f := range overridable {
		key, isInside := strings.CutPrefix(path, "backpressure.")
		if !isInside || f.auto == "" || !k.gives(yamltree.Steps(key)[0]) {
			continue
		}
		if k.given(key) {
			given[path] = true
		} else {
			delete(given, path)
		}
	}
	if k.gives("load_shedding") {
		delete(given, PriorityLevelsKey)
		if k.given("load_shedding.priority_levels[0]") {
			given[PriorityLevelsKey] = true
		}
	}
	return given
}
