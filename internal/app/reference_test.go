package app

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/admin/server"
	"weir/internal/config"
)

var update = flag.Bool("update", false, "write docs/api.md")

// openAPIDocument returns the OpenAPI document that a gateway serves.
func openAPIDocument(t *testing.T) document {
	t.Helper()
	conf, err := config.Source{Text: []byte(`{node: {data_dir: ""}, listeners: [{name: web, address: "127.0.0.1:0"}]}`)}.Load()
	if err != nil {
		t.Fatal(err)
	}
	a, err := newApp(t.Context(), origin{conf: conf}, Options{}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = a.stop(0) }()
	routes := server.New(a.components.Routes(), server.Options{}).Routes()
	text, err := json.Marshal(api.OpenAPI(routes, ""))
	if err != nil {
		t.Fatal(err)
	}
	var d document
	if err := json.Unmarshal(text, &d); err != nil {
		t.Fatal(err)
	}
	return d
}

func TestOpenAPIGivesAPolicyACheckableTypeWithoutDefaults(t *testing.T) {
	schemas := openAPIDocument(t).Components.Schemas
	checked := 0
	for name, s := range schemas {
		if _, isPolicy := s.Properties["on_outage"]; !isPolicy {
			continue
		}
		checked++
		if len(s.AnyOf) > 0 {
			t.Errorf("%s is a choice of schemas, which generators turn into an unknown type", name)
		}
		for field, property := range s.Properties {
			isVariable := func(choice schema) bool { return strings.HasSuffix(choice.Ref, "/FileVariable") }
			if property.Default != nil || slices.ContainsFunc(property.AnyOf, isVariable) {
				t.Errorf("%s.%s has a default, or accepts any string", name, field)
			}
		}
	}
	if checked == 0 {
		t.Error("the document has no policy")
	}
}

func TestOpenAPIDescribesEverything(t *testing.T) {
	d := openAPIDocument(t)
	for at, operations := range d.Paths {
		for method, op := range operations {
			if op.Summary == "" {
				t.Errorf("%s %s has no summary", method, at)
			}
			for _, p := range op.Parameters {
				if p.Description == "" {
					t.Errorf("%s %s: parameter %s has no description: add a doc tag", method, at, p.Name)
				}
			}
		}
	}
	for name, s := range d.Components.Schemas {
		for field, property := range s.Properties {
			if property.Description == "" {
				t.Errorf("%s.%s has no description: add a doc tag", name, field)
			}
		}
	}

	// Reports parse their own query, so their parameters don't follow from the request type.
	for at, want := range map[string][]string{
		"/api/v1/usage":     {"month", "from", "to", "by", "route", "policy", "customer"},
		"/api/v1/usage/top": {"month", "from", "to", "by", "route", "policy", "customer"},
		"/api/v1/invoice":   {"month", "by", "current_prices", "customer"},
	} {
		listed := map[string]bool{}
		for _, p := range d.Paths[at]["get"].Parameters {
			listed[p.Name] = true
		}
		for _, name := range want {
			if !listed[name] {
				t.Errorf("GET %s does not list the parameter %s", at, name)
			}
		}
	}
}

// TestReference checks that docs/api.md matches the OpenAPI document.
func TestReference(t *testing.T) {
	const page = "../../docs/api.md"
	got := openAPIDocument(t).markdown()
	if *update {
		if err := os.WriteFile(page, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(page); err != nil || got != string(want) {
		t.Errorf("%s is not what the endpoints say (%v): run make reference", page, err)
	}
}

// document is what the reference shows of an OpenAPI document.
type document struct {
	Paths      map[string]map[string]operation
	Components struct{ Schemas map[string]schema }
}

type operation struct {
	Summary, Description string
	Parameters           []struct {
		Name, In, Description string
		Schema                schema
	}
	RequestBody *message
	Responses   map[string]message
}

type message struct {
	Description string
	Content     map[string]struct{ Schema schema }
}

type schema struct {
	Ref                  string `json:"$ref"`
	Type                 any
	Format, Description  string
	Default              any
	Enum                 []any
	AnyOf                []schema
	Items                *schema
	Properties           map[string]schema
	AdditionalProperties json.RawMessage
}

func (s schema) String() string {
	var choices []string
	for _, alternative := range s.AnyOf {
		choices = append(choices, alternative.String())
	}
	for _, value := range s.Enum {
		if choice := fmt.Sprintf("`%v`", value); !slices.Contains(choices, choice) { // true may be a boolean and a string.
			choices = append(choices, choice)
		}
	}
	var values schema
	switch {
	case s.Ref != "":
		return fmt.Sprintf("[%s](#%s)", path.Base(s.Ref), strings.ToLower(path.Base(s.Ref)))
	case choices != nil:
		return strings.Join(choices, " or ")
	case s.Items != nil:
		return "list of " + s.Items.String()
	case s.Properties != nil:
		return "`{" + strings.Join(slices.Sorted(maps.Keys(s.Properties)), ", ") + "}`"
	case json.Unmarshal(s.AdditionalProperties, &values) == nil:
		return "map of " + values.String()
	case s.Format == "date-time":
		return "time"
	case s.Type == nil:
		return "any"
	}
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(s.Type), "[]"), " ", " or ")
}

