package routing

import (
	"regexp"
	"strings"

	"weir/internal/match/route"
)

// PathRewrite changes the path that endpoints get. Its steps apply in the order of its fields. The zero value changes nothing.
type PathRewrite struct {
	Strip  string
	Prefix string
	Regex  *regexp.Regexp
	To     string
}

// ChangesPath reports whether endpoints may get another path than the client sent.
func (w *PathRewrite) ChangesPath() bool { return w.Strip != "" || w.Prefix != "" || w.Regex != nil }

// Append appends the rewritten path. It always starts with a slash, and what a regex makes of it is escaped where it must be.
func (w *PathRewrite) Append(dst []byte, path string) []byte {
	if !w.ChangesPath() {
		return append(dst, path...)
	}
	path = route.TrimPrefix(path, w.Strip)
	if n := len(route.EncodedSlash); len(path) >= n && strings.EqualFold(path[:n], route.EncodedSlash) && !strings.HasSuffix(w.Strip, "/") {
		path = "/" + strings.TrimPrefix(path[n:], "/") // The router treated it as the separator after the prefix.
	}
	if w.Prefix != "" {
		path = strings.TrimSuffix(w.Prefix, "/") + "/" + strings.TrimPrefix(path, "/")
	}
	if w.Regex != nil {
		path = w.Regex.ReplaceAllString(path, w.To)
	}
	if path == "" || path[0] != '/' {
		dst = append(dst, '/')
	}
	const hex = "0123456789ABCDEF"
	for i := range len(path) {
		if c := path[i]; c <= ' ' || c >= 0x7f || c == '?' || c == '#' {
			dst = append(dst, '%', hex[c>>4], hex[c&15])
		} else {
			dst = append(dst, c)
		}
	}
	return dst
}
