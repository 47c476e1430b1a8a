package telemetry

import (
	"strings"

	"weir/internal/base/credential"
)

// secretParams are the query parameters whose values stay out of the access log.
type secretParams struct {
	names       []string
	credentials bool // also oneTimeParams and those that are named like one, unless they are public
	public      []string
}

// oneTimeParams hold OAuth's authorization codes and one-time passwords. Only logs treat them as secret.
var oneTimeParams = []string{"code", "otp"}

func (p secretParams) has(raw string) bool {
	if isOneOf(raw, p.names) {
		return true
	}
	looksSecret := credential.Named(raw) || isOneOf(raw, oneTimeParams)
	return p.credentials && looksSecret && !isOneOf(raw, p.public)
}

// redactReferer returns a URL with its query redacted.
func redactReferer(s string, names secretParams) string {
	_, query, _ := strings.Cut(s, "?")
	clear := redactQuery(query, names)
	if clear == query {
		return s
	}
	return s[:len(s)-len(query)] + clear
}

// redactQuery hides the values of the named parameters. It allocates only if it finds one.
func redactQuery(q string, names secretParams) string {
	if len(names.names) == 0 && !names.credentials {
		return q
	}
	var b strings.Builder
	done := 0 // q up to here is in b
	for at := 0; at < len(q); {
		end := len(q)
		if i := strings.IndexByte(q[at:], '&'); i >= 0 {
			end = at + i
		}
		if n := secretAt(q[at:end], names); n > 0 {
			b.WriteString(q[done : at+n])
			b.WriteString(redacted)
			done = end
		}
		at = end + 1
	}
	if done == 0 {
		return q
	}
	b.WriteString(q[done:])
	return b.String()
}

// secretAt returns the offset of a secret value in one &-separated piece of a query, or 0. A semicolon may start another parameter or
// belong to the value, so the rest of the piece is hidden too.
func secretAt(piece string, names secretParams) int {
	for at := 0; ; {
		part := piece[at:]
		next := strings.IndexByte(part, ';')
		if next >= 0 {
			part = part[:next]
		}
		if name, _, ok := strings.Cut(part, "="); ok && names.has(name) {
			return at + len(name) + 1
		}
		if next < 0 {
			return 0
		}
		at += next + 1
	}
}

// isOneOf reports whether any server might read the raw parameter name as one of names.
func isOneOf(raw string, names []string) bool {
	for _, n := range names {
		if raw == n || decodesTo(raw, n) {
			return true
		}
	}
	return false
}

func decodesTo(raw, name string) bool {
	at := 0
	for i := 0; i < len(raw); i++ {
		c := raw[i]
		switch {
		case c == '+':
			c = ' '
		case c == '%' && i+2 < len(raw) && unhex(raw[i+1])|unhex(raw[i+2]) <= 0xf:
			c = unhex(raw[i+1])<<4 | unhex(raw[i+2])
			i += 2
		}
		switch {
		case at == len(name) && (c == '[' || c == 0): // a list, or where some servers end a name
			return true
		case at < len(name) && (lower(name[at]) == lower(c) || joins(c) && joins(name[at])):
			at++
		case at == 0 && c == ' ': // PHP drops leading spaces
		default:
			return false
		}
	}
	return at == len(name)
}

// joins reports whether PHP reads c as _ in a name.
func joins(c byte) bool { return c == '_' || c == '.' || c == ' ' || c == '[' }

func unhex(c byte) byte {
	if 'A' <= c && c <= 'F' {
		return c - 'A' + 10
	}
	return nibbles[c]
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c - 'A' + 'a'
	}
	return c
}
