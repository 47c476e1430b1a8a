package translate

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"weir/controller/internal/names"
	"weir/controller/internal/weirconf"
	"weir/internal/config/routekeys"
)

// This file gives a route the settings of its Policies. For each key, the most specific target wins. weir's route_settings have no
// precedence, so the route uses only the part of each entry that has won. Guards never lose: see guards.go.

// setting is an entry of route_settings, or a part of one.
type setting struct {
	name   string
	values values
	size   int  // number of values in the whole entry
	isOwn  bool // true for a Policy's own keys, and false for an entry of the Gateway's owner
}

// layer is some settings of equal precedence: a Policy's own keys, or the entries that it uses.
type layer struct {
	policy   *policy
	settings []setting
}

// merged returns the values of all settings in some layers.
func merged(layers ...layer) values {
	all := values{}
	for _, l := range layers {
		for _, s := range l.settings {
			maps.Copy(all, s.values)
		}
	}
	return all
}

// policies returns the valid Policies of an entry, the most specific one first.
func (e *entry) policies() []*policy {
	return e.binding.gateway.valid(slices.Concat(e.rule.policies, e.inherited()))
}

// layersOf returns the settings of some Policies in order of precedence. The caller may change the values.
func (g *gateway) layersOf(policies []*policy) []layer {
	var layers []layer
	for _, p := range policies {
		own := setting{name: p.settingName(), values: maps.Clone(p.routeKeys), size: len(p.routeKeys), isOwn: true}
		used := layer{policy: p}
		for _, name := range p.Spec.Use {
			mapping, _ := g.routeSettings()[name].(map[string]any)
			all := flatten(mapping)
			used.settings = append(used.settings, setting{name: name, values: all, size: len(all)})
		}
		layers = append(layers, layer{policy: p, settings: []setting{own}}, used)
	}
	return layers
}

// applyPolicies adds the settings of an entry's Policies to its route.
func (d *draft) applyPolicies(e *entry, route *weirconf.Route) {
	e.layers = d.gateway.layersOf(e.policies())
	if e.binding.kind == kindGRPCRoute {
		e.dropInheritedBody()
	}
	d.warnOfTwoPasswords(e)
	for _, guard := range separateGuards(e.layers) {
		route.GuardsOf = append(route.GuardsOf, d.addGuard(guard, e))
	}
	dropOverridden(e.layers, route)
	route.Use = d.addSettings(e.layers)
	for _, l := range e.layers {
		route.Priority = cmp.Or(route.Priority, l.policy.Spec.Priority)
		if merged(l)["priority"] != nil {
			break
		}
	}

	inherited := merged(e.layers...)
	route.EncodedSlash = inherited["encoded_slash"] == nil
	if route.Redirect == nil {
		e.completeTimeouts(route, inherited)
		d.applyCaps(e, route, inherited)
	}
}

// dropInheritedBody removes the body size of the listener and the Gateway. It is meant for uploads, and would cut a long gRPC stream.
func (e *entry) dropInheritedBody() {
	for _, l := range e.layers {
		for _, s := range l.settings {
			if s.isOwn && !slices.Contains(e.rule.policies, l.policy) {
				delete(s.values, "body")
			}
		}
	}
}

// dropOverridden removes each value that an earlier layer, or a filter of the rule, has decided.
func dropOverridden(layers []layer, route *weirconf.Route) {
	setBy := map[string][]string{} // names of the earlier layers' settings, by path
	for _, l := range layers {
		for _, s := range l.settings {
			maps.DeleteFunc(s.values, func(path string, _ any) bool {
				if routekeys.IsJoined(path) {
					return slices.Contains(setBy[path], s.name)
				}
				return setBy[path] != nil || isReplacedByFilter(topKey(path), route)
			})
		}
		for _, s := range l.settings {
			for path := range s.values {
				setBy[path] = append(setBy[path], s.name)
			}
		}
	}
}

// isReplacedByFilter reports whether a rule's filters contradict an inherited key.
func isReplacedByFilter(key string, route *weirconf.Route) bool {
	switch key {
	case "cors":
		return route.CORS != nil || route.Response.Changes("Access-Control-Allow-Origin")
	case "compress":
		return route.Response.Changes("Content-Encoding")
	case "mirror":
		return len(route.Mirrors) > 0
	case "raw_path":
		return cmp.Or(route.Rewrite.StripPrefix, route.Rewrite.Prefix, route.Rewrite.Regex) != ""
	}
	return false
}

// addSettings defines the entries of route_settings that some layers need, and returns their names. The most specific one is last,
// because the last value of a header wins.
func (d *draft) addSettings(layers []layer) (use []string) {
	for _, l := range slices.Backward(layers) {
		for _, s := range l.settings {
			if len(s.values) == 0 {
				continue
			}
			name := s.name
			if len(s.values) < s.size {
				paths := strings.Join(slices.Sorted(maps.Keys(s.values)), " ")
				name = names.InWeir(name, "Part"+names.Digest(paths))
			}
			switch {
			case d.settings[name] != nil:
			case s.isOwn:
				d.settings[name] = json.RawMessage(weirconf.Literal(s.values.nested()))
			case name != s.name:
				d.settings[name] = s.values.nested()
			}
			if !slices.Contains(use, name) {
				use = append(use, name)
			}
		}
	}
	return use
}
