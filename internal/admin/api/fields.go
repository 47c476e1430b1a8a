package api

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Where a field of a request travels. Each is the name of a struct tag.
const (
	inPath   = "path"
	inQuery  = "query"
	inHeader = "header"
	inBody   = "body"
)

// allParameters is the name of a query field that takes every parameter.
const allParameters = "*"

// field is a tagged field of a request type.
type field struct {
	reflect.StructField
	in   string
	name string // for a body: json, text, file or stream
}

// fieldsOf returns the tagged fields of a request type, including those of embedded structs.
func fieldsOf(t reflect.Type) []field {
	var all []field
	for _, f := range reflect.VisibleFields(t) {
		for _, in := range []string{inPath, inQuery, inHeader, inBody} {
			if name, ok := f.Tag.Lookup(in); ok {
				all = append(all, field{f, in, name})
			}
		}
	}
	return all
}

// choices returns the values that the field takes, or nil if it takes any.
func (f field) choices() []string {
	if list := f.Tag.Get("enum"); list != "" {
		return strings.Split(list, ",")
	}
	return nil
}

// parse sets v from the values of a parameter. A missing or empty parameter has the field's default.
func (f field) parse(v reflect.Value, values []string) error {
	text := f.Tag.Get("default")
	if len(values) > 0 && values[0] != "" {
		text = values[0]
	}
	switch v.Kind() {
	case reflect.Slice:
		v.Set(reflect.ValueOf(values))
	case reflect.String:
		if choices := f.choices(); choices != nil && !slices.Contains(choices, text) {
			return BadRequest(fmt.Sprintf("%s must be %s, not %s.", f.name, strings.Join(choices, " or "), Quote(text)))
		}
		v.SetString(text)
	case reflect.Bool:
		if text == "" { // ?force means ?force=true
			text = strconv.FormatBool(len(values) > 0)
		}
		on, err := strconv.ParseBool(text)
		if err != nil {
			return BadRequest(f.name + " must be true or false, not " + Quote(text) + ".")
		}
		v.SetBool(on)
	case reflect.Uint64:
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return BadRequest(f.name + " must be a whole number, not " + Quote(text) + ".")
		}
		if least, _ := strconv.ParseUint(f.Tag.Get("min"), 10, 64); n < least {
			return BadRequest(fmt.Sprintf("%s must be at least %d.", f.name, least))
		}
		v.SetUint(n)
	default:
		panic("BUG: a parameter of type " + v.Type().String())
	}
	return nil
}

// format returns the values of a parameter as they are sent.
func (field) format(v reflect.Value) []string {
	if list, ok := v.Interface().([]string); ok {
		return list
	}
	return []string{fmt.Sprint(v.Interface())}
}
