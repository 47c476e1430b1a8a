package expr

import (
	"slices"

	"cel.dev/cel-go/common/types"
)

// Parts is a set of the parts of a request.
type Parts struct {
	Dimensions uint64 // It has a bit for each dimension.
	Reads
}

// PartsOf returns the set of some dimensions and of what some expressions read. It skips negative indices.
func PartsOf(dims []int, reads ...Reads) (p Parts) {
	for _, i := range dims {
		if i >= 0 {
			p.Dimensions |= 1 << i
		}
	}
	for _, r := range reads {
		p.Add(Parts{Reads: r})
	}
	return p
}

// Add adds the parts of other to p.
func (p *Parts) Add(other Parts) {
	p.Dimensions |= other.Dimensions
	p.Body = p.Body || other.Body
	p.Headers = union(p.Headers, other.Headers)
	p.Query = union(p.Query, other.Query)
}

func union(names, more []string) []string {
	for _, name := range more {
		if !slices.Contains(names, name) {
			names = append(slices.Clip(names), name) // A copy of the set may share the array.
		}
	}
	return names
}

// Overlaps reports whether the two sets have a part in common.
func (p *Parts) Overlaps(other *Parts) bool {
	if p.Dimensions&other.Dimensions != 0 || p.Body && other.Body {
		return true
	}
	return intersects(p.Headers, other.Headers) || intersects(p.Query, other.Query)
}

func intersects(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

// Parts returns what the expression reads by name. The caller must not change it.
func (p *Program) Parts() *Parts { return &p.parts }

// Decide evaluates a condition without reading the unknown parts of r. If isDecided is true, the result is the same for all
// values of those parts. A condition that fails is undecided.
//
// Reading an unknown part is an error, and CEL ignores an error only where the other operands determine the result.
func (p *Program) Decide(r Request, unknown *Parts) (holds, isDecided bool) {
	in := inputs.Get().(*input)
	in.env, in.request = p.env, r
	in.unknown = *unknown
	v, _, err := p.cel.Eval(in)
	in.unknown = Parts{}
	in.body = nil
	in.env, in.request = nil, nil
	inputs.Put(in)
	result, isBool := v.(types.Bool)
	return bool(result), isBool && err == nil
}
