package config

import (
	"reflect"
	"slices"
	"sort"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/addrlist"
	"weir/internal/config/yamltree"
)

// Included files and shared settings are written out in one tree before anything is decoded. So every check, and the hash,
// treat them like a single file that says the same.

const (
	includeKey  = "include"
	settingsKey = "route_settings"
	useKey      = "use"
	freePrefix  = "x-" // top-level keys that start with it only hold anchors

	maxInputs   = 10_000    // included files and address lists
	maxComposed = 4_000_000 // keys and values that included files and shared settings add
)

// composingKeys has the keys that the composer consumes, by the type that they stand in.
var composingKeys = map[reflect.Type][]string{
	reflect.TypeFor[Config](): {includeKey, settingsKey},
	reflect.TypeFor[Route]():  {useKey},
}

// isComposingKey reports whether the decoder must skip a key of type t.
func isComposingKey(t reflect.Type, key string) bool {
	return slices.Contains(composingKeys[t], key) || t == reflect.TypeFor[Config]() && strings.HasPrefix(key, freePrefix)
}

// fileSpan is one file's range of lines in the tree. Lines are numbered through all files, so a node's line tells its file.
type fileSpan struct {
	name   string
	offset int
	lines  int
}

// fileSpans starts with the main file. It is empty if there is no other.
type fileSpans []fileSpan

// resolve returns the file, and the line in it, for a line of the tree. main is the name of the main file.
func (spans fileSpans) resolve(main string, line int) (string, int) {
	if len(spans) == 0 {
		return main, line
	}
	span := spans[max(sort.Search(len(spans), func(i int) bool { return spans[i].offset >= line })-1, 0)]
	return span.name, min(line-span.offset, span.lines)
}

// composition is what a Config remembers of how its tree was put together.
type composition struct {
	inputs       *Inputs
	spans        fileSpans
	emptyFiles   []string // included files without a value
	addressFiles addrlist.Files
	variables    []Substitution      // in the names of files and of shared settings
	itemLines    map[string][]int    // the line of each item, by section; nil without include
	shared       map[int][]SharedUse // by the index of the route
	ownKeys      map[int]*yaml.Node  // each route with shared settings as it is written, by its index
}

// composer builds the tree. It copies the nodes that it changes, because aliases may share them.
type composer struct {
	composition
	env    func(string) (string, bool)
	faults *faultList
	main   []byte
	bytes  int // read so far
	values int // added so far
}

func newComposer(main []byte, inputs *Inputs, env func(string) (string, bool), faults *faultList) *composer {
	c := &composer{env: env, faults: faults, main: main}
	c.composition = composition{
		inputs:       inputs,
		addressFiles: addrlist.Files{},
		shared:       map[int][]SharedUse{},
		ownKeys:      map[int]*yaml.Node{},
	}
	return c
}

// compose returns the whole tree for the root of the main file.
func (c *composer) compose(root *yaml.Node) *yaml.Node {
	root = c.shareSettings(c.includeFiles(root))
	c.readAddressLists(root)
	return root
}

func (c *composer) fault(n *yaml.Node, path, format string, args ...any) {
	c.faults.add(yamltree.PlaceOf(n), path, format, args...)
}

// open reads the file that node n names, and returns the offset of its lines in the tree.
func (c *composer) open(file string, n *yaml.Node, path string) (text []byte, offset int, ok bool) {
	if c.bytes > maxFile || len(c.spans) > maxInputs+1 || c.values > maxComposed {
		return nil, 0, false // the limit has been reported
	}
	f := c.inputs.read(file)
	if last := c.inputs.included[file]; last.isKept {
		f = inputFile{text: last.text}
	}
	if f.problem != "" {
		c.fault(n, path, "%s", f.problem)
		return nil, 0, false
	}
	if c.spans == nil {
		c.addSpan(c.faults.file, c.main)
	}
	offset = c.addSpan(file, f.text)
	if c.bytes > maxFile || len(c.spans) > maxInputs+1 {
		c.fault(n, path, "with %s, the configuration exceeds the limit of %d files or %v", file, maxInputs, Size(maxFile))
		return nil, 0, false
	}
	return f.text, offset, true
}

func (c *composer) addSpan(name string, text []byte) (offset int) {
	if n := len(c.spans); n > 0 {
		offset = c.spans[n-1].offset + c.spans[n-1].lines + 1 // the parser places a missing last value after the last line
	}
	plain, _ := new(yamltree.Reader).PlainText(text) // whoever parses the text reports its faults
	c.spans = append(c.spans, fileSpan{name: name, offset: offset, lines: yamltree.CountLines(plain)})
	c.faults.spans = c.spans
	c.bytes += len(text)
	return offset
}

