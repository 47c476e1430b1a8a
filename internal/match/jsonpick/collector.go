package jsonpick

import (
	"bytes"
	"encoding/json"
)

// collector follows the scanner through the tree of paths, and copies the values that are needed. Its methods take the depth of
// a value in its document, and places in the current piece.
type collector struct {
	paths *Paths
	piece []byte

	// The current document.
	frames  []frame // the open values that are on a path, outermost first
	pending []span  // by node
	kept    []byte  // the text of its values
	keeping int     // frames that need their text
	keptTo  int     // if keeping: the piece before this place is in kept
	passed  int64   // bytes of the pieces before the current one
	newText textSize

	// The current member of the innermost frame.
	naming   bool
	name     []byte // with quotes; cut short if it is longer than any in the paths
	nameFrom int
	member   *node

	// The complete documents.
	values    []value // by node
	documents int
	stream    bool
	tooLarge  bool
	texts     textSize
}

// textSize measures the strings at the paths with IsText, without the empty ones.
type textSize struct{ count, bytes int64 }

type frame struct {
	node     *node
	elements int // of an array, so far
	keeps    bool
	from     int64 // where the value begins, counted over all pieces
}

// span is a value of the current document. Its text is kept[from:to].
type span struct {
	first    byte // of the value; 0 if there is none
	from, to int
}

// value is the last one at a path. It is null only if all were.
type value struct {
	first    byte
	text     []byte // empty if only its presence is needed
	document int    // that it comes from, counted from 1; 0 for null
}

func (c *collector) beginName(depth, at int) {
	c.naming = depth == len(c.frames)
	c.name = c.name[:0]
	c.nameFrom = at
}

func (c *collector) copyName(end int) {
	room := c.paths.maxKey + 1 - len(c.name)
	c.name = append(c.name, c.piece[c.nameFrom:min(end, c.nameFrom+room)]...)
}

func (c *collector) endName(end int) {
	if !c.naming {
		return
	}
	c.copyName(end)
	c.naming = false
	c.member = nil
	parent := c.frames[len(c.frames)-1].node
	switch {
	case len(c.name) > c.paths.maxKey:
	case bytes.IndexByte(c.name, '\\') < 0:
		c.member = parent.member(c.name[1 : len(c.name)-1])
	default:
		var name string
		if json.Unmarshal(c.name, &name) == nil {
			c.member = parent.find(name)
		}
	}
}

// next returns the node of the value that begins, or nil if no path leads there.
func (c *collector) next(depth int) *node {
	if depth != len(c.frames) {
		return nil
	}
	if depth == 0 {
		return c.paths.root
	}
	parent := &c.frames[depth-1]
	if c.pending[parent.node.id].first == '{' {
		return c.member
	}
	parent.elements++
	return parent.node.find(parent.elements - 1)
}

func (c *collector) beginValue(depth int, first byte, at int) {
	n := c.next(depth)
	if n == nil {
		return
	}
	clear(c.pending[n.id:n.end]) // of the previous document, or of a member with the same name
	c.pending[n.id].first = first
	keeps := n.keep == Value || n.keep == Lists && first == '['
	c.frames = append(c.frames, frame{node: n, keeps: keeps, from: c.passed + int64(at)})
	if keeps {
		c.copyTo(at)
		c.keeping++
		c.pending[n.id].from = len(c.kept)
	}
}

func (c *collector) endValue(depth, end int) {
	if depth != len(c.frames)-1 {
		return
	}
	f := c.frames[depth]
	c.frames = c.frames[:depth]
	if f.keeps {
		c.copyTo(end)
		c.keeping--
		c.pending[f.node.id].to = len(c.kept)
	}
	if length := c.passed + int64(end) - f.from - int64(len(`""`)); f.node.isText && c.pending[f.node.id].first == '"' && length > 0 {
		c.newText.count++
		c.newText.bytes += length
	}
	if depth == 0 {
		c.commit()
	}
}

// copyTo moves keptTo forward, and copies what it passes if some value needs that.
func (c *collector) copyTo(end int) {
	switch {
	case c.keeping == 0:
	case len(c.kept)+end-c.keptTo > MaxKept:
		c.tooLarge = true
	default:
		c.kept = append(c.kept, c.piece[c.keptTo:end]...)
	}
	c.keptTo = end
}

// endPiece copies what is still needed of the piece. Of an invalid document that is nothing.
func (c *collector) endPiece(valid bool) {
	if valid {
		c.copyTo(len(c.piece))
		if c.naming {
			c.copyName(len(c.piece))
		}
	}
	c.passed += int64(len(c.piece))
	c.piece = nil
	c.keptTo, c.nameFrom = 0, 0
}

// commit makes the values of a complete document the last ones.
func (c *collector) commit() {
	c.documents++
	c.stream = c.stream || c.documents > 1
	c.texts.count += c.newText.count
	c.texts.bytes += c.newText.bytes
	for id, s := range c.pending {
		switch v := &c.values[id]; {
		case s.first == 0, c.tooLarge:
		case s.first != 'n':
			v.first = s.first
			v.text = append(v.text[:0], c.kept[s.from:s.to]...)
			v.document = c.documents
		case v.first == 0:
			v.first = 'n'
		}
	}
	c.dropDocument()
}

func (c *collector) dropDocument() {
	c.frames = c.frames[:0]
	c.kept = c.kept[:0]
	c.keeping = 0
	c.newText = textSize{}
	c.naming = false
}
