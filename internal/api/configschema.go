package api

import (
	"encoding/json"
	"regexp"
	"slices"
	"sync"

	"weir/config"
)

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
	return schema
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
