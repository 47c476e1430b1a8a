package request

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"

	"weir/gateway/request/cost"
	"weir/gateway/request/form"
	"weir/gateway/request/modelapi"
	"weir/internal/base/mono"
	"weir/internal/match/caseless"
	"weir/internal/match/expr"
	"weir/internal/match/jsondoc"
	"weir/internal/usage/invoice"
)

// Formats restricts the format of a body. With both bits set, no body can be read.
type Formats uint8

// The restrictions.
const (
	OnlyJSON Formats = 1 << iota
	OnlyForm
)

// Body is a request's JSON or form, or one call of a batch.
type Body struct {
	expr.Body
	form   form.Form
	ReadAt mono.Time  // when its last byte arrived, if the gateway had to wait for that
	Calls  []*Request // all calls of a batch, beginning with the request itself; otherwise nil

	Estimate modelapi.Estimate // of a model API's call; it outlasts the text

	// Once a policy has asked for the call's price, one of these is set.
	Quote    *invoice.Quote
	Unpriced error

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

// Tokens implements expr.TokenCounter.
func (f *Facts) Tokens() (expr.Tokens, error) {
	if f.ModelCall == nil || f.Body == nil {
		return expr.Tokens{}, expr.ErrNoTokens
	}
	return f.Body.Estimate.Tokens, nil
}

// Price implements expr.Priced. It is 0 without a Quote, so a policy that is enforced must refuse such a call.
func (f *Facts) Price() (int64, error) {
	t, err := f.Tokens()
	if err != nil {
		return 0, err
	}
	plain, err := f.Body.Quote.Amount(cost.Split(t))
	if err != nil {
		return 0, err
	}
	// The whole input may go into the prompt cache, which usually costs more.
	written, err := f.Body.Quote.AmountWithCacheWrites(cost.Split(t), t.Input)
	return max(plain, written), err
}

// LacksTokens reports whether the request has a route without api, or is a call that its API serves for free.
func (f *Facts) LacksTokens() bool {
	if f.ModelCall != nil {
		return f.ModelCall.Free
	}
	knowsRoutes := len(f.Rules.modelRoutes) > 0 // A simulation may have only policies.
	return knowsRoutes && f.Route != "" && !f.Rules.modelRoutes[f.Route]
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
	at := f.Start
	if f.Resumed != 0 {
		at = f.Resumed
	}
	if f.Body == nil {
		return at
	}
	return max(at, f.Body.ReadAt)
}

// AwaitsBody reports whether dimension i comes from a body that has not been read.
func (f *Facts) AwaitsBody(i int) bool { return f.Body == nil && f.Rules.ofBody&^f.known&(1<<i) != 0 }

// ParseForm makes b a form, and keeps the text.
func (b *Body) ParseForm(kind form.Type, text string) (err error) {
	b.form, err = form.Parse(kind, text)
	return err
}

// Reset drops the body's text.
func (b *Body) Reset() {
	b.Body.Reset()
	b.form = form.Form{}
}

// Clear makes b ready for another request.
func (b *Body) Clear() {
	b.Reset()
	b.Fault = nil
	b.ReadAt = 0
	b.Calls = nil
	b.Estimate = modelapi.Estimate{}
	b.Quote, b.Unpriced = nil, nil
	b.fixed = b.fixed[:0]
}

// AddCall adds a copy of r with an empty body to the batch.
func (b *Body) AddCall(r *Request) {
	call := &Request{Facts: r.Facts, Credentials: r.Credentials, values: r.values}
	call.Body = new(Body)
	call.Trace.Recording = false
	b.Calls = append(b.Calls, call)
}

// BeforeBody returns a copy of r as it was before its body was read.
func (r *Request) BeforeBody() *Request {
	before := &Request{Facts: r.Facts, Credentials: r.Credentials, values: r.values}
	before.Body = nil
	before.Trace.Recording = false
	ofBody := r.Rules.ofBody &^ r.assumed
	before.known &^= ofBody
	before.has &^= ofBody
	for ; ofBody != 0; ofBody &= ofBody - 1 {
		before.values[bits.TrailingZeros64(ofBody)] = ""
	}
	return before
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

// FaultOf returns why dimension i can't be read from r's body, or nil. It clears b.Fault.
func (b *Body) FaultOf(r *Request, i int) error {
	saved := r.saveDimensions()
	defer r.restoreDimensions(&saved)

	// A remembered value would hide its fault, also from an expression that uses it.
	r.known &^= r.Rules.ofBody &^ r.assumed
	b.Fault = nil
	r.Dimension(i)
	err := b.Fault
	b.Fault = nil
	return err
}

// formField returns the value of a form: dimension. Rails, PHP and Go also look for a field in the query, and disagree on which wins.
func (d *Dimension) formField(r *Request) string {
	query := form.Query(cmp.Or(r.sentQuery, r.RawQuery))
	inQuery, queryErr := query.Field(d.arg)
	inBody, bodyErr := r.Body.form.Field(d.arg)
	switch {
	case bodyErr != nil:
		r.Body.Fail(fmt.Errorf("the field %s %w", d.arg, bodyErr))
	case queryErr != nil:
		r.Body.Fail(fmt.Errorf("the field %s in the query %w", d.arg, queryErr))
	case inBody != "" && inQuery != "" && d.Normalize(inBody) != d.Normalize(inQuery):
		r.Body.Fail(fmt.Errorf("the field %s has different values in the body and in the query", d.arg))
	default:
		return cmp.Or(inBody, inQuery)
	}
	return ""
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

// BodyParts returns the body, with all dimensions that depend on it.
func (s *Rules) BodyParts() expr.Parts {
	return expr.Parts{Dimensions: s.ofBody, Reads: expr.Reads{Body: true}}
}

// FormatsOf returns the format that a body must have for the parts to be read from it.
func (s *Rules) FormatsOf(p *expr.Parts) (f Formats) {
	if p.Body || p.Dimensions&s.onlyJSON != 0 {
		f |= OnlyJSON
	}
	if p.Dimensions&s.onlyForm != 0 {
		f |= OnlyForm
	}
	return f
}

// Formats returns the format that a body must have for d to be read from it.
func (d *Dimension) Formats() Formats { return d.formats }

// ReadsBody reports whether a dimension depends on the body. It need not be one of s.
func (s *Rules) ReadsBody(d *Dimension) bool {
	return d.readsBody || d.prog != nil && s.FromBody(d.prog.Uses()...) != 0
}

// OnlyFromBody reports whether dimension i depends on the body, and on nothing that could identify the caller.
func (s *Rules) OnlyFromBody(i int) bool {
	d := &s.Dimensions[i]
	if d.sources != nil {
		return !slices.ContainsFunc(*d.sources, func(source Dimension) bool { return !source.readsBody })
	}
	if d.prog == nil {
		return d.readsBody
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

// Normalize returns a value in the spelling that d counts it under.
func (d *Dimension) Normalize(v string) string {
	if d.normalizes {
		return caseless.Normalize(v)
	}
	return v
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
