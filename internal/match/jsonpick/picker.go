// Package jsonpick picks a few values out of a response body as it passes: one JSON document of any size, or a stream of them.
//
// A [Picker] takes the body in pieces, and keeps only the values at its [Paths]. The result looks like a document that
// encoding/json has decoded, with everything else left out. Time is O(n), and memory does not grow with the body.
//
// # Streams
//
// These are streams, and each document in them is an event:
//
//   - server-sent events, by their data (HTML Standard, section 9.2.6)
//   - one document a line
//   - several documents in a row
//   - an array at the top, if all paths begin with a name; Gemini streams that way
//
// Each path gets its last value that isn't null. An event counts once it is complete. One that is not JSON, such as [DONE], is
// skipped in the first two kinds. An event's message.usage and response.usage also count as its usage.
//
// A byte order mark is skipped. Of members with the same name the last one counts, as in encoding/json.
package jsonpick

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"

	"weir/internal/net/sse"
)

// MaxKept limits the bytes of the values that are kept from one document or event.
const MaxKept = 1 << 20

// The errors of [Picker.End]. They never quote the body.
var (
	ErrInvalid  = errors.New("the response is not valid JSON")
	ErrCut      = errors.New("the response was truncated")
	ErrNoEvents = errors.New("the stream has no JSON event")
	ErrTooLarge = errors.New("the values used by the expression exceed 1 MiB")
)

// Format is how a body frames its documents.
type Format uint8

const (
	Document Format = iota // application/json
	Lines                  // application/x-ndjson
	Events                 // text/event-stream
)

// FormatOf returns the format of a Content-Type, or false if that holds no JSON.
func FormatOf(contentType string) (Format, bool) {
	contentType = strings.ToLower(contentType)
	media, _, _ := strings.Cut(contentType, ";")
	switch {
	case strings.TrimSpace(media) == "text/event-stream":
		return Events, true
	case strings.Contains(media, "ndjson"), strings.Contains(media, "jsonl"):
		return Lines, true
	}
	return Document, strings.Contains(contentType, "json")
}

const (
	byteOrderMark = "\xef\xbb\xbf"
	dataField     = "data:"
	otherField    = -1
)

// Picker reads one body. It belongs to one goroutine.
type Picker struct {
	scanner
	format  Format
	marked  int  // bytes of the byte order mark that have come; its length once the body has begun
	matched int  // Events: bytes of dataField that the line begins with, or otherField
	afterCR bool // Events: a LF now would be the second half of a line end
}

// New returns a picker for a body in the given format.
func New(paths *Paths, format Format) *Picker {
	p := &Picker{format: format}
	p.paths = paths
	p.stream = format != Document
	p.pending = make([]span, paths.nodes)
	p.values = make([]value, paths.nodes)
	return p
}

// Write takes the next piece of the body, and does not keep it. It reports whether more can change the result.
func (p *Picker) Write(piece []byte) (more bool) {
	for p.marked < len(byteOrderMark) && len(piece) > 0 {
		if piece[0] == byteOrderMark[p.marked] {
			p.marked++
			piece = piece[1:]
			continue
		}
		p.split([]byte(byteOrderMark[:p.marked]))
		p.marked = len(byteOrderMark)
	}
	p.split(piece)
	return !p.tooLarge && (p.format != Document || p.state != failed)
}

func (p *Picker) split(piece []byte) {
	switch p.format {
	case Document:
		p.scan(piece)
	case Lines:
		for line := range bytes.Lines(piece) {
			p.scan(line)
			if line[len(line)-1] == '\n' {
				p.restart()
			}
		}
	case Events:
		p.splitEvents(piece)
	}
}

var newline = []byte{'\n'}

// splitEvents passes the data lines to the scanner. A line ends with CR, LF or both, and an empty line ends the event.
func (p *Picker) splitEvents(piece []byte) {
	for len(piece) > 0 {
		c, n := piece[0], 1
		switch {
		case c == '\n' && p.afterCR:
		case c == '\n', c == '\r':
			switch p.matched {
			case 0:
				p.restart()
			case len(dataField):
				p.scan(newline)
			}
			p.matched = 0
		case p.matched == len(dataField):
			n = sse.LineLength(piece)
			p.scan(piece[:n])
		case p.matched != otherField && c == dataField[p.matched]:
			p.matched++
		default:
			p.matched = otherField
			n = sse.LineLength(piece)
		}
		p.afterCR = c == '\r'
		piece = piece[n:]
	}
}

// Size returns how many bytes p holds for values.
func (p *Picker) Size() int {
	size := cap(p.kept)
	for i := range p.values {
		size += cap(p.values[i].text)
	}
	return size
}

// Result is what a body had at the paths.
type Result struct {
	Value    any
	IsStream bool
	Partial  bool // a stream ended early, so later events might have had other values

	// These describe the strings of all events at the paths with IsText, without the empty ones. Escapes count as they are written.
	Texts, TextBytes int64
}

// End returns the result. whole says whether the body was read to its end. A single document counts only then.
func (p *Picker) End(whole bool) (Result, error) {
	if whole {
		p.scan(newline) // ends a number
	}
	ended := p.state == beforeValue && len(p.stack) == 0
	switch {
	case p.tooLarge:
		return Result{}, ErrTooLarge
	case p.stream && p.documents > 0:
	case p.format == Document && p.state == failed:
		return Result{}, ErrInvalid
	case !whole:
		return Result{}, ErrCut
	case p.format != Document:
		return Result{}, ErrNoEvents
	case !ended, p.documents == 0:
		return Result{}, ErrInvalid
	}
	v, found, err := p.build(p.paths.root)
	if err != nil {
		return Result{}, ErrInvalid
	}
	if !found {
		v = map[string]any{}
	}
	skipped := p.state == failed && p.format != Document // [DONE] without a line end
	partial := !whole || !ended && !skipped
	return Result{Value: v, IsStream: p.stream, Partial: partial, Texts: p.texts.count, TextBytes: p.texts.bytes}, nil
}

// build decodes the value of n, with those of its descendants in place.
func (p *Picker) build(n *node) (v any, found bool, err error) {
	last := p.last(n)
	switch {
	case last.first == 0:
		return nil, false, nil
	case last.first == 'n':
		return nil, n.nullable && !p.stream, nil
	case len(last.text) > 0:
		if err := json.Unmarshal(last.text, &v); err != nil {
			return nil, false, err
		}
	case last.first == '{':
		v = map[string]any{}
	case last.first == '[':
		v = []any{}
	default:
		v = true // only its presence is needed
	}
	for _, c := range n.children {
		if !c.named {
			continue
		}
		child, found, err := p.build(c)
		if err != nil {
			return nil, false, err
		}
		if found {
			v = put(v, c.step, child)
		}
	}
	return v, true, nil
}

// last returns the latest value of n. In a stream, that may come from an envelope.
func (p *Picker) last(n *node) *value {
	last := &p.values[n.id]
	if p.stream {
		for _, twin := range n.wrapped {
			if v := &p.values[twin.id]; v.document > last.document {
				last = v
			}
		}
	}
	return last
}

// put returns the container with child at step. It replaces a container of the wrong kind, which a later event can leave.
func put(container, step, child any) any {
	if name, ok := step.(string); ok {
		object, ok := container.(map[string]any)
		if !ok {
			object = map[string]any{}
		}
		object[name] = child
		return object
	}
	index := step.(int)
	list, _ := container.([]any)
	list = append(list, make([]any, max(0, index+1-len(list)))...)
	list[index] = child
	return list
}
