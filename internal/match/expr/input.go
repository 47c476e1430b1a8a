package expr

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
	"cel.dev/cel-go/interpreter"
)

// An input shows a request to CEL, which asks for variables by name.
type input struct {
	env            *Env
	request        Request
	response       Response // nil but in an outcome
	headers, query fields
	body           *bodyReader // nil until the expression reads the body
	unknown        Parts       // what Decide must not read
}

func newInput() *input {
	in := &input{}
	in.bind()
	return in
}

// bind lets the fields ask whatever request in has at the time.
func (in *input) bind() {
	in.headers = fields{in: in, get: func(in *input, name string) (string, bool) { return in.request.Header(name) }, lower: true}
	in.query = fields{in: in, get: func(in *input, name string) (string, bool) { return in.request.Query(name) }}
	in.headers.unknown, in.query.unknown = &in.unknown.Headers, &in.unknown.Query
}

// ResolveName implements cel.Activation. A dimension that the request does not have is "".
func (in *input) ResolveName(name string) (any, bool) {
	switch name {
	case varMethod:
		return value(in.request.Method()), true
	case varHost:
		return value(in.request.Host()), true
	case varPath:
		return value(in.request.Path()), true
	case varHeaders:
		return &in.headers, true
	case varQuery:
		return &in.query, true
	case varBody, varBodyBytes:
		if in.unknown.Body {
			return unknownValue(), true
		}
		if name == varBody {
			return in.bodyReader().root(), true
		}
		return types.Int(len(in.bodyReader().body.Root())), true
	}
	i, ok := in.env.dims[name]
	if !ok {
		if name == varRequestPrice {
			return priceValue(in.request), true
		}
		if field, isTokens := strings.CutPrefix(name, varRequestTokens); isTokens {
			return tokenValue(in.request, field), true
		}
		return nil, false
	}
	if in.unknown.Dimensions&(1<<i) != 0 {
		return unknownValue(), true
	}
	s, _ := in.request.Dimension(i)
	return value(s), true
}

var errUnknown = errors.New("the value is not known")

// unknownValue returns a new error each time, because CEL writes a position into it.
func unknownValue() ref.Val { return types.WrapErr(errUnknown) }

func (in *input) bodyReader() *bodyReader {
	if in.body == nil {
		in.body = newBodyReader(in.request)
	}
	return in.body
}

// Parent implements cel.Activation.
func (in *input) Parent() cel.Activation { return nil }

// value hands a string that strangers chose to CEL. The bounds on the cost hold for strings of MaxValue at most.
func value(s string) ref.Val {
	if len(s) > MaxValue {
		return types.NewErr("a string of %d bytes exceeds the %d-byte limit for expressions", len(s), MaxValue)
	}
	return types.String(s)
}

// fields are the header fields or the query of a request or a response as a CEL map, asked lazily. It knows no keys but those it is
// asked for; compile refuses expressions that would list, count or compare them.
type fields struct {
	in    *input
	get   func(in *input, name string) (string, bool)
	lower bool // keys are taken in any case

	unknown *[]string // the keys that must not be read; nil for a response
}

var _ traits.Mapper = (*fields)(nil)

// Find implements traits.Mapper.
func (f *fields) Find(key ref.Val) (ref.Val, bool) {
	name, ok := key.(types.String)
	if !ok {
		return types.MaybeNoSuchOverloadErr(key), false
	}
	s := string(name)
	if f.lower {
		s = strings.ToLower(s)
	}
	if f.unknown != nil && slices.Contains(*f.unknown, s) {
		return unknownValue(), false
	}
	s, ok = f.get(f.in, s)
	if !ok {
		return nil, false
	}
	v := value(s)
	return v, !types.IsError(v)
}

// Get implements traits.Indexer.
func (f *fields) Get(key ref.Val) ref.Val {
	v, found := f.Find(key)
	if v == nil && !found {
		return types.NewErr("no such key: %v", key)
	}
	return v
}

// Contains implements traits.Container.
func (f *fields) Contains(key ref.Val) ref.Val {
	v, found := f.Find(key)
	if v != nil && types.IsError(v) {
		return v
	}
	return types.Bool(found)
}

// Type implements ref.Val.
func (f *fields) Type() ref.Type { return types.MapType }

// Value implements ref.Val.
func (f *fields) Value() any { return f }

// Equal implements ref.Val.
func (f *fields) Equal(ref.Val) ref.Val { return errWhole }

// ConvertToType implements ref.Val.
func (f *fields) ConvertToType(ref.Type) ref.Val { return errWhole }

// ConvertToNative implements ref.Val.
func (f *fields) ConvertToNative(t reflect.Type) (any, error) {
	return nil, fmt.Errorf("headers and query parameters cannot be converted to %v", t)
}

// Iterator implements traits.Iterable.
func (f *fields) Iterator() traits.Iterator {
	panic("BUG: expr: header fields and queries cannot be listed")
}

// Size implements traits.Sizer.
func (f *fields) Size() ref.Val { return types.IntZero }

var errWhole = types.NewErr("headers and query parameters can only be accessed by name")

// A jsonAdapter makes values of CEL of what encoding/json decodes. A number is an int if it is whole and fits, however it
// is written, and a double otherwise.
type jsonAdapter struct{ types.Adapter }

// NativeToValue implements types.Adapter.
func (a jsonAdapter) NativeToValue(v any) ref.Val {
	switch v := v.(type) {
	case float64:
		return number(v)
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return types.Int(n)
		}
		f, err := v.Float64()
		if err != nil {
			return types.NewErr("a JSON number is invalid or too large")
		}
		return number(f)
	case string:
		return value(v)
	case []any:
		return array{types.NewList(a, v)}
	case map[string]any:
		return object{types.NewMap(a, v)}
	}
	return a.Adapter.NativeToValue(v)
}

func number(f float64) ref.Val {
	if f == math.Trunc(f) && f >= math.MinInt64 && f < -math.MinInt64 {
		return types.Int(f)
	}
	return types.Double(f)
}

// An array is a list of the JSON. It can be walked and searched, which the meter counts, but not compared as a whole,
// which it does not.
type array struct{ traits.Lister }

// Equal implements ref.Val.
func (array) Equal(other ref.Val) ref.Val { return notWhole(other) }

// An object is a map of the JSON. It can only be asked by name: its order is random, so that walking it would give a
// different result each time, and comparing it as a whole costs what the meter does not count.
type object struct{ traits.Mapper }

// Equal implements ref.Val.
func (object) Equal(other ref.Val) ref.Val { return notWhole(other) }

// Iterator implements traits.Iterable.
func (object) Iterator() traits.Iterator {
	panic(interpreter.EvalCancelledError{Message: "a JSON object can only be accessed by name, not listed"})
}

// notWhole compares a list or a map with another value: it differs from whatever is neither. An error as the result would
// not do, since CEL's own lists pass over the errors of their elements when they compare themselves; so a panic ends the
// evaluation, as the meter's does.
func notWhole(other ref.Val) ref.Val {
	switch other.(type) {
	case traits.Lister, traits.Mapper:
		panic(interpreter.EvalCancelledError{Message: "JSON lists and objects cannot be compared as a whole"})
	}
	return types.False
}
