package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/faultkind"
	"weir/internal/config/routekeys"
	"weir/internal/config/yamltree"
)

// SharedUse is an entry of route_settings that a route uses.
type SharedUse struct {
	Name string   `json:"name"`
	Keys []string `json:"keys"` // the keys of a route that it sets
}

// RouteOrigin returns the shared settings of a route. If the configuration has include, it also returns the route's file:line.
func (c *Config) RouteOrigin(name string) (where string, uses []SharedUse) {
	i := slices.IndexFunc(c.Routes, func(r Route) bool { return r.Name == name })
	if i < 0 || c.source == nil {
		return "", nil
	}
	if file, line := c.source.fileOf("routes", i); file != "" {
		where = fmt.Sprintf("%s:%d", file, line)
	}
	return where, c.source.shared[i]
}

// sharedSettings is one entry of route_settings.
type sharedSettings struct {
	SharedUse
	node *yaml.Node
}

// shareSettings writes into each route the settings that it uses.
func (c *composer) shareSettings(root *yaml.Node) *yaml.Node {
	before := len(c.faults.list)
	defined := c.readSettings(valueAt(root, settingsKey))
	if len(c.faults.list) > before {
		return root // each route would repeat the fault
	}
	var suggest hints
	names := slices.Sorted(maps.Keys(defined))
	return withEachItem(root, "routes", func(i int, route *yaml.Node) *yaml.Node {
		use := valueAt(route, useKey)
		if use == nil {
			return route
		}
		c.ownKeys[i] = route
		m := merger{composer: c, route: route, use: use, path: fmt.Sprintf("routes[%d]", i)}
		path := under(m.path, useKey)
		var shared *yaml.Node
		for _, n := range c.oneOrMore(use, path) {
			name, ok := c.text(n, path)
			switch s, exists := defined[name]; {
			case !ok:
			case !exists:
				c.fault(n, path, "%s", suggest.undefined("route_setting", name, names))
			case slices.ContainsFunc(c.shared[i], func(u SharedUse) bool { return u.Name == name }):
				c.fault(n, path, "%s appears twice: remove one", quote(name))
			case c.admit(s.node, n, path):
				shared = m.merge(shared, s.node, "")
				c.shared[i] = append(c.shared[i], s.SharedUse)
			}
		}
		m.overrides = true
		return m.merge(shared, route, "")
	})
}

// readSettings returns the entries of route_settings by name.
func (c *composer) readSettings(section *yaml.Node) map[string]sharedSettings {
	if section == nil || yamltree.IsNull(section) {
		return nil
	}
	if section.Kind != yaml.MappingNode {
		c.fault(section, settingsKey, "expected a mapping, but found %s; use `%s: {name: {auth: …}}`", describe(section), settingsKey)
		return nil
	}
	defined := map[string]sharedSettings{}
	for _, name := range c.keysOf(section, settingsKey) {
		s := sharedSettings{SharedUse: SharedUse{Name: name.Value}, node: valueAt(section, name.Value)}
		path := under(settingsKey, s.Name)
		if !nameForm.MatchString(s.Name) {
			c.fault(name, settingsKey, "%s is not a valid name: use up to 128 letters, digits, underscores, dots or hyphens", quote(s.Name))
		}
		if s.node.Kind == yaml.MappingNode {
			s.Keys = c.checkSharedKeys(s.node, path)
		}
		if len(s.Keys) == 0 {
			c.fault(name, path, "has no settings, so it would not protect any route: add route keys such as auth or cors")
		}
		defined[s.Name] = s
	}
	return defined
}

// checkSharedKeys returns the keys of an entry. Their values are checked in the routes that use them.
func (c *composer) checkSharedKeys(entry *yaml.Node, path string) (keys []string) {
	l := layoutOf(reflect.TypeFor[Route]())
	for _, key := range c.keysOf(entry, path) {
		keys = append(keys, key.Value)
		switch value := valueAt(entry, key.Value); {
		case key.Value == "name" || key.Value == useKey:
			c.fault(key, path, "%s cannot be shared: set it on the route", key.Value)
		case l.byKey[key.Value] == nil:
			c.fault(key, path, "unknown route key %s%s", quote(key.Value), didYouMean(key.Value, l.keys))
		case yamltree.IsNull(value) || value.Kind != yaml.ScalarNode && len(value.Content) == 0:
			c.fault(key, under(path, key.Value), "is empty: set a value, or remove the key if that is intended")
		}
	}
	return keys
}

