package accesslog

import (
	"bytes"
	"regexp"
	"strings"
)

// shape is what a variable's values look like. It settles where the variable before it ends, as with the user "ann [lee]".
type shape uint8

const (
	text   shape = iota
	list         // may contain ", " and " : " without quotes
	number       // or "-"
	moment
)

// step is a variable and the literal behind it.
type step struct {
	shape, next shape
	literal     string
	keep        bool // the literal is the start of the next variable
	joined      bool // a number that the next variable follows at once
}

// pattern splits lines by a layout in nginx's notation. It never backtracks, and ignores what follows the layout.
type pattern struct {
	format *Format
	lead   string
	steps  []step
	needed int // a line may end after this many steps
	eager  int // split takes this many steps, and finish the others

	taken int // steps of the current line
	rest  []byte
}

var variable = regexp.MustCompile(`\$(?:\{([^}]+)\}|context\.(?:\w+\.)*(\w+)|(\w+))`)

// newPattern compiles a layout. The variable $_ is skipped.
func newPattern(name, layout string, o *Options) *Format {
	f := newFormat(name, '\\', o)
	p := &pattern{format: f}
	f.pattern, f.split, f.ends = p, p.split, true
	literals := variable.Split(layout, -1)
	p.lead = literals[0]
	for i, match := range variable.FindAllStringSubmatch(layout, -1) {
		name := match[1] + match[2] + match[3]
		s := step{shape: shapeOf(name), literal: literals[i+1]}
		if i > 0 {
			last := &p.steps[i-1]
			last.next = s.shape
			if last.literal == "" && meaningOf(name).field == Path { // $host$request_uri
				last.literal, last.keep = "/", true
			}
			last.joined = last.literal == ""
		}
		p.steps = append(p.steps, s)
		f.addCell(name)
	}
	p.needed, p.eager = len(p.steps), len(p.steps)
	return f
}

func shapeOf(name string) shape {
	switch field := meaningOf(name).field; {
	case field == Time:
		return moment
	case field == Status, field == Duration, field == BytesIn, field == BytesOut, field == sequence, name == "server_port":
		return number
	case field == IP, field == Forwarded, strings.HasPrefix(name, "upstream_"):
		return list
	}
	return text
}

// starts reports whether a value of this shape may start b.
func (s shape) starts(b []byte) bool {
	switch s {
	case number:
		return len(b) == 0 || isDigit(b[0]) || b[0] == '-' || b[0] == '+' || b[0] == '"' || b[0] == ' '
	case moment:
		return isCommonTime(b) || isISOTime(b) || isDottedTime(b) || len(b) >= 10 && digits(b[:10]) >= 0
	}
	return true
}

func (p *pattern) split(b []byte) bool {
	if !hasPrefix(b, p.lead) {
		return false
	}
	return p.take(b[len(p.lead):], 0, p.eager)
}

func (p *pattern) finish() { p.take(p.rest, p.taken, len(p.steps)) }

// take fills the cells from one step to another, and reports whether the line has all that it needs.
func (p *pattern) take(b []byte, from, to int) bool {
	cells := p.format.cells
	for i := from; i < to; i++ {
		s := &p.steps[i]
		end := s.end(b)
		if end < 0 {
			clear(cells[i:])
			if s.shape == number {
				cells[i] = before(b, ' ')
			}
			p.taken = len(p.steps)
			return i >= p.needed
		}
		cells[i] = b[:end]
		if !s.keep {
			end += len(s.literal)
		}
		b = b[end:]
	}
	p.taken, p.rest = to, b
	return true
}

// end returns the length of the step's value at the start of b, or -1.
func (s *step) end(b []byte) int {
	if s.joined {
		return numberLength(b)
	}
	if s.literal == "" {
		if s.shape == number {
			return len(before(b, ' '))
		}
		return len(b)
	}
	at, first := 0, s.literal[0]
	if s.shape == moment { // a time may contain the literal
		at = timeLength(b)
	}
	for ; ; at++ {
		i := bytes.IndexByte(b[at:], first)
		if i < 0 {
			return -1
		}
		at += i
		switch {
		case !hasPrefix(b[at:], s.literal), s.next >= number && !s.next.starts(b[at+len(s.literal):]):
			if s.shape >= number {
				return -1
			}
		case first == '"' && escaped(b, at) && at+1 < len(b):
		case s.shape == list && at > 1 && (b[at-1] == ',' && first == ' ' || hasPrefix(b[at:], " : ") || hasPrefix(b[at-2:], " : ")):
		default:
			return at
		}
	}
}

// numberLength returns the length of the number or dash at the start of b.
func numberLength(b []byte) (n int) {
	if byteAt(b, 0) == '-' {
		return 1
	}
	for isDigit(byteAt(b, n)) || byteAt(b, n) == '.' && isDigit(byteAt(b, n+1)) {
		n++
	}
	return n
}

// hasPrefix is faster than bytes.HasPrefix for the few bytes of a literal.
func hasPrefix(b []byte, prefix string) bool {
	if len(b) < len(prefix) {
		return false
	}
	for i := range len(prefix) {
		if b[i] != prefix[i] {
			return false
		}
	}
	return true
}
