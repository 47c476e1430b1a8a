package expr

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"weir/internal/match/jsondoc"
	"weir/internal/match/jsonpick"
)

// Response is a settle expression's extra input. It is read lazily, and JSON at most once. Its strings need only be valid until the
// request ends.
type Response interface {
	Status() int
	Bytes() int64                              // of the body sent to the client
	ResponseHeader(name string) (string, bool) // first value; name in lower case

	// JSON returns the body as encoding/json decodes it into an any, with float64 or json.Number. Only the values at [Settle.Paths]
	// are needed. It must fail if the body is not JSON.
	JSON() (any, error)

	// Messages returns the message counts so far, or false if the protocol has no messages.
	Messages() (in, out int64, ok bool)
}

// Trailers is a Response that has trailer fields. It is optional, because callers of weir/gateway/request implement Response.
type Trailers interface {
	Trailer(name string) (string, bool) // first value; name in lower case
}

// Timed is a Response that knows how long its endpoint took. It is optional, like Trailers.
type Timed interface {
	ServerTime() time.Duration // negative if unknown
}

// Uploaded is a Response that knows the size of its request's body. It is optional, like Trailers.
type Uploaded interface {
	RequestBytes() int64 // negative if unknown
}

// Needs lists what a program may read of a response, besides its status.
type Needs struct{ Bytes, JSON, Messages, Trailers, ServerTime, Headers, Tokens, RequestBytes bool }

// Body reports whether the response's body must be parsed, and so must not be compressed.
func (n Needs) Body() bool { return n.JSON || n.Tokens }

// Answer reports whether the cost is something that only the endpoint can tell.
func (n Needs) Answer() bool { return n.Body() || n.Headers || n.Trailers }

// A Settle is a compiled settle expression. It is immutable and safe for concurrent use.
type Settle struct {
	env   *Env
	kind  Kind
	cel   cel.Program
	needs Needs
	paths *jsonpick.Paths
	dims  []int
	reads Reads
	src   string

	tokens    bool // it reads request.tokens or request.price
	price     bool // it reads request.price or response.price
	bodyPaths [][]jsondoc.Step

	messagesIn, messagesOut bool // whether it reads request.messages, and response.messages
}

// CompileSettle compiles a settle expression. It checks like Compile, except that it makes no worst-case estimate. It also rejects
// comparisons of whole lists or maps, which the meter does not count.
func (e *Env) CompileSettle(src string) (s *Settle, err error) {
	return e.compileOnResponse(src, settled)
}

// CompileResponseCondition is CompileSettle for a condition. Its Cost is 1 if the condition holds, and otherwise 0.
func (e *Env) CompileResponseCondition(src string) (*Settle, error) {
	return e.compileOnResponse(src, onResponse)
}

func (e *Env) compileOnResponse(src string, kind Kind) (s *Settle, err error) {
	defer catch(&err)
	in, err := e.settle()
	if err != nil {
		return nil, err
	}
	checked, err := in.check(src, kind)
	if err != nil {
		return nil, err
	}
	if f, ok := comparison(checked); ok {
		return nil, errors.New(position(checked, src, f.id) + f.msg)
	}
	prg, err := in.cel.Program(checked, append([]cel.ProgramOption{cel.EvalOptions(cel.OptOptimize)}, metered...)...)
	if err != nil {
		return nil, fmt.Errorf("column 1: %s", oneLine(err.Error()))
	}
	s = &Settle{env: in, kind: kind, cel: prg, src: src, dims: in.dimensions(checked), reads: readsOf(checked)}
	for _, ref := range checked.NativeRep().ReferenceMap() {
		switch strings.TrimPrefix(ref.Name, ".") {
		case varBytes:
			s.needs.Bytes = true
		case varBytesIn:
			s.needs.RequestBytes = true
		case varJSON:
			s.needs.JSON = true
		case varMessagesIn:
			s.needs.Messages = true
			s.messagesIn = true
		case varMessagesOut:
			s.needs.Messages = true
			s.messagesOut = true
		case varTrailers:
			s.needs.Trailers = true
		case varServerMS:
			s.needs.ServerTime = true
		case varResponseHeaders:
			s.needs.Headers = true
		}
	}
	s.tokens = refersTo(checked, varRequestTokens) || refersTo(checked, varRequestPrice)
	s.needs.Tokens = refersTo(checked, varResponseTokens) || refersTo(checked, varResponsePrice)
	s.price = refersTo(checked, varRequestPrice) || refersTo(checked, varResponsePrice)
	if s.bodyPaths, err = bodyPaths(checked); err != nil {
		return nil, err
	}
	if s.needs.JSON {
		s.paths = jsonpick.Compile(append(jsonPaths(checked, varJSON), errorMember))
	}
	return s, nil
}

