package billing

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// modelAnswers are answers in the shapes of the model APIs, as a content type and then the pieces. Each reports 900 tokens.
var modelAnswers = map[string][]string{
	"/v1/chat/completions": {"application/json", `{"choices":[{"message":{"content":"Hi"}}],"usage":{"total_tokens":900}}`},
	"/v1/chat/completions stream": {"text/event-stream; charset=utf-8",
		`data: {"choices":[{"delta":{"content":"Hi"}}],"usage":null}` + "\n\n",
		`data: {"choices":[],"usage":{"prompt_tokens":100,"total_tokens":900}}` + "\n\n", "data: [DONE]\n\n"},
	"/v1/responses": {"application/json", `{"output":[],"usage":{"input_tokens":100,"total_tokens":900}}`},
	"/v1/responses stream": {"text/event-stream",
		"event: response.created\n" + `data: {"type":"response.created","response":{"usage":null}}` + "\n\n",
		"event: response.completed\n" + `data: {"type":"response.completed","response":{"usage":{"total_tokens":900}}}` + "\n\n"},
	"/v1/embeddings": {"application/json", `{"data":[{"embedding":[`, strings.Repeat("-0.012345678,", 300_000), `0]}],"usage":{"total_tokens":900}}`},
	"/v1/messages": {"application/json",
		`{"usage":{"input_tokens":60,"cache_creation_input_tokens":null,"cache_read_input_tokens":40,"output_tokens":800}}`},
	"/v1/messages stream": {"text/event-stream",
		"event: message_start\n" + `data: {"message":{"usage":{"input_tokens":60,"cache_read_input_tokens":40,"output_tokens":1}}}` + "\n\n",
		"event: ping\n" + `data: {"type": "ping"}` + "\n\n",
		"event: message_delta\n" + `data: {"delta":{"stop_reason":"end_turn"},"usage":{"output_tokens":800}}` + "\n\n",
		"event: message_stop\n" + `data: {"type":"message_stop"}` + "\n\n"},
	"/v1beta/models/m:generateContent": {"application/json; charset=UTF-8", `{"usageMetadata": {"totalTokenCount": 900}}`},
	"/v1beta/models/m:streamGenerateContent?alt=sse stream": {"text/event-stream",
		`data: {"usageMetadata": {"totalTokenCount": 100}}` + "\r\n\r\n", `data: {"usageMetadata": {"totalTokenCount": 900}}` + "\r\n\r\n"},
	"/v1beta/models/m:streamGenerateContent stream": {"application/json",
		"[{\n" + `"usageMetadata": {"totalTokenCount": 100}` + "\n}\n", ",\r\n{\n" + `"usageMetadata": {"totalTokenCount": 900}` + "\n}\n", "]"},
	"/api/chat": {"application/json", `{"done":true,"prompt_eval_count":100,"eval_count":800}`},
	"/api/chat stream": {"application/x-ndjson",
		`{"message":{"content":"Hi"},"done":false}` + "\n", `{"done":true,"prompt_eval_count":100,"eval_count":800}` + "\n"},
}

// modelServer treats stream_options as OpenAI does. The header Want makes it misbehave, or wait for goOn after the first piece.
func modelServer(goOn <-chan struct{}) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var asked struct {
			Stream  bool
			Options *struct {
				Usage bool `json:"include_usage"`
			} `json:"stream_options"`
		}
		if json.NewDecoder(r.Body).Decode(&asked) != nil || asked.Options != nil && !asked.Stream {
			w.WriteHeader(400)
			return
		}
		name, want := r.RequestURI, r.Header.Get("Want")
		if asked.Stream {
			name += " stream"
		}
		pieces := modelAnswers[name][1:]
		if want == "no usage" {
			pieces = []string{`{"choices":[]}`}
		}
		if name == "/v1/chat/completions stream" && (asked.Options == nil || !asked.Options.Usage) {
			pieces = pieces[:1]
		}
		if want == "timeout" {
			w.WriteHeader(504)
			return
		}
		if want == "reset" {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Content-Type", modelAnswers[name][0])
		for i, piece := range pieces {
			io.WriteString(w, piece)
			w.(http.Flusher).Flush()
			if i == 0 && want == "cut" {
				panic(http.ErrAbortHandler)
			}
			if i == 0 && want == "wait" {
				<-goOn
				for range 20 { // so that the gateway notices if the client has left
					io.WriteString(w, "\n")
					w.(http.Flusher).Flush()
					time.Sleep(2 * time.Millisecond)
				}
			}
		}
	}
}

// explainFor returns what explain says about a tenant's request.
func explainFor(w *harness.Weir, tenant, path string) string {
	const request = `{"method":"POST","url":%q,"headers":{"x-tenant":%q,"content-type":"application/json"}}`
	_, body := w.Admin("POST", "/api/v1/explain", fmt.Sprintf(request, path, tenant))
	return body
}

