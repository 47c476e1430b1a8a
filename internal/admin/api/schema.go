package api

import (
	"cmp"
	"encoding"
	"encoding/json"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"weir/gateway/policy"
	"weir/internal/config"
	"weir/internal/usage/report"
)

// object is a JSON object of the OpenAPI document, such as a JSON Schema.
type object = map[string]any

// ownEncodings has the schemas of types that don't marshal as their Go type suggests.
var ownEncodings = map[reflect.Type]object{
	reflect.TypeFor[time.Time]():        {"type": "string", "format": "date-time"},
	reflect.TypeFor[json.RawMessage]():  {},
	reflect.TypeFor[[]byte]():           {"type": []string{"string", "null"}, "contentEncoding": "base64"},
	reflect.TypeFor[policy.Remainder](): {"type": []string{"integer", "null"}},
	reflect.TypeFor[report.Row]():       {"type": "object", "additionalProperties": object{"type": []string{"string", "number"}}},
	reflect.TypeFor[config.Units]():     {"type": []string{"integer", "string"}, "pattern": config.SizePattern},
	reflect.TypeFor[Values]():           {"type": []string{"string", "array"}, "items": object{"type": "string"}},
}

// hasConfigKeys marks a struct that is sent with keys of the configuration beside its own fields.
type hasConfigKeys interface{ configKeys() any }

// oneOfSeveral marks a type that is sent as one of several others. alternatives returns a value of each.
type oneOfSeveral interface{ alternatives() []any }

// schemas derives JSON Schemas (draft 2020-12) from Go types, by the rules of encoding/json.
type schemas struct {
	named object // the schemas of named structs
	input bool   // the types are decoded, so no field is required
}

func (s schemas) of(t reflect.Type) object {
	if own, ok := ownEncodings[t]; ok {
		return own
	}
	if t.Kind() != reflect.Pointer && t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return object{"type": "string"}
	}
	switch t.Kind() {
	case reflect.Interface:
		return object{}
	case reflect.Pointer:
		return object{"anyOf": []object{s.of(t.Elem()), {"type": "null"}}}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.String:
		return object{"type": "string"}
	case reflect.Float32, reflect.Float64:
		return object{"type": "number"}
	case reflect.Array:
		return object{"type": "array", "items": s.of(t.Elem()), "minItems": t.Len(), "maxItems": t.Len()}
	case reflect.Slice:
		return object{"type": []string{"array", "null"}, "items": s.of(t.Elem())}
	case reflect.Map:
		return object{"type": []string{"object", "null"}, "additionalProperties": s.of(t.Elem())}
	case reflect.Struct:
		return s.reference(t)
	}
	return object{"type": "integer"}
}

// reference defines a named struct once, and refers to it.
func (s schemas) reference(t reflect.Type) object {
	if t.Name() == "" {
		return s.ofStruct(t)
	}
	name := schemaName(t)
	if s.input {
		name += "Input"
	}
	if _, defined := s.named[name]; !defined {
		s.named[name] = nil // ends a recursion
		s.named[name] = s.ofStruct(t)
	}
	return object{"$ref": "#/components/schemas/" + name}
}

// schemaName puts the package before the name of a type from elsewhere: fleet.View becomes FleetView.
func schemaName(t reflect.Type) string {
	if t.PkgPath() == reflect.TypeFor[Spec]().PkgPath() {
		return capitalize(t.Name())
	}
	return capitalize(path.Base(t.PkgPath())) + capitalize(t.Name())
}

func capitalize(word string) string { return strings.ToUpper(word[:1]) + word[1:] }

func (s schemas) ofStruct(t reflect.Type) object {
	if union, ok := reflect.Zero(t).Interface().(oneOfSeveral); ok {
		var each []object
		for _, v := range union.alternatives() {
			each = append(each, s.of(reflect.TypeOf(v)))
		}
		return object{"anyOf": each}
	}
	properties := object{}
	schema := object{"type": "object", "properties": properties}
	if required := s.addFields(properties, t); len(required) > 0 && !s.input {
		slices.Sort(required)
		schema["required"] = slices.Compact(required)
	}
	if t.Implements(reflect.TypeFor[hasConfigKeys]()) {
		schema["additionalProperties"] = true
		schema["description"] = "This object also contains keys from the configuration file. Run `weir schema` for their descriptions."
	}
	return schema
}

// addFields adds the fields of a struct to properties, and returns the names of those that are always sent.
func (s schemas) addFields(properties object, t reflect.Type) (required []string) {
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		embedded := f.Anonymous && name == ""
		switch {
		case embedded && f.Type.Kind() == reflect.Struct:
			required = append(required, s.addFields(properties, f.Type)...)
			continue
		case embedded && f.Type.Kind() == reflect.Pointer:
			s.addFields(properties, f.Type.Elem())
			continue
		case name == "-" || !f.IsExported():
			continue
		case name == "":
			name = f.Name
		}
		optional := strings.Contains(options, "omit")
		if optional && f.Type.Kind() == reflect.Pointer {
			f.Type = f.Type.Elem()
		}
		property := maps.Clone(s.of(f.Type)) // the schemas in ownEncodings are shared
		if doc := cmp.Or(f.Tag.Get("doc"), configDocs[t][name]); doc != "" {
			property["description"] = doc
		}
		properties[name] = property
		if !optional {
			required = append(required, name)
		}
	}
	return required
}
