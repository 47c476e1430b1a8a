package transform

import (
	"bytes"
	"regexp"
	"strings"

	"weir/gateway/request"
	"weir/gateway/route"
	"weir/internal/http1"
)

// rewrite changes the path and the query that endpoints get.
type rewrite struct {
	strip, prefix string
	regex         *regexp.Regexp
	to            string
	dropParams    []string
	addParams     []field // the names are escaped
}

func (r *rewrite) changesPath() bool { return r.strip != "" || r.prefix != "" || r.regex != nil }

// Climbs reports whether the rewrite makes a .. segment of a normalised path, as stripping /api from /api../admin does. The
// endpoint would resolve it to a path that no route has seen.
func (r *rewrite) Climbs(normal string) bool {
	if !r.changesPath() || !strings.Contains(normal, "..") {
		return false
	}
	rewritten := route.Loosen(route.DecodeSlashes(route.Fold(string(r.appendPath(nil, normal)))))
	return strings.Contains(rewritten+"/", "/../")
}

// NewPath returns what the rewrite makes of a normalised path.
func (r *rewrite) NewPath(normal string) []byte { return r.appendPath(nil, normal) }

// appendSentPath appends the path that the endpoint gets. The normalised path decides what a rewrite does, and the client's
// spelling is kept wherever rewriting it leads to the same.
func (r *rewrite) appendSentPath(dst []byte, normal, sent string) []byte {
	if !r.changesPath() || sent == normal {
		return r.appendPath(dst, sent)
	}
	rewritten, spelled := r.appendPath(nil, normal), r.appendPath(nil, sent)
	want, _ := route.Normalize(nil, rewritten)
	if got, err := route.Normalize(nil, spelled); err == nil && bytes.Equal(got, want) {
		return append(dst, spelled...)
	}
	return append(dst, rewritten...)
}

// appendPath appends a path with the route's rewriting. It always starts with
// a slash, and what a regex makes of it is escaped where it must be.
func (r *rewrite) appendPath(dst []byte, path string) []byte {
	if !r.changesPath() {
		return append(dst, path...)
	}
	path = route.TrimPrefix(path, r.strip)
	if n := len(route.EncodedSlash); len(path) >= n && strings.EqualFold(path[:n], route.EncodedSlash) && !strings.HasSuffix(r.strip, "/") {
		path = "/" + strings.TrimPrefix(path[n:], "/") // The router treated it as the separator after the prefix.
	}
	if r.prefix != "" {
		path = strings.TrimSuffix(r.prefix, "/") + "/" + strings.TrimPrefix(path, "/")
	}
	if r.regex != nil {
		path = r.regex.ReplaceAllString(path, r.to)
	}
	if path == "" || path[0] != '/' {
		dst = append(dst, '/')
	}
	const hex = "0123456789ABCDEF"
	for i := 0; i < len(path); i++ {
		if c := path[i]; c <= ' ' || c >= 0x7f || c == '?' || c == '#' {
			dst = append(dst, '%', hex[c>>4], hex[c&15])
		} else {
			dst = append(dst, c)
		}
	}
	return dst
}

// appendQuery appends the rewritten query with its question mark, or nothing.
func (r *rewrite) appendQuery(dst []byte, req *request.Request) []byte {
	mark := byte('?')
	for piece := range strings.SplitSeq(req.RawQuery, "&") {
		if piece != "" && !request.NamesParam(piece, r.dropParams) {
			dst, mark = append(append(dst, mark), piece...), '&'
		}
	}
	for _, p := range r.addParams {
		req.Scratch = p.value.appendAs(req.Scratch[:0], req, decoded)
		dst = append(append(append(dst, mark), p.name...), '=')
		dst, mark = appendQueryEscaped(dst, http1.View(req.Scratch)), '&'
	}
	return dst
}

// appendQueryEscaped appends s as a name or a value of a parameter.
func appendQueryEscaped(dst []byte, s string) []byte {
	const hex = "0123456789ABCDEF"
	for i := 0; i < len(s); i++ {
		c := s[i]
		if '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z' || c == '-' || c == '.' || c == '_' || c == '~' {
			dst = append(dst, c)
		} else {
			dst = append(dst, '%', hex[c>>4], hex[c&15])
		}
	}
	return dst
}
