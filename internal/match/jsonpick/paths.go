package jsonpick

import "slices"

// MaxIndex is the highest index that a path may have.
const MaxIndex = 1023

// Keep says how much of the value at a path is needed. Each level includes those before it.
type Keep uint8

const (
	Presence Keep = iota // only that there is a value
	Lists                // the value, if it is an array
	Value                // the value
)

// Path names a value from the top of a document.
type Path struct {
	Steps    []any // a string is a member's name; an int from 0 to MaxIndex is an element's index
	Keep     Keep
	Optional bool // null counts as missing, even in a single document
	IsText   bool // its strings count in Result.Texts and Result.TextBytes
}

// envelopes are the members in which an event may wrap its usage: Anthropic's message_start, and the events of OpenAI's Responses
// API and of Gemini's interactions. A plain answer of the same API has usage at the top.
var envelopes = []string{"message", "response", "interaction"}

// Paths is a compiled set of paths. It is immutable.
type Paths struct {
	root   *node
	nodes  int
	maxKey int  // bytes that the longest name can take in a document, with quotes and escapes
	splits bool // an array at the top is a stream of its elements
}

// node is a place in the tree of paths.
type node struct {
	step     any
	children []*node
	id, end  int // the node and its descendants have the ids from id to end-1
	keep     Keep
	isText   bool
	named    bool    // false: only an envelope leads here
	nullable bool    // a single document's null is reported
	wrapped  []*node // the same path inside each envelope
}

// Compile merges paths into one tree.
func Compile(paths []Path) *Paths {
	p := &Paths{root: &node{named: true, nullable: true}}
	for _, path := range paths {
		n := p.root
		for _, step := range path.Steps {
			n.nullable = true
			n = p.child(n, step)
			n.named = true
		}
		n.keep = max(n.keep, path.Keep)
		n.nullable = n.nullable || !path.Optional
		n.isText = n.isText || path.IsText
	}
	if usage := p.root.find("usage"); usage != nil {
		for _, name := range envelopes {
			p.wrap(usage, p.child(p.root, name))
		}
	}
	p.splits = p.root.keep == Presence && !slices.ContainsFunc(p.root.children, func(c *node) bool {
		_, isIndex := c.step.(int)
		return isIndex
	})
	p.number(p.root)
	return p
}

// child returns the node that a step leads to, a new one if need be.
func (p *Paths) child(n *node, step any) *node {
	if c := n.find(step); c != nil {
		return c
	}
	if name, ok := step.(string); ok {
		p.maxKey = max(p.maxKey, len(`""`)+len(`\u0000`)*len(name))
	}
	c := &node{step: step}
	n.children = append(n.children, c)
	return c
}

// wrap repeats n and its descendants below parent.
func (p *Paths) wrap(n, parent *node) {
	twin := p.child(parent, n.step)
	twin.keep = max(twin.keep, n.keep)
	n.wrapped = append(n.wrapped, twin)
	for _, c := range n.children {
		p.wrap(c, twin)
	}
}

func (p *Paths) number(n *node) {
	n.id = p.nodes
	p.nodes++
	for _, c := range n.children {
		p.number(c)
	}
	n.end = p.nodes
}

func (n *node) find(step any) *node {
	for _, c := range n.children {
		if c.step == step {
			return c
		}
	}
	return nil
}

// member is find for a name, without allocation.
func (n *node) member(name []byte) *node {
	for _, c := range n.children {
		if s, ok := c.step.(string); ok && s == string(name) {
			return c
		}
	}
	return nil
}
