package gateway

import (
	"fmt"
	"strings"
	"testing"
)

// An error whose JSON can't be changed keeps its status and headers, and loses its body.
func TestUnreadableErrorKeepsItsStatus(t *testing.T) {
	const head = "HTTP/1.1 404 Not Found\r\nRetry-After: 7\r\nCache-Control: max-age=60\r\nETag: \"1\"\r\nContent-Type: application/json\r\n"
	long := `{"secret":"hush","a":"` + strings.Repeat("x", 300_000) + `"}`
	for name, rest := range map[string]string{
		"not JSON":     "Content-Length: 4\r\n\r\nhush",
		"too long":     fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(long), long),
		"long chunks":  fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(long), long),
		"with trailer": "Trailer: X-End\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nhush\r\n0\r\nX-End: 1\r\n\r\n",
		"compressed":   "Content-Encoding: gzip\r\nContent-Length: 4\r\n\r\nhush",
		"cut short":    "Content-Length: 27\r\n\r\n{\"secret\":\"hush\"}",
	} {
		for _, more := range []string{"", ", cache: {enabled: true}, compress: {enabled: true}"} {
			up := rawUpstream(t, head+"Connection: close\r\n"+rest)
			g := newGateway(t, poolYAML("", up)+"routes: [{name: all, pool: api"+answerYAML+more+"}]\n")
			for range 2 {
				resp, body := get(t, g, "/", "Accept-Encoding: gzip")
				h := resp.Header
				ofBody := body + h.Get("Content-Type") + h.Get("Content-Encoding") + h.Get("ETag")
				if resp.StatusCode != 404 || h.Get("Retry-After") != "7" || ofBody != "" || resp.ContentLength != 0 {
					t.Errorf("%s%s: got %d, %v, %.40q, want 404 with Retry-After and no body", name, more, resp.StatusCode, h, body)
				}
			}
			nothingHeld(t, g)
		}
	}
}

// A stored error is changed anew for each client, and may grow too long for one of them.
func TestUnchangeableStoredErrorKeepsItsStatus(t *testing.T) {
	up := rawUpstream(t, "HTTP/1.1 404 Not Found\r\nCache-Control: max-age=60\r\nContent-Type: application/json\r\n\r\n{\"secret\":1}")
	g := newGateway(t, poolYAML("", up)+`dimensions: [{name: who, from: "header:x-who"}]
routes:
  - name: all
    pool: api
    cache: {enabled: true}
    response: {json: {max: 2KiB, remove: [secret], set: [{path: a, value: "${who}${who}${who}"}]}}
`)
	f := func(who, cacheStatus, want string) {
		t.Helper()
		resp, body := get(t, g, "/", "X-Who: "+who)
		if resp.StatusCode != 404 || body != want || !strings.Contains(resp.Header.Get("Cache-Status"), cacheStatus) {
			t.Errorf("got %d, %v, %.40q, want 404, %s, %q", resp.StatusCode, resp.Header, body, cacheStatus, want)
		}
	}
	f("x", "miss", `{"a":"xxx"}`)
	f(strings.Repeat("x", 1000), "hit", "")
	nothingHeld(t, g)
}
