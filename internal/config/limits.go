package config

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// unnamed is the name of a policy that is alone in its file and has none.
const unnamed = "unnamed"

// ParseLimits reads only what decides limits: policies, plans, dimensions, trusted proxies and the conditions of routes. It needs
// no certificates, secrets or stores, and its result can't run a gateway. The error is [Faults].
//
// Each file holds a policy, a list of policies, or a configuration. A policy replaces one of the same name in an earlier file.
// Dimensions that no file defines are taken from implied, or else from a header: api_key from X-Api-Key.
func ParseLimits(files []Source, implied []Dimension) (*Config, error) {
	c := layoutOf(reflect.TypeFor[Config]()).defaults.Interface().(Config)
	c.TLS.ClientAuth.Mode, c.JWT.JWKSURL = "request", "unused" // so that dimensions may come from certificates and tokens
	c.known = &known{clustered: true, stored: true}
	k := &checker{c: &c, root: &yaml.Node{Kind: yaml.MappingNode}, faults: &faultList{}, known: c.known}
	lists := []*faultList{k.faults}
	decode := func(n *yaml.Node, into any, faults *faultList) {
		d := &decoder{env: os.LookupEnv, faults: faults, expanded: map[string]string{}}
		d.value(n, reflect.ValueOf(into).Elem(), nil)
	}
	var policies []Policy
	var texts []policyText
	index := map[string]int{} // of the first policy of each name
	for _, f := range files {
		faults := &faultList{file: f.Name, body: policyBody}
		lists = append(lists, faults)
		root := readTree(f.Text, faults)
		parts := newComposer(f.Text, newInputs(f.Name), os.LookupEnv, faults)
		if root != nil {
			root = parts.shareSettings(parts.includeFiles(root))
		}
		nodes, rest := splitLimits(root, faults)
		if rest != nil && len(k.root.Content) > 0 {
			faults.add(yamltree.Start, "", "%s also defines dimensions or routes: keep them in one file", k.faults.file)
		} else if rest != nil {
			k.root, k.faults = rest, faults
			parts.readAddressLists(rest)
			k.addressFiles = parts.addressFiles
			decode(rest, &c, faults)
			c.Listeners = namedListeners(root)
		}
		if len(policies)+len(nodes) > maxSections {
			faults.add(yamltree.Start, "", "there are %d policies, but the limit is %d", len(policies)+len(nodes), maxSections)
			return nil, faults.err()
		}
		for _, n := range nodes {
			p, t := policyDefaults(), policyText{node: cmp.Or(yamltree.Follow(n), n), faults: &faultList{file: f.Name, spans: faults.spans}}
			if t.node.Kind != yaml.MappingNode {
				faults.add(yamltree.PlaceOf(n), "", "expected a policy object, but found %s: %s", describe(t.node), policyBody.example)
				continue
			}
			if len(nodes) == 1 {
				p.Name = unnamed
			}
			decode(n, &p, t.faults)
			lists = append(lists, t.faults)
			i, named := index[p.Name]
			if named && texts[i].faults.file != f.Name && p.Name != unnamed {
				policies[i], texts[i] = p, t
				continue
			}
			if !named {
				index[p.Name] = len(policies)
			}
			policies = append(policies, p)
			texts = append(texts, t)
		}
	}

	c.Policies = policies
	c.known.setRoutes(c.Routes)
	if len(c.Routes) == 0 { // Any route that a log names may have api.
		c.known.modelRoutes = nil
	}
	for _, d := range implied {
		c.imply(d)
	}
	for _, p := range policies {
		for _, name := range p.Needs() {
			c.imply(Dimension{Name: name})
		}
		if len(c.Routes) == 0 { // a log may name the routes
			for _, name := range p.Routes {
				c.known.routes.add(name)
			}
		}
	}
	k.checkDimensions()
	for i, cidr := range c.TrustedProxies {
		k.checkCIDR(fmt.Sprintf("trusted_proxies[%d]", i), cidr)
	}
	c.TrustedProxies = k.addressFiles.Prefixes(c.TrustedProxies)
	for i := range c.Routes {
		k.checkMatch(&c.Routes[i].Match, fmt.Sprintf("routes[%d].match", i))
	}
	b := newPolicySet(c.Policies, 0, texts, c.known)
	b.inherit()
	b.check()
	var all Faults
	for _, l := range lists {
		all = append(all, l.list[:min(len(l.list), MaxFaults-len(all))]...)
	}
	if len(all) > 0 {
		return nil, all
	}
	return &c, nil
}

