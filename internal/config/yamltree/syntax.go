package yamltree

import (
	"bytes"
	"errors"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// checkControls records every line that holds a control character. It reports whether there is none.
func (r *Reader) checkControls(data []byte) bool {
	ok, line := true, 1
	for rest := data; len(rest) > 0; line++ {
		text, after, _ := bytes.Cut(rest, []byte("\n"))
		rest = after
		col := 0
		for len(text) > 0 {
			col++
			c, n := utf8.DecodeRune(text)
			if (c < ' ' && c != '\t') || c == 0x7f {
				r.add(Place{line, col}, "the control character %U is not allowed: remove it", c)
				ok = false
				break
			}
			text = text[n:]
		}
	}
	return ok
}

// plain says in an operator's words what the library says in a parser's.
var plain = []struct {
	says, means string
	atOpening   bool // whether the message is about the start of the construct, rather than where reading failed
}{
	{"mapping values are not allowed", "this line has a second \": \" or is indented too far: quote any value that contains \": \"", false},
	{"cannot start any token", "an unquoted value cannot start with @, `, % or a tab, or be just a -: put it in quotes", false},
	{"expected ',' or '}'", "the { that opens here is not closed, or a comma is missing; inside { }, a value needs quotes if it has ${…} or ends in a colon", true},
	{"expected ',' or ']'", "the [ that opens here is not closed, or a comma is missing; a value with ${…} inside [ ] needs quotes", true},
	{"expected '-' indicator", "this line is indented differently from the rest of the list: start every item with - in the same column", false},
	{"expected key", "this line is indented differently from the surrounding keys, or has text after a closing quote", false},
	{"expected node content", "a value is missing here, or a { or [ before it is not closed", false},
	{"could not find expected ':'", "this key has no value; use `key: value`", true},
	{"unexpected end of stream", "the quote that opens here is not closed", true},
	{"unknown escape character", "unknown escape sequence in double quotes: use single quotes, or use \\\\", false},
	{"invalid Unicode character escape", "YAML does not support surrogate pairs: use the character itself, or one escape such as \\U0001F600", false},
	{"expected alphabetic or numeric", "an unquoted value cannot start with * or &: put it in quotes", true},
	{"found a tab character", "tabs are not allowed in indentation: use spaces", false},
	{"exceeded max depth", "brackets or indentation exceed the nesting limit of 10000", false},
}

var unknownAnchor = regexp.MustCompile(`^unknown anchor '(.*)' referenced$`)

// addSyntax records an error of the YAML library with the place it means.
func (r *Reader) addSyntax(data []byte, err error) {
	if r.addPasted(data) || r.addJSONSyntax(data) || r.addTabs(data) {
		return
	}
	syntax, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		r.add(Start, "invalid YAML: %v", err)
		return
	}
	if a := unknownAnchor.FindStringSubmatch(syntax.Message); a != nil {
		r.add(placeOfMark(data, syntax.Mark), "the alias *%[1]s has no anchor above it: add &%[1]s before the value it refers to, or put the value in quotes", a[1])
		return
	}
	at, said := syntax.Mark, syntax.Message
	for _, p := range plain {
		if !strings.Contains(said, p.says) {
			continue
		}
		if p.atOpening {
			at = syntax.ContextMark
		}
		said = p.means
		break
	}
	r.add(placeOfMark(data, at), "invalid YAML: %s", said)
}

// placeOfMark converts the library's position. One past the end of the text becomes the start of the last line.
func placeOfMark(data []byte, mark yaml.Mark) Place {
	if last := bytes.Count(bytes.TrimRight(data, "\n"), []byte("\n")) + 1; mark.Line > last {
		return Place{last, 1}
	}
	return Place{max(mark.Line, 1), max(mark.Column, 1)}
}

// pasted is what comes along when a text is copied from a web page or a program. The group is the culprit.
var pasted = []struct {
	pattern *regexp.Regexp
	problem string
}{
	{regexp.MustCompile("(?m)^(```)"), "found a Markdown fence: remove the lines that start with ```"},
	{regexp.MustCompile(`(?m)^[ -]*(?:\w+:)?(\x{a0})`), "found a no-break space (U+00A0): replace it with a plain space"},
	{regexp.MustCompile(`\A[\s{]*(//)`), noComments},
}

const noComments = "// comments are not allowed in JSON or YAML: remove the comment"

// commentKey returns the first key inside { } that starts with a // comment, or nil. YAML joins such a line with the next key.
func commentKey(n *yaml.Node) *yaml.Node {
	for i, child := range n.Content {
		isKey := n.Kind == yaml.MappingNode && n.Style == yaml.FlowStyle && i%2 == 0
		if isKey && child.Style == 0 && strings.HasPrefix(child.Value, "//") {
			return child
		}
		if key := commentKey(child); key != nil {
			return key
		}
	}
	return nil
}

// addPasted records the first such leftover in a text that could not be read, and reports whether there was one.
func (r *Reader) addPasted(data []byte) bool {
	for _, p := range pasted {
		if m := p.pattern.FindSubmatchIndex(data); m != nil {
			r.add(placeAt(data, m[2]), "%s", p.problem)
			return true
		}
	}
	return false
}

// addTabs records every line indented with a tab, and says whether there was one. It is asked only about a text that is not
// YAML: inside block scalars tabs are fine.
func (r *Reader) addTabs(data []byte) bool {
	found := false
	for i, text := range bytes.Split(data, []byte("\n")) {
		indent := len(text) - len(bytes.TrimLeft(text, " \t"))
		if tab := bytes.IndexByte(text[:indent], '\t'); tab >= 0 && indent < len(text) && text[indent] != '#' {
			r.add(Place{i + 1, tab + 1}, "tabs are not allowed in indentation: use spaces")
			found = true
		}
	}
	return found
}
