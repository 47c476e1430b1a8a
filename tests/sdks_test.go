package tests

import (
	"context"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestLongSDKs runs the manual's recipes with real clients.
func TestLongSDKs(t *testing.T) {
	t.Parallel()
	mcp := startNodeApp(t, "models", nil)
	node := func(t *testing.T, script string, args ...string) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), patience(2*time.Minute))
		defer cancel()
		path, err := filepath.Abs("testdata/models/" + script)
		noError(t, err)
		cmd := exec.CommandContext(ctx, "node", append([]string{path}, args...)...)
		cmd.Dir = t.TempDir()
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	t.Run("OpenAI and Anthropic", func(t *testing.T) {
		t.Parallel()
		held := make(chan struct{})
		release := sync.OnceFunc(func() { close(held) })
		defer release()
		up := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Tenant") == "crowd" {
				<-held
			}
			if r.URL.Path == "/v1/models/release" {
				release()
			}
			if modelAnswers[r.URL.Path] != nil {
				modelServer(nil)(w, r)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			io.WriteString(w, `{"data":[{"id":"m"}],"input_tokens":7}`)
		})
		recipe := strings.ReplaceAll(recipeOf(t, "models.md"), "window: month", "window: never")
		recipe = strings.Replace(recipe, "  load_shedding: {}\n", "", 1) // the machine may be busy
		recipe += "\n  - {name: pace, when: 'tenant == \"hasty\"', limit: 1, window: 1s}\n"
		w := startWeir(t, recipe, map[string]string{"up": up.addr})
		if out, err := node(t, "clients.js", w.url("")); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		f := func(tenant, path string, calls int) {
			t.Helper()
			eventually(t, 5*time.Second, "the tokens of "+tenant+" at "+path, func() bool { return remainingFor(w, tenant, path) == 1_000_000-900*calls })
		}
		f("anonymous", "/v1/responses", 5+2) // Two of the calls are Anthropic's.
		f("crowd", "/v1/responses", 9)
		if n := w.metric("weir_expression_errors_total"); n != 0 {
			t.Errorf("%v expressions failed", n)
		}
	})

	t.Run("MCP conformance", func(t *testing.T) {
		t.Parallel()
		summary := func(url string) string {
			// The exit code is 1, because the server lacks some of the suite's fixtures.
			out, _ := node(t, "node_modules/.bin/conformance", "server", "--url", url)
			_, results, _ := strings.Cut(out, "SUMMARY")
			if number(results, `Total: (\d+) passed`) < 10 {
				t.Fatal(out)
			}
			return results
		}
		w := startWeir(t, recipeOf(t, "mcp.md"), map[string]string{"up": mcp})
		direct, proxied := summary("http://"+mcp+"/mcp"), summary(w.url("/mcp"))
		t.Log(proxied)
		if direct != proxied {
			t.Errorf("directly, the results are: %s", direct)
		}
	})
}
