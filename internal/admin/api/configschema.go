package api

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"sync"

	"weir/internal/config"
)

// configDocs describes the response fields from package config that are not configuration keys, and so have no doc tag.
var configDocs = map[reflect.Type]map[string]string{
	reflect.TypeFor[config.Fault](): {
		"file":    "The file, flag or environment variable that the value came from.",
		"line":    "The line number, starting at 1. Omitted if the value is not in a file.",
		"col":     "The column number in characters, starting at 1.",
		"path":    "The path of the value, such as routes[2].match.path. Omitted if the message is about the whole file.",
		"message": "What is wrong and how to fix it.",
	},
	reflect.TypeFor[config.Setting](): {
		"key":    "The path of the setting, such as routes[2].match.path.",
		"value":  "The setting's effective value, with secrets redacted.",
		"source": "Where the value comes from: a flag, an environment variable, a file and line, or default.",
		"auto":   "A description of what applies. Present only if the key is auto.",
	},
	reflect.TypeFor[config.SharedUse](): {
		"name": "The name of the route_settings entry.",
		"keys": "The route keys that the entry sets.",
	},
	reflect.TypeFor[config.Price](): {
		"plan":            "The plan that the price belongs to, if any.",
		"whole_allowance": "Whether customers who join mid-month get the full included allowance.",
	},
}

// definition matches a reference within the configuration's JSON Schema.
var definition = regexp.MustCompile(`#/\$defs/(\w+)`)

// configDefinitions returns the types of the configuration's JSON Schema, by name.
var configDefinitions = sync.OnceValue(func() map[string]json.RawMessage {
	var root struct {
		Definitions map[string]json.RawMessage `json:"$defs"`
	}
	if err := json.Unmarshal(config.Schema(), &root); err != nil {
		panic("BUG: the configuration's schema: " + err.Error())
	}
	return root.Definitions
})

// configType defines a type of the configuration once, with those that it refers to, and returns its reference.
func (s schemas) configType(name string) string {
	key := "File" + capitalize(name)
	if _, defined := s.named[key]; !defined {
		s.named[key] = nil // ends a recursion
		s.named[key] = s.configDefinition(name)
	}
	return "#/components/schemas/" + key
}

func (s schemas) configDefinition(name string) (schema object) {
	text := definition.ReplaceAllFunc(configDefinitions()[name], func(ref []byte) []byte {
		return []byte(s.configType(string(definition.FindSubmatch(ref)[1])))
	})
	if err := json.Unmarshal(text, &schema); err != nil {
		panic("BUG: the configuration's schema lacks " + name)
	}
	fitForClients(schema)
	return schema
}

// variableRef is the reference to a ${VARIABLE}, which only a file can have.
const variableRef = "#/components/schemas/FileVariable"

// fitForClients rewrites a schema that was made for editors, so that code generators give it a useful type.
func fitForClients(schema object) {
	// A generated client would send every default, and so undo inheritance and default_scope.
	if value, hasDefault := schema["default"]; hasDefault {
		schema["description"] = fmt.Sprintf("%v (default: %v)", schema["description"], value)
		delete(schema, "default")
	}
	// A choice of required keys turns the whole object into an unknown type.
	if schema["properties"] != nil {
		delete(schema, "anyOf")
	}
	// A variable would let any string pass for an enum or a number.
	if choices, ok := schema["anyOf"].([]any); ok {
		schema["anyOf"] = slices.DeleteFunc(choices, func(choice any) bool { return choice.(object)["$ref"] == variableRef })
	}

	choices, _ := schema["anyOf"].([]any)
	properties, _ := schema["properties"].(object)
	parts := slices.Concat(choices, slices.Collect(maps.Values(properties)), []any{schema["items"], schema["additionalProperties"]})
	for _, part := range parts {
		if part, isSchema := part.(object); isSchema {
			fitForClients(part)
		}
	}
}

// itemText returns the schema of a stored item's text. It may omit the name, which the path can give.
func (s schemas) itemText(configType string) object {
	key := configType + "Text"
	schema := s.configDefinition(configType)
	if required, ok := schema["required"].([]any); ok {
		schema["required"] = slices.DeleteFunc(required, func(key any) bool { return key == "name" })
	}
	s.named[key] = schema
	return object{"$ref": "#/components/schemas/" + key}
}
