package yamltree

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// jsonReader turns valid JSON into YAML nodes with positions. The YAML library rejects some valid JSON: surrogate pairs, \/,
// leading tabs, a line break before a colon.
type jsonReader struct {
	rest []byte
	at   Place
}

func (r *jsonReader) advance(n int) {
	for _, c := range r.rest[:n] {
		if c == '\n' {
			r.at = Place{r.at.Line + 1, 1}
		} else if utf8.RuneStart(c) {
			r.at.Col++
		}
	}
	r.rest = r.rest[n:]
}

// next returns the next key or value, or nil at the end of an object or array.
func (r *jsonReader) next() *yaml.Node {
	r.advance(len(r.rest) - len(bytes.TrimLeft(r.rest, " \t\n,:")))
	n := &yaml.Node{Kind: yaml.ScalarNode, Line: r.at.Line, Column: r.at.Col}
	end := 1
	switch r.rest[0] {
	case '}', ']':
		n = nil
	case '{', '[':
		n.Kind = yaml.SequenceNode
		if r.rest[0] == '{' {
			n.Kind = yaml.MappingNode
		}
		r.advance(1)
		for child := r.next(); child != nil; child = r.next() {
			n.Content = append(n.Content, child)
		}
		return n
	case '"':
		for ; r.rest[end] != '"'; end++ {
			if r.rest[end] == '\\' {
				end++
			}
		}
		end++
		n.Tag, n.Style = "!!str", yaml.DoubleQuotedStyle
		n.Value = string(r.rest[1 : end-1])
		if strings.Contains(n.Value, `\`) {
			_ = json.Unmarshal(r.rest[:end], &n.Value) // the text is valid
		}
	default:
		if end = bytes.IndexAny(r.rest, " \t\n,]}"); end < 0 {
			end = len(r.rest)
		}
		n.Value = string(r.rest[:end])
		n.Tag = literalTag(n.Value)
	}
	r.advance(end)
	return n
}

// literalTag returns the tag of a JSON value that is no string, array or object.
func literalTag(literal string) string {
	switch {
	case literal == "null":
		return "!!null"
	case literal == "true", literal == "false":
		return "!!bool"
	case strings.ContainsAny(literal, ".eE"):
		return "!!float"
	}
	return "!!int"
}

var startsAsJSON = regexp.MustCompile(`^\s*\{\s*"`)

// addJSONSyntax records the syntax error of a text that was meant as JSON, and reports whether it did. YAML's advice about tabs
// and escapes would not fix such a text.
func (r *Reader) addJSONSyntax(data []byte) bool {
	var syntax *json.SyntaxError
	if !startsAsJSON.Match(data) || !errors.As(json.Unmarshal(data, new(json.RawMessage)), &syntax) {
		return false
	}
	at := placeAt(data, max(int(syntax.Offset)-1, 0))
	r.add(at, "invalid JSON: %s", strings.Replace(syntax.Error(), "unexpected end of JSON input", "a {, [ or quote is not closed", 1))
	return true
}