func (m message) String() string {
	var forms []string
	for _, media := range slices.Sorted(maps.Keys(m.Content)) {
		if media == "application/json" {
			forms = append(forms, m.Content[media].Schema.String())
		} else {
			forms = append(forms, "`"+media+"`")
		}
	}
	return cmp.Or(strings.Join(forms, ", or "), "no body")
}

func row(b *strings.Builder, cells ...string) {
	for _, cell := range cells {
		b.WriteString("| " + strings.NewReplacer("|", `\|`, "\n", " ").Replace(cell) + " ")
	}
	b.WriteString("|\n")
}

func (d document) markdown() string {
	var index, calls strings.Builder
	anchor := strings.NewReplacer(" ", "-", "/", "", "{", "", "}", "", ".", "")
	for _, at := range slices.Sorted(maps.Keys(d.Paths)) {
		for _, method := range slices.Sorted(maps.Keys(d.Paths[at])) {
			title := strings.ToUpper(method) + " " + at
			op := d.Paths[at][method]
			row(&index, fmt.Sprintf("[`%s`](#%s)", title, strings.ToLower(anchor.Replace(title))), op.Summary)
			fmt.Fprintf(&calls, "\n### %s\n\n%s", title, op.markdown())
		}
	}
	var types strings.Builder
	for _, name := range slices.Sorted(maps.Keys(d.Components.Schemas)) {
		s := d.Components.Schemas[name]
		fmt.Fprintf(&types, "\n### %s\n\n", name)
		if len(s.Properties) == 0 {
			types.WriteString(s.String() + "\n")
			continue
		}
		if s.Description != "" {
			types.WriteString(s.Description + "\n\n")
		}
		types.WriteString("| Field | Type | Description |\n|---|---|---|\n")
		for _, field := range slices.Sorted(maps.Keys(s.Properties)) {
			p := s.Properties[field]
			row(&types, "`"+field+"`", p.String(), p.Description)
		}
	}
	return "# API reference\n\nThis page lists every operation, parameter and field in the admin API. It is generated by `make reference`.\n" +
		"To generate a client, use the OpenAPI document at `GET /api/v1/openapi.json`.\n\n" +
		"See [Admin API](admin.md) for authentication and examples. Errors are returned as a [Problem](#problem). To record the\n" +
		"reason for a change, send the `note` query parameter or the `Weir-Note` header.\n\n| Call | Purpose |\n|---|---|\n" +
		index.String() + "\n## Calls\n" + calls.String() + "\n## Types\n" + types.String()
}

func (op operation) markdown() string {
	var b, parameters strings.Builder
	fmt.Fprintf(&b, "%s. %s\n\n", strings.TrimSuffix(op.Summary, "."), cmp.Or(op.Description, "No token is required."))
	if op.RequestBody != nil {
		fmt.Fprintf(&b, "- Request: %s. %s\n", op.RequestBody, op.RequestBody.Description)
	}
	for _, status := range slices.Sorted(maps.Keys(op.Responses)) {
		if status != "default" {
			fmt.Fprintf(&b, "- %s: %s\n", status, op.Responses[status])
		}
	}
	for _, p := range op.Parameters {
		value := p.Schema.String()
		if p.Schema.Default != nil {
			value += fmt.Sprintf("; default `%v`", p.Schema.Default)
		}
		if p.Name != "note" {
			row(&parameters, "`"+p.Name+"`", p.In, value, p.Description)
		}
	}
	if parameters.Len() > 0 {
		b.WriteString("\n| Parameter | In | Type | Description |\n|---|---|---|---|\n" + parameters.String())
	}
	return b.String()
}
