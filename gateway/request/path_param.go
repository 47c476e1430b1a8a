package request

import (
	"cmp"
	"net/url"
	"strings"

	"weir/internal/config"
	"weir/internal/match/route"
)

// pathParam is the source of a dimension that comes from a parameter in a route's path.
type pathParam struct {
	readers map[string]func(path string) string // by route
	isLoose bool                                // whether letter case and ;parameters are ignored
}

// compileParam makes d read its parameter on the routes that have it.
func (d *Dimension) compileParam(routes []*config.Route) {
	d.from = fromParam
	d.param = &pathParam{readers: map[string]func(string) string{}, isLoose: config.IgnoresSpelling(routes)}
	for _, r := range routes {
		d.param.readers[r.Name] = route.Param(r.Match.Path, d.arg)
	}

	// Blocks, checks and logs then name a value in any letter case too.
	d.normalizes = d.normalizes || d.param.isLoose
}

// value returns the decoded parameter, or "" if r's route lacks it. It reads the client's path, so a rewrite changes nothing.
func (p *pathParam) value(r *Request) string {
	read := p.readers[r.Route]
	if read == nil {
		return ""
	}
	value := read(cmp.Or(r.Respelled, r.NormalPath))
	if p.isLoose {
		// A value such as ;x stays as it is, or the request would skip its limits.
		value = cmp.Or(route.Loosen("/" + value)[1:], value)
	}
	if decoded, err := url.PathUnescape(value); err == nil && strings.TrimSpace(decoded) != "" {
		return decoded
	}
	return value
}