func remainingFor(w *harness.Weir, tenant, path string) int {
	return harness.Number(explainFor(w, tenant, path), `"remaining":\s*(\d+)`)
}

// modelRecipe returns the manual's first configuration for all four APIs, with the endpoint @up.
func modelRecipe(t *testing.T) string {
	first := harness.CodeBlocksOf(t, "../docs/models.md", "yaml")[0]
	return strings.NewReplacer("127.0.0.1:8000", "@web", "127.0.0.1:9000", "@up", "api: openai", "api: [openai, anthropic, gemini, ollama]").Replace(first)
}

// tenantRecipe is modelRecipe with customers that X-Tenant names.
func tenantRecipe(t *testing.T) string {
	const tenant = `dimensions: [{name: customer, from: "header:x-tenant", default: anonymous}]` + "\n"
	return harness.Base + tenant + strings.Replace(modelRecipe(t), ", auth: {require: [key]}", "", 1)
}

func TestModelRecipe(t *testing.T) {
	t.Parallel()
	checkModelAPIs(t, tenantRecipe(t), true)
}

func TestModelExpressions(t *testing.T) {
	t.Parallel()
	local := strings.NewReplacer("127.0.0.1:8000", "@web", "127.0.0.1:9000", "@up")
	checkModelAPIs(t, harness.Base+local.Replace(harness.ReadPage(t, "testdata/models/expressions.yaml")), false)
}

// checkModelAPIs runs a configuration against each API.
func checkModelAPIs(t *testing.T, config string, usesAPI bool) {
	goOn := make(chan struct{})
	up := harness.Serve(t, modelServer(goOn))
	t.Cleanup(func() { close(goOn) })
	w := harness.Start(t, config, map[string]string{"up": up.Addr})
	tenants := 0
	f := func(path, body, want string, status, tokens int) {
		t.Helper()
		tenants++
		tenant := fmt.Sprint(tenants)
		resp, _, err := harness.TryFetch(harness.PlainClient, "POST", w.URL(path), body, "Content-Type: application/json", "X-Tenant: "+tenant, "Want: "+want)
		if want != "cut" && (err != nil || resp.StatusCode != status) {
			t.Errorf("%s %.99s %s: %v, %v", path, body, want, resp, err)
		}
		if got := 1_000_000 - remainingFor(w, tenant, path); got != tokens {
			t.Errorf("%s %.99s %s: %d tokens, want %d", path, body, want, got, tokens)
		}
	}
	const chat = "/v1/chat/completions"
	for name := range modelAnswers {
		path, stream := strings.CutSuffix(name, " stream")
		f(path, fmt.Sprintf(`{"stream": %v}`, stream), "", 200, 900)
		if !stream {
			continue
		}

		// The first event arrives while the server still waits. The client leaves then, and pays all the same.
		c := harness.Dial(t, w.Addr("web"))
		c.Send("POST " + path + " HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nWant: wait\r\nX-Tenant: " + name +
			"\r\nContent-Length: 15\r\n\r\n" + `{"stream":true}`)
		c.C.SetReadDeadline(time.Now().Add(harness.Patience(5 * time.Second)))
		for got, buf := "", make([]byte, 4096); !strings.Contains(got, modelAnswers[name][1]); {
			n, err := c.C.Read(buf)
			harness.NoError(t, err)
			got += string(buf[:n])
		}
		harness.Reset(c.C)
		goOn <- struct{}{}
		harness.Eventually(t, 5*time.Second, "the cost of "+name, func() bool { return remainingFor(w, name, path) == 1_000_000-900 })
	}
	f(chat, `{}`, "", 200, 900)
	f(chat, `{"stream":true,"stream_options":{"include_usage":false}}`, "", 200, 900)
	f(chat, `{"stream":false,"stream":true,"stream_options":null}`, "", 200, 900)
	f(chat, `{"stream":true,"stream_options":{},"Stream_Options":null}`, "", 400, 0)
	if _, got := harness.Fetch(t, "POST", w.URL(chat), `{"stream":true,"stream_options":[]}`, harness.JSONHeader); !strings.Contains(got, "must be an object") {
		t.Errorf("stream_options of the wrong type: %s", got)
	}
	f(chat, `{"Stream":true}`, "", 200, 900)
	f(chat, `{"stream_options":{}}`, "", 400, 0)
	f(chat, `{}`, "reset", 502, 0)
	harness.Fetch(t, "POST", w.URL(chat), `{"stream":true}`, "Content-Type: text/plain", "X-Tenant: text")
	if got := 1_000_000 - remainingFor(w, "text", chat); got != 900 {
		t.Errorf("JSON as text: %d tokens", got)
	}
	f(chat, `{"stream":true,"image_url":"data:image/png;base64,`+strings.Repeat("A", 12<<20)+`"}`, "", 200, 900)

	reserves := func(path, body string, output int) {
		t.Helper()
		_, got := w.Admin("POST", "/api/v1/explain", fmt.Sprintf(`{"method":"POST","url":%q,"body":%q}`, path, body))
		if want := len(body)/3 + output; harness.Number(got, `"cost":\s*(\d+)`) != want {
			t.Errorf("%s %s: want a cost of %d in %s", path, body, want, got)
		}
	}
	reserves(chat, `{"max_tokens":1,"max_completion_tokens":900,"n":2}`, 1800)
	reserves(chat, `{"max_tokens":null,"max_output_tokens":1}`, 4096)
	reserves("/v1/completions", `{"prompt":["a","b"],"max_tokens":10,"best_of":3}`, 60)
	reserves("/v1/completions", `{"prompt":[1,2],"max_tokens":10}`, 10)
	reserves("/v1/completions", `{"prompt":[],"max_tokens":10}`, 10)
	reserves("/v1/responses", `{"max_output_tokens":70}`, 70)
	reserves("/v1/embeddings", `{"input":"a"}`, 0)
	reserves("/v1/messages", `{"max_tokens":70}`, 70)
	reserves("/v1beta/models/m:generateContent", `{"generation_config":{"maxOutputTokens":70,"candidate_count":2}}`, 140)
	reserves("/api/chat", `{"options":{"num_predict":-1}}`, 4096)
	if n := w.Metric("weir_expression_errors_total"); n != 0 {
		t.Errorf("%v expressions failed", n)
	}

	says := func(text string) bool {
		_, status := w.Admin("GET", "/api/v1/status", "")
		return strings.Contains(status, text)
	}
	f("/v1/messages", `{"stream":true}`, "cut", 200, 101)
	f(chat, `{"stream":true}`, "cut", 200, 0)
	f(chat, `{}`, "no usage", 200, 4096)
	if n := w.Metric("weir_limiter_settles_total", `policy="tokens"`, `result="estimated"`); n != 1 {
		t.Errorf("%v requests paid the estimate", n)
	}
	cause, afterTimeout := "usage is missing (status 200)", 4096
	if usesAPI {
		cause, afterTimeout = "the response reports no usage (status 200)", 0
	}
	harness.Eventually(t, 10*time.Second, "the problems in the status", func() bool { return says("Policy tokens cannot settle") && says(cause) })
	f(chat, `{}`, "timeout", 504, afterTimeout)
}

