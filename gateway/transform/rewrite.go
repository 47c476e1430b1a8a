package transform

import (
	"bytes"
	"strings"

	"weir/gateway/request"
	"weir/internal/match/route"
	"weir/internal/match/routing"
	"weir/internal/net/http1"
)

// rewrite changes the path and the query that endpoints get.
type rewrite struct {
	path       routing.PathRewrite
	dropParams []string
	addParams  []field // the names are escaped
}

// Climbs reports whether the rewrite makes a .. segment of a normalised path, as stripping /api from /api../admin does. The
// endpoint would resolve it to a path that no route has seen.
func (r *rewrite) Climbs(normal string) bool {
	if !r.path.ChangesPath() || !strings.Contains(normal, "..") {
		return false
	}
	rewritten := route.Loosen(route.DecodeSlashes(route.Fold(string(r.path.Append(nil, normal)))))
	return strings.Contains(rewritten+"/", "/../")
}

// NewPath returns what the rewrite makes of a normalised path.
func (r *rewrite) NewPath(normal string) []byte { return r.path.Append(nil, normal) }

// appendSentPath appends the path that the endpoint gets. The normalised path decides what a rewrite does, and the client's
// spelling is kept wherever rewriting it leads to the same.
func (r *rewrite) appendSentPath(dst []byte, normal, sent string) []byte {
	if !r.path.ChangesPath() || sent == normal {
		return r.path.Append(dst, sent)
	}
	rewritten, spelled := r.path.Append(nil, normal), r.path.Append(nil, sent)
	want, _ := route.Normalize(nil, rewritten)
	if got, err := route.Normalize(nil, spelled); err == nil && bytes.Equal(got, want) {
		return append(dst, spelled...)
	}
	return append(dst, rewritten...)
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
