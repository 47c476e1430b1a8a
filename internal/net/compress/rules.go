package compress

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/net/http1"
)

// Rules say which responses may be compressed. They are immutable and safe for concurrent use.
type Rules struct {
	types   []mediaType
	minimum int64
}

// mediaType is a/b, a/* or a/*+b.
type mediaType struct {
	prefix, suffix string
	whole          bool // nothing stands between the two
}

// NewRules returns rules for responses of the given media types ("text/html", "text/*", "application/*+json") whose length, where
// it is known, is at least minimum bytes.
func NewRules(types []string, minimum int64) (*Rules, error) {
	if minimum < 0 {
		return nil, fmt.Errorf("the minimum size (%d bytes) must not be negative", minimum)
	}
	r := &Rules{minimum: minimum}
	for _, t := range types {
		top, sub, ok := strings.Cut(t, "/")
		suffix, wild := strings.CutPrefix(sub, "*")
		if !ok || !http1.Token(top) || strings.Contains(top, "*") || strings.Contains(suffix, "*") ||
			!wild && !http1.Token(sub) || wild && suffix != "" && (suffix[0] != '+' || !http1.Token(suffix[1:])) {
			return nil, fmt.Errorf("%q is not a valid media type; use a value such as text/html, text/* or application/*+json", t)
		}
		m := mediaType{prefix: top + "/", suffix: suffix}
		if !wild {
			m = mediaType{prefix: t, whole: true}
		}
		r.types = append(r.types, m)
	}
	return r, nil
}

// Response is the input to Rules. Header values are raw, or "" if absent.
type Response struct {
	Status       int
	Type         string // Content-Type
	Encoding     string // Content-Encoding
	CacheControl string
	Length       int64 // of the body, -1 if it is not known
}

// Suitable reports whether a response may be compressed. It needs a complete, unencoded body whose type and length match, and must
// not say no-transform. Check the request with [NoTransform] too. It does not allocate.
func (r *Rules) Suitable(resp *Response) bool {
	switch s := resp.Status; {
	case s < 200, s == 204, s == 205, s == 206, s == 304:
		return false
	case resp.Length >= 0 && (resp.Length < r.minimum || resp.Length == 0):
		return false
	case resp.Encoding != "" && !strings.EqualFold(trim(resp.Encoding), "identity"):
		return false
	}
	return r.names(resp.Type) && !NoTransform(resp.CacheControl)
}

func (r *Rules) names(contentType string) bool {
	t, _, _ := strings.Cut(contentType, ";")
	t = trim(t)
	return slices.ContainsFunc(r.types, func(m mediaType) bool {
		if m.whole {
			return strings.EqualFold(t, m.prefix)
		}
		rest := len(t) - len(m.prefix)
		return rest > len(m.suffix) && strings.EqualFold(t[:len(m.prefix)], m.prefix) && strings.EqualFold(t[len(t)-len(m.suffix):], m.suffix)
	})
}

// NoTransform reports whether a Cache-Control, of a request or a response, has the directive no-transform (RFC 9111, 5.2.1.6
// and 5.2.2.6).
func NoTransform(cacheControl string) bool {
	for rest := cacheControl; rest != ""; {
		var d string
		d, rest = directive(rest)
		name, _, _ := strings.Cut(d, "=")
		if strings.EqualFold(trim(name), "no-transform") {
			return true
		}
	}
	return false
}

// directive cuts s behind its first element; a comma within quotes does not end one.
func directive(s string) (first, rest string) {
	quoted := false
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '"':
			quoted = !quoted
		case quoted && s[i] == '\\':
			i++
		case !quoted && s[i] == ',':
			return s[:i], s[i+1:]
		}
	}
	return s, ""
}

// Dropped lists the header and trailer fields that compression invalidates: framing, coding, ranges and digests (RFC 9530). Do not
// modify it.
var Dropped = []string{"content-length", "content-encoding", "accept-ranges", "content-md5", "digest", "content-digest", "repr-digest"}

// AppendVary appends vary, a comma-separated list that may be empty, adding Accept-Encoding if needed.
func AppendVary(dst []byte, vary string) []byte {
	dst = append(dst, vary...)
	for rest, more := vary, true; more; {
		var name string
		name, rest, more = strings.Cut(rest, ",")
		if name = trim(name); name == "*" || strings.EqualFold(name, "accept-encoding") {
			return dst
		}
	}
	if vary != "" {
		dst = append(dst, ", "...)
	}
	return append(dst, "Accept-Encoding"...)
}
