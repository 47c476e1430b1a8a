package tests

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
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// maxCheckedBody keeps validation from slowing down the tests of size.
const maxCheckedBody = 256 << 10

// contract is the OpenAPI document that the binary serves.
type contract struct {
	paths    map[string]map[string]operation
	patterns *http.ServeMux
	mu       sync.Mutex
	compiler *jsonschema.Compiler
}

type operation struct {
	Parameters []struct{ Name string }
	Responses  map[string]struct{ Content map[string]any }
}

// parseContract also forbids the members that a schema doesn't name. The served document allows them, for later versions.
func parseContract(text string) (*contract, error) {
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
	c := &contract{paths: parsed.Paths, patterns: http.NewServeMux(), compiler: jsonschema.NewCompiler()}
	for path := range c.paths {
		if path != "/" {
			c.patterns.Handle(path, http.NotFoundHandler())
		}
	}
	return c, c.compiler.AddResource("openapi.json", document)
}

// check returns how a response departs from the document.
func (c *contract) check(resp *http.Response, body string) error {
	_, path := c.patterns.Handler(resp.Request)
	method := strings.ToLower(resp.Request.Method)
	op, known := c.paths[path][method]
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
	c.mu.Lock()
	schema, err := c.compiler.Compile(fmt.Sprintf("openapi.json#/paths/%s/%s/responses/%s/content/%s/schema", escape(path), method, status, escape(media)))
	c.mu.Unlock()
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

// contractOf returns the document, which the first gateway that can supplies for all. It is nil until then.
func (w *weir) contractOf(authorization string) *contract {
	served.Lock()
	known := served.contract
	served.Unlock()
	if known != nil {
		return known
	}
	req, _ := http.NewRequest("GET", w.adminURL("/api/v1/openapi.json"), nil)
	req.Header.Set("Authorization", authorization)
	resp, err := w.client().Do(req)
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != 200 {
		return nil
	}
	if known, err = parseContract(string(text)); err != nil {
		w.t.Errorf("the OpenAPI document: %v", err)
		return nil
	}
	served.Lock()
	defer served.Unlock()
	served.contract = known
	return known
}

// checkContract fails the test if a response of the admin API departs from the OpenAPI document. Every call of the
// black-box tests passes through it.
func (w *weir) checkContract(resp *http.Response, body string) {
	w.t.Helper()
	r := resp.Request
	isOlder := w.cmd == nil || !slices.Contains(w.cmd.Args, weirBin)
	if !strings.HasPrefix(r.URL.Path, "/api/v1/") || len(body) > maxCheckedBody || isOlder {
		return
	}
	if c := w.contractOf(r.Header.Get("Authorization")); c != nil {
		if err := c.check(resp, body); err != nil {
			w.t.Errorf("%s %s departs from the OpenAPI document: %v", r.Method, r.URL.Path, err)
		}
	}
}

func TestOpenAPI(t *testing.T) {
	t.Parallel()
	up := serve(t, say("ok"))
	w := startWeir(t, strings.Replace(adminConfig, `data_dir: ""`, `data_dir: "@dir/data"`, 1), map[string]string{"up": up.addr})
	const token = "Bearer an-admin-token-1234"
	fetch(t, "GET", w.url("/api/x"), "", "X-Api-Key: k")
	c := w.contractOf(token)
	if c == nil {
		t.Fatal("the gateway serves no document")
	}

	// Every call of the index is in the document, and every plain GET answers as it says.
	_, index := w.call("GET", "/", "", "Authorization: "+token)
	for _, line := range strings.Split(strings.TrimSpace(index), "\n")[2:] {
		method, path := strings.Fields(line)[0], strings.Fields(line)[1]
		if _, ok := c.paths[path][strings.ToLower(method)]; !ok {
			t.Errorf("the document lacks %s", line)
		}
		if method == "GET" && !strings.Contains(path, "{") {
			if resp, body := w.call(method, path, "", "Authorization: "+token); resp.StatusCode != 200 {
				t.Errorf("%s: %d %s", line, resp.StatusCode, body)
			}
		}
	}

	// A read of switches takes dimensions, and one of policies does not.
	for path, want := range map[string]int{"/api/v1/policies": 0, "/api/v1/switches": 1} {
		if got := c.paths[path]["get"].Parameters; len(got) != want {
			t.Errorf("GET %s has the parameters %v", path, got)
		}
	}

	// The document and the gateway agree on a policy's text.
	c.mu.Lock()
	text, err := c.compiler.Compile("openapi.json#/paths/~1api~1v1~1policies~1%7Bname%7D/put/requestBody/content/application~1json/schema")
	c.mu.Unlock()
	noError(t, err)
	for _, body := range []string{`{"limit":5,"window":"1m"}`, `{"limit":5,"window":"soon"}`, `{"limit":5,"limt":5}`} {
		value, err := jsonschema.UnmarshalJSON(strings.NewReader(body))
		noError(t, err)
		resp, _ := w.call("PUT", "/api/v1/policies/typed", body, "Authorization: "+token, "Content-Type: application/json")
		if err := text.Validate(value); (err == nil) != (resp.StatusCode < 300) {
			t.Errorf("%s gets %d, and the document says %v", body, resp.StatusCode, err)
		}
	}

	// The check notices a missing member, another type and an unknown member.
	resp, _ := w.call("GET", "/api/v1/whoami", "", "Authorization: "+token)
	for _, body := range []string{`{"name":"a"}`, `{"name":"a","role":1}`, `{"name":"a","role":"b","more":1}`} {
		if c.check(resp, body) == nil {
			t.Errorf("%s passes", body)
		}
	}
}