// TestModelPaths: only what weir can meter, or knows to be free, reaches the server. Free calls pass when the quota is used up.
func TestModelPaths(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"got": %q, "done": true, "usage": {"input_tokens": 2000000}}`, body)
	})
	config := strings.Replace(tenantRecipe(t), "routes: [", `routes: [{name: files, match: {path: /v1/files/*}, pool: models},
  {name: moved, match: {path: /ai}, pool: models, api: anthropic, rewrite: {regex: ".*", to: /v1/messages}},
  `, 1)
	w := harness.Start(t, config, map[string]string{"up": up.Addr})
	f := func(method, path, body string, status int, want string, fields ...string) {
		t.Helper()
		if resp, got := harness.Fetch(t, method, w.URL(path), body, append(fields, harness.JSONHeader)...); resp.StatusCode != status || !strings.Contains(got, want) {
			t.Errorf("%s %s: %d %s", method, path, resp.StatusCode, got)
		}
	}
	for _, path := range []string{"/v1/batches", "/api/pull", "/api/embeddings", "/v1/chat/completions/", "/V1/Messages", "/v1/chat%2Fcompletions"} {
		f("POST", path, `{}`, 403, "cannot count the tokens")
	}
	f("GET", "/v1/responses", "", 426, "WebSocket not supported", "Connection: Upgrade", "Upgrade: websocket")
	f("GET", "/v1/models/m:generateContent", "", 403, "cannot count the tokens")
	f("POST", "/v1beta/models/m:generateContent?fields=candidates", `{}`, 400, "fields is not allowed")
	f("POST", "/v1beta/models/m:generateContent?alt=proto", `{}`, 400, "alt is not allowed")
	f("POST", "/v1/messages", `[{}]`, 400, "must be a JSON object")
	f("POST", "/v1/messages", `{"max_tokens": "9"}`, 400, "must be a number")
	f("POST", "/v1/responses", `{"background":true,"input":"a"}`, 200, `{\"input\":\"a\"}`, "X-Tenant: other")

	if resp, got := harness.Fetch(t, "POST", w.URL("/api/generate"), `{"prompt": "Q&A: x=1"}`, "X-Tenant: curl"); resp.StatusCode != 200 {
		t.Errorf("JSON without its type: %s", got)
	}
	f("POST", "/ai", `{"stream":true}`, 200, `{\"stream\":true}`)
	f("POST", "/v1/messages", `{}`, 429, "tokens")
	for _, path := range []string{"/v1/models", "/v1/models/vendor%2Fm", "/v1beta/models/m", "/api/tags", "/v1/responses/resp_1"} {
		f("GET", path, "", 200, "got")
	}
	for _, path := range []string{"/v1/messages/count_tokens", "/api/show", "/v1beta/models/m:countTokens", "/v1/files"} {
		f("POST", path, "not JSON", 200, "not JSON")
	}
	if n := w.Metric("weir_expression_errors_total"); n != 0 {
		t.Errorf("%v expressions failed", n)
	}
}

// TestSettleAfterwards: with cost: 0, a used-up limit refuses in every scope, and a request spends only what is settled.
func TestSettleAfterwards(t *testing.T) {
	t.Parallel()
	up, redis := harness.Serve(t, fixtures.Costly), harness.StartRedis(t)
	config := harness.OnePool + `
dimensions: [{name: tenant, from: "header:x-tenant"}]
redis: {addresses: ["@redis"], timeout: 2s}
cluster: {enabled: true, bind: "@gossip"}
policies:
`
	refused := regexp.MustCompile(`"allowed":\s*false`)
	var names []string
	for _, scope := range []string{"local", "cluster", "strict"} {
		for _, algorithm := range []string{"token_bucket", "fixed_window", "sliding_window", "quota"} {
			name, window := scope+"-"+algorithm, "8760h"
			if algorithm == "quota" {
				window = "month"
			}
			names = append(names, name)
			config += fmt.Sprintf(`  - {name: %s, when: 'tenant == "%[1]s"', scope: %s, algorithm: %s, limit: 100, window: %s, cost: 0, settle: 'response.headers["x-cost"]'}`+"\n",
				name, scope, algorithm, window)
		}
	}
	w := harness.Start(t, config, map[string]string{"up": up.Addr, "redis": redis.Addr})
	harness.Eventually(t, 10*time.Second, "the store's state", func() bool { return strings.Contains(w.Metrics(), "weir_redis_up 1") })
	for _, name := range names {
		f := func(cost string, status, before, after int) {
			t.Helper()
			resp, _ := harness.Fetch(t, "GET", w.URL("/header"), "", "X-Tenant: "+name, "Want-Cost: "+cost)
			if resp.StatusCode != status || harness.Left(resp, name) != before {
				t.Errorf("%s, cost %s: %d with %d left, want %d with %d", name, cost, resp.StatusCode, harness.Left(resp, name), status, before)
			}
			harness.Eventually(t, 5*time.Second, name+" is settled", func() bool {
				_, body := w.Admin("POST", "/api/v1/explain", `{"url":"/","headers":{"x-tenant":"`+name+`"}}`)
				explained := `"policy":\s*"` + name + `"[^}]*?"allowed":\s*` + fmt.Sprint(after > 0) + `,\s*"remaining":\s*(\d+)`

				// The unit that a request takes to probe Redis returns in the background. Until then, the retry is one second.
				isProbing := harness.Number(body, `"retry_after_ms":\s*(\d+)`) == 1000
				return harness.Number(body, explained) == after && !isProbing
			})
		}
		f("0", 200, 100, 100)
		f("99", 200, 100, 1)
		f("1", 200, 1, 0)
		f("0", 429, 0, 0)
		if _, body := w.Admin("POST", "/api/v1/check", `{"key":"k","metadata":{"tenant":"`+name+`"}}`); !refused.MatchString(body) {
			t.Errorf("%s: check says %s", name, body)
		}
	}
}

// Long prompts share pooled buffers, so each must reach the server with its own bytes.
func TestLongPromptsArriveIntact(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		asked, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"sum":"%x","usage":{"total_tokens":1}}`, sha256.Sum256(asked))
	})
	w := harness.Start(t, tenantRecipe(t), map[string]string{"up": up.Addr})
	var clients sync.WaitGroup
	for client := range 6 {
		clients.Go(func() {
			for call := range 8 {
				isStream := call%2 == 1
				text := strings.Repeat(fmt.Sprintf(`\"%d\" %d\n`, client, call), 4000<<(client%3))
				start := fmt.Sprintf(`{"messages":[{"content":"%s"}],"stream":%t`, text, isStream)
				want := start + "}"
				if isStream {
					want = start + `,"stream_options":{"include_usage":true}}`
				}
				_, got := harness.Fetch(t, "POST", w.URL("/v1/chat/completions"), start+"}", harness.JSONHeader, fmt.Sprint("X-Tenant: ", client))
				if !strings.Contains(got, fmt.Sprintf("%x", sha256.Sum256([]byte(want)))) {
					t.Errorf("call %d of client %d: the server got other bytes, and the client %s", call, client, got)
				}
			}
		})
	}
	clients.Wait()
}
