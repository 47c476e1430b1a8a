package request

import (
	"strings"

	"weir/internal/net/http1"
)

// Servers read the same request in different ways. Given a name twice, some take the first value and some the last. Some also split
// a query at semicolons. The gateway counts one reading but forwards the original, so it refuses a request if the readings differ.
// This applies only to names that the configuration reads.

// presence prefixes a name whose values may differ, because only its presence matters. Configured names are UTF-8 and never begin with it.
const presence = "\xff"

const (
	faultTwice     = "appears more than once with different values"
	faultBroken    = "is malformed, so servers may interpret it differently"
	faultSemicolon = "is next to an unescaped semicolon"
	faultHidden    = "is written in an ambiguous form that only some servers recognize"
)

// readings are the values that servers may read for one name.
type readings struct {
	raw   string // the first
	any   bool   // there is one
	plain bool   // the gateway reads one too
	plus  bool   // a + is a space
}

// add records another value, and reports whether all are the same.
func (r *readings) add(raw string) (same bool) {
	if !r.any {
		r.raw, r.any = raw, true
		return true
	}
	return r.raw == raw || unescape(r.raw, r.plus) == unescape(raw, r.plus)
}

// paramFault says what is ambiguous about a name in a query, or returns "". With repeats, the name may have several values.
func paramFault(query, name string, repeats bool) string {
	r := readings{plus: true}
	for query != "" {
		var piece string
		piece, query = cutAt(query, '&')
		raw, value := cutAt(piece, '=')
		like := resemble(raw, name)
		r.plain = r.plain || like == same
		if like != other {
			if broken(value) {
				return faultBroken
			}
			if !r.add(value) && !repeats {
				return faultTwice
			}
		}
		if strings.IndexByte(piece, ';') < 0 {
			continue
		}
		for piece != "" { // as read by a server that also splits at ;
			var part string
			part, piece = cutAt(piece, ';')
			raw, value := cutAt(part, '=')
			if resemble(raw, name) != other && (broken(value) || !r.add(value)) {
				return faultSemicolon
			}
		}
	}
	if r.any && !r.plain {
		return faultHidden
	}
	return ""
}

// cutAt is strings.Cut for one byte.
func cutAt(s string, c byte) (before, after string) {
	if i := strings.IndexByte(s, c); i >= 0 {
		return s[:i], s[i+1:]
	}
	return s, ""
}

// queryParam returns the first value of a parameter. It follows the URL standard: it splits at & and leaves a bad % as it is.
// A value that needs no decoding is a view. The number of parameters is not limited.
func queryParam(query, name string) (value string, ok bool) {
	for query != "" {
		var piece string
		piece, query = cutAt(query, '&')
		if raw, value := cutAt(piece, '='); resemble(raw, name) == same {
			return unescape(value, true), true
		}
	}
	return "", false
}

// likeness is how a name as sent compares with a configured name.
type likeness uint8

const (
	other likeness = iota
	alike          // some servers take it for the name
	same
)

// resemble compares a parameter's name as sent with a configured name. These spellings are alike:
//   - PHP drops leading spaces, reads space, dot and [ as _, and ends a name at NUL.
//   - Many servers read the list forms name[] and name[0].
//   - qs and Rack drop stray brackets: [name], [name and name].
func resemble(raw, name string) likeness {
	if is := spells(raw, name); is != other {
		return is
	}
	at := 0
	for at < len(raw) {
		c, n := decode(raw, at, true)
		if c != ' ' && c != '[' && c != ']' {
			break
		}
		at += n
	}
	if at > 0 && spells(raw[at:], name) != other {
		return alike
	}
	return other
}

// spells is resemble without dropping leading characters.
func spells(raw, name string) likeness {
	is, i := same, 0
	for at := 0; at < len(raw); {
		c, n := decode(raw, at, true)
		at += n
		if i == len(name) {
			if c == '[' || c == ']' || c == 0 {
				return alike
			}
			return other
		}
		switch {
		case c == name[i]:
		case joins(c) && joins(name[i]):
			is = alike
		default:
			return other
		}
		i++
	}
	if i < len(name) {
		return other
	}
	return is
}

func joins(c byte) bool { return c == '_' || c == '.' || c == ' ' || c == '[' }

// decode returns the byte encoded at s[at], and the length of its encoding.
func decode(s string, at int, plus bool) (c byte, n int) {
	switch c = s[at]; {
	case c == '+' && plus:
		return ' ', 1
	case c == '%' && at+2 < len(s):
		hi, lo := unhex(s[at+1]), unhex(s[at+2])
		if hi|lo <= 0xf {
			return hi<<4 | lo, 3
		}
	}
	return c, 1
}

func unhex(c byte) byte {
	switch {
	case '0' <= c && c <= '9':
		return c - '0'
	case 'a' <= c|0x20 && c|0x20 <= 'f':
		return c | 0x20 - 'a' + 10
	}
	return 0xff
}

