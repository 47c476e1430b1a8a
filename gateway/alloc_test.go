package gateway

import (
	"crypto/sha256"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"weir/internal/telemetry"
)

const threePolicies = `
dimensions:
  - {name: user, from: "header:x-user"}
routes:
  - {name: limited, match: {path: "/limited/*"}, pool: api}
  - {name: all, pool: api}
policies:
  - {name: everybody, limit: 100000000}
  - {name: by-ip, dimensions: [ip], limit: 100000000, burst: 1000000000}
  - {name: by-user, dimensions: [user, route], limit: 100000000, window: 1h}
  - {name: none-left, dimensions: [ip], limit: 1, window: 1h, routes: [limited]}
`

// TestRetryAllocates holds a request that is tried twice to no allocation.
func TestRetryAllocates(t *testing.T) {
	const answer = "HTTP/1.1 502 Bad Gateway\r\nContent-Length: 2\r\n\r\n{}"
	g := newGateway(t, poolYAML("    retry: {attempts: 2, budget: 100%, on: ['502']}\n", plainUpstream(t, answer), plainUpstream(t, answer))+threePolicies)
	k, request, end, sent := dial(t, g), []byte("GET /a"+benchHead), []byte("{}"), 0
	n := allocations(1000, func() {
		k.roundTrip(request, end)
		sent++
	})
	if tries := attemptsAt(g, 0); tries < 2*sent-10 || n > 0.05 && !raceEnabled {
		t.Errorf("%d attempts for %d requests, %v allocations per request", tries, sent, n)
	}
}

func TestJSONDimensionAllocates(t *testing.T) {
	k := dial(t, chatGateway(t, "ip,model"))
	request, end := chatRequest(), []byte("{}")
	if n := allocations(500, func() { k.roundTrip(request, end) }); n > 0.05 && !raceEnabled {
		t.Errorf("%v allocations per request", n)
	}
}

func TestSwitchesAllocate(t *testing.T) {
	wantNoAllocation(t, "switches: [{name: a}, {name: b, share: 99%, by: ip}]\n")
}

func TestUnsampledTracesAllocate(t *testing.T) {
	wantNoAllocation(t, "telemetry: {tracing: {otlp: 'http://127.0.0.1:1', sample: 0%, errors: true}}\n")
}

