package api

import (
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Document is an OpenAPI 3.1 document.
type Document struct {
	OpenAPI    string                    `json:"openapi" doc:"The version of the OpenAPI specification."`
	Info       map[string]string         `json:"info" doc:"The API's title and the version of weir."`
	Servers    []map[string]string       `json:"servers" doc:"The API's base URLs."`
	Paths      map[string]map[string]any `json:"paths" doc:"The operations, by path and then by method."`
	Components map[string]any            `json:"components" doc:"The schemas and security schemes that the operations refer to."`
}

// OpenAPI describes routes.
func OpenAPI(routes []Route, version string) Document {
	types := schemas{named: object{}}
	d := Document{
		OpenAPI: "3.1.0",
		Info:    map[string]string{"title": "weir admin API", "version": version},
		Servers: []map[string]string{{"url": "/"}},
		Paths:   map[string]map[string]any{},
		Components: object{
			"schemas": types.named,
			"securitySchemes": object{"token": object{
				"type":        "http",
				"scheme":      "bearer",
				"description": "A token from admin.tokens. A gateway without tokens accepts only direct requests from the local machine.",
			}},
		},
	}
	for _, r := range routes {
		if d.Paths[r.Path()] == nil {
			d.Paths[r.Path()] = object{}
		}
		d.Paths[r.Path()][strings.ToLower(r.Method())] = operation(r.Spec, types)
	}
	return d
}

func operation(s *Spec, types schemas) object {
	op := object{
		"operationId": operationID(s),
		"summary":     s.Summary,
		"responses":   responses(s, types),
		"security":    []object{},
	}
	if s.Role > Public {
		op["description"] = "Requires the " + s.Role.String() + " role."
		if s.ForRegistrar {
			op["description"] = "Requires the " + s.Role.String() + " or " + Registrar.String() + " role."
		}
		op["security"] = []object{{"token": []string{}}}
	}
	parameters := []object{}
	fields := slices.Concat(fieldsOf(s.request), s.previewFields(), s.reachFields())
	if s.parameters != nil {
		fields = append(fieldsOf(s.parameters), fields...)
	}
	for _, f := range fields {
		if f.in == inBody {
			op["requestBody"] = requestBody(s, f, types)
		} else if f.name != allParameters || !s.noDimensions {
			parameters = append(parameters, parameter(f))
		}
	}
	if s.Audit != "" {
		parameters = append(parameters, object{
			"name":        "note",
			"in":          inQuery,
			"description": "The reason for the change. You can also send it in the Weir-Note header.",
			"schema":      object{"type": "string"},
		})
	}
	op["parameters"] = parameters
	return op
}

var word = regexp.MustCompile(`[a-z0-9]+`)

// operationID names an operation after its pattern: "PUT /api/v1/policies/{name}" is putPoliciesByName.
func operationID(s *Spec) string {
	path, versioned := strings.CutPrefix(s.Path(), "/api/v1")
	if !versioned {
		path = "root" + path
	}
	id := strings.ToLower(s.Method())
	for _, part := range word.FindAllString(strings.ReplaceAll(path, "{", "by "), -1) {
		id += capitalize(part)
	}
	return id
}

func parameter(f field) object {
	list := object{"type": "array", "items": object{"type": "string"}}
	p := object{"name": f.name, "in": f.in, "required": f.in == inPath}
	schema := object{"type": "string"}
	var preset any = f.Tag.Get("default")
	switch f.Type.Kind() {
	case reflect.Map:
		p["name"] = strings.ToLower(f.Name)
		schema = object{"type": "object", "additionalProperties": object{"type": "string"}}
	case reflect.Slice:
		schema = list
	case reflect.Bool:
		schema["type"] = "boolean"
	case reflect.Uint64:
		schema["type"] = "integer"
		schema["minimum"], _ = strconv.Atoi(f.Tag.Get("min"))
		preset, _ = strconv.Atoi(f.Tag.Get("default"))
	}
	if f.Tag.Get("default") != "" {
		schema["default"] = preset
	}
	if choices := f.choices(); choices != nil {
		schema["enum"] = choices
	}
	if doc := f.Tag.Get("doc"); doc != "" {
		p["description"] = doc
	}
	p["schema"] = schema
	return p
}

func requestBody(s *Spec, f field, types schemas) object {
	types.input = true
	optional := f.Type.Kind() == reflect.Pointer
	content := object{}
	switch {
	case f.name == "stream":
		content[s.Media[0]] = object{"schema": object{"type": "string", "format": "binary"}}
	case f.name == "json" && optional:
		content[mediaJSON] = object{"schema": types.of(f.Type.Elem())}
	case f.name == "json":
		content[mediaJSON] = object{"schema": types.of(f.Type)}
	default:
		schema := object{"type": "object", "additionalProperties": true}
		if s.configType != "" {
			schema = types.itemText(s.configType)
		}
		for _, media := range []string{mediaJSON, yamlMedia[0]} {
			if slices.Contains(s.Media, media) {
				content[media] = object{"schema": schema}
			}
		}
	}
	limit := "The maximum size is " + strconv.FormatInt(s.MaxBody, 10) + " bytes."
	return object{"required": !optional, "description": strings.TrimSpace(f.Tag.Get("doc") + " " + limit), "content": content}
}

func responses(s *Spec, types schemas) object {
	text := object{"schema": object{"type": "string"}}
	content := object{}
	switch s.response {
	case reflect.TypeFor[None]():
	case reflect.TypeFor[Text]():
		content["text/plain"] = text
	case reflect.TypeFor[Profile]():
		content[mediaProfile] = object{}
	default:
		body := s.response
		if body.Kind() == reflect.Pointer { // a success is never nil
			body = body.Elem()
		}
		content[mediaJSON] = object{"schema": types.of(body)}
	}
	for _, media := range s.AlsoText {
		content[media] = text
	}
	headers := object{}
	for name, doc := range s.Headers {
		headers[name] = object{"description": doc, "schema": object{"type": "string"}}
	}
	all := object{"default": object{
		"description": "An error, in the RFC 9457 problem details format.",
		"content":     object{mediaProblem: object{"schema": types.of(reflect.TypeFor[Problem]())}},
	}}
	for _, status := range s.Statuses {
		response := object{"description": http.StatusText(status), "headers": headers}
		if len(content) > 0 && status != http.StatusNotModified {
			response["content"] = content
		}
		all[strconv.Itoa(status)] = response
	}
	if s.previews {
		schema := types.of(reflect.TypeFor[Preview]())
		if slices.Contains(s.Statuses, http.StatusOK) {
			schema = object{"anyOf": []any{content[mediaJSON].(object)["schema"], schema}}
		}
		all["200"] = object{"description": "OK. With dry_run, the response is a preview.", "headers": headers, "content": object{mediaJSON: object{"schema": schema}}}
	}
	return all
}