// merger combines the settings of one route.
type merger struct {
	*composer
	route, use *yaml.Node
	path       string
	overrides  bool // the later value is the route's own, which may replace a shared one
}

// merge returns the value at key, a path within the route, given an earlier and a later one. Either may be nil.
func (m merger) merge(earlier, later *yaml.Node, key string) *yaml.Node {
	switch {
	case earlier == nil:
		return later
	case later == nil:
		return earlier
	case yamltree.IsNull(later), m.overrides && !routekeys.IsJoined(key) && m.isBlank(later) && !m.isBlank(earlier):
		m.fault(later, under(m.path, key), "is empty, which would drop the shared value%s: set a value, or remove the key",
			onLine(m.faults.line(earlier.Line)))
	case earlier.Kind == yaml.MappingNode && later.Kind == yaml.MappingNode:
		if key == "auth" {
			m.checkOptional(earlier, later)
			m.checkOptional(later, earlier)
		}
		for _, k := range m.keysOf(earlier, m.path) {
			later = withPair(later, k.Value, m.merge(valueAt(earlier, k.Value), valueAt(later, k.Value), under(key, k.Value)))
		}
	case routekeys.IsJoined(key):
		return joinLists(earlier, later, key)
	case !m.overrides && !sameValue(earlier, later):
		if _, settled := yamltree.Locate(m.route, key); !settled {
			advice := fmt.Sprintf(", on line %s and on line %s: remove one, or set it in the route", m.faults.line(earlier.Line), m.faults.line(later.Line))
			m.fault(m.use, under(m.path, useKey), "the shared settings have conflicting values for %s",
				phrase{always: key, fileOnly: advice, kind: faultkind.Conflict, key: key})
		}
	}
	return later
}

// isBlank reports whether n is an empty list, or a text that is empty once its variables are replaced.
func (m merger) isBlank(n *yaml.Node) bool {
	if n.Kind != yaml.ScalarNode {
		return n.Kind == yaml.SequenceNode && len(n.Content) == 0
	}
	text, problem := expand(n.Value, m.env, "text")
	return text == "" && problem == ""
}

// checkOptional refuses an auth section whose `optional` would waive what another section demands, unless the route decides.
func (m merger) checkOptional(auth, other *yaml.Node) {
	optional := valueAt(auth, "optional")
	if _, settled := yamltree.Locate(m.route, "auth.optional"); settled || optional == nil || valueAt(other, "optional") != nil {
		return
	}
	if text, _ := expand(optional.Value, m.env, "text"); !strings.EqualFold(strings.TrimSpace(text), "true") {
		return
	}
	for _, key := range []string{"require", "scopes", "jwt.claims"} {
		if demand, given := yamltree.Locate(other, key); given {
			advice := phrase{fileOnly: ": remove one, or set auth.optional in the route", key: "auth"}
			m.fault(m.use, under(m.path, useKey), "auth.optional%s lets clients without a credential skip auth.%s%s%s",
				onLine(m.faults.line(optional.Line)), key, onLine(m.faults.line(demand.Line)), advice)
			return
		}
	}
}

// joinLists returns the items of both lists. A header that both set, or a refusal that both word, gets the later value.
func joinLists(earlier, later *yaml.Node, key string) *yaml.Node {
	for _, list := range []*yaml.Node{earlier, later} {
		if list.Kind != yaml.SequenceNode && !yamltree.IsNull(list) {
			return list // the decoder reports it
		}
	}
	header := func(item *yaml.Node) string {
		if name := valueAt(item, "name"); name != nil && strings.HasSuffix(key, ".set") {
			return strings.ToLower(name.Value)
		}
		if status := valueAt(item, "status"); status != nil && key == "refusals" {
			return status.Value
		}
		return ""
	}
	replaced := namesOf(later.Content, func(item **yaml.Node) string { return header(*item) })
	kept := slices.DeleteFunc(slices.Clone(earlier.Content), func(item *yaml.Node) bool { return replaced.has(header(item)) })
	return withContent(later, append(kept, later.Content...))
}

func sameValue(a, b *yaml.Node) bool {
	a, b = yamltree.Follow(a), yamltree.Follow(b)
	return a.Kind == b.Kind && a.Value == b.Value && slices.EqualFunc(a.Content, b.Content, sameValue)
}