// ErrorMember is where a stream's last event says that the server has failed. Paths always keeps whether there is one.
const ErrorMember = "error"

var errorMember = jsonpick.Path{Steps: []any{ErrorMember}, Optional: true}

// comparison returns the first comparison of lists or maps.
func comparison(checked *cel.Ast) (fault, bool) {
	whole := func(n ast.Expr) bool { return holdsWhole(checked.NativeRep().GetType(n.ID())) }
	for _, n := range ast.MatchDescendants(ast.NavigateAST(checked.NativeRep()), ast.KindMatcher(ast.CallKind)) {
		call := n.AsCall()
		args := call.Args()
		switch call.FunctionName() {
		case operators.Equals, operators.NotEquals:
			if !whole(args[0]) || !whole(args[1]) {
				continue
			}
		case operators.In:
			if !whole(args[0]) {
				continue
			}
		default:
			continue
		}
		return fault{n.ID(), "lists and maps cannot be compared as a whole: compare elements, fields, or size()"}, true
	}
	return fault{}, false
}

// holdsWhole reports whether t is a list or a map, or an optional of one.
func holdsWhole(t *types.Type) bool {
	switch t.Kind() {
	case types.ListKind, types.MapKind:
		return true
	case types.OpaqueKind: // an optional
		for _, p := range t.Parameters() {
			if holdsWhole(p) {
				return true
			}
		}
	}
	return false
}

// Needs returns what the expression reads of a response.
func (s *Settle) Needs() Needs { return s.needs }

// CountsMessages reports whether the expression reads the number of messages from the client, and to it.
func (s *Settle) CountsMessages() (in, out bool) { return s.messagesIn, s.messagesOut }

// MeasuresWhole reports whether the expression measures a whole exchange by its size or time, and reads nothing of its content.
func (s *Settle) MeasuresWhole() bool {
	n := s.needs
	readsContent := n.Answer() || n.Messages || s.tokens || s.reads.Body
	return (n.Bytes || n.RequestBytes || n.ServerTime) && !readsContent
}

// Paths returns what the expression reads of response.json; nil if nothing.
func (s *Settle) Paths() *jsonpick.Paths { return s.paths }

// Cost evaluates the final cost, rounding doubles up and trimming strings. A negative, overflowing or non-numeric result is an
// error, as are missing values and an exceeded cost limit. Treat errors as for [Program.Bool]. It keeps neither argument. Reading
// one value takes about 250 ns and three allocations, plus decoding.
func (s *Settle) Cost(r Request, resp Response) (int64, error) {
	out := outcomes.Get().(*outcome)
	out.env, out.request, out.response = s.env, r, resp
	v, _, err := s.cel.Eval(out)
	out.env, out.request, out.response = nil, nil, nil
	out.json, out.jsonErr, out.decoded = nil, nil, false
	out.body = nil
	outcomes.Put(out)
	if err != nil {
		return 0, errors.New(oneLine(err.Error()))
	}
	if s.kind == onResponse {
		return truth(v)
	}
	n, err := amount(v)
	switch {
	case err != nil:
		return 0, err
	case n < 0:
		return 0, fmt.Errorf("the cost %d is negative", n)
	}
	return n, nil
}

