package config

import (
	"fmt"
	"reflect"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// Limits on a configuration, besides those of package yamltree.
const (
	maxFile     = yamltree.MaxSize
	maxSections = 100_000 // items of a list of routes, policies and the like
	maxPeers    = 10_000  // listeners, admin tokens or members
)

// maxItems returns how long the list under a key may be.
func maxItems(key string, item reflect.Type) int {
	switch {
	case key == "listeners", key == "tokens", key == "members": // each is compared with all others
		return maxPeers
	case isKeys(item):
		return maxSections
	}
	return yamltree.MaxValues
}

// readTree reads data into the root node of its only document. It returns nil, and records why, if that is not possible.
func readTree(data []byte, faults *faultList) *yaml.Node {
	var r yamltree.Reader
	root := r.Tree(data, yamltree.Advice{IfEmpty: faults.empty(), HoldsOne: faults.one()})
	faults.addProblems(&r)
	return root
}

// ReadDocuments returns the documents of a YAML stream that are not empty.
func ReadDocuments(file string, data []byte) ([]*yaml.Node, Faults) {
	var r yamltree.Reader
	roots := r.Documents(data)
	faults := &faultList{file: file}
	faults.addProblems(&r)
	return roots, faults.list
}

// walkMappings visits each mapping at and below node n, with the struct that it was decoded into. n was decoded into v.
func walkMappings(n *yaml.Node, v reflect.Value, path string, visit func(n *yaml.Node, v reflect.Value, path string)) {
	n, v = yamltree.Follow(n), reflect.Indirect(v)
	switch {
	case n == nil || !v.IsValid():
	case n.Kind == yaml.SequenceNode && v.Kind() == reflect.Slice && isKeys(v.Type().Elem()):
		for i := range min(len(n.Content), v.Len()) {
			walkMappings(n.Content[i], v.Index(i), fmt.Sprintf("%s[%d]", path, i), visit)
		}
	case n.Kind == yaml.MappingNode && isKeys(v.Type()):
		visit(n, v, path)
		fields := layoutOf(v.Type()).fields
		for i := range fields {
			f := &fields[i]
			if value := yamltree.Follow(yamltree.Lookup(n, f.key)); value != nil && value.Kind != yaml.ScalarNode {
				walkMappings(value, v.Field(f.index), under(path, f.key), visit)
			}
		}
	}
}
