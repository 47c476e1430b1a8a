package config

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// Canonical returns a valid text of the API as JSON with the same meaning: sorted keys, no comments, and no name.
func Canonical(text []byte) ([]byte, error) {
	faults := &faultList{file: "body", body: policyBody}
	keys, ok := canonical(readExtra(text, faults)).(map[string]any)
	if !ok {
		return nil, faults.err()
	}
	delete(keys, "name")
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	if err := e.Encode(keys); err != nil {
		return nil, err
	}
	if out.Len() > maxExtra {
		return nil, fmt.Errorf("the input is %d bytes as JSON, but at most %v can be stored: shorten it", out.Len(), Size(maxExtra))
	}
	return bytes.TrimSpace(out.Bytes()), nil
}

// bare matches the values that need no quotes. The decoder treats quoted and bare values alike.
var bare = regexp.MustCompile(`^(true|false|(0|[1-9]\d{0,15})(\.\d+)?)$`)

func canonical(n *yaml.Node) any {
	switch {
	case n == nil || yamltree.IsNull(n):
		return nil
	case n.Kind == yaml.SequenceNode:
		list := make([]any, len(n.Content))
		for i, item := range n.Content {
			list[i] = canonical(item)
		}
		return list
	case n.Kind == yaml.MappingNode:
		merged, own := map[string]any{}, map[string]any{}
		for pair := range slices.Chunk(n.Content, 2) {
			if !yamltree.IsMerge(pair[0]) {
				own[pair[0].Value] = canonical(pair[1])
				continue
			}
			for _, from := range slices.Backward(yamltree.MergeSources(pair[1])) {
				keys, _ := canonical(from).(map[string]any)
				maps.Copy(merged, keys)
			}
		}
		maps.Copy(merged, own)
		return merged
	case n.Style == 0 && bare.MatchString(n.Value):
		return json.RawMessage(n.Value)
	}
	return n.Value
}
