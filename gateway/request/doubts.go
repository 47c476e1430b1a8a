package request

import (
	"slices"
	"strings"

	"weir/internal/match/expr"
)

// Doubt is a part of a request's head that servers could read differently than the gateway.
type Doubt struct {
	Parts      expr.Parts // It has that part, and the dimensions that depend on it.
	Why        string     // It is the reason for a refusal, or "" for a header field, which can be dropped instead.
	Everywhere bool       // Routing depends on the part, so it matters whichever limits apply.
}

// Doubts returns the ambiguous parts of r, among those that the configuration reads. It does not allocate if there are none.
func (s *Rules) Doubts(r *Request) []Doubt {
	var doubts []Doubt
	if len(s.params)+len(s.cookies)+len(s.lists) > 0 {
		doubts = s.valueDoubts(r)
	}
	if len(s.limitHeaders) > 0 && (s.oddNames || !r.Head.HasPlainNames()) {
		for _, name := range s.doubtfulHeaders(r) {
			doubts = append(doubts, s.newDoubt(r, expr.Parts{Reads: expr.Reads{Headers: []string{name}}}, ""))
		}
	}
	return doubts
}

// valueDoubts returns the doubts that only a refusal can resolve.
func (s *Rules) valueDoubts(r *Request) (doubts []Doubt) {
	if r.RawQuery != "" {
		for _, guarded := range s.params {
			name, repeats := strings.CutPrefix(guarded, presence)
			if why := paramFault(r.RawQuery, name, repeats); why != "" {
				doubt := s.newDoubt(r, expr.Parts{Reads: expr.Reads{Query: []string{name}}}, "query parameter "+name+" "+why)
				doubt.Everywhere = doubt.Everywhere || slices.Contains(s.everywhere.Query, guarded) || s.isRoutedByParam(r, guarded)
				doubts = append(doubts, doubt)
			}
		}
	}
	for _, name := range s.cookies {
		list, _ := r.Header("cookie")
		if why := cookieFault(list, name); why != "" {
			doubts = append(doubts, s.newDoubt(r, expr.Parts{Dimensions: s.ofCookie(name)}, "cookie "+name+" "+why))
		}
	}
	for _, i := range s.lists {
		if _, isAgreed := s.Dimensions[i].listValue(r); !isAgreed {
			doubts = append(doubts, s.newDoubt(r, expr.Parts{Dimensions: 1 << i}, s.Dimensions[i].disagreement()))
		}
	}
	return doubts
}

// doubtfulHeaders returns the names that the request repeats or imitates, and that only dimensions and policies read.
func (s *Rules) doubtfulHeaders(r *Request) (names []string) {
	for i := range r.Head.Fields {
		if f := &r.Head.Fields[i]; !f.Again && !f.Underscore && !s.oddNames || !r.Deceives(i) {
			continue
		}
		for _, name := range s.limitHeaders {
			if mistakable(r.Head.Name(i), name) && !slices.Contains(s.everywhere.Headers, name) {
				names = appendNew(names, name)
			}
		}
	}
	return names
}

// newDoubt adds the dimensions that depend on an ambiguous part. A dimension that a check has set depends on nothing.
func (s *Rules) newDoubt(r *Request, parts expr.Parts, why string) Doubt {
	parts.Dimensions &^= r.assumed
	for i := range s.Dimensions {
		if r.assumed&(1<<i) == 0 && s.Dimensions[i].DependsOn(&parts) {
			parts.Dimensions |= 1 << i
		}
	}
	return Doubt{Parts: parts, Why: why, Everywhere: s.isRoutedByDimensions(r, parts.Dimensions)}
}

// DependsOn reports whether d reads one of the parts directly.
func (d *Dimension) DependsOn(parts *expr.Parts) bool {
	if d.prog != nil {
		return d.prog.Parts().Overlaps(parts)
	}
	return d.hasSource(fromHeader, parts.Headers...) || d.hasSource(fromQuery, parts.Query...)
}

// hasSource reports whether d, or one of its listed sources, is of that kind and has one of the names.
func (d *Dimension) hasSource(kind source, names ...string) bool {
	if d.sources != nil {
		return slices.ContainsFunc(*d.sources, func(source Dimension) bool { return source.hasSource(kind, names...) })
	}
	return d.from == kind && slices.Contains(names, d.arg)
}

// ofCookie returns a bit for each dimension that is read from the named cookie.
func (s *Rules) ofCookie(name string) (dims uint64) {
	for i := range s.Dimensions {
		if s.Dimensions[i].hasSource(fromCookie, name) {
			dims |= 1 << i
		}
	}
	return dims
}

// Spare lets the endpoint get the repeats and look-alikes of the doubt's header field, because nothing reads it in r.
func (d *Doubt) Spare(r *Request) {
	if r.spared == nil {
		r.spared = new(headerNames)
	}
	*r.spared = append(*r.spared, d.Parts.Headers...)
}

// headerNames are names in lower case. A nil pointer has none.
type headerNames []string

func (h *headerNames) has(name string) bool { return h != nil && slices.Contains(*h, name) }
