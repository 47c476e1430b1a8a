package harness

import (
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// maxCheckedBody keeps validation from slowing down the tests of size.
const maxCheckedBody = 256 << 10

// contract is the OpenAPI document that the binary serves.
type contract struct {
	Paths    map[string]map[string]operation
	patterns *http.ServeMux
	Mu       sync.Mutex
	Compiler *jsonschema.Compiler
}

type operation struct {
	Parameters []struct{ Name string }
	Responses  map[string]struct{ Content map[string]any }
}

// ParseContract also forbids the members that a schema doesn't name. The served document allows them, for later versions.
func ParseContract(text string) (*contract, error) {
	var parsed struct {
		Paths map[string]map[string]operation
	}
	if err := json.Unmarshal([]byte(text), &parsed); err != nil {
		return nil, err
	}
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	for _, s := range document.(map[string]any)["components"].(map[string]any)["schemas"].(map[string]any) {
		if schema := s.(map[string]any); schema["properties"] != nil && schema["additionalProperties"] == nil {
			schema["additionalProperties"] = false
		}
	}
	c := &contract{Paths: parsed.Paths, patterns: http.NewServeMux(), Compiler: jsonschema.NewCompiler()}
	for path := range c.Paths {
		if path != "/" {
			c.patterns.Handle(path, http.NotFoundHandler())
		}
	}
	return c, c.Compiler.AddResource("openapi.json", document)
}

// Check returns how a response departs from the document.
func (c *contract) Check(resp *http.Response, body string) error {
	_, path := c.patterns.Handler(resp.Request)
	method := strings.ToLower(resp.Request.Method)
	op, known := c.Paths[path][method]
	if !known && resp.StatusCode < 300 && method != "head" {
		return fmt.Errorf("status %d, but the document lacks the operation", resp.StatusCode)
	}
	if !known {
		return nil
	}
	status := strconv.Itoa(resp.StatusCode)
	if _, listed := op.Responses[status]; !listed && resp.StatusCode >= 400 {
		status = "default"
	}
	response, listed := op.Responses[status]
	media, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	switch {
	case !listed:
		return fmt.Errorf("the document lacks status %s", status)
	case body == "" && len(response.Content) == 0:
		return nil
	case response.Content[media] == nil:
		return fmt.Errorf("the document lacks %q for status %s", media, status)
	case !strings.HasSuffix(media, "json"):
		return nil
	}
	escape := strings.NewReplacer("/", "~1", "{", "%7B", "}", "%7D").Replace
	c.Mu.Lock()
	schema, err := c.Compiler.Compile(fmt.Sprintf("openapi.json#/paths/%s/%s/responses/%s/content/%s/schema", escape(path), method, status, escape(media)))
	c.Mu.Unlock()
	if err != nil {
		return err
	}
	value, err := jsonschema.UnmarshalJSON(strings.NewReader(body))
	if err != nil {
		return err
	}
	return schema.Validate(value)
}

var served struct {
	sync.Mutex
	contract *contract
}

// ContractOf returns the document, which the first gateway that can supplies for all. It is nil until then.
func (w *Weir) ContractOf(authorization string) *contract {
	served.Lock()
	known := served.contract
	served.Unlock()
	if known != nil {
		return known
	}
	req, _ := http.NewRequest("GET", w.AdminURL("/api/v1/openapi.json"), nil)
	req.Header.Set("Authorization", authorization)
	resp, err := w.Client().Do(req)
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != 200 {
		return nil
	}
	if known, err = ParseContract(string(text)); err != nil {
		w.T.Errorf("the OpenAPI document: %v", err)
		return nil
	}
	served.Lock()
	defer served.Unlock()
	served.contract = known
	return known
}

// checkContract fails the test if a response of the admin API departs from the OpenAPI document. Every call of the
// black-box tests passes through it.
func (w *Weir) checkContract(resp *http.Response, body string) {
	w.T.Helper()
	r := resp.Request
	isOlder := w.Cmd == nil || !slices.Contains(w.Cmd.Args, Bin)
	if !strings.HasPrefix(r.URL.Path, "/api/v1/") || len(body) > maxCheckedBody || isOlder {
		return
	}
	if c := w.ContractOf(r.Header.Get("Authorization")); c != nil {
		if err := c.Check(resp, body); err != nil {
			w.T.Errorf("%s %s departs from the OpenAPI document: %v", r.Method, r.URL.Path, err)
		}
	}
}