// truth reads the result of a condition on a response.
func truth(v ref.Val) (int64, error) {
	switch v {
	case types.True:
		return 1, nil
	case types.False:
		return 0, nil
	}
	return 0, fmt.Errorf("the condition returned %s instead of a bool", v.Type().TypeName())
}

// amount reads the result of a settle expression.
func amount(v ref.Val) (int64, error) {
	switch v := v.(type) {
	case types.Int:
		return int64(v), nil
	case types.Double:
		f := math.Ceil(float64(v))
		switch {
		case v < 0: // -0.5 too
			return 0, fmt.Errorf("the cost %g is negative", float64(v))
		case f >= 0 && f < -math.MinInt64:
			return int64(f), nil
		}
		return 0, fmt.Errorf("the cost %g is not a number, or is too large", float64(v))
	case types.String:
		n, err := strconv.ParseInt(strings.Trim(string(v), " \t"), 10, 64)
		if err != nil {
			return 0, fmt.Errorf("the cost %.100q is not a whole number, or is too large", string(v))
		}
		return n, nil
	}
	return 0, fmt.Errorf("the expression returned %s instead of an int, a double, or a string of digits", v.Type().TypeName())
}

// An outcome shows a request and its response to CEL.
type outcome struct {
	input
	fields, trailers fields // of the response

	json    any // what the response's JSON() gave, once decoded
	jsonErr error
	decoded bool
}

func trailer(in *input, name string) (string, bool) {
	if r, ok := in.response.(Trailers); ok {
		return r.Trailer(name)
	}
	return "", false
}

func newOutcome() *outcome {
	out := &outcome{}
	out.bind()
	out.fields = fields{in: &out.input, get: func(in *input, name string) (string, bool) { return in.response.ResponseHeader(name) }, lower: true}
	out.trailers = out.fields
	out.trailers.get = trailer
	return out
}

// ResolveName implements cel.Activation.
func (out *outcome) ResolveName(name string) (any, bool) {
	switch name {
	case varStatus:
		return types.Int(out.response.Status()), true
	case varBytes:
		return types.Int(out.response.Bytes()), true
	case varBytesIn:
		uploaded, ok := out.response.(Uploaded)
		if !ok || uploaded.RequestBytes() < 0 {
			return errNoRequestBytes, true
		}
		return types.Int(uploaded.RequestBytes()), true
	case varServerMS:
		timed, ok := out.response.(Timed)
		if !ok || timed.ServerTime() < 0 {
			return errNoServerTime, true
		}
		return types.Int((timed.ServerTime() + time.Millisecond - 1) / time.Millisecond), true
	case varMessagesIn, varMessagesOut:
		in, sent, ok := out.response.Messages()
		switch {
		case !ok:
			return errNoMessages, true
		case name == varMessagesIn:
			return types.Int(in), true
		}
		return types.Int(sent), true
	case varResponsePrice:
		return priceValue(out.response), true
	case varResponseHeaders:
		return &out.fields, true
	case varTrailers:
		return &out.trailers, true
	case varJSON:
		if !out.decoded {
			out.json, out.jsonErr = out.response.JSON()
			out.decoded = true
		}
		if out.jsonErr != nil {
			return types.WrapErr(out.jsonErr), true
		}
		return out.json, true
	}
	if field, ok := strings.CutPrefix(name, varResponseTokens); ok {
		return tokenValue(out.response, field), true
	}
	return out.input.ResolveName(name)
}

var errNoMessages = types.NewErr("message counts are not available for this type of request")

var errNoRequestBytes = types.NewErr("the size of the request's body is not known")

var errNoServerTime = types.NewErr("the server's time is not known for this response")

var outcomes = sync.Pool{New: func() any { return newOutcome() }}

// Uses returns the indices of the dimensions that the expression can read, ascending. The caller must not change the slice.
func (s *Settle) Uses() (dims []int) { return s.dims }

// Reads returns the request fields that the expression reads by literal name. Do not modify it.
func (s *Settle) Reads() Reads { return s.reads }
