package jsonpick

import (
	"strings"

	"weir/internal/match/jsondoc"
)

// maxDepth limits nesting, as in encoding/json.
const maxDepth = 10_000

// state is what the scanner expects next, in the grammar of RFC 8259.
type state uint8

const (
	beforeValue state = iota
	beforeFirstElement
	beforeFirstName
	beforeName
	beforeColon
	afterValue // white space is allowed in the states up to this one

	inString
	inEscape
	inHex
	inWord

	afterMinus
	afterZero
	inInteger
	afterPoint
	inFraction
	afterE
	afterSign
	inExponent

	failed
)

// scanner checks the grammar of a sequence of documents, and tells its collector where names and values begin and end.
type scanner struct {
	collector
	state  state
	stack  []byte // the closing bracket of each open container
	outer  int    // 1 inside an array whose elements are events, else 0
	isName bool   // the current string is a member's name
	word   string // what is left of true, false or null
	digits int    // what is left of a \u escape
}

// restart drops an unfinished or invalid document, and expects a new one.
func (s *scanner) restart() {
	s.state = beforeValue
	s.stack = s.stack[:0]
	s.outer = 0
	s.dropDocument()
}

// scan takes the next piece. After an error it ignores everything until restart.
func (s *scanner) scan(piece []byte) {
	s.piece = piece
	for i := 0; i < len(piece) && s.state != failed && !s.tooLarge; {
		switch c := piece[i]; {
		case s.state == inString:
			i = s.scanString(i)
		case s.state >= afterMinus:
			i = s.scanNumber(i)
		case s.state <= afterValue && (c == ' ' || c == '\n' || c == '\r' || c == '\t'):
			i++
		default:
			s.step(c, i)
			i++
		}
	}
	s.endPiece(s.state != failed)
}

// step takes the byte c at i, which is no white space, plain text or part of a number.
func (s *scanner) step(c byte, i int) {
	was := s.state
	s.state = failed
	switch was {
	case beforeFirstElement, beforeValue:
		if c == ']' && was == beforeFirstElement {
			s.close(i)
		} else {
			s.open(c, i)
		}
	case beforeFirstName, beforeName:
		if c == '}' && was == beforeFirstName {
			s.close(i)
		} else if c == '"' {
			s.state = inString
			s.isName = true
			s.beginName(s.depth(), i)
		}
	case beforeColon:
		if c == ':' {
			s.state = beforeValue
		}
	case afterValue:
		switch closing := s.stack[len(s.stack)-1]; {
		case c == closing:
			s.close(i)
		case c == ',' && closing == '}':
			s.state = beforeName
		case c == ',':
			s.state = beforeValue
		}
	case inEscape:
		if c == 'u' {
			s.state = inHex
			s.digits = 4
		} else if strings.IndexByte(`"\/bfnrt`, c) >= 0 {
			s.state = inString
		}
	case inHex:
		if isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'f' {
			s.state = inHex
			s.digits--
		}
		if s.digits == 0 {
			s.state = inString
		}
	case inWord:
		if c == s.word[0] {
			s.state = inWord
			s.word = s.word[1:]
		}
		if s.word == "" {
			s.finish(i + 1)
		}
	}
}

// depth returns how many containers of the current document are open.
func (s *scanner) depth() int { return len(s.stack) - s.outer }

// open begins the value whose first byte is c.
func (s *scanner) open(c byte, i int) {
	if c == '[' && len(s.stack) == 0 && s.paths.splits {
		s.outer = 1
		s.stream = true
	} else {
		s.beginValue(s.depth(), c, i)
	}
	switch {
	case c == '{' && len(s.stack) < maxDepth:
		s.state = beforeFirstName
		s.stack = append(s.stack, '}')
	case c == '[' && len(s.stack) < maxDepth:
		s.state = beforeFirstElement
		s.stack = append(s.stack, ']')
	case c == '"':
		s.state = inString
		s.isName = false
	case c == '-':
		s.state = afterMinus
	case c == '0':
		s.state = afterZero
	case isDigit(c):
		s.state = inInteger
	case c == 't':
		s.state, s.word = inWord, "rue"
	case c == 'f':
		s.state, s.word = inWord, "alse" //nolint:misspell // the rest of false
	case c == 'n':
		s.state, s.word = inWord, "ull"
	}
}

// close ends the container whose bracket is at i.
func (s *scanner) close(i int) {
	s.stack = s.stack[:len(s.stack)-1]
	if s.depth() >= 0 {
		s.finish(i + 1)
		return
	}
	s.state = beforeValue
	s.outer = 0
	s.documents++ // even an empty array is JSON
}

// finish ends the value whose last byte is before end.
func (s *scanner) finish(end int) {
	s.endValue(s.depth(), end)
	s.state = afterValue
	if len(s.stack) == 0 {
		s.state = beforeValue
	}
}

// scanString reads from i up to a quote or backslash, and returns where to go on.
func (s *scanner) scanString(i int) int {
	if i = jsondoc.SkipPlain(s.piece, i); i == len(s.piece) {
		return i
	}
	switch c := s.piece[i]; {
	case c == '\\':
		s.state = inEscape
	case c != '"':
		s.state = failed
	case s.isName:
		s.state = beforeColon
		s.endName(i + 1)
	default:
		s.finish(i + 1)
	}
	return i + 1
}

// scanNumber reads from i to the end of the number, and returns where to go on.
func (s *scanner) scanNumber(i int) int {
	for piece := s.piece; i < len(piece); i++ {
		c, was := piece[i], s.state
		mayEnd := was == afterZero || was == inInteger || was == inFraction || was == inExponent
		switch {
		case c == '0' && was == afterMinus:
			s.state = afterZero
		case isDigit(c) && was != afterZero:
			s.state = afterDigit[was]
		case c == '.' && (was == afterZero || was == inInteger):
			s.state = afterPoint
		case c|0x20 == 'e' && mayEnd && was != inExponent:
			s.state = afterE
		case (c == '+' || c == '-') && was == afterE:
			s.state = afterSign
		case mayEnd:
			s.finish(i)
			return i
		default:
			s.state = failed
			return i
		}
	}
	return i
}

var afterDigit = [...]state{
	afterMinus: inInteger,
	inInteger:  inInteger,
	afterPoint: inFraction,
	inFraction: inFraction,
	afterE:     inExponent,
	afterSign:  inExponent,
	inExponent: inExponent,
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
