package route

import (
	"slices"
	"strings"
)

// Overlap returns a function that reports whether two rules may match the same request, in any spelling of its path.
func (t *Table) Overlap() func(a, b int) bool {
	outlines := make([]outline, len(t.rules))
	for n := range t.rules {
		outlines[n] = t.rules[n].path.outline()
	}
	return func(a, b int) bool {
		return outlines[a].overlaps(&outlines[b]) && t.rules[a].sharesRequests(&t.rules[b])
	}
}

// outline is what the loose forms of a pattern's paths have in common.
type outline struct {
	pattern
	stem string // begins the segment after the pattern's own, as admin does in ^/admin(/|$)
}

func (p *pattern) outline() outline {
	o := outline{pattern: p.loosened()}
	if p.re == nil {
		return o
	}
	if prefix := literalPrefix(p.re.String()); strings.HasPrefix(prefix, "/") {
		o.stem = Loosen(prefix[strings.LastIndex(prefix, "/"):])[1:]
	}
	return o
}

// overlaps reports whether some path fits both outlines.
func (o *outline) overlaps(other *outline) bool {
	short, long := o, other
	if len(short.segments) > len(long.segments) {
		short, long = long, short
	}
	for i, seg := range short.segments {
		if at := long.segments[i]; !seg.param && !at.param && seg.text != at.text {
			return false
		}
	}
	if len(short.segments) < len(long.segments) {
		next := long.segments[len(short.segments)]
		return short.below && (next.param || strings.HasPrefix(next.text, short.stem))
	}
	if short.stem == "" && long.stem == "" {
		return true
	}
	return short.below && long.below && (strings.HasPrefix(short.stem, long.stem) || strings.HasPrefix(long.stem, short.stem))
}

// sharesRequests reports whether a request may have the host, the method and the fields of both rules.
func (r *rule) sharesRequests(o *rule) bool {
	sameHost := func(a, b host) bool { return a.covers(b) || b.covers(a) }
	sameMethod := func(a, b string) bool { return a == b }
	contradict := func(a, b field) bool { return a.name == b.name && a.exact && b.exact && a.value != b.value }
	sharesHost := len(r.hosts) == 0 || len(o.hosts) == 0 || anyPair(r.hosts, o.hosts, sameHost)
	sharesMethod := len(r.methods) == 0 || len(o.methods) == 0 || anyPair(r.methods, o.methods, sameMethod)
	return sharesHost && sharesMethod && !anyPair(r.headers, o.headers, contradict) && !anyPair(r.query, o.query, contradict)
}

func anyPair[T any](as, bs []T, holds func(a, b T) bool) bool {
	return slices.ContainsFunc(as, func(a T) bool {
		return slices.ContainsFunc(bs, func(b T) bool { return holds(a, b) })
	})
}
