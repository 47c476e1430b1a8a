package expr

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"

	"weir/internal/match/jsondoc"
)

// This file shows a request's JSON to CEL. Nothing is decoded but the values that an expression reaches.

// JSONRequest is a Request that may have a JSON body. Any other request shows an empty object.
type JSONRequest interface {
	JSON() *Body // nil if the body was not read
}

// Body is the JSON of one call.
type Body struct {
	jsondoc.Document

	// Fault is the first reason why something could not read the body as a server would. It quotes no value.
	Fault error
}

// Fail sets Fault, unless there is one.
func (b *Body) Fail(err error) {
	if b.Fault == nil {
		b.Fault = err
	}
}

const (
	maxBodyString = 256 << 10 // bytes of a string that an expression may read
	maxScans      = 32        // how often one evaluation may scan the body,
	freeScanBytes = 1 << 20   // beyond this many bytes
)

var (
	errTooManyScans = errors.New("too many values for an expression to evaluate")
	errLongString   = errors.New("a string used in an expression is longer than 256 KiB")
	errUnfitValue   = errors.New("a field used in an expression has the wrong type or is out of range")
	errNotWhole     = errors.New("lists and objects in request.json cannot be joined, converted or compared as a whole")
)

// bodyReader reads the body during one evaluation. CEL's meter does not count scans, so it does.
type bodyReader struct {
	body *Body
	left int
}

func newBodyReader(r Request) *bodyReader {
	var body *Body
	if r, ok := r.(JSONRequest); ok {
		body = r.JSON()
	}
	if body == nil {
		body = new(Body)
	}
	return &bodyReader{body: body, left: maxScans*len(body.Root()) + freeScanBytes}
}

// fail also notes the error in the body, because || and && may drop it.
func (r *bodyReader) fail(err error) ref.Val {
	r.body.Fail(err)
	return types.WrapErr(err)
}

func (r *bodyReader) root() ref.Val { return bodyObject{compound{r, r.body.Root()}, true} }

func (r *bodyReader) value(v jsondoc.Value) ref.Val {
	switch kind := v.Kind(); {
	case kind == jsondoc.Null:
		return types.NullValue
	case kind == jsondoc.Bool:
		return types.Bool(v[0] == 't')
	case kind == jsondoc.Array:
		return bodyList{compound{r, v}}
	case kind == jsondoc.Object:
		return bodyObject{compound{r, v}, false}
	case len(v) > maxBodyString && kind == jsondoc.String:
		return longString{r}
	case len(v) > maxBodyString:
		return r.fail(errLongString)
	case !r.mayScan(v):
		return r.fail(errTooManyScans)
	case kind == jsondoc.String:
		return types.String(v.Unquote())
	}
	return jsonAdapter{}.NativeToValue(json.Number(v))
}

func (r *bodyReader) mayScan(v jsondoc.Value) bool {
	r.left -= len(v)
	return r.left >= 0
}

// longString is a string that is too long to decode. An expression may ask only for its type.
type longString struct{ reader *bodyReader }

var longStringType = types.NewOpaqueType("long string") // No function of strings takes it.

// Type implements ref.Val.
func (longString) Type() ref.Type { return longStringType }

// Value implements ref.Val.
func (s longString) Value() any { return s }

// Equal implements ref.Val.
func (s longString) Equal(ref.Val) ref.Val { return s.reader.fail(errLongString) }

// ConvertToNative implements ref.Val.
func (longString) ConvertToNative(reflect.Type) (any, error) { return nil, errLongString }

// ConvertToType implements ref.Val.
func (s longString) ConvertToType(t ref.Type) ref.Val {
	if t == types.TypeType {
		return types.StringType
	}
	return s.reader.fail(errLongString)
}

// compound is what lists and objects have in common.
type compound struct {
	reader *bodyReader
	text   jsondoc.Value
}

// Value implements ref.Val.
func (c compound) Value() any { return c.text }

