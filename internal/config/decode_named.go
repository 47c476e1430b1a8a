package config

import (
	"reflect"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// named decodes a mapping whose keys are names that the user chose, into a map of structs or strings.
func (d *decoder) named(n *yaml.Node, v reflect.Value, f *field) {
	if n.Kind != yaml.MappingNode {
		d.fault(n, "expected a mapping, but found %s; use `%s: {name: %s}`", describe(n), f.key, exampleValue(v))
		return
	}
	v.Set(reflect.MakeMap(v.Type()))
	d.namedPairs(n, v, 0)
}

// exampleValue shows how a value of the map is written.
func exampleValue(m reflect.Value) string {
	if element := m.Type().Elem(); isKeys(element) {
		return "{" + layoutOf(element).keys[0] + ": …}"
	}
	return "text"
}

// namedPairs adds the keys of one mapping that v lacks: its own first, then those that merge keys bring in.
func (d *decoder) namedPairs(n *yaml.Node, v reflect.Value, depth int) {
	lines := map[string]int{}
	var merged []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := yamltree.Follow(n.Content[i]), n.Content[i+1]
		switch {
		case key == nil || key.Kind != yaml.ScalarNode:
			d.fault(n.Content[i], "a key must be a plain string, as in `key: value`")
		case yamltree.IsMerge(key):
			merged = append(merged, yamltree.MergeSources(value)...)
		case !nameForm.MatchString(key.Value):
			d.fault(key, "%s is not a valid name: use up to 128 letters, digits, underscores, dots or hyphens", quote(key.Value))
		case lines[key.Value] > 0:
			d.fault(key, "the key %s appears twice, first on line %s: remove one", quote(key.Value), d.faults.line(lines[key.Value]))
		default:
			lines[key.Value] = yamltree.PlaceOf(key).Line
			d.namedValue(key.Value, value, v)
		}
	}
	for _, from := range merged {
		switch m := yamltree.Follow(from); {
		case m == nil || m.Kind != yaml.MappingNode:
			d.fault(from, "<< requires an alias of a mapping: use <<: *name")
		case depth >= yamltree.MaxMerge:
			d.fault(from, "merge keys exceed the nesting limit of %d", yamltree.MaxMerge)
		default:
			d.namedPairs(m, v, depth+1)
		}
	}
}

// namedValue decodes the value of a name, unless the map has it already.
func (d *decoder) namedValue(name string, n *yaml.Node, m reflect.Value) {
	key := reflect.ValueOf(name)
	if m.MapIndex(key).IsValid() {
		return
	}
	item := reflect.New(m.Type().Elem()).Elem()
	setDefault(item, &field{typ: item.Type()})
	d.path = append(d.path, name)
	if yamltree.IsNull(yamltree.Follow(n)) {
		d.fault(n, "is empty; set `%s: %s`, or remove it", name, exampleValue(m))
	} else {
		d.value(n, item, &field{key: name, typ: item.Type()})
	}
	d.path = d.path[:len(d.path)-1]
	m.SetMapIndex(key, item)
}
