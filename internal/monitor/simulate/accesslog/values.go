package accesslog

import (
	"bytes"
	"encoding/hex"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

func isDigit(c byte) bool { return c-'0' <= 9 }

// before returns b up to the first c, or all of it.
func before(b []byte, c byte) []byte {
	if i := bytes.IndexByte(b, c); i >= 0 {
		return b[:i]
	}
	return b
}

// after returns what follows the first c, or nothing.
func after(b []byte, c byte) []byte {
	if i := bytes.IndexByte(b, c); i >= 0 {
		return b[i+1:]
	}
	return nil
}

// address returns the first address or host of a list, without port and brackets.
func address(b []byte) []byte {
	b = before(b, ',')
	switch i := bytes.IndexByte(b, ':'); {
	case i < 0:
		return b
	case b[0] == '[':
		return before(b[1:], ']')
	case i == bytes.LastIndexByte(b, ':'):
		return b[:i]
	}
	return b
}

// beforePort is for addresses that always have a port, even IPv6 without brackets.
func beforePort(b []byte) []byte { return address(b[:max(0, bytes.LastIndexByte(b, ':'))]) }

// methodOf returns the method of a request line, or nothing if the line is not HTTP.
func methodOf(line []byte) []byte {
	for i, c := range line {
		if c == ' ' {
			return line[:i]
		}
		if (c|0x20)-'a' >= 26 && (i == 0 || c != '-' && c != '_') {
			break
		}
	}
	return nil
}

func targetOf(line []byte) []byte {
	if n := len(methodOf(line)); n > 0 {
		return before(line[n+1:], ' ')
	}
	return nil
}

// splitURL returns the host and path of a request target.
func splitURL(target []byte) (host, path []byte) {
	path = before(target, '?')
	if len(path) == 0 || path[0] == '/' {
		return nil, path
	}
	scheme := bytes.Index(path, []byte("://"))
	if scheme < 0 {
		return nil, path
	}
	rest := path[scheme+3:]
	if host = before(rest, '/'); len(host) == len(rest) {
		return host, path[scheme+1 : scheme+2] // "/"
	}
	return host, rest[len(host):]
}

func pathOf(target []byte) []byte {
	_, path := splitURL(target)
	return path
}

func hostOf(line []byte) []byte {
	host, _ := splitURL(targetOf(line))
	return address(host)
}

func queryOf(target []byte) []byte { return after(target, '?') }
func bareQuery(b []byte) []byte    { return bytes.TrimPrefix(b, []byte("?")) }

// capture returns the function that finds HAProxy's nth captured request header, counted from 0.
func capture(n int) func([]byte) []byte {
	return func(b []byte) []byte {
		b = before(after(b, '{'), '}')
		for range n {
			b = after(b, '|')
		}
		return before(b, '|')
	}
}

// decimal reads the unsigned number at the start of b. If there is none, rest is b.
func decimal(b []byte) (whole, billionths int64, rest []byte) {
	i := 0
	for ; i < len(b) && isDigit(b[i]) && whole < 9e17; i++ {
		whole = whole*10 + int64(b[i]-'0')
	}
	if i > 0 && i < len(b) && (b[i] == '.' || b[i] == ',') {
		i++
		for place := int64(1e8); i < len(b) && isDigit(b[i]); i, place = i+1, place/10 {
			billionths += place * int64(b[i]-'0')
		}
	}
	if i > 0 && i < len(b) && b[i] == 'e' { // a spreadsheet's E has lost digits
		if x, err := strconv.ParseFloat(string(b), 64); err == nil && x < 9e18 {
			return int64(x), int64((x - float64(int64(x))) * 1e9), nil
		}
	}
	return whole, billionths, b[i:]
}

// unescape appends b to dst without its escapes, which start with mark. An unknown escape stays as it is.
func unescape(dst, b []byte, mark byte) []byte {
	for {
		plain := before(b, mark)
		dst, b = append(dst, plain...), b[len(plain):]
		if mark == '+' && len(b) > 0 {
			dst, b = append(dst, ' '), b[1:]
			continue
		}
		if len(b) < 2 {
			return append(dst, b...)
		}
		c, n := mark, 1
		switch letter := strings.IndexByte(`"\/bfnrtv`, b[1]); {
		case mark == '"' && b[1] == '"':
			n = 2
		case (mark == '#' || mark == '%') && hexAt(b, 1, 2) >= 0:
			c, n = byte(hexAt(b, 1, 2)), 3
		case mark != '\\':
		case letter >= 0:
			c, n = "\"\\/\b\f\n\r\t\v"[letter], 2
		case b[1] == 'x' && hexAt(b, 2, 2) >= 0:
			c, n = byte(hexAt(b, 2, 2)), 4
		case b[1] == 'u' && hexAt(b, 2, 4) >= 0:
			r := hexAt(b, 2, 4)
			if pair := utf16.DecodeRune(r, hexAt(b, 8, 4)); pair != utf8.RuneError {
				r, b = pair, b[6:]
			}
			dst, b = utf8.AppendRune(dst, r), b[6:]
			continue
		}
		dst, b = append(dst, c), b[n:]
	}
}

// hexAt returns the value of 2 or 4 hex digits, or -1.
func hexAt(b []byte, at, digits int) rune {
	var v [2]byte
	if len(b) < at+digits {
		return -1
	}
	if _, err := hex.Decode(v[2-digits/2:], b[at:at+digits]); err != nil {
		return -1
	}
	return rune(v[0])<<8 | rune(v[1])
}

// escaped reports whether an odd number of backslashes precedes b[i].
func escaped(b []byte, i int) (odd bool) {
	for ; i > 0 && b[i-1] == '\\'; i-- {
		odd = !odd
	}
	return odd
}
