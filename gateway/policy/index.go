package policy

import (
	"cmp"
	"slices"

	"weir/gateway/request"
	"weir/internal/match/expr"
)

// index finds the conditions that may hold for a request without trying them all. A condition that requires certain values of a
// dimension is looked up by value. Conditions that share such a value are indexed again, by their next equality.
type index struct {
	always []candidate
	by     []byValue
}

// byValue has the conditions whose equality is about one dimension.
type byValue struct {
	dim    int
	values map[string]branch
	all    []candidate // for a value that is too long to compare; empty in the first level
}

// branch has the conditions that require one value. Most have only one.
type branch struct {
	first candidate
	rest  *index // nil if there are no others
}

type candidate struct {
	item int
	when *expr.Program // what is left to check; nil: nothing
}

// maxCopies bounds the branches that one condition is in below the first level, where its lists of values multiply.
const maxCopies = 64

// builtins are the dimensions that have a second name in expressions.
var builtins = map[string]string{"request.method": "method", "request.host": "host", "request.path": "path"}

// These stand for a dimension in the lower levels. A check can give the dimension another value than its request has.
const (
	ofMethod = -1 - iota
	ofHost
	ofPath
)

var requestParts = map[string]int{"request.method": ofMethod, "request.host": ofHost, "request.path": ofPath}

func (ix *index) add(item int, when *expr.Program, rules *request.Rules) {
	c := candidate{item, when}
	if when == nil || len(when.Equalities()) == 0 {
		ix.always = append(ix.always, c)
		return
	}
	eqs := when.Equalities()
	dim, known := rules.Lookup(cmp.Or(builtins[eqs[0].Name], eqs[0].Name))
	if !known {
		ix.always = append(ix.always, c)
		return
	}
	if when.Exact() {
		c.when = nil
	}
	ix.of(dim).add(c, eqs, 1, rules)
}

// addBelow adds a candidate to a lower level. eqs are its remaining equalities, and copies is how many such levels it is in.
func (ix *index) addBelow(c candidate, eqs []expr.Equality, copies int, rules *request.Rules) {
	if len(eqs) == 0 || copies*len(eqs[0].Values) > maxCopies {
		ix.always = append(ix.always, c)
		return
	}
	dim, isPart := requestParts[eqs[0].Name]
	if !isPart {
		dim = rules.Index(eqs[0].Name)
	}
	b := ix.of(dim)
	b.all = append(b.all, c)
	b.add(c, eqs, copies, rules)
}

func (ix *index) of(dim int) *byValue {
	i := slices.IndexFunc(ix.by, func(b byValue) bool { return b.dim == dim })
	if i < 0 {
		i = len(ix.by)
		ix.by = append(ix.by, byValue{dim: dim, values: map[string]branch{}})
	}
	return &ix.by[i]
}

// add puts a candidate under each value of its first equality.
func (b *byValue) add(c candidate, eqs []expr.Equality, copies int, rules *request.Rules) {
	for _, v := range eqs[0].Values {
		at, isTaken := b.values[v]
		if !isTaken {
			b.values[v] = branch{first: c}
			continue
		}
		if at.rest == nil {
			at.rest = new(index)
			b.values[v] = at
		}
		at.rest.addBelow(c, eqs[1:], copies*len(eqs[0].Values), rules)
	}
}

func (b *byValue) valueOf(r *request.Request) string {
	switch b.dim {
	case ofMethod:
		return r.Method()
	case ofHost:
		return r.Host()
	case ofPath:
		return r.Path()
	}
	v, _ := r.Dimension(b.dim)
	return v
}

// each visits the candidates for r.
func (ix *index) each(r *request.Request, visit func(candidate)) {
	for _, c := range ix.always {
		visit(c)
	}
	for i := range ix.by {
		b := &ix.by[i]
		v := b.valueOf(r)
		if len(v) > expr.MaxValue { // The comparison fails, which only the whole condition can judge.
			for _, c := range b.all {
				visit(c)
			}
		} else if at, ok := b.values[v]; ok {
			visit(at.first)
			if at.rest != nil {
				at.rest.each(r, visit)
			}
		}
	}
}

// all yields the branch's candidates, whatever their other equalities.
func (at branch) all(yield func(candidate) bool) {
	if !yield(at.first) || at.rest == nil {
		return
	}
	for _, c := range at.rest.always {
		if !yield(c) {
			return
		}
	}
	for i := range at.rest.by {
		for _, c := range at.rest.by[i].all {
			if !yield(c) {
				return
			}
		}
	}
}
