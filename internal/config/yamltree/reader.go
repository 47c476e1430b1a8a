// Package yamltree reads YAML and JSON into trees of nodes with positions, and finds values in those trees.
// It bounds what a text may cost, and describes syntax errors in an operator's words. It knows nothing of weir's keys.
package yamltree

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"go.yaml.in/yaml/v4"

	"weir/internal/files/textfile"
)

// maxProblems bounds the problems that a Reader records.
const maxProblems = 1000

// Reader reads one text. The zero value is ready to use.
type Reader struct {
	Problems []Problem
	Lines    int // This is the number of lines of a YAML text. It is 0 for JSON, and for a text that cannot be decoded.
}

// Problem is a reason why a text cannot be read.
type Problem struct {
	At      Place
	Message string
}

// Advice has the parts of messages that depend on what a text is for.
type Advice struct {
	IfEmpty  string // This is the message for a text without a value.
	HoldsOne string // It says what one text holds, as in "file can contain only one configuration".
}

func (r *Reader) add(at Place, format string, args ...any) {
	if len(r.Problems) < maxProblems {
		r.Problems = append(r.Problems, Problem{At: at, Message: fmt.Sprintf(format, args...)})
	}
}

// Tree returns the root node of the only document in data. It returns nil if data is not one YAML or JSON document in a Unicode
// encoding, or exceeds a limit.
func (r *Reader) Tree(data []byte, advice Advice) *yaml.Node {
	root := r.parse(data, advice)
	if root == nil || !r.checkExpansion(root) {
		return nil
	}
	return root
}

// PlainText returns a file as UTF-8 with LF line ends. It reports false if the file is damaged or exceeds a limit.
func (r *Reader) PlainText(data []byte) ([]byte, bool) {
	if len(data) > MaxSize {
		r.add(Start, "the file is %d bytes, but the limit is %dMiB", len(data), MaxSize>>20)
		return nil, false
	}
	data, err := textfile.Decode(data)
	if notText, ok := errors.AsType[*textfile.Error](err); ok {
		r.add(Place{Line: notText.Line, Col: notText.Column}, "%s", notText.Problem)
		return nil, false
	}
	if bytes.IndexByte(data, '\r') >= 0 {
		data = bytes.ReplaceAll(bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	}
	return data, r.checkLength(data)
}

func (r *Reader) parse(data []byte, advice Advice) *yaml.Node {
	data, ok := r.PlainText(data)
	if !ok {
		return nil
	}
	if json.Valid(data) {
		if root := (&jsonReader{data, Start}).next(); !IsNull(root) {
			return root
		}
	}
	if !r.checkControls(data) {
		return nil
	}
	r.Lines = CountLines(data)
	dec := yaml.NewDecoder(bytes.NewReader(data))
	doc, err := decodeNext(dec)
	if errors.Is(err, io.EOF) {
		r.add(Start, "%s", advice.IfEmpty)
		return nil
	}
	if err != nil {
		r.addSyntax(data, err)
		return nil
	}
	second, err := decodeNext(dec)
	switch {
	case err == nil:
		r.add(PlaceOf(second), "a second document starts here, but the %s: remove the --- line", advice.HoldsOne)
		return nil
	case !errors.Is(err, io.EOF):
		r.addSyntax(data, err)
		return nil
	}
	if len(doc.Content) == 0 || IsNull(doc.Content[0]) {
		r.add(Start, "%s", advice.IfEmpty)
		return nil
	}
	if doc.Content[0].Kind == yaml.ScalarNode && r.addPasted(data) {
		return nil
	}
	if key := commentKey(doc.Content[0]); key != nil {
		r.add(PlaceOf(key), noComments)
		return nil
	}
	return doc.Content[0]
}

// Documents returns the documents of a YAML stream that are not empty, or nil if the text has a problem.
func (r *Reader) Documents(data []byte) []*yaml.Node {
	data, ok := r.PlainText(data)
	if !ok {
		return nil
	}
	if json.Valid(data) {
		return []*yaml.Node{(&jsonReader{data, Start}).next()}
	}
	if !r.checkControls(data) {
		return nil
	}
	r.Lines = CountLines(data)
	var roots []*yaml.Node
	for dec := yaml.NewDecoder(bytes.NewReader(data)); ; {
		doc, err := decodeNext(dec)
		switch {
		case errors.Is(err, io.EOF):
			return roots
		case err != nil && bytes.Contains(data, []byte("{{")):
			r.add(placeAt(data, bytes.Index(data, []byte("{{"))), "this looks like a template: render it first, for example with helm template")
			fallthrough
		case err != nil:
			r.addSyntax(data, err)
			return nil
		case len(doc.Content) == 0 || IsNull(doc.Content[0]):
		case !r.checkExpansion(doc.Content[0]):
			return nil
		default:
			roots = append(roots, doc.Content[0])
		}
	}
}

// decodeNext reads one document. The library promises to return its errors; a panic of its own is returned as one too.
func decodeNext(dec *yaml.Decoder) (doc *yaml.Node, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("yaml: the text cannot be read: %v", p)
		}
	}()
	doc = &yaml.Node{}
	err = dec.Decode(doc)
	return doc, err
}

// CountLines returns how many lines YAML 1.1 sees in data: it knows more line breaks than most editors.
func CountLines(data []byte) int {
	n := 0
	ended := false
	for _, br := range []string{"\n", "\u0085", "\u2028", "\u2029"} {
		n += bytes.Count(data, []byte(br))
		ended = ended || bytes.HasSuffix(data, []byte(br))
	}
	if !ended {
		n++
	}
	return n
}
