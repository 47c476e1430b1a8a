package telemetry

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"strconv"
)

// expandJSON turns an attribute that holds JSON into a group. The text format then shows data.policy=api instead of escaped JSON.
func expandJSON(_ []string, a slog.Attr) slog.Attr {
	text, ok := a.Value.Any().(json.RawMessage)
	if !ok {
		return a
	}
	var value any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if d.Decode(&value) != nil {
		return a
	}
	return attrOf(a.Key, value)
}

func attrOf(key string, value any) slog.Attr {
	var members []slog.Attr
	switch v := value.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			members = append(members, attrOf(name, v[name]))
		}
	case []any:
		for i, item := range v {
			members = append(members, attrOf(strconv.Itoa(i), item))
		}
	case nil:
	default:
		return slog.Any(key, v)
	}
	return slog.GroupAttrs(key, members...)
}
