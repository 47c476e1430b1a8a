package config

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// includedSections are the lists that an included file may add to.
var includedSections = []string{"routes", "pools", "policies", "plans", "customers"}

// EmptyIncludeRemedy says how to declare that an included file is meant to be empty.
const EmptyIncludeRemedy = "set `routes: []` if this file is intentionally empty"

var includedBody = &body{"part of the configuration", EmptyIncludeRemedy}

// includeFiles appends the lists of the included files to those of root.
func (c *composer) includeFiles(root *yaml.Node) *yaml.Node {
	patterns := valueAt(root, includeKey)
	if patterns == nil {
		return root
	}
	added := map[string][]*yaml.Node{}
	seen := map[string]bool{}
	for i, pattern := range c.oneOrMore(patterns, includeKey) {
		path := fmt.Sprintf("%s[%d]", includeKey, i)
		for _, file := range c.matches(pattern, path) {
			if seen[filepath.Clean(file)] || c.faults.full() {
				continue
			}
			seen[filepath.Clean(file)] = true
			if part := c.readIncluded(file, pattern, path); part != nil {
				c.collectSections(part, added)
			}
		}
	}
	c.itemLines = map[string][]int{}
	for _, section := range includedSections {
		list := valueAt(root, section)
		if list == nil || yamltree.IsNull(list) {
			list = &yaml.Node{Kind: yaml.SequenceNode, Line: patterns.Line, Column: patterns.Column}
		}
		items := c.withoutMoved(section, slices.Concat(list.Content, added[section]))
		if list.Kind == yaml.SequenceNode && len(added[section]) > 0 { // the decoder reports any other kind
			root = withPair(root, section, withContent(list, items))
		}
		for _, item := range items {
			c.itemLines[section] = append(c.itemLines[section], item.Line)
		}
	}
	return root
}

// matches returns the files that the pattern in node n names.
func (c *composer) matches(n *yaml.Node, path string) []string {
	pattern, ok := c.text(n, path)
	if !ok {
		return nil
	}
	found := c.withKeptFiles(pattern, c.inputs.search(pattern))
	if found.Err != nil {
		c.fault(n, path, "%v", found.Err)
	}
	return found.Files
}

// readIncluded returns the keys of a file, or nil if it is empty or has a fault.
func (c *composer) readIncluded(file string, pattern *yaml.Node, path string) *yaml.Node {
	text, offset, ok := c.open(file, pattern, path)
	if !ok {
		return nil
	}
	faults := &faultList{file: file, body: includedBody}
	part := readTree(text, faults)
	if part == nil && isEmptyDocument(text) {
		c.emptyFiles = append(c.emptyFiles, file)
		return nil
	}
	if !c.inputs.included[file].isKept {
		c.inputs.included[file] = includedFile{text: text}
	}
	c.faults.list = append(c.faults.list, faults.list...)
	if part == nil || !c.admit(part, pattern, path) {
		return nil
	}
	shiftLines(part, offset)
	if part.Kind != yaml.MappingNode {
		c.fault(part, "", "an included file must start with a key: use one of %s", strings.Join(includedSections, ", "))
		return nil
	}
	return part
}

func shiftLines(n *yaml.Node, offset int) {
	n.Line += offset
	for _, child := range n.Content {
		shiftLines(child, offset)
	}
}

// collectSections appends the items of an included file to added.
func (c *composer) collectSections(part *yaml.Node, added map[string][]*yaml.Node) {
	keys := slices.DeleteFunc(c.keysOf(part, ""), func(key *yaml.Node) bool { return strings.HasPrefix(key.Value, freePrefix) })
	if len(keys) == 0 {
		c.fault(part, "", "the file has none of %s: %s", strings.Join(includedSections, ", "), includedBody.example)
	}
	for _, key := range keys {
		switch list := valueAt(part, key.Value); {
		case key.Value == includeKey:
			c.fault(key, "", "an included file cannot include others: add the pattern to %s", c.faults.file)
		case !slices.Contains(includedSections, key.Value):
			c.fault(key, "", "an included file cannot have the key %s, only %s%s",
				quote(key.Value), strings.Join(includedSections, ", "), didYouMean(key.Value, includedSections))
		case yamltree.IsNull(list):
			c.fault(key, key.Value, "is empty, so the file may be incomplete; use `%s: []` if that is intended", key.Value)
		case list.Kind != yaml.SequenceNode:
			c.fault(list, key.Value, "expected a list, but found %s: use a list whose items start with -", describe(list))
		default:
			added[key.Value] = append(added[key.Value], list.Content...)
		}
	}
}

// fileOf returns the file and line of an item of a section. The file is "" if the configuration has no include.
func (s *document) fileOf(section string, i int) (file string, line int) {
	if i >= len(s.itemLines[section]) {
		return "", 0
	}
	return s.spans.resolve(s.name, s.itemLines[section][i])
}

// routeFile returns the file of route i, or "" if the configuration has no include.
func (c *Config) routeFile(i int) string {
	file, _ := c.source.fileOf("routes", i)
	return file
}
