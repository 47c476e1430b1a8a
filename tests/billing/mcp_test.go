package billing

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
)

const (
	mcpHost      = "Host: mcp.example.com"
	mcpChallenge = `resource_metadata="https://mcp.example.com/.well-known/oauth-protected-resource/mcp"`
)

// mcpRecipe returns the manual's configuration, with the endpoints @first and @second. If issuer is set, it follows the manual's
// steps for checking tokens in weir.
func mcpRecipe(t *testing.T, issuer string) string {
	t.Helper()
	blocks := harness.CodeBlocksOf(t, "../docs/mcp.md", "yaml")
	recipe := blocks[0]
	if issuer != "" {
		recipe, _, _ = strings.Cut(recipe, "\npools:")
		recipe = strings.Replace(recipe, "[ip,", "[customer,", 1)
		recipe += "\n" + strings.ReplaceAll(blocks[1], "https://login.example.com", issuer)
	}
	return harness.Base + strings.NewReplacer("127.0.0.1:8000", "@web", "127.0.0.1:9000", "@first", "127.0.0.1:9001", "@second").Replace(recipe)
}

func TestMCPRecipe(t *testing.T) {
	t.Parallel()
	g := fixtures.StartBodyGateway(t, mcpRecipe(t, ""))
	const deploy = `{"method":"tools/call","params":{"name":"deploy"}}`
	f := func(body string, status int) {
		t.Helper()
		g.Post("/mcp", body, status, harness.JSONHeader, mcpHost).Body.Close()
	}
	f("["+deploy+","+deploy+"]", 400)
	f(deploy, 200)
	f(deploy, 200)
	f(deploy, 429)
	f(`{"method":"tools/call","params":{"name":"search","Name":"deploy"}}`, 400)
	f(`{"method":"tools/call","params":{"name":"search"}}`, 200)
	f(`{"method":"tools/list"}`, 200)
	g.Post("/mcp", `{"method":"tools/list"}`, 404, harness.JSONHeader, "Host: rebound.example.org").Body.Close()
	g.Ctl(t, "block tool=unlisted", 1, "does not list this value")
	g.Ctl(t, "check --key a --endpoint /mcp -m host=mcp.example.com -m ip=127.0.0.2 -d '"+deploy+"'", 0, "tools")
}

// TestMCPRecipeRefundsOnlyQuestions sends a call that claims to be confirmed, and lets the server answer it in each way.
func TestMCPRecipeRefundsOnlyQuestions(t *testing.T) {
	t.Parallel()
	arrived, cancelled := make(chan struct{}), make(chan struct{})
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		switch answer := r.Header.Get("Answer"); r.Header.Get("As") {
		case "json":
			w.Header().Set("Content-Type", "application/json")
			io.WriteString(w, answer)
		case "events":
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprintf(w, "data: %s\n\n", answer)
		case "never":
			close(arrived)
			<-r.Context().Done()
			close(cancelled)
		default:
			w.WriteHeader(http.StatusAccepted)
		}
	})
	w := harness.Start(t, mcpRecipe(t, ""), map[string]string{"first": up.Addr, "second": harness.Serve(t, up.H.ServeHTTP).Addr})
	const call = `{"method":"tools/call","params":{"name":"search","requestState":"x","inputResponses":{"a":{"action":"accept"}}}}`
	remaining := 60
	f := func(cost int, fields ...string) {
		t.Helper()
		resp, _ := harness.Fetch(t, "POST", w.URL("/mcp"), call, append(fields, harness.JSONHeader, mcpHost)...)
		if got := harness.Left(resp, "tools") + 1; got != remaining {
			t.Fatalf("wrong count: %d calls are left before %v, want %d", got, fields, remaining)
		}
		remaining -= cost
	}
	const question = `Answer: {"result":{"resultType":"input_required"}}`
	f(0, "As: json", question)
	f(0, "As: events", question)
	f(1, "As: json", `Answer: {"result":{"resultType":"complete"}}`)
	f(1, "As: events", `Answer: {"result":{"structuredContent":{"resultType":"input_required"}}}`)
	f(1, "As: events", `Answer: {"error":{"code":-32603}}`)
	f(1, "As: events", "Mcp-Session-Id: ended-early")
	f(1, "As: notification")
	if n := w.Metric("weir_expression_errors_total"); n != 0 {
		t.Errorf("%v expressions failed", n)
	}

	leaver := harness.Dial(t, w.Addr("web"))
	leaver.Send(fmt.Sprintf("POST /mcp HTTP/1.1\r\n%s\r\n%s\r\nAs: never\r\nContent-Length: %d\r\n\r\n%s", mcpHost, harness.JSONHeader, len(call), call))
	<-arrived
	leaver.C.Close()
	select {
	case <-cancelled:
	case <-time.After(harness.Patience(10 * time.Second)):
		t.Fatal("the server did not notice that the client had cancelled its call")
	}
	remaining--
	f(1, "As: notification")
}

