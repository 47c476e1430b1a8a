package billing

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

func TestPythonSDKs(t *testing.T) {
	t.Parallel()
	python := cmp.Or(os.Getenv("SDK_PYTHON"), "python3")
	if exec.Command(python, "-c", "import anthropic, openai").Run() != nil {
		t.Skip("needs the Python packages openai and anthropic: set SDK_PYTHON to an interpreter that has them")
	}
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/messages" {
			modelServer(nil)(w, r)
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		for _, event := range [][2]string{
			{"message_start", `"message":{"role":"assistant","content":[],"usage":{"input_tokens":100,"output_tokens":1}}`},
			{"content_block_start", `"index":0,"content_block":{"type":"text","text":""}`},
			{"content_block_delta", `"index":0,"delta":{"type":"text_delta","text":"Hi"}`},
			{"message_delta", `"delta":{"stop_reason":"end_turn"},"usage":{"output_tokens":800}`},
		} {
			fmt.Fprintf(w, "event: %s\ndata: {\"type\":%[1]q,%s}\n\n", event[0], event[1])
			w.(http.Flusher).Flush()
		}
	})
	config := harness.Base + strings.Replace(modelRecipe(t), "limit: 1000000", "limit: 100000", 1) + "\n" + modelCustomers()
	w := harness.Start(t, config, map[string]string{"up": up.Addr})
	out, err := exec.Command(python, "testdata/models/clients.py", w.URL(""), modelKey(0)).CombinedOutput()
	if want := "Hi\n900\nHi 800\ninvalid_api_key\nerror authentication_error\n"; err != nil || string(out) != want {
		t.Errorf("%v\n%s", err, out)
	}
	resp, _ := harness.Fetch(t, "POST", w.URL("/v1/embeddings"), "{}", harness.JSONHeader, "X-Api-Key: "+modelKey(0))
	if left := harness.Number(resp.Header.Get("RateLimit"), `r=(\d+)`); left != 100_000-3*900 {
		t.Errorf("%d tokens are left", left)
	}
}

func TestModelStreamsAsTheClientAsked(t *testing.T) {
	t.Parallel()
	const (
		chat  = "/v1/chat/completions"
		text  = `data: {"choices":[{"delta":{"content":"0123456789"}}]}` + "\n\n"
		usage = `data: {"choices":[],"usage":{"total_tokens":900}}` + "\n\n"
		done  = "data: [DONE]"
	)
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		asked, _ := io.ReadAll(r.Body)
		if strings.Contains(r.URL.Path, ":") {
			w.Header().Set("Content-Type", "application/json")
			w.Write(asked)
			return
		}
		stream := text + done
		if strings.Contains(string(asked), "stream_options") {
			stream = text + usage + done
		}
		w.Header().Set("Content-Type", "text/event-stream")
		if strings.Contains(r.URL.RawQuery, "sized") {
			w.Header().Set("Content-Length", fmt.Sprint(len(stream)))
		}
		for piece := range strings.SplitAfterSeq(stream, ",") {
			io.WriteString(w, piece)
			if strings.Contains(r.URL.RawQuery, "slow") {
				w.(http.Flusher).Flush()
				time.Sleep(5 * time.Millisecond)
			}
		}
	})
	const plain = `routes: [{name: plain, match: {path: "/plain/*"}, pool: models, api: openai, omit_stream_options: true}, `
	w := harness.Start(t, strings.Replace(tenantRecipe(t), "routes: [", plain, 1), map[string]string{"up": up.Addr})
	calls := 0
	f := func(path, body, want string, tokens int) {
		t.Helper()
		calls++
		_, got := harness.Fetch(t, "POST", w.URL(path), body, harness.JSONHeader, fmt.Sprint("X-Tenant: ", calls))
		if spent := 1_000_000 - remainingFor(w, fmt.Sprint(calls), chat); got != want || spent != tokens {
			t.Errorf("%s %s: got %q for %d tokens, want %q for %d", path, body, got, spent, want, tokens)
		}
	}
	const asks = `{"stream":true,"stream_options":{"include_usage":true},"prompt":"fifteen letters"}`
	for _, query := range []string{"?sized", "?slow", "?sized-slow"} {
		f(chat+query, `{"stream":true}`, text+done, 900)
		f(chat+query, asks, text+usage+done, 900)
	}
	f("/plain"+chat, asks, text+done, 3+2)

	// The server echoes these bodies.
	const blocked, embedded = `{"promptFeedback":{"blockReason":"SAFETY"}}`, `{"embedding":{},"text":"ten bytes."}`
	f("/v1beta/models/m:generateContent", blocked, blocked, 1)
	f("/v1beta/models/m:embedContent", embedded, embedded, 2)
	if _, status := w.Admin("GET", "/api/v1/status", ""); strings.Contains(status, "reports no usage") {
		t.Errorf("the status complains: %s", status)
	}

	w.Send(t, "GET", "/v1/responses", "Connection: Upgrade", "Upgrade: websocket").Has("status 426")
	w.Send(t, "GET", "/v1/models", "Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AA").Has("status 200")
}
