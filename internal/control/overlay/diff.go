package overlay

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"weir/internal/config"
	"weir/internal/control/seal"
)

// Difference is one changed value, without secrets. Nil means absent.
type Difference struct {
	Path string `json:"path" doc:"The path of the value that changed."`
	Old  any    `json:"old" doc:"The previous value, with secrets redacted. Null if the value was added."`
	New  any    `json:"new" doc:"The new value, with secrets redacted. Null if the value was removed."`
}

// pathOf returns the path of an entry, such as policies.login.
func pathOf(key string) string {
	kind, name := split(key)
	spec := kind.spec()
	if spec.path != nil {
		name = spec.path(name)
	}
	return spec.section + "." + name
}

// decode returns a stored value as decoded JSON, or nil if it is empty.
func (l *Layer) decode(key, value string) (v any) {
	text, err := l.keys.open(key, value)
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	switch {
	case value == "":
	case err != nil || d.Decode(&v) != nil:
		return "[unreadable]"
	case v == nil || value == "{}":
		return "default"
	}
	return v
}

// diff compares two stored values of a key.
func (l *Layer) diff(key, old, value string) []Difference {
	was, now := map[string]any{}, map[string]any{}
	flatten(was, pathOf(key), l.decode(key, old))
	flatten(now, pathOf(key), l.decode(key, value))
	secret := func(v string) bool { return seal.Sealed(v) || v != "" && l.Base.HoldsSecret([]byte(v)) }
	return differences(was, now, secret(old) || secret(value))
}

// flatten adds the single values at and below v by their paths.
func flatten(into map[string]any, path string, v any) {
	switch v := v.(type) {
	case nil:
	case map[string]any:
		if len(v) == 0 {
			into[path] = "default"
		}
		for key, member := range v {
			flatten(into, path+"."+key, member)
		}
	case []any:
		for i, item := range v {
			flatten(into, fmt.Sprintf("%s[%d]", path, i), item)
		}
	default:
		into[path] = v
	}
}

func differences(was, now map[string]any, redact bool) (all []Difference) {
	both := maps.Clone(was)
	maps.Copy(both, now)
	for _, path := range slices.Sorted(maps.Keys(both)) {
		if d := (Difference{path, was[path], now[path]}); d.Old != d.New {
			if redact {
				d.Old, d.New = config.Redact(path, d.Old), config.Redact(path, d.New)
			}
			all = append(all, d)
		}
	}
	return all
}