func wantNoAllocation(t *testing.T, yaml string) {
	g := newGateway(t, poolYAML("", plainUpstream(t, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"))+threePolicies+yaml)
	k, request, end := dial(t, g), []byte("GET /a"+benchHead), []byte("{}")
	if n := allocations(1000, func() { k.roundTrip(request, end) }); n > 0.05 && !raceEnabled {
		t.Errorf("%v allocations per request", n)
	}
}

// allocations returns how many heap objects one call of f makes in steady state, over many.
// The count includes the gateway's periodic work, so the lowest of three rounds is taken.
func allocations(n int, f func()) float64 {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection empties pools
	for range 200 {
		f()
	}
	runtime.GC()
	// Each core has a pool of its own, and allocates when it first gets a request.
	for range 50 * runtime.GOMAXPROCS(0) {
		f()
	}
	var rounds [3]uint64
	for i := range rounds {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range n {
			f()
		}
		runtime.ReadMemStats(&after)
		rounds[i] = after.Mallocs - before.Mallocs
	}
	return float64(slices.Min(rounds[:])) / float64(n)
}

// TestProxyAllocates holds a proxied request, client's socket to upstream's socket and back, to no allocation.
func TestProxyAllocates(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector allocates")
	}
	const (
		head = " HTTP/1.1\r\nHost: api.example.com\r\nUser-Agent: test/1.0\r\nAccept: */*\r\nX-User: somebody\r\nCookie: a=b; c=d\r\n" +
			"traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01\r\ntracestate: a=1,b=2\r\n\r\n"
		answer = "HTTP/1.1 200 OK\r\nServer: test\r\nDate: Mon, 02 Jan 2006 15:04:05 GMT\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}"
		chunks = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n"
		costly = "  - {name: too-few, when: 'user == \"costly\"', limit: 3, window: 1h, cost: 2}\n"
	)
	f := func(name, request, answer, end string, sample float64, status string) {
		t.Helper()
		g := newGateway(t, poolYAML("", plainUpstream(t, answer))+threePolicies+costly+"usage: {by: [user], hash: [user], hash_key: sixteen-characters}\n")
		if sample > 0 {
			log, err := telemetry.OpenAccessLog(telemetry.AccessLogOptions{Output: filepath.Join(t.TempDir(), "log"), Sample: sample})
			if err != nil {
				t.Fatal(err)
			}
			g.SetAccessLog(log)
			t.Cleanup(func() { log.Close() })
		}
		k := dial(t, g)
		req, tail := []byte(request), []byte(end)
		var last []byte
		if status == "429" {
			k.roundTrip(req, []byte("{}"))
		}
		n := allocations(5000, func() { last = k.roundTrip(req, tail) })
		if !strings.HasPrefix(string(last), "HTTP/1.1 "+status) {
			t.Errorf("%s: %q", name, last)
		}
		if n > 0.05 {
			t.Errorf("%s: %v allocations per request", name, n)
		}
		k.c.Close()
		io.Copy(io.Discard, k.c) //nolint:errcheck // it is closed
		<-k.end
	}
	get := "GET /v1/items/42?page=2" + head
	f("no log", get, answer, "{}", 0, "200")
	f("log 1%", get, answer, "{}", 0.01, "200")
	f("log 100%", get, answer, "{}", 1, "200")
	f("refused", "GET /limited/x"+head, answer, "}\n", 0, "429")
	f("refused for its cost, to an SDK", strings.Replace(get, "somebody", "costly\r\nX-Stainless-Retry-Count: 0", 1), answer, "}\n", 0, "429")
	f("refused, log 1%", "GET /limited/x"+head, answer, "}\n", 0.01, "429")
	f("refused, log 100%", "GET /limited/x"+head, answer, "}\n", 1, "429")
	f("chunked answer", get, chunks, "0\r\n\r\n", 0, "200")
	f("path to normalise, host in capitals", strings.Replace("GET /a/./b//c%41"+head, "api", "API", 1), answer, "{}", 0.01, "200")
	f("small body", strings.Replace("POST /a"+head, "\r\n\r\n", "\r\nContent-Length: 4\r\n\r\n\r\n\r\n", 1), answer, "{}", 0, "200")
}

// TestKeyAllocates holds a request with an API key, a plan and limits by customer to no allocation, wherever the key is.
func TestKeyAllocates(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector allocates")
	}
	const (
		long, short = "a-key-of-more-than-twenty-characters", "short"
		whole       = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
	)
	yaml := fmt.Sprintf(`
plans: [{name: gold, weight: 2, priority: high, limits: {rate: {limit: 999999999}}}]
customers: [{name: acme, plan: gold, keys: [{sha256: "%x", scopes: [read]}, {sha256: "%x", scopes: [read]}]}]
routes:
  - {name: placed, match: {path: /placed}, pool: api, auth: {require: [key], key: {query: k, cookie: c}}}
  - {name: api, pool: api, auth: {require: [key], scopes: [read], optional: true}}
policies: [{name: rate, dimensions: [customer], limit: 100000000}]
usage: {by: [customer]}
`, sha256.Sum256([]byte(long)), sha256.Sum256([]byte(short)))
	g := newGateway(t, poolYAML("", plainUpstream(t, whole))+yaml)
	log, err := telemetry.OpenAccessLog(telemetry.AccessLogOptions{Output: filepath.Join(t.TempDir(), "log"), Sample: 1})
	if err != nil {
		t.Fatal(err)
	}
	g.SetAccessLog(log)
	t.Cleanup(func() { log.Close() })

	k := dial(t, g)
	f := func(target, field string) {
		t.Helper()
		request, end := []byte("GET "+target+" HTTP/1.1\r\nHost: a\r\n"+field+"\r\n\r\n"), []byte("{}")
		var last []byte
		if n := allocations(2000, func() { last = k.roundTrip(request, end) }); n > 0.05 || !strings.HasPrefix(string(last), "HTTP/1.1 200") {
			t.Errorf("%s with %s: %v allocations per request, %q", target, field, n, last)
		}
	}
	f("/", "X-Api-Key: "+long)
	f("/", "X-Api-Key: "+short)
	f("/", "Authorization: Bearer "+long)
	f("/placed?a=1&k="+long, "Accept: */*")
	f("/placed", "Cookie: a=1; c="+long)
	f("/", "Accept: */*")
}
