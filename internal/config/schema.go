package config

import (
	"cmp"
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
)

// schema is a JSON Schema, or a part of one.
type schema = map[string]any

// Schema returns the file's JSON Schema (draft 2020-12), for editors. It covers keys, types, units, ranges and enums, but not references,
// addresses, files or expressions. Any single value may be a variable.
func Schema() []byte {
	defs := schema{}
	root := structSchema(reflect.TypeFor[Config](), defs)
	addComposingKeys(root, defs)
	root["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	root["title"] = "weir configuration"
	defs["variable"] = schema{"type": "string", "pattern": `\$\{[A-Z_][A-Z0-9_]*(:-[^}]*)?\}`}
	root["$defs"] = defs
	text, err := json.MarshalIndent(root, "", "  ")
	if err != nil {
		panic("BUG: marshal schema: " + err.Error())
	}
	return append(text, '\n')
}

func structSchema(t reflect.Type, defs schema) schema {
	properties := schema{}
	var required []string
	var either []schema
	for i := range layoutOf(t).fields {
		f := &layoutOf(t).fields[i]
		properties[f.key] = fieldSchema(f, defs)
		switch {
		case f.unless != "":
			either = []schema{{"required": []string{f.key}}, {"required": []string{f.unless}}}
		case f.required:
			required = append(required, f.key)
		}
	}
	s := schema{"type": "object", "properties": properties, "additionalProperties": false}
	if required != nil {
		s["required"] = required
	}
	if either != nil {
		s["anyOf"] = either
	}
	return s
}

// fieldSchema returns the schema of a field with its documentation.
func fieldSchema(f *field, defs schema) schema {
	s := valueSchema(f, f.typ, defs)
	if f.list {
		s = schema{"anyOf": []schema{s, {"type": "array", "items": s, "minItems": 1}}}
	}
	if f.auto != "" {
		s = orVariable(s, schema{"enum": []any{autoWord}})
	}
	doc := f.doc
	if f.later != "" {
		doc += " (" + f.later + ")"
		s = idleSchema(f, s)
	}
	if !f.required {
		s = schema{"anyOf": []schema{s, {"type": "null"}}} // a key with nothing after it has its default
	}
	s["description"] = strings.TrimSpace(doc)
	if f.auto == autoListed { // An editor that filled in the number would change the behavior.
		s["default"] = autoWord
	} else if f.def != "" {
		s["default"] = defaultOf(f)
	}
	return s
}

func defaultOf(f *field) any {
	switch f.typ.Kind() {
	case reflect.Slice:
		return strings.Split(f.def, ",")
	case reflect.Bool:
		return f.def == "true"
	case reflect.Float64:
		if r, problem := parseRatio(f.def); problem == "" && f.typ == ratioType {
			return float64(r)
		}
	case reflect.Int, reflect.Int64:
		if n, err := strconv.ParseInt(f.def, 10, 64); err == nil && f.typ != durationType {
			return n
		}
	}
	return f.def
}

const percentPattern = `^(100(\.0*)?|[0-9]{1,2}(\.[0-9]+)?)%$`

const durationPattern = `^([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h|d))+$`

// valueSchema returns the schema of a value of type t in field f.
func valueSchema(f *field, t reflect.Type, defs schema) schema {
	if f.words != nil {
		plain, words := *f, []any{}
		plain.words = nil
		for _, w := range f.words {
			words = append(words, wordValue(w.text))
		}
		return schema{"anyOf": []schema{valueSchema(&plain, t, defs), {"enum": words}}}
	}
	switch t {
	case durationType:
		return orVariable(schema{"type": "string", "pattern": durationPattern}, schema{"const": 0})
	case sizeType:
		return orVariable(schema{"type": "string", "pattern": `^[0-9]+(B|KiB|MiB|GiB|TiB)?$`}, schema{"type": "integer", "minimum": 0})
	case percentType:
		return orVariable(schema{"type": "string", "pattern": percentPattern}, schema{"const": 0})
	case ratioType:
		least, _ := parseRatio(f.min)
		most, _ := parseRatio(cmp.Or(f.max, "1"))
		return orVariable(schema{"type": "number", "minimum": least, "maximum": most}, schema{"type": "string", "pattern": percentPattern})
	case amountType:
		return orVariable(integerSchema(f), schema{"type": "string", "pattern": percentPattern}, schema{"type": "string", "pattern": SizePattern})
	case windowType:
		return orVariable(schema{"enum": calendar}, schema{"type": "string", "pattern": durationPattern})
	}
	switch t.Kind() {
	case reflect.Pointer:
		return valueSchema(f, t.Elem(), defs)
	case reflect.Struct:
		if defs[t.Name()] == nil {
			defs[t.Name()] = schema{} // ends the recursion of a type that holds itself
			defs[t.Name()] = structSchema(t, defs)
		}
		ref := schema{"$ref": "#/$defs/" + t.Name()}
		if alone := layoutOf(t).alone; alone != nil {
			return schema{"anyOf": []schema{valueSchema(alone, alone.typ, defs), ref}}
		}
		return ref
	case reflect.Slice:
		element := field{key: f.key, typ: t.Elem()}
		return schema{"type": "array", "items": valueSchema(&element, t.Elem(), defs)}
	case reflect.Map:
		element := field{key: f.key, typ: t.Elem()}
		return schema{"type": "object", "additionalProperties": valueSchema(&element, t.Elem(), defs)}
	case reflect.Bool:
		return orVariable(schema{"type": "boolean"})
	case reflect.Int, reflect.Int64:
		if f.sized {
			return orVariable(integerSchema(f), schema{"type": "string", "pattern": SizePattern})
		}
		return orVariable(integerSchema(f))
	}
	if f.enum != nil {
		return orVariable(schema{"enum": enumValues(f)})
	}
	s := schema{"type": []string{"string", "number", "boolean"}} // a header value of 1 is the text 1
	if f.required {
		s["minLength"] = 1
	}
	return s
}

// enumValues returns the values of an enum; one that reads as a number or a bool in YAML is that too.
func enumValues(f *field) []any {
	var values []any
	if f.def == "" && !f.required {
		values = append(values, "")
	}
	for _, e := range f.enum {
		values = append(values, e)
		if n, err := strconv.ParseFloat(e, 64); err == nil {
			values = append(values, n)
		} else if e == "true" || e == "false" {
			values = append(values, e == "true")
		}
	}
	return values
}

func integerSchema(f *field) schema {
	s := schema{"type": "integer"}
	if n, err := strconv.ParseInt(f.min, 10, 64); err == nil {
		s["minimum"] = n
	}
	if n, err := strconv.ParseInt(f.max, 10, 64); err == nil {
		s["maximum"] = n
	}
	return s
}

func orVariable(alternatives ...schema) schema {
	return schema{"anyOf": append(alternatives, schema{"$ref": "#/$defs/variable"})}
}

// idleSchema accepts only the defaults of a feature that this version lacks.
func idleSchema(f *field, s schema) schema {
	idle := reflect.New(f.typ).Elem()
	setDefault(idle, f)
	if !isKeys(f.typ) {
		return schema{"enum": []any{plainly.dump(idle)}}
	}
	properties := schema{}
	for _, inner := range layoutOf(f.typ).fields {
		properties[inner.key] = schema{"const": plainly.dump(idle.Field(inner.index))}
	}
	s["properties"] = properties
	return s
}