// admit counts the values of added, which node n brings into the tree. It reports false beyond the limit.
func (c *composer) admit(added, n *yaml.Node, path string) bool {
	if c.values > maxComposed {
		return false
	}
	c.values += weigh(added)
	if c.values > maxComposed {
		c.fault(n, path, "included files and shared settings exceed the limit of %d keys and values: "+
			"each use counts separately, so move long address lists into files, as in `deny: [\"file:banned.txt\"]`", maxComposed)
	}
	return c.values <= maxComposed
}

// weigh counts the nodes that n stands for. A long text counts as several.
func weigh(n *yaml.Node) int {
	n = yamltree.Follow(n)
	total := 1 + len(n.Value)/(yamltree.MaxAliasedBytes/maxComposed)
	for _, child := range n.Content {
		total += weigh(child)
	}
	return total
}

// text returns a name or a path with its variables expanded. It refuses an empty one.
func (c *composer) text(n *yaml.Node, path string) (text string, ok bool) {
	text, problem := (&decoder{env: c.env}).resolve(n.Value, false, &field{})
	switch empty := emptyVariable(n.Value, c.env); {
	case n.Kind != yaml.ScalarNode:
		problem = describe(n) + " is not allowed here: use a single value"
	case problem != "":
	case empty != "":
		problem = "the variable " + empty + " is empty: give it a value"
	case text == "" || yamltree.IsNull(n):
		problem = "is empty: set a value, or remove it if that is intended"
	}
	if problem != "" {
		c.fault(n, path, "%s", problem)
	}
	if text != n.Value {
		c.variables = append(c.variables, substitutionsIn(n.Value, text, c.env)...)
	}
	return text, problem == ""
}

// oneOrMore returns the items of a list, or a single value as a list of one. It refuses an empty list.
func (c *composer) oneOrMore(n *yaml.Node, path string) (items []*yaml.Node) {
	if n.Kind != yaml.SequenceNode {
		return []*yaml.Node{n}
	}
	if len(n.Content) == 0 {
		c.fault(n, path, "is empty: set a value, or remove it if that is intended")
	}
	for _, item := range n.Content {
		items = append(items, yamltree.Follow(item))
	}
	return items
}

// keysOf returns the keys of a mapping, then those that it merges. It reports keys that are given twice.
func (c *composer) keysOf(m *yaml.Node, path string) (keys []*yaml.Node) {
	first := map[string]*yaml.Node{}
	var merged []*yaml.Node
	for i := 0; i+1 < len(m.Content); i += 2 {
		switch key := yamltree.Follow(m.Content[i]); {
		case yamltree.IsMerge(key):
			merged = append(merged, yamltree.MergeSources(m.Content[i+1])...)
		case first[key.Value] != nil:
			c.fault(key, path, "the key %s appears twice, first on line %s: remove one", quote(key.Value), c.faults.line(first[key.Value].Line))
		default:
			first[key.Value] = key
			keys = append(keys, key)
		}
	}
	for _, from := range merged {
		if yamltree.Follow(from).Kind != yaml.MappingNode {
			c.fault(from, path, "<< requires an alias of a mapping: use <<: *name")
			continue
		}
		for _, key := range c.keysOf(yamltree.Follow(from), path) {
			if valueAt(m, key.Value) == nil {
				c.fault(from, path, "merge keys exceed the nesting limit of %d", yamltree.MaxMerge)
			} else if first[key.Value] == nil {
				first[key.Value] = key
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// valueAt returns what a key of a mapping stands for, or nil.
func valueAt(m *yaml.Node, key string) *yaml.Node { return yamltree.Follow(yamltree.Lookup(m, key)) }

// withContent returns a copy of n with other children.
func withContent(n *yaml.Node, content []*yaml.Node) *yaml.Node {
	out := *n
	out.Content = content
	return &out
}

// withPair returns a copy of a mapping in which key has value.
func withPair(m *yaml.Node, key string, value *yaml.Node) *yaml.Node {
	content := slices.Clone(m.Content)
	for i := 0; i+1 < len(content); i += 2 {
		if yamltree.Follow(content[i]).Value == key {
			content[i+1] = value
			return withContent(m, content)
		}
	}
	name := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: key, Line: value.Line, Column: value.Column}
	return withContent(m, append(content, name, value))
}

// withEachItem returns a copy of root in which change has replaced each item of a section.
func withEachItem(root *yaml.Node, section string, change func(i int, item *yaml.Node) *yaml.Node) *yaml.Node {
	list := valueAt(root, section)
	if list == nil || list.Kind != yaml.SequenceNode {
		return root
	}
	items := slices.Clone(list.Content)
	for i, item := range items {
		if yamltree.Follow(item).Kind == yaml.MappingNode {
			items[i] = change(i, yamltree.Follow(item))
		}
	}
	return withPair(root, section, withContent(list, items))
}