// startMCPIssuer starts an authorization server that gives any client a token for the requested resource. It returns its URL.
func startMCPIssuer(t *testing.T) string {
	key := fixtures.SignerES(t, "key")
	return "http://" + harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		issuer := "http://" + r.Host
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/keys":
			io.WriteString(w, fixtures.KeySet(t, key))
		case "/token":
			user, _, _ := r.BasicAuth()
			claims := map[string]any{"iss": issuer, "sub": user, "aud": r.FormValue("resource"), "exp": time.Now().Add(time.Hour).Unix()}
			json.NewEncoder(w).Encode(map[string]string{"access_token": key.Token(t, claims), "token_type": "Bearer"})
		default:
			json.NewEncoder(w).Encode(map[string]any{
				"issuer":                   issuer,
				"jwks_uri":                 issuer + "/keys",
				"token_endpoint":           issuer + "/token",
				"authorization_endpoint":   issuer + "/authorize",
				"response_types_supported": []string{"code"},
			})
		}
	}).Addr
}

// runMCPScript runs a script in testdata/mcp, and returns its output.
func runMCPScript(t *testing.T, variables []string, script string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience(2*time.Minute))
	defer cancel()
	path, err := filepath.Abs("testdata/mcp/" + script)
	harness.NoError(t, err)
	cmd := exec.CommandContext(ctx, "node", append([]string{path}, args...)...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), variables...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// TestLongMCP runs the manual's recipe between the official SDK's clients and servers.
func TestLongMCP(t *testing.T) {
	need.Long(t)
	t.Parallel()
	issuer := startMCPIssuer(t)
	startServers := func(variable string) map[string]string {
		return map[string]string{"first": harness.StartNodeApp(t, "mcp", []string{variable}), "second": harness.StartNodeApp(t, "mcp", []string{variable})}
	}
	open, guarded := startServers("RESPONSE_MODE=sse"), startServers("ISSUER="+issuer)

	// usedServers is how many servers get sessions from different users at one address.
	f := func(name, recipe string, servers map[string]string, usedServers int) {
		t.Run(name, func(t *testing.T) {
			run := func(scenario, version string, gateways int) *harness.Weir {
				t.Helper()
				var w *harness.Weir
				args := []string{scenario, version}
				for range gateways {
					w = harness.Start(t, recipe, servers)
					_, port, _ := net.SplitHostPort(w.Addr("web"))
					args = append(args, port)
				}
				variables := []string{"ISSUER=" + issuer, fmt.Sprint("SERVERS=", usedServers)}
				if out, err := runMCPScript(t, variables, "client.js", args...); err != nil {
					t.Errorf("%v: %v\n%s", args, err, out)
				}
				return w
			}
			run("tools", "1", 1)
			run("tools", "2", 1)
			w := run("sessions", "1", 3)
			resp, _ := harness.Fetch(t, "POST", w.URL("/mcp"), `{"method":"initialize"}`, harness.JSONHeader, mcpHost)
			challenges := resp.Header.Values("WWW-Authenticate")
			if resp.StatusCode != 401 || len(challenges) != 1 || !strings.Contains(challenges[0], mcpChallenge) {
				t.Errorf("a request without a token got %d and %q", resp.StatusCode, challenges)
			}
		})
	}
	f("the server checks tokens", mcpRecipe(t, ""), guarded, 1)
	f("weir checks tokens", mcpRecipe(t, issuer), open, 2)

	t.Run("conformance", func(t *testing.T) {
		summary := func(url string) string {
			// The exit code is 1, because the server lacks some of the suite's fixtures.
			out, _ := runMCPScript(t, nil, "node_modules/.bin/conformance", "server", "--url", url)
			_, results, _ := strings.Cut(out, "SUMMARY")
			if harness.Number(results, `Total: (\d+) passed`) < 10 {
				t.Fatal(out)
			}
			return results
		}
		// The suite tests DNS rebinding only at a local address.
		w := harness.Start(t, strings.ReplaceAll(mcpRecipe(t, ""), "mcp.example.com", "127.0.0.1"), open)
		direct, proxied := summary("http://"+open["first"]+"/mcp"), summary(w.URL("/mcp"))
		t.Log(proxied)
		if direct != proxied {
			t.Errorf("directly, the results are: %s", direct)
		}
	})
}
