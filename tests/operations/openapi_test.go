package operations

import (
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"weir/tests/harness"
)

func TestOpenAPI(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, harness.Say("ok"))
	w := harness.Start(t, strings.Replace(adminConfig, `data_dir: ""`, `data_dir: "@dir/data"`, 1), map[string]string{"up": up.Addr})
	const token = "Bearer an-admin-token-1234"
	harness.Fetch(t, "GET", w.URL("/api/x"), "", "X-Api-Key: k")
	c := w.ContractOf(token)
	if c == nil {
		t.Fatal("the gateway serves no document")
	}

	// Every call of the index is in the document, and every plain GET answers as it says.
	_, index := w.Call("GET", "/", "", "Authorization: "+token)
	for _, line := range strings.Split(strings.TrimSpace(index), "\n")[2:] {
		method, path := strings.Fields(line)[0], strings.Fields(line)[1]
		if _, ok := c.Paths[path][strings.ToLower(method)]; !ok {
			t.Errorf("the document lacks %s", line)
		}
		if method == "GET" && !strings.Contains(path, "{") {
			path = strings.Replace(path, "/profiles/cpu", "/profiles/cpu?seconds=1", 1)
			if resp, body := w.Call(method, path, "", "Authorization: "+token); resp.StatusCode != 200 {
				t.Errorf("%s: %d %s", line, resp.StatusCode, body)
			}
		}
	}

	// A read of switches takes dimensions, and one of policies does not.
	for path, want := range map[string]int{"/api/v1/policies": 0, "/api/v1/switches": 1} {
		if got := c.Paths[path]["get"].Parameters; len(got) != want {
			t.Errorf("GET %s has the parameters %v", path, got)
		}
	}

	// The document and the gateway agree on a policy's text.
	c.Mu.Lock()
	text, err := c.Compiler.Compile("openapi.json#/paths/~1api~1v1~1policies~1%7Bname%7D/put/requestBody/content/application~1json/schema")
	c.Mu.Unlock()
	harness.NoError(t, err)
	for _, body := range []string{`{"limit":5,"window":"1m"}`, `{"limit":5,"window":"soon"}`, `{"limit":5,"limt":5}`} {
		value, err := jsonschema.UnmarshalJSON(strings.NewReader(body))
		harness.NoError(t, err)
		resp, _ := w.Call("PUT", "/api/v1/policies/typed", body, "Authorization: "+token, "Content-Type: application/json")
		if err := text.Validate(value); (err == nil) != (resp.StatusCode < 300) {
			t.Errorf("%s gets %d, and the document says %v", body, resp.StatusCode, err)
		}
	}

	// The check notices a missing member, another type and an unknown member.
	resp, _ := w.Call("GET", "/api/v1/whoami", "", "Authorization: "+token)
	for _, body := range []string{`{"name":"a"}`, `{"name":"a","role":1}`, `{"name":"a","role":"b","more":1}`} {
		if c.Check(resp, body) == nil {
			t.Errorf("%s passes", body)
		}
	}
}
