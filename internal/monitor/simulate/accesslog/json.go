package accesslog

import (
	"bytes"
	"slices"
	"strings"
	"time"
)

// Clients choose header names, so the members that a file may teach are bounded. Wanted members are learned beyond the bound.
const (
	maxMembers = 400
	maxDepth   = 6
)

// member is a key at one place in the lines' objects. Lines mostly repeat the order of their keys, so each member remembers
// its successor, and one comparison replaces scanning and looking up the key.
type member struct {
	key         string // with quotes and colon
	path        string
	cell        int // -1 until it has had a value
	first, next *member
	children    map[string]*member
}

// jsonLines splits lines that are JSON objects. It checks their structure, but not the spelling of numbers.
type jsonLines struct {
	format  *Format
	root    member
	members int
}

func newJSON(o *Options) *Format {
	f := newFormat("json", '\\', o)
	f.Open, f.split = true, (&jsonLines{format: f}).split
	return f
}

// dialects names JSON formats by two of their members.
var dialects = []struct {
	name, one, other string
	unit             time.Duration
	ends             bool
}{
	{"caddy", "request.uri", "ts", time.Second, true},
	{"kong-json", "request.uri", "started_at", time.Millisecond, false},
	{"traefik-json", "DownstreamStatus", "Duration", time.Nanosecond, false},
	{"envoy-json", "start_time", "response_code", time.Millisecond, false},
	{"apigateway-json", "httpMethod", "requestId", time.Millisecond, false},
	{"weir", "duration_ms", "proto", time.Millisecond, false},
	{"nginx-json", "remote_addr", "status", time.Second, true},
}

// learn finds the members and the dialect of JSON lines.
func (f *Format) learn(lines [][]byte) {
	var r Record
	for _, line := range lines {
		f.parse(line, &r)
	}
	for _, d := range dialects {
		if f.named(d.one) != nil && f.named(d.other) != nil {
			f.Name, f.unit, f.ends = d.name, d.unit, f.ends || d.ends
			return
		}
	}
}

func (j *jsonLines) split(b []byte) bool {
	clear(j.format.cells)
	i := skipBlanks(b, 0)
	if byteAt(b, i) != '{' {
		return false
	}
	i = j.object(b, i, &j.root, 0)
	return i > 0 && len(bytes.Trim(b[i:], ", \t")) == 0
}

// object reads the object at b[i], and returns the index behind it, or -1.
func (j *jsonLines) object(b []byte, i int, parent *member, depth int) int {
	for expected := &parent.first; ; {
		i = skipBlanks(b, i+1)
		m := *expected
		switch {
		case m != nil && len(b)-i >= len(m.key) && string(b[i:i+len(m.key)]) == m.key:
			i += len(m.key)
		case byteAt(b, i) == '}':
			return i + 1
		case byteAt(b, i) != '"':
			return -1
		default:
			end := stringEnd(b, i)
			colon := skipBlanks(b, end)
			if byteAt(b, colon) != ':' {
				return -1
			}
			m, i = j.child(parent, b[i+1:end-1]), colon+1
			*expected = m
		}
		if i = skipBlanks(b, i); m == nil {
			i = valueEnd(b, i)
		} else {
			i, expected = j.value(b, i, m, depth), &m.next
		}
		if i = skipBlanks(b, i); byteAt(b, i) == '}' {
			return i + 1
		} else if byteAt(b, i) != ',' {
			return -1
		}
	}
}

// value stores the value at b[i] in m's cell, and returns the index behind it, or -1. An array stands for its first string.
func (j *jsonLines) value(b []byte, i int, m *member, depth int) int {
	first := byteAt(b, i)
	if first == '{' && depth < maxDepth {
		return j.object(b, i, m, depth+1)
	}
	end := valueEnd(b, i)
	if end < 0 {
		return -1
	}
	var v []byte
	switch first {
	case '"':
		v = b[i+1 : end-1]
	case '[':
		if i = skipBlanks(b, i+1); b[i] == '"' {
			v = b[i+1 : stringEnd(b, i)-1]
		}
	case '{', 'n':
	default:
		v = b[i:end]
	}
	if m.cell < 0 {
		m.cell = j.format.addCell(m.path)
	}
	j.format.cells[m.cell] = v
	return end
}

// child returns parent's member with that key, or nil if it is not worth keeping.
func (j *jsonLines) child(parent *member, key []byte) *member {
	if m, ok := parent.children[string(key)]; ok {
		return m
	}
	path := strings.TrimPrefix(parent.path+"."+string(unescape(nil, key, '\\')), ".")
	if j.members >= 2*maxMembers || j.members >= maxMembers && parent != &j.root && !j.wants(path) {
		return nil
	}
	if parent.children == nil {
		parent.children = map[string]*member{}
	}
	m := &member{key: `"` + string(key) + `":`, path: path, cell: -1}
	parent.children[string(key)] = m
	j.members++
	return m
}

func (j *jsonLines) wants(path string) bool {
	o := j.format.options
	for _, from := range o.Map {
		if fold(from) == fold(path) {
			return true
		}
	}
	return slices.Contains(slices.Concat(o.Want, o.Details), meaningOf(path).field)
}

// byteAt returns b[i], or 0 if there is none.
func byteAt(b []byte, i int) byte {
	if uint(i) < uint(len(b)) {
		return b[i]
	}
	return 0
}

func skipBlanks(b []byte, i int) int {
	for uint(i) < uint(len(b)) && b[i] <= ' ' {
		i++
	}
	return i
}

// stringEnd returns the index behind the string that opens at b[i], or -1.
func stringEnd(b []byte, i int) int {
	for {
		n := bytes.IndexByte(b[i+1:], '"')
		if n < 0 {
			return -1
		}
		if i += n + 1; !escaped(b, i) {
			return i + 1
		}
	}
}

// valueEnd returns the index behind the value at b[i], or -1.
func valueEnd(b []byte, i int) int {
	if c := byteAt(b, i); c == '"' {
		return stringEnd(b, i)
	} else if c != '{' && c != '[' {
		for i < len(b) && b[i] != ',' && b[i] != '}' && b[i] > ' ' {
			i++
		}
		return i
	}
	for depth := 0; i >= 0 && i < len(b); i++ {
		switch b[i] {
		case '"':
			i = stringEnd(b, i) - 1
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return -1
}
