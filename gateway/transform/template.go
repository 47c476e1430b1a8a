package transform

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/internal/match/route"
)

// Template is text with ${names} in it, compiled to parts.
type Template []part

type part struct {
	text  string
	dim   int                       // dimension, or one of the below
	param *func(path string) string // The pointer keeps the type comparable.
}

const (
	partText   = -1
	partURI    = -2 // path and query as sent
	partQuery  = -3
	partPath   = -4 // normalised
	partParam  = -5
	partGroup  = -6 // of a regular expression, so it may have slashes
	partClient = -7 // the whole address
	partID     = -8 // the request's ID
)

// paramForm says how a path parameter is written.
type paramForm int

const (
	asInPath paramForm = iota
	asSent             // Unlike asInPath, it keeps escapes such as %2B in a group.
	decoded
	escaped // It is safe in any part of a URL.
)

// PathParam returns a function that gives the decoded value of a name such as path.id, or nil for any other name.
func PathParam(pattern, name string) func(*request.Request) string {
	p, ok := paramPart(pattern, name)
	if !ok {
		return nil
	}
	return func(r *request.Request) string { return string(p.appendParam(nil, r, decoded)) }
}

func paramPart(pattern, name string) (part, bool) {
	p := part{dim: partParam}
	reader := route.Param
	if strings.HasPrefix(pattern, "~") {
		p.dim = partGroup
		reader = route.Group
	}
	if param, ok := strings.CutPrefix(name, "path."); ok {
		if find := reader(pattern, param); find != nil {
			p.param = &find
		}
	}
	return p, p.param != nil
}

func (p *part) appendParam(dst []byte, r *request.Request, form paramForm) []byte {
	value := (*p.param)(cmp.Or(r.Respelled, r.NormalPath))
	if form == asInPath {
		value = route.Fold(value)
	} else if form != asSent {
		value, _ = url.PathUnescape(value) // A normalised path has only valid escapes.
	}
	if form == escaped {
		return appendQueryEscaped(dst, value)
	}
	return append(dst, value...)
}

// NewTemplate splits s at its ${names}. $${ stands for ${. dim returns the index of a dimension.
func NewTemplate(s string, dim func(name string) int) Template { return newTemplate(s, "", dim) }

// newTemplate is NewTemplate with the parameters of a path pattern.
func newTemplate(s, pattern string, dim func(name string) int) Template {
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
			p, isParam := paramPart(pattern, name)
			if !isParam {
				p.dim = dim(name)
			}
			t = append(t, p)
		}
		s = rest
	}
}

// Append appends the text for r. A dimension that r doesn't have is empty.
func (t Template) Append(dst []byte, r *request.Request) []byte { return t.appendAs(dst, r, asInPath) }

func (t Template) appendAs(dst []byte, r *request.Request, form paramForm) []byte {
	return t.appendWithPath(dst, r, form, r.NormalPath, r.SentPath)
}

// appendWithPath is appendAs with the given paths for ${path} and ${uri}.
func (t Template) appendWithPath(dst []byte, r *request.Request, form paramForm, normal, sent string) []byte {
	for i := range t {
		switch p := &t[i]; p.dim {
		case partText:
			dst = append(dst, p.text...)
		case partParam, partGroup:
			dst = p.appendParam(dst, r, form)
		case partClient:
			dst = r.Client.Unmap().WithZone("").AppendTo(dst)
		case partID:
			dst = append(dst, r.ID()...)
		case partPath:
			dst = append(dst, normal...)
		case partURI:
			dst = append(dst, onSameHost(sent)...)
			if r.RawQuery != "" {
				dst = append(append(dst, '?'), r.RawQuery...)
			}
		case partQuery:
			dst = append(dst, r.RawQuery...)
		default:
			v, _ := r.SentDimension(p.dim)
			for _, c := range []byte(v) {
				if c >= 0x20 && c != 0x7f { // a query parameter or an expression may hold CR and LF once decoded
					dst = append(dst, c)
				}
			}
		}
	}
	return dst
}

// readsQuery reports whether the text may depend on the request's query.
func (t Template) readsQuery(rules *request.Rules) bool {
	return slices.ContainsFunc(t, func(p part) bool {
		return p.dim == partURI || p.dim == partQuery || (p.dim >= 0 && rules.Dimensions[p.dim].MayReadQuery())
	})
}

// onSameHost returns a path in a form that a browser can't take for the start of a host name.
func onSameHost(path string) string {
	for strings.HasPrefix(path, "//") {
		path = path[1:]
	}
	if strings.HasPrefix(path, `/\`) { // browsers read that as two slashes
		path = "/%5C" + path[2:]
	}
	return path
}

// field is a header field or a query parameter that a route adds.
type field struct {
	name  string
	value Template
}
