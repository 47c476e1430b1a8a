package yamltree

import (
	"bytes"

	"go.yaml.in/yaml/v4"
)

// Limits on a YAML or JSON text. Within them, reading it costs time and memory in proportion to its size.
const (
	MaxSize         = 64 << 20
	MaxLines        = 2_000_000
	MaxValues       = 1_000_000 // keys and list items; each takes up to 500 bytes while the text is read
	MaxAliasedBytes = 256 << 20 // of the values that aliases stand for
	maxAliased      = 1_000_000 // of those values
	maxKeysTogether = 1_000     // of one mapping, with those that it merges; finding a key scans them
)

// checkLength refuses a text with too many lines or values, before a parser allocates their nodes.
func (r *Reader) checkLength(data []byte) (ok bool) {
	if bytes.Count(data, []byte("\n")) > MaxLines {
		r.add(Start, "the input exceeds the limit of %d lines", MaxLines)
		return false
	}
	if at := findValue(data, MaxValues+1); at >= 0 {
		r.add(placeAt(data, at), "the input exceeds the limit of %d keys and list items", MaxValues)
		return false
	}
	return true
}

// findValue returns the offset of the nth key or list item, or -1. It goes by punctuation alone, also in strings and
// comments, so that no spelling hides a value from it.
func findValue(data []byte, n int) int {
	afterKey := false
	for i, c := range data {
		switch c {
		case ',':
			if !afterKey { // otherwise it ends a pair, which its colon has counted
				n--
			}
			afterKey = false
		case '[', '{':
			n--
			afterKey = false
		case ':', '-', '?':
			endsWord := i+1 == len(data) || data[i+1] <= ' ' || data[i+1] >= 0x80 // YAML has line breaks beyond ASCII
			if endsWord || c == ':' && i > 0 && bytes.IndexByte([]byte("\"'}] \t\n"), data[i-1]) >= 0 {
				n--
				afterKey = c == ':'
			}
		}
		if n == 0 {
			return i
		}
	}
	return -1
}

// extent is the size of a node with its aliases written out.
type extent struct {
	values int
	bytes  int
	keys   int // of a mapping, with those that it merges; of a list, those of its items
}

// expansion measures a tree in one pass.
type expansion struct {
	reader  *Reader
	anchors map[*yaml.Node]extent // that have been measured
	aliased extent
}

// checkExpansion refuses a tree whose aliases or merge keys stand for too much, or for themselves. Code that follows aliases
// relies on it.
func (r *Reader) checkExpansion(root *yaml.Node) (ok bool) {
	x := expansion{reader: r, anchors: map[*yaml.Node]extent{}}
	_, ok = x.measure(root)
	return ok
}

func (x *expansion) measure(n *yaml.Node) (total extent, ok bool) {
	if n.Kind == yaml.AliasNode {
		return x.measureAlias(n)
	}
	total = extent{values: 1, bytes: len(n.Value)}
	for i, child := range n.Content {
		e, ok := x.measure(child)
		if !ok {
			return total, false
		}
		total.bytes += e.bytes
		if n.Kind == yaml.MappingNode && i%2 == 0 {
			total.keys++
			total.values += e.values - 1 // a key may be a list
			continue
		}
		total.values += e.values
		if n.Kind == yaml.SequenceNode {
			total.keys += max(e.keys, 1)
		} else if IsMerge(Follow(n.Content[i-1])) {
			total.keys += e.keys
		}
	}
	if n.Kind == yaml.MappingNode && total.keys > maxKeysTogether {
		x.reader.add(PlaceOf(n), "this mapping exceeds the limit of %d keys, including keys merged with <<: merge "+
			"each anchor only once", maxKeysTogether)
		return total, false
	}
	if n.Anchor != "" {
		x.anchors[n] = total
	}
	return total, true
}

func (x *expansion) measureAlias(n *yaml.Node) (e extent, ok bool) {
	e, complete := x.anchors[n.Alias]
	x.aliased.values += e.values
	x.aliased.bytes += e.bytes
	switch {
	case !complete:
		x.reader.add(PlaceOf(n), "the alias *%s is used inside its own anchor: replace it with a value", n.Value)
	case x.aliased.values > maxAliased:
		x.reader.add(PlaceOf(n), "the aliases in this file expand beyond the limit of %d values: use fewer aliases", maxAliased)
	case x.aliased.bytes > MaxAliasedBytes:
		x.reader.add(PlaceOf(n), "the aliases in this file expand beyond the limit of %dMiB: use fewer aliases", MaxAliasedBytes>>20)
	default:
		return e, true
	}
	return e, false
}
