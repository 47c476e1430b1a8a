package config

import (
	"reflect"
	"slices"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// This file finds omitted keys whose default defeats the settings beside them. Writing the default out ends each warning.

// noteOmissions records the warnings while the tree is at hand.
func (k *checker) noteOmissions() {
	c := k.c
	c.source.omissions = map[string]string{}
	walkMappings(k.root, reflect.ValueOf(c).Elem(), "", func(n *yaml.Node, v reflect.Value, path string) {
		if k.lacksEnabled(n, v, path) {
			c.source.omissions[path] = effectWhileOff(n) + "; add `enabled: true`, or `enabled: false` if that is intended"
		}
	})
}

// lacksEnabled reports whether a section has settings in the file or is {}, but is off by default.
func (k *checker) lacksEnabled(n *yaml.Node, v reflect.Value, path string) bool {
	l := layoutOf(v.Type())
	hasValue := func(key string) bool {
		value := yamltree.Follow(yamltree.Lookup(n, key))
		return value != nil && !yamltree.IsNull(value) && !k.auto[under(path, key)]
	}
	if f := l.byKey["enabled"]; f == nil || v.Field(f.index).Bool() || hasValue("enabled") {
		return false
	}
	if len(n.Content) == 0 { // Elsewhere, {} turns a feature on.
		return true
	}
	return slices.ContainsFunc(l.keys, func(key string) bool {
		_, isFromOutside := k.c.source.overrides[under(path, key)]
		return hasValue(key) && !isFromOutside && !slices.Contains(usedWhileDisabled, under(path, key))
	})
}

func effectWhileOff(n *yaml.Node) string {
	if len(n.Content) > 0 {
		return "these settings have no effect"
	}
	return "an empty section doesn't turn this feature on"
}

// usedWhileDisabled are settings that also shape the hashes of keys, as gateways that share only Redis need.
var usedWhileDisabled = []string{"cluster.name", "cluster.key", "cluster.keys"}
