package translate

import (
	"fmt"
	"maps"
	"strings"
)

// values holds some keys of weir's configuration by their paths, such as stream.idle_timeout. A list is one value.
type values map[string]any

func flatten(mapping map[string]any) values {
	flat := values{}
	for key, value := range mapping {
		inner, _ := value.(map[string]any)
		// A priority is either a word or a mapping, so its keys can't be merged.
		if len(inner) == 0 || key == "priority" {
			flat[key] = value
			continue
		}
		for path, leaf := range flatten(inner) {
			flat[key+"."+path] = leaf
		}
	}
	return flat
}

// nested is the inverse of flatten.
func (v values) nested() map[string]any {
	mapping := map[string]any{}
	sections := map[string]values{}
	for path, value := range v {
		key, rest, isNested := strings.Cut(path, ".")
		if !isNested {
			mapping[key] = value
			continue
		}
		if sections[key] == nil {
			sections[key] = values{}
		}
		sections[key][rest] = value
	}
	for key, section := range sections {
		mapping[key] = section.nested()
	}
	return mapping
}

// under returns a copy of the values of one top-level key.
func (v values) under(key string) values {
	found := maps.Clone(v)
	maps.DeleteFunc(found, func(path string, _ any) bool { return topKey(path) != key })
	return found
}

// text returns a single value as weir reads it, or "".
func (v values) text(path string) string {
	if v[path] == nil {
		return ""
	}
	return fmt.Sprint(v[path])
}

func topKey(path string) string {
	key, _, _ := strings.Cut(path, ".")
	return key
}
