package transform

import (
	"strings"

	"weir/gateway/request"
)

// Template is text with ${names} in it, compiled to parts.
type Template []part

type part struct {
	text string
	dim  int // dimension, or one of the below
}

const (
	partText  = -1
	partURI   = -2 // path and query as sent
	partQuery = -3
	partPath  = -4 // normalised
)

// NewTemplate splits s at its ${names}. $${ stands for ${. dim returns the index of a dimension.
func NewTemplate(s string, dim func(name string) int) Template {
	var t Template
	text := func(v string) {
		if v == "" {
			return
		}
		if n := len(t); n > 0 && t[n-1].dim == partText {
			t[n-1].text += v
			return
		}
		t = append(t, part{text: v, dim: partText})
	}
	for {
		i := strings.Index(s, "${")
		if i < 0 {
			text(s)
			return t
		}
		if i > 0 && s[i-1] == '$' {
			text(s[:i-1] + "${")
			s = s[i+2:]
			continue
		}
		name, rest, ok := strings.Cut(s[i+2:], "}")
		if !ok {
			text(s)
			return t
		}
		text(s[:i])
		switch name {
		case "uri":
			t = append(t, part{dim: partURI})
		case "path":
			t = append(t, part{dim: partPath})
		case "query":
			t = append(t, part{dim: partQuery})
		default:
			t = append(t, part{dim: dim(name)})
		}
		s = rest
	}
}

// Append appends the text for r. A dimension that r doesn't have is empty.
func (t Template) Append(dst []byte, r *request.Request) []byte {
	for i := range t {
		switch p := &t[i]; p.dim {
		case partText:
			dst = append(dst, p.text...)
		case partPath:
			dst = append(dst, r.NormalPath...)
		case partURI:
			path := r.SentPath
			for strings.HasPrefix(path, "//") { // a Location that begins so names another host
				path = path[1:]
			}
			dst = append(dst, path...)
			if r.RawQuery != "" {
				dst = append(append(dst, '?'), r.RawQuery...)
			}
		case partQuery:
			dst = append(dst, r.RawQuery...)
		default:
			v, _ := r.Dimension(p.dim)
			for _, c := range []byte(v) {
				if c >= 0x20 && c != 0x7f { // a query parameter or an expression may hold CR and LF once decoded
					dst = append(dst, c)
				}
			}
		}
	}
	return dst
}

// field is a header field or a query parameter that a route adds.
type field struct {
	name  string
	value Template
}