// unescape decodes s; one that needs no decoding is returned as it is.
func unescape(s string, plus bool) string {
	if strings.IndexByte(s, '%') < 0 && (!plus || strings.IndexByte(s, '+') < 0) {
		return s
	}
	b := make([]byte, 0, len(s))
	for at := 0; at < len(s); {
		c, n := decode(s, at, plus)
		b = append(b, c)
		at += n
	}
	return http1.View(b)
}

// broken reports whether a value has a bad % escape, a NUL or "]=". Some servers end a string at NUL, and qs reads the name up to "]=".
func broken(s string) bool {
	if strings.Contains(s, "]=") {
		return true
	}
	for {
		i := strings.IndexByte(s, '%')
		if i < 0 {
			return false
		}
		c, n := decode(s, i, false)
		if n == 1 || c == 0 {
			return true
		}
		s = s[i+n:]
		if c == ']' && s != "" && s[0] == '=' {
			return true
		}
	}
}

// cookie returns the value of the first cookie of that name (RFC 6265, section 5.4). Like many servers it removes quotes and decodes
// escapes. Otherwise each spelling of a value would get its own bucket.
func cookie(list, name string) string {
	for list != "" {
		var pair string
		pair, list = cutAt(list, ';')
		if raw, value := cutAt(pair, '='); trim(raw) == name {
			value, _ = unquote(value)
			return unescape(value, false)
		}
	}
	return ""
}

// cookieFault says what is ambiguous about a cookie in a list, or returns "".
func cookieFault(list, name string) string {
	var r readings
	for list != "" {
		var pair string
		pair, list = cutAt(list, ';')
		raw, value := cutAt(pair, '=')
		raw = trim(raw)
		r.plain = r.plain || raw == name
		if raw == name || resemble(raw, name) != other {
			value, ok := unquote(value)
			switch {
			case !ok:
				return faultBroken
			case !r.add(value):
				return faultTwice
			}
		} else if hides(pair, name) {
			return faultHidden
		}
	}
	if r.any && !r.plain {
		return faultHidden
	}
	return ""
}

// hides reports whether a server that also splits cookies at a comma or a blank would find name in pair.
func hides(pair, name string) bool {
	for at := 0; ; {
		i := strings.Index(pair[at:], name)
		if i < 0 || name == "" {
			return false
		}
		i += at
		at = i + len(name)
		rest := pair[at:]
		for rest != "" && blank(rest[0]) {
			rest = rest[1:]
		}
		if i > 0 && (blank(pair[i-1]) || pair[i-1] == ',') && rest != "" && rest[0] == '=' {
			return true
		}
	}
}

// unquote returns a cookie's value without blanks and quotes around it. It is not ok if servers disagree on where it ends, or
// what an escape in it means.
func unquote(s string) (value string, ok bool) {
	s = trim(s)
	quoted := len(s) >= 2 && s[0] == '"' && s[len(s)-1] == '"'
	s = strings.Trim(s, `"`)
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"' || c == '\\':
			return s, false
		case (blank(c) || c == ',') && !quoted:
			return s, false
		case c == '%' && i+2 < len(s) && s[i+1] == '0' && s[i+2] == '0':
			return s, false
		}
	}
	return s, true
}

// trim removes everything that some server treats as white space.
func trim(s string) string {
	for s != "" && (blank(s[0]) || s[0] == 0x85 || s[0] == 0xa0) {
		s = s[1:]
	}
	for s != "" && (blank(s[len(s)-1]) || s[len(s)-1] == 0x85 || s[len(s)-1] == 0xa0) {
		s = s[:len(s)-1]
	}
	return s
}

func blank(c byte) bool { return c == ' ' || c == '\t' }

// plainSign reports whether c means the same in a header name to all servers.
func plainSign(c byte) bool {
	return c == '-' || '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
}

// mistakable reports whether name equals the lower-case field to a server that treats all punctuation in header names alike.
func mistakable(name []byte, field string) bool {
	if len(name) != len(field) {
		return false
	}
	for i, c := range name {
		f := field[i]
		if 'A' <= c && c <= 'Z' {
			c |= 0x20
		}
		if c != f && (plainSign(c) && c != '-' || plainSign(f) && f != '-') {
			return false
		}
	}
	return true
}

// miscased reports whether a method is a standard one in the wrong case. Methods are case-sensitive, but some servers ignore that.
func miscased(method string) bool {
	return !isStandardMethod(method) && isStandardMethod(strings.ToUpper(method))
}

func isStandardMethod(method string) bool {
	switch method {
	case "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "CONNECT", "QUERY":
		return true
	}
	return false
}

// NamesParam reports whether some server would read a piece of a query, between two &, as one of the named parameters.
func NamesParam(piece string, names []string) bool {
	for _, name := range names {
		for rest := piece; rest != ""; {
			var part string
			part, rest = cutAt(rest, ';')
			if raw, _ := cutAt(part, '='); resemble(raw, name) != other {
				return true
			}
		}
		if raw, _ := cutAt(piece, '='); strings.IndexByte(raw, ';') >= 0 && resemble(raw, name) != other {
			return true
		}
	}
	return false
}