// imply defines a dimension unless it exists.
func (c *Config) imply(d Dimension) {
	if len(c.Dimensions) > maxDimensions { // checkDimensions refuses them
		return
	}
	if slices.Contains(c.CallerDimensions(), d.Name) {
		return
	}
	if dimensionForm.MatchString(d.Name) && !slices.Contains(BuiltinDimensions, d.Name) && !slices.Contains(templateNames, d.Name) &&
		!slices.ContainsFunc(c.Dimensions, func(o Dimension) bool { return o.Name == d.Name }) {
		d.From = cmp.Or(d.From, "header:x-"+strings.ReplaceAll(d.Name, "_", "-"))
		c.Dimensions = append(c.Dimensions, d)
	}
}

// splitLimits returns the policies of a file, and the other keys that limits depend on, or nil if it has none.
func splitLimits(root *yaml.Node, faults *faultList) (policies []*yaml.Node, rest *yaml.Node) {
	switch {
	case root == nil:
		return nil, nil
	case root.Kind == yaml.SequenceNode:
		return root.Content, nil
	case root.Kind != yaml.MappingNode || len(withKeys(root, "name", "limit", "parent").Content) > 0:
		return []*yaml.Node{root}, nil
	}
	if list, given := yamltree.Locate(root, "policies"); given && list.Kind == yaml.SequenceNode {
		policies = list.Content
	} else if given && !yamltree.IsNull(list) {
		faults.add(yamltree.PlaceOf(list), "policies", "expected a list, but found %s: begin each policy with a dash", describe(list))
	}
	if rest = withKeys(root, "dimensions", "routes", "trusted_proxies", "plans"); len(rest.Content) == 0 {
		return policies, nil
	}
	if routes, given := yamltree.Locate(rest, "routes"); given && routes.Kind == yaml.SequenceNode {
		for i, r := range routes.Content {
			if r = yamltree.Follow(r); r != nil && r.Kind == yaml.MappingNode {
				routes.Content[i] = withKeys(r, "name", "match", "usage", "encoded_slash", "raw_path", "api")
				if auth := yamltree.Follow(yamltree.Lookup(r, "auth")); auth != nil && auth.Kind == yaml.MappingNode { // it brings the caller's dimensions
					key := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: "auth"}
					routes.Content[i].Content = append(routes.Content[i].Content, key, withKeys(auth, "require"))
				}
			}
		}
	}
	return policies, rest
}

// namedListeners returns the listeners of a file, with only their names. Their other keys may need variables or certificates.
func namedListeners(root *yaml.Node) (all []Listener) {
	list, given := yamltree.Locate(root, "listeners")
	if !given || list.Kind != yaml.SequenceNode {
		return nil
	}
	for _, l := range list.Content {
		if l = yamltree.Follow(l); l == nil || l.Kind != yaml.MappingNode {
			continue
		}
		if name := yamltree.Follow(yamltree.Lookup(l, "name")); name != nil {
			all = append(all, Listener{Name: name.Value})
		}
	}
	return all
}

// withKeys returns a copy of a mapping without its other keys.
func withKeys(m *yaml.Node, keys ...string) *yaml.Node {
	out := *m
	out.Content = nil
	for _, key := range keys {
		if v := yamltree.Lookup(m, key); v != nil {
			out.Content = append(out.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: key, Line: v.Line, Column: v.Column}, v)
		}
	}
	return &out
}
