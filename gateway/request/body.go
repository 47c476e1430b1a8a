package request

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"

	"weir/internal/expr"
	"weir/internal/jsondoc"
	"weir/internal/mono"
)

// Body is a request's JSON, or one call of a batch.
type Body struct {
	expr.Body
	ReadAt mono.Time  // when its last byte arrived, if the gateway had to wait for that
	Calls  []*Request // all calls of a batch, beginning with the request itself; otherwise nil

	fixed []Field // the dimensions that Fix has worked out

	lastLabel string // It outlasts Clear, so that a repeated value is neither checked nor copied again.
}

// JSON implements expr.JSONRequest.
func (f *Facts) JSON() *expr.Body {
	if f.Body == nil {
		return nil
	}
	return &f.Body.Body
}

// Batch returns the calls of a batch, or nil if the request is a single call.
func (f *Facts) Batch() []*Request {
	if f.Body == nil {
		return nil
	}
	return f.Body.Calls
}

// Arrived returns when the gateway had all that the limits need of the request, or when the request resumed after a pause.
func (f *Facts) Arrived() mono.Time {
	at := cmp.Or(f.Resumed, f.Start)
	if f.Body == nil {
		return at
	}
	return max(at, f.Body.ReadAt)
}

// AwaitsBody reports whether dimension i comes from a body that has not been read.
func (f *Facts) AwaitsBody(i int) bool { return f.Body == nil && f.Rules.ofBody&^f.known&(1<<i) != 0 }

// Clear makes b ready for another request.
func (b *Body) Clear() {
	b.Reset()
	b.Fault = nil
	b.ReadAt = 0
	b.Calls = nil
	b.fixed = b.fixed[:0]
}

// AddCall adds a copy of r with an empty body to the batch.
func (b *Body) AddCall(r *Request) {
	call := &Request{Facts: r.Facts, Credentials: r.Credentials, values: r.values}
	call.Body = new(Body)
	call.Trace.Recording = false
	b.Calls = append(b.Calls, call)
}

// Fix works out the dimensions of r that have a bit in dims. Their values outlast the body's text.
func (b *Body) Fix(r *Request, dims uint64) {
	for ; dims != 0; dims &= dims - 1 {
		i := bits.TrailingZeros64(dims)
		value, _ := r.Dimension(i)
		r.SetDimension(i, value)
		b.fixed = append(b.fixed, Field{r.Rules.Dimensions[i].Name, value})
	}
}

// label returns the value of a json: dimension.
func (b *Body) label(d *Dimension) string {
	v, err := b.Find(*d.path)
	if err != nil {
		b.Fail(err)
	}
	if v.Kind() == jsondoc.String && string(v[1:len(v)-1]) == b.lastLabel {
		return b.lastLabel
	}
	text, err := v.Label()
	if len(text) == len(v)-len(`""`) { // It has no escapes.
		b.lastLabel = text
	}
	if err != nil {
		b.Fail(fmt.Errorf("%s %w", d.arg, err))
	}
	return text
}

// FromBody returns a bit for each of the dimensions that depends on the body. Negative indices are skipped.
func (s *Rules) FromBody(dims ...int) (set uint64) {
	for _, i := range dims {
		if i >= 0 {
			set |= s.ofBody & (1 << i)
		}
	}
	return set
}

// ReadsBody reports whether a dimension depends on the body. It need not be one of s.
func (s *Rules) ReadsBody(d *Dimension) bool {
	return d.readsJSON || d.prog != nil && s.FromBody(d.prog.Uses()...) != 0
}

// OnlyFromBody reports whether dimension i depends on the body, and on nothing that could identify the caller.
func (s *Rules) OnlyFromBody(i int) bool {
	d := &s.Dimensions[i]
	if d.prog == nil {
		return d.readsJSON
	}
	reads := d.prog.Reads()
	usesOthers := slices.ContainsFunc(d.prog.Uses(), func(used int) bool { return !s.OnlyFromBody(used) })
	return s.ReadsBody(d) && len(reads.Headers)+len(reads.Query) == 0 && !usesOthers
}

// Values returns all values of a dimension that lists them, with its default last. Otherwise it returns nil.
func (d *Dimension) Values() []string {
	if d.listed == nil {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(*d.listed), func(v string) bool { return v == d.def })
	return append(others, d.def)
}

// orDefault replaces a value that is empty, or that the dimension does not list.
func (d *Dimension) orDefault(v string) string {
	isValid := v != ""
	if d.listed != nil {
		_, isValid = slices.BinarySearch(*d.listed, v)
	}
	if isValid {
		return v
	}
	return d.def
}
