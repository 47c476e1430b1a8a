package billing

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// TestLongSDKs runs the manual's recipes with real clients.
func TestLongSDKs(t *testing.T) {
	need.Long(t)
	t.Parallel()
	driver := harness.StartNodeApp(t, "models", nil)
	node := func(t *testing.T, script string, args ...string) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), harness.Patience(2*time.Minute))
		defer cancel()
		path, err := filepath.Abs("testdata/models/" + script)
		harness.NoError(t, err)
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
		up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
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
		recipe := strings.ReplaceAll(tenantRecipe(t), "window: month", "window: never")
		recipe += "\n  - {name: pace, when: 'customer == \"hasty\"', limit: 1, window: 1s}\n"
		w := harness.Start(t, recipe, map[string]string{"up": up.Addr})
		if out, err := node(t, "clients.js", w.URL("")); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		f := func(tenant, path string, calls int) {
			t.Helper()
			harness.Eventually(t, 5*time.Second, "the tokens of "+tenant+" at "+path, func() bool { return remainingFor(w, tenant, path) == 1_000_000-900*calls })
		}
		f("anonymous", "/v1/responses", 5+2) // Two of the calls are Anthropic's.
		f("crowd", "/v1/responses", 9)
		if n := w.Metric("weir_expression_errors_total"); n != 0 {
			t.Errorf("%v expressions failed", n)
		}
	})

	t.Run("interrupted", func(t *testing.T) {
		t.Parallel()
		checkInterruptedCalls(t, func(ctx context.Context, c *modelCall) (string, error) { return callBySDK(ctx, driver, c) })
	})

	t.Run("refused", func(t *testing.T) {
		t.Parallel()
		config := harness.Base + strings.Replace(modelRecipe(t), "limit: 1000000", "limit: 5", 1) + "\n" + modelCustomers()
		w := harness.Start(t, config, map[string]string{"up": harness.FreeAddr(t)})
		for api := range modelAPIs {
			for key, want := range map[string]string{"mistyped": "the API key is not recognized", modelKey(0): "policy tokens allows 5 "} {
				for _, stream := range []bool{false, true} {
					got, err := callBySDK(t.Context(), driver, &modelCall{API: api, Stream: stream, URL: w.URL(""), Key: key})
					if err == nil || !strings.Contains(err.Error(), want) {
						t.Errorf("%s with the key %s: %q, %v", api, key, got, err)
					}
				}
			}
		}
	})
}

// callBySDK has testdata/models/app.js make a call, and returns the answer's text or the SDK's error.
func callBySDK(ctx context.Context, driver string, c *modelCall) (string, error) {
	order, _ := json.Marshal(c)
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+driver, bytes.NewReader(order))
	return readModelAnswer(req)
}
