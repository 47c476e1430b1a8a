package policyapi

import (
	_ "embed" // for the template
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"weir/internal/config"
)

// OwnerKeys are the keys of weir's policies that a Policy's limits can't have. They could reach another team's routes, counts or
// invoices.
var OwnerKeys = []string{"routes", "former_names", "prepaid"}

//go:embed definition.yaml
var template string

// openAPI is a schema in a CustomResourceDefinition.
type openAPI struct {
	Description string              `json:"description,omitempty"`
	Type        string              `json:"type,omitempty"`
	IntOrString bool                `json:"x-kubernetes-int-or-string,omitempty"`
	AnyValue    bool                `json:"x-kubernetes-preserve-unknown-fields,omitempty"`
	Enum        []string            `json:"enum,omitempty"`
	Items       *openAPI            `json:"items,omitempty"`
	Required    []string            `json:"required,omitempty"`
	Properties  map[string]*openAPI `json:"properties,omitempty"`
}

// Definition returns the CustomResourceDefinition as YAML. The keys of limits and of Services come from weir's configuration types.
func Definition() ([]byte, error) {
	limit := structSchema(reflect.TypeFor[config.Policy]())
	for _, key := range OwnerKeys {
		delete(limit.Properties, key)
	}
	limit.Properties["name"] = &openAPI{Type: "string", Description: "unique name in this Policy. Renaming a limit or its Policy resets the counts"}
	limit.Properties["parent"].Description = "another limit of this Policy; a request is charged to both limits or to neither"
	limit.Properties["scope"].Description = "where the limit is enforced. With 'cluster' (the default), the Gateway's pods share one limit. " +
		"With 'local', each pod has its own. With 'strict', they share it through Redis"
	pool := structSchema(reflect.TypeFor[config.Pool]()).Properties
	pool["connections"].Description = "the permits and the queue of a Service. The Gateway's pods share them"

	text := template
	for placeholder, schema := range map[string]*openAPI{
		"GENERATED_LIMIT":       limit,
		"GENERATED_CONNECTIONS": pool["connections"],
		"GENERATED_BALANCE":     pool["balance"],
		"GENERATED_COOKIE":      pool["affinity_cookie"],
	} {
		generated, err := json.Marshal(schema)
		if err != nil {
			return nil, fmt.Errorf("encode the schema: %w", err)
		}
		text = strings.Replace(text, placeholder, string(generated), 1)
	}
	whole, err := yaml.YAMLToJSON([]byte(text))
	if err != nil {
		return nil, fmt.Errorf("read definition.yaml: %w", err)
	}
	return yaml.JSONToYAML(whole)
}

func structSchema(t reflect.Type) *openAPI {
	schema := &openAPI{Type: "object", Properties: map[string]*openAPI{}}
	for field := range t.Fields() {
		key := field.Tag.Get("yaml")
		if key == "" {
			continue
		}
		schema.Properties[key] = valueSchema(field.Type, field.Tag)
		schema.Properties[key].Description = field.Tag.Get("doc")
		if field.Tag.Get("required") == "true" {
			schema.Required = append(schema.Required, key)
		}
	}
	return schema
}

// valueSchema describes a value's shape. It leaves ranges and units to weir, whose messages are better than the API server's.
func valueSchema(t reflect.Type, tag reflect.StructTag) *openAPI {
	switch {
	case t.Kind() == reflect.Pointer:
		return valueSchema(t.Elem(), tag)
	case t.Kind() == reflect.Slice:
		return &openAPI{Type: "array", Items: valueSchema(t.Elem(), "")}
	case t.Kind() == reflect.Bool:
		return &openAPI{Type: "boolean"}
	case t.Kind() == reflect.String && tag.Get("enum") != "":
		return &openAPI{Type: "string", Enum: strings.Split(tag.Get("enum"), ",")}
	case hasTag(t, "alone"): // The value is either a mapping or the value of one key.
		return &openAPI{AnyValue: true}
	case hasTag(t, "yaml"):
		return structSchema(t)
	}
	return &openAPI{IntOrString: true}
}

// hasTag reports whether t is a struct with a field that has the tag.
func hasTag(t reflect.Type, name string) bool {
	return t.Kind() == reflect.Struct &&
		slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool { return f.Tag.Get(name) != "" })
}
