package gateway

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestReservedOutput(t *testing.T) {
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		body, _ := io.ReadAll(r.Body)
		if strings.Contains(string(body), "error") {
			w.WriteHeader(http.StatusBadRequest)
		}
		w.Write(body)
	}))
	defer up.Close()
	const (
		quota   = "algorithm: quota, window: year, "
		settled = "settle: response.tokens.total, "
		hello   = `"max_tokens": 128000, "usage": {"total_tokens": 17}`
	)
	// Each body has 100 tokens. first is part of the first response, and next of the response to a call of 101 tokens after it.
	for _, tc := range []struct{ policy, body, first, next string }{
		{quota + settled + "limit: 100000", hello, "r=95804;", "r=99882;"},
		{quota + settled + "limit: 1000", hello, "r=450;", "r=882;"},
		{quota + settled + "limit: 99", hello, "no request may cost more than 99", "429"},
		{quota + settled + "limit: 100000", `"max_tokens": 10, "usage": {"total_tokens": 17}`, "r=99890;", "r=99882;"},
		{settled + "window: 24h, limit: 100000", `"max_tokens": 128000, "usage": {"total_tokens": 120000}`, "200 OK", "429"},

		// The whole estimate still counts wherever the real cost doesn't replace it.
		{quota + settled + "limit: 200000", `"max_tokens": 128000`, "r=195804;", "r=71799;"},
		{settled + "window: 24h, limit: 8640", `"max_tokens": 5e9`, "200 OK", `"retry_after_ms":10`},
		{quota + "limit: 100000, settle: response.json.usage.total_tokens", `"max_tokens": 1e9, "error": {}`, "400", "r=95703;"},
		{quota + "limit: 200000", hello, "r=71900;", "r=71799;"},
		{quota + "limit: 200000, settle: request.tokens.output + response.tokens.total", hello, "r=195804;", "r=71882;"},

		{settled + "algorithm: quota, window: never, limit: 1000", hello, `"max_tokens":900,`, "r=899\r"},
		{settled + "algorithm: quota, window: never, limit: 1000", `"max_completion_tokens": 500, "n": 3`, "max_completion_tokens of at most 300", "r=899\r"},
	} {
		g := newGateway(t, poolYAML("", up.Listener.Addr().String())+"routes: [{name: all, pool: api, api: openai}]\n"+
			"policies: [{name: p, cost: request.tokens.total, "+tc.policy+"}]")
		call := func(members, want string) {
			t.Helper()
			c := newTrip("POST", "/v1/chat/completions", "Content-Type: application/json", "Content-Length: 300")
			c.text += fmt.Sprintf("{%298s}", members)
			if got := c.run(g).out.String(); !strings.Contains(got, want) {
				t.Errorf("%s, %s: want %s in %q", tc.policy, members, want, got)
			}
		}
		call(tc.body, tc.first)
		call(`"max_tokens": 1`, tc.next)
	}
}
