package route

import (
	"fmt"
	"slices"
	"strings"
)

// Step is the result of trying one rule.
type Step struct {
	Rule    int
	Matched bool
	Why     string // what did not hold; "" if Matched

	// These are set if Why quotes the value that a header or parameter should have had.
	Field    string // name of the header or parameter
	Redacted string // Why without that value
}

// Explain lists the rules that match h's host and path, up to the winning one, each with its first failed condition. It is a linear
// search that allocates, meant for diagnostics.
func (t *Table) Explain(h Head) []Step {
	var steps []Step
	host, path := strings.TrimSuffix(h.Host(), "."), Fold(h.Path())
	for i := range t.rules {
		r := &t.rules[i]
		if !r.hasHost(host) || !r.path.matches(path) {
			continue
		}
		step := r.try(h)
		step.Rule = i
		steps = append(steps, step)
		if step.Matched {
			break
		}
	}
	return steps
}

func (r *rule) hasHost(name string) bool {
	return len(r.hosts) == 0 || slices.ContainsFunc(r.hosts, func(h host) bool {
		below, ok := strings.CutSuffix(name, h.name)
		return ok && (below == "" && !h.wildcard || h.wildcard && len(below) > 1 && strings.HasSuffix(below, "."))
	})
}

func (p *pattern) matches(path string) bool {
	if p.re != nil {
		return p.re.MatchString(path)
	}
	if !strings.HasPrefix(path, "/") {
		return p.below && len(p.segments) == 0
	}
	got := strings.Split(path[1:], "/")
	if len(got) < len(p.segments) || len(got) > len(p.segments) && !p.below {
		return false
	}
	for i, seg := range p.segments {
		if seg.param && got[i] == "" || !seg.param && got[i] != seg.text {
			return false
		}
	}
	return true
}

// try describes the first condition besides hosts and path that h does not meet, if any.
func (r *rule) try(h Head) Step {
	if len(r.methods) > 0 && !slices.Contains(r.methods, h.Method()) {
		return Step{Why: fmt.Sprintf("method %q is not one of %s", h.Method(), strings.Join(r.methods, ", "))}
	}
	for i := range r.headers {
		v, ok := h.Header(r.headers[i].name)
		if step := r.headers[i].try("header", v, ok); !step.Matched {
			return step
		}
	}
	for i := range r.query {
		v, ok := h.Query(r.query[i].name)
		if step := r.query[i].try("query", v, ok); !step.Matched {
			return step
		}
	}
	if r.when != nil && !r.when(h) {
		return Step{Why: "the `when` condition is false"}
	}
	return Step{Matched: true}
}

// try does not show the request's value, which may be a secret. kind is header or query.
func (f *field) try(kind, value string, ok bool) Step {
	if !ok {
		return Step{Why: kind + " " + f.name + " is missing"}
	}
	if f.accepts(value) {
		return Step{Matched: true}
	}
	failure, wanted := "is not", f.value
	if f.re != nil {
		failure, wanted = "does not match", f.re.String()
	}
	describe := func(wanted string) string { return fmt.Sprintf("%s %s %s %q", kind, f.name, failure, wanted) }
	return Step{Why: describe(wanted), Field: f.name, Redacted: describe("[redacted]")}
}

// Covers reports whether the rule broad matches every request that the rule narrow does, leaving When aside.
func (t *Table) Covers(broad, narrow int) bool { return t.rules[broad].covers(&t.rules[narrow]) }

// NamesHost reports whether rule n has a host pattern that matches a request's host.
func (t *Table) NamesHost(n int, host string) bool {
	return len(t.rules[n].hosts) > 0 && t.rules[n].hasHost(strings.TrimSuffix(host, "."))
}

// covers reports whether every request that o takes is one that r, which has no when, would take.
func (r *rule) covers(o *rule) bool {
	for i := range o.hosts {
		if len(r.hosts) > 0 && !slices.ContainsFunc(r.hosts, func(h host) bool { return h.covers(o.hosts[i]) }) {
			return false
		}
	}
	if len(r.hosts) > 0 && len(o.hosts) == 0 || len(r.methods) > 0 && len(o.methods) == 0 {
		return false
	}
	for _, m := range o.methods {
		if len(r.methods) > 0 && !slices.Contains(r.methods, m) {
			return false
		}
	}
	return fieldsCover(r.headers, o.headers) && fieldsCover(r.query, o.query) && r.path.covers(&o.path)
}

func (h host) covers(o host) bool {
	if !h.wildcard {
		return h == o
	}
	return strings.HasSuffix(o.name, "."+h.name) || o.wildcard && o.name == h.name
}

// fieldsCover reports whether whatever has all of o has all of r.
func fieldsCover(r, o []field) bool {
	for i := range r {
		if !slices.ContainsFunc(o, func(f field) bool {
			return f.name == r[i].name && (r[i].re == nil && !r[i].exact || f.exact && r[i].accepts(f.value) || f.re != nil && r[i].re != nil && f.re.String() == r[i].re.String())
		}) {
			return false
		}
	}
	return true
}

func (p *pattern) covers(o *pattern) bool {
	if p.re != nil {
		if o.re != nil {
			return p.re.String() == o.re.String()
		}
		path, plain := "", !o.below
		for _, seg := range o.segments {
			path, plain = path+"/"+seg.text, plain && !seg.param
		}
		return plain && p.re.MatchString(path)
	}
	if len(p.segments) > len(o.segments) || !p.below && (o.below || len(p.segments) < len(o.segments)) {
		return false
	}
	for i, seg := range p.segments {
		switch other := o.segments[i]; {
		case seg.param:
			if !other.param && other.text == "" {
				return false
			}
		case other.param || other.text != seg.text:
			return false
		}
	}
	return true
}
