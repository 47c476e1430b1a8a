package expr

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"weir/internal/match/jsondoc"
)

// Request is an expression's input, which is read lazily. Its strings need only be valid until the request ends.
type Request interface {
	Method() string
	Host() string
	Path() string
	Header(name string) (string, bool) // first value; name in lower case
	Query(name string) (string, bool)  // first value, percent-decoded
	Dimension(i int) (string, bool)    // by its index in NewEnv; false if the request has none
}

// A Program is a compiled expression. It is immutable and safe for concurrent use.
type Program struct {
	env  *Env
	cel  cel.Program
	kind Kind
	dims []int
	src  string

	parts   Parts
	request bool // it reads more than dimensions
	tokens  bool // it reads request.tokens or request.price
	price   bool // it reads request.price
	metered bool // its worst case is more than maxCost
	implied []Equality
	exact   bool
}

// Uses returns the indices of the dimensions that the expression can read, ascending. A loop variable that hides a
// dimension counts as the dimension. The caller must not change the slice.
func (p *Program) Uses() (dims []int) { return p.dims }

// Reads lists the lower-case headers and the parameters that an expression reads by literal name.
type Reads struct {
	Headers, Query []string
	Body           bool // it reads request.json, or its size
}

// Reads returns what the expression asks for. The caller must not change it.
func (p *Program) Reads() Reads { return p.parts.Reads }

// Bool evaluates a condition for r. A missing header or an exceeded cost limit gives false and a one-line error. The error may
// quote the request, so treat it as untrusted and confidential. A call takes about 100 ns, plus a 16-byte allocation per string
// read. Bool, String and Int panic on a program of another Kind.
func (p *Program) Bool(r Request) (bool, error) {
	v, err := p.eval(r, Bool)
	if err != nil {
		return false, err
	}
	b, ok := v.(types.Bool)
	if !ok {
		return false, wrongType(v, Bool)
	}
	return bool(b), nil
}

// String evaluates a dimension's value for r. The result is a copy that outlives the request.
func (p *Program) String(r Request) (string, error) {
	v, err := p.eval(r, String)
	if err != nil {
		return "", err
	}
	s, ok := v.(types.String)
	if !ok {
		return "", wrongType(v, String)
	}
	return strings.Clone(string(s)), nil
}

// Int evaluates a cost for r. A negative one is an error.
func (p *Program) Int(r Request) (int64, error) {
	v, err := p.eval(r, Int)
	if err != nil {
		return 0, err
	}
	if _, ok := v.(types.Double); ok { // only JSON gives one
		return amount(v)
	}
	n, ok := v.(types.Int)
	switch {
	case !ok:
		return 0, wrongType(v, Int)
	case n < 0:
		return 0, fmt.Errorf("the cost %d is negative", n)
	}
	return int64(n), nil
}

func wrongType(v ref.Val, want Kind) error {
	return fmt.Errorf("the expression returned %s instead of %s", v.Type().TypeName(), want)
}

// eval runs the program. Whatever panics inside, the request's own methods too, comes out as an error.
func (p *Program) eval(r Request, k Kind) (v ref.Val, err error) {
	if p.kind != k {
		panic(fmt.Sprintf("BUG: expr: requested %v from a program that returns %v", k, p.kind))
	}
	in := inputs.Get().(*input)
	in.env, in.request = p.env, r
	v, _, err = p.cel.Eval(in)
	if in.body != nil && k.isUnfit(v, err) {
		in.body.fail(errUnfitValue)
		err = errUnfitValue
	}
	in.body = nil
	in.env, in.request = nil, nil
	inputs.Put(in)
	if err != nil {
		return nil, errors.New(oneLine(err.Error()))
	}
	return v, nil
}

// isUnfit reports whether a condition or a dimension has failed for another reason than a missing member.
// Any failure of a cost is for the caller to report.
func (k Kind) isUnfit(v ref.Val, err error) bool {
	if err != nil {
		return k != Int && !isMissing(err)
	}
	if k == String {
		text, ok := v.(types.String)
		return !ok || len(text) > jsondoc.MaxLabel
	}
	return k == Bool && v.Type() != types.BoolType
}

// oneLine folds white space, and bounds what of a request an error may repeat.
func oneLine(s string) string {
	const most = 300
	s = strings.Join(strings.Fields(s), " ")
	if len(s) > most {
		s = strings.ToValidUTF8(s[:most], "") + "…"
	}
	return s
}

var inputs = sync.Pool{New: func() any { return newInput() }}
