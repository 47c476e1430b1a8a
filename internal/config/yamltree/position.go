package yamltree

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// MaxMerge bounds how deep merge keys and aliases may refer to one another.
const MaxMerge = 32

// Follow returns the node that n stands for, or nil if aliases lead nowhere.
func Follow(n *yaml.Node) *yaml.Node {
	for range MaxMerge {
		if n == nil || n.Kind != yaml.AliasNode {
			return n
		}
		n = n.Alias
	}
	return nil
}

// IsMerge says whether a key is << in the sense of a merge.
func IsMerge(key *yaml.Node) bool {
	return key.Kind == yaml.ScalarNode && key.Value == "<<" && (key.Tag == "!!merge" || key.Tag == "")
}

// Lookup returns the value of key in a mapping, its own before merged ones, or nil.
func Lookup(m *yaml.Node, key string) *yaml.Node { return lookup(m, key, 0) }

func lookup(m *yaml.Node, key string, depth int) *yaml.Node {
	if m = Follow(m); m == nil || m.Kind != yaml.MappingNode || depth > MaxMerge {
		return nil
	}
	for i := 0; i+1 < len(m.Content); i += 2 {
		if k := Follow(m.Content[i]); k != nil && k.Value == key && !IsMerge(k) {
			return m.Content[i+1]
		}
	}
	for i := 0; i+1 < len(m.Content); i += 2 {
		if k := Follow(m.Content[i]); k == nil || !IsMerge(k) {
			continue
		}
		for _, from := range MergeSources(m.Content[i+1]) {
			if v := lookup(from, key, depth+1); v != nil {
				return v
			}
		}
	}
	return nil
}

// MergeSources returns the mappings that the value of a << names.
func MergeSources(n *yaml.Node) []*yaml.Node {
	n = Follow(n)
	if n != nil && n.Kind == yaml.SequenceNode {
		return n.Content
	}
	return []*yaml.Node{n}
}

// Locate returns the node at path, or its nearest ancestor that the file has. given says which of the two it is.
func Locate(root *yaml.Node, path string) (n *yaml.Node, given bool) {
	n = Follow(root)
	for _, step := range Steps(path) {
		var next *yaml.Node
		if i, isIndex := indexOf(step); isIndex {
			if n.Kind == yaml.SequenceNode && i < len(n.Content) {
				next = n.Content[i]
			}
		} else {
			next = Lookup(n, step)
		}
		if next = Follow(next); next == nil {
			return n, false
		}
		n = next
	}
	return n, !IsNull(n)
}

// indexOf reads a step such as [2].
func indexOf(step string) (index int, isIndex bool) {
	digits, hasBracket := strings.CutPrefix(step, "[")
	if !hasBracket {
		return 0, false
	}
	index, err := strconv.Atoi(strings.TrimSuffix(digits, "]"))
	return index, err == nil
}

// Steps splits routes[2].match.path into routes, [2], match, path.
func Steps(path string) []string {
	if path == "" {
		return nil
	}
	return strings.Split(strings.ReplaceAll(path, "[", ".["), ".")
}

// IsNull reports whether a node has no value.
func IsNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// Place is where something stands in a file. Lines and columns count from 1.
type Place struct{ Line, Col int }

// Start is the beginning of a file.
var Start = Place{1, 1}

// PlaceOf returns the place of a node.
func PlaceOf(n *yaml.Node) Place { return Place{max(n.Line, 1), max(n.Column, 1)} }

// placeAt returns the place of the byte at offset i.
func placeAt(data []byte, i int) Place {
	line := bytes.Count(data[:i], []byte("\n")) + 1
	begin := bytes.LastIndexByte(data[:i], '\n') + 1
	return Place{line, utf8.RuneCount(data[begin:i]) + 1}
}

// WithValue returns n with text at path. It copies the nodes on the way, because aliases may share them.
func WithValue(n *yaml.Node, path []string, text string) *yaml.Node {
	return withScalar(n, path, "", text)
}

// WithNull is WithValue for a null.
func WithNull(n *yaml.Node, path []string) *yaml.Node { return withScalar(n, path, "!!null", "") }

func withScalar(n *yaml.Node, path []string, tag, text string) *yaml.Node {
	if len(path) == 0 {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: tag, Value: text, Line: n.Line, Column: n.Column}
	}
	m := *cmp.Or(Follow(n), n)
	if m.Kind != yaml.MappingNode && !IsNull(&m) {
		return n // the decoder reports it
	}
	m.Kind, m.Content = yaml.MappingNode, slices.Clone(m.Content)
	empty := &yaml.Node{Kind: yaml.MappingNode, Line: m.Line, Column: m.Column}
	old := cmp.Or(Lookup(&m, path[0]), empty)
	value := withScalar(old, path[1:], tag, text)
	if i := slices.Index(m.Content, old); i >= 0 {
		m.Content[i] = value
	} else {
		m.Content = append(m.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: path[0]}, value)
	}
	return &m
}