// Equal implements ref.Val.
func (compound) Equal(other ref.Val) ref.Val { return notWhole(other) }

// ConvertToNative implements ref.Val.
func (compound) ConvertToNative(reflect.Type) (any, error) { return nil, errNotWhole }

// Type implements ref.Val.
func (c compound) Type() ref.Type {
	if c.text.Kind() == jsondoc.Array {
		return types.ListType
	}
	return types.MapType
}

// ConvertToType implements ref.Val.
func (c compound) ConvertToType(t ref.Type) ref.Val {
	if t == types.TypeType {
		return c.Type().(ref.Val)
	}
	return types.WrapErr(errNotWhole)
}

// Size implements traits.Sizer. The library expects an int even after a failure.
func (c compound) Size() ref.Val {
	if !c.reader.mayScan(c.text) {
		c.reader.fail(errTooManyScans)
		return types.IntZero
	}
	return types.Int(c.text.Len())
}

// bodyObject is an object of the body. A member that is null counts as missing.
type bodyObject struct {
	compound
	isRoot bool
}

var _ traits.Mapper = bodyObject{}

// Find implements traits.Mapper.
func (o bodyObject) Find(key ref.Val) (ref.Val, bool) {
	name, ok := key.(types.String)
	if !ok {
		return nil, false
	}
	v, err := o.member(string(name))
	if err != nil {
		return o.reader.fail(err), true
	}
	if v == nil {
		return nil, false
	}
	return o.reader.value(v), true
}

func (o bodyObject) member(name string) (jsondoc.Value, error) {
	if body := o.reader.body; o.isRoot && body.Indexed() {
		return body.Member(name)
	}
	if !o.reader.mayScan(o.text) {
		return nil, errTooManyScans
	}
	return o.text.Member(name)
}

// Get implements traits.Indexer.
func (o bodyObject) Get(key ref.Val) ref.Val {
	if v, found := o.Find(key); found {
		return v
	}
	return types.WrapErr(fmt.Errorf("%s%v", noSuchKey, key))
}

// Contains implements traits.Container.
func (o bodyObject) Contains(key ref.Val) ref.Val {
	_, found := o.Find(key)
	return types.Bool(found)
}

// Iterator implements traits.Iterable. It ends the evaluation, as for an object of a response.
func (bodyObject) Iterator() traits.Iterator { return object{}.Iterator() }

// bodyList is an array of the body.
type bodyList struct{ compound }

var _ traits.Lister = bodyList{}

// Add implements traits.Adder.
func (bodyList) Add(ref.Val) ref.Val { return types.WrapErr(errNotWhole) }

// Get implements traits.Indexer.
func (l bodyList) Get(index ref.Val) ref.Val {
	i, ok := index.(types.Int)
	if !ok {
		return types.MaybeNoSuchOverloadErr(index)
	}
	if !l.reader.mayScan(l.text) {
		return l.reader.fail(errTooManyScans)
	}
	return l.reader.value(l.text.Element(int(i)))
}

// Contains implements traits.Container.
func (l bodyList) Contains(v ref.Val) ref.Val {
	for rest := l.Iterator(); rest.HasNext() == types.True; {
		if rest.Next().Equal(v) == types.True {
			return types.True
		}
	}
	return types.False
}

// Iterator implements traits.Iterable.
func (l bodyList) Iterator() traits.Iterator {
	if !l.reader.mayScan(l.text) {
		l.reader.fail(errTooManyScans)
		return &bodyIterator{compound: l.compound}
	}
	return &bodyIterator{l.compound, l.text.Elements()}
}

type bodyIterator struct {
	compound
	rest jsondoc.Elements
}

// HasNext implements traits.Iterator.
func (it *bodyIterator) HasNext() ref.Val { return types.Bool(it.rest.More()) }

// Next implements traits.Iterator.
func (it *bodyIterator) Next() ref.Val { return it.reader.value(it.rest.Next()) }
