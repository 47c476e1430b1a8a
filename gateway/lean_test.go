package gateway

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"weak"

	"weir/gateway/relay/tunnel"
	"weir/gateway/request"
	"weir/internal/telemetry"
	"weir/internal/telemetry/otlp"
	"weir/internal/usage"
)

const (
	streamerKey = "streamer-0123456789abcdef0123456789abcdef"
	doorKey     = "door-0123456789abcdef0123456789abcdef"
)

// streamSiteYAML uses as many features as possible. Its lists continue at the comments.
const streamSiteYAML = `
node: {limiter_memory: 1GiB}
dimensions:
  - {name: tenant, from: 'header:x-tenant', default: acme}
  - {name: rpc, from: 'json:method'}
  - {name: user, from: 'jwt:sub'}
jwt: {secret: 0123456789abcdef0123456789abcdef}
usage: {by: [tenant]}
prices:
  - {name: in, measure: input_tokens, price: 1, currency: USD}
  - {name: out, measure: output_tokens, price: 1, currency: USD}
telemetry:
  tracing: {otlp: 'http://127.0.0.1:1', sample: 100%}
  access_log: {fields: [{name: team, from: 'dimension:tenant'}]}
switches: [{name: beta}]
shaping: [{name: fair, download: 100MiB}]
plans: [{name: pro}]
customers:
  - {name: ann, plan: pro, suspended: false, keys: [{sha256: '$HASH'}]}
  - {name: door, plan: pro, keys: [{sha256: '$DOOR'}]}
  # customers
pools:
  - {name: web, endpoints: [{address: '$HTTP1'}]}
  - {name: models, endpoints: [{address: '$HTTP1'}], pause_on_429: {}}
  - {name: grpc, protocol: h2c, endpoints: [{address: '$H2C'}]}
  # pools
routes:
  - {name: guard, match: {path: /guard}, pool: web, auth: {require: [key], key: {header: X-Door}}, deny: [192.0.2.1]}
  - {name: socket, match: {path: /socket}, pool: web, guards_of: [guard], auth: {require: [key]}}
  - name: events
    match: {path: /events, when: 'tenant == "acme"'}
    split: [{pool: web, weight: 1}, {pool: grpc, weight: 1}]
    sticky: tenant
    guards_of: [guard]
    auth: {require: [key]}
    cache: {enabled: true}
    compress: {enabled: true}
    retry: {attempts: 2}
    rewrite: {prefix: /feed, judge: new_path}
    request: {set: [{name: X-Team, value: '{tenant}'}]}
  - {name: batch, match: {path: /batch}, pool: web, auth: {require: [key]}}
  - {name: model, match: {path: /v1/*}, pool: models, api: openai, auth: {require: [key]}, on_disconnect: cancel}
  - {name: calls, match: {path: /calls/*}, pool: grpc, auth: {require: [key]}, fallback: {pool: web, on: [timeout]}}
  # routes
policies:
  - {name: bytes, routes: [socket, events], dimensions: [tenant], limit: 9999, cost: 50, settle: response.bytes}
  - {name: rpcs, routes: [batch], dimensions: [rpc], limit: 9999}
  - {name: money, routes: [model], limit: 1000000000000, cost: request.price, settle: response.price}
  - {name: adaptive, algorithm: adaptive, limit: 9999}
  - {name: monthly, algorithm: quota, window: month, dimensions: [customer], limit: 9999}
  # policies
`

// streamSite is a gateway whose endpoints keep each stream open until the test ends.
type streamSite struct {
	*Gateway
	yaml    string
	address string
	silent  chan struct{} // gets a token when a call arrives that gets no response
}

func newStreamSite(t *testing.T) *streamSite {
	s := &streamSite{silent: make(chan struct{}, 1)}
	serve := func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(t.Context())
		switch r.URL.Path {
		case "/guard":
		case "/socket":
			echoSocket(make(chan string, 1))(w, r)
		case "/calls/silent":
			s.silent <- struct{}{}
			<-r.Context().Done()
		case "/calls/talk":
			w.Header().Set("Content-Type", "application/grpc")
			talk(w, r)
		default:
			io.Copy(io.Discard, r.Body)
			events("text/event-stream")(w, r)
		}
	}
	s.yaml = strings.NewReplacer("$HTTP1", endpoint(t, "http1", serve), "$H2C", endpoint(t, "h2c", serve),
		"$HASH", hexHash(streamerKey), "$DOOR", hexHash(doorKey)).Replace(streamSiteYAML)
	s.Gateway = newGateway(t, s.yaml)
	s.address = front(t, s.Gateway)
	return s
}

func hexHash(key string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(key))) }

// grown returns the site's configuration with n more of everything, which no stream uses.
func (s *streamSite) grown(n int) string {
	yaml := s.yaml
	for list, item := range map[string]string{
		"customers": "{name: c%[1]d}",
		"pools":     "{name: p%[1]d, endpoints: [{address: '127.0.0.1:1'}]}",
		"routes":    "{name: r%[1]d, match: {path: /r%[1]d}, pool: p%[1]d, auth: {require: [key]}, rewrite: {prefix: /new}}",
		"policies":  "{name: l%[1]d, routes: [r%[1]d], dimensions: [user], limit: 5}",
	} {
		var items strings.Builder
		for i := range n {
			fmt.Fprintf(&items, "- "+item+"\n  ", i)
		}
		yaml = strings.Replace(yaml, "# "+list, items.String(), 1)
	}
	return yaml
}

// open starts a request on its own connection, and returns the response body. Both stay open until the test ends.
func (s *streamSite) open(t *testing.T, protocol, path string) io.Reader {
	t.Helper()
	method, header := "POST", http.Header{"Authorization": {"Bearer " + streamerKey}, "Content-Type": {"application/json"}}
	header.Set("X-Door", doorKey)
	var body io.Reader
	switch path {
	case "/batch":
		body = strings.NewReader(`[{"jsonrpc": "2.0", "method": "a"}, {"jsonrpc": "2.0", "method": "b"}]`)
	case "/v1/chat/completions":
		body = strings.NewReader(`{"model": "m", "stream": true, "max_tokens": 5, "messages": []}`)
	case "/calls/talk", "/calls/silent":
		header.Set("Content-Type", "application/grpc")
		out, in := io.Pipe()
		t.Cleanup(func() { in.Close() })
		body = out
	case "/socket":
		header.Set("Connection", "Upgrade")
		header.Set("Upgrade", "websocket")
		header.Set("Sec-WebSocket-Version", "13")
		header.Set("Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==")
		method = "GET"
	default:
		method = "GET"
	}
	req := must(http.NewRequestWithContext(t.Context(), method, "http://"+s.address+path, body))
	req.Header = header
	transport := &http.Transport{Protocols: protocols(protocol), DisableCompression: true}
	t.Cleanup(transport.CloseIdleConnections)
	if path == "/calls/silent" {
		go transport.RoundTrip(req) // The end of the test cancels it.
		<-s.silent
		return nil
	}
	resp := must(transport.RoundTrip(req)) //nolint:bodyclose // the cleanup closes it
	t.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode > http.StatusOK {
		t.Fatalf("%s %s got %s: %s", method, path, resp.Status, must(io.ReadAll(resp.Body)))
	}
	return resp.Body
}

// openAll opens a stream of each kind, and idle connections.
func (s *streamSite) openAll(t *testing.T) {
	t.Helper()
	for _, path := range []string{"/guard", "/events", "/batch", "/v1/chat/completions"} {
		s.open(t, "http1", path)
		s.open(t, "h2c", path)
	}
	s.open(t, "http1", "/socket")
	s.open(t, "h2c", "/calls/talk")
	s.open(t, "h2c", "/calls/silent")
}

// watch returns a function that reports whether p is still in memory.
func watch[T any](p *T) func() bool {
	w := weak.Make(p)
	return func() bool { return w.Value() != nil }
}

// watchParts watches the parts of a snapshot that no stream needs, by name.
func watchParts(s *Snapshot) map[string]func() bool {
	return map[string]func() bool{
		"the snapshot":  watch(s),
		"Conf":          watch(s.Conf),
		"Conf.Routes":   watch(&s.Conf.Routes[0]),
		"Conf.Pools":    watch(&s.Conf.Pools[0]),
		"Conf.Policies": watch(&s.Conf.Policies[0]),
		"Conf.Plans":    watch(&s.Conf.Plans[0]),
		"Rules":         watch(s.Rules),
		"Rules.Secrets": watch(s.Rules.Secrets),
		"Auth":          watch(s.Auth),
		"Table":         watch(s.Table),
		"Policies":      watch(s.Policies),
		"Pools":         watch(s.Pools),
		"Switches":      watch(s.Switches),
		"another route": watch(s.Routes[len(s.Routes)-1].Conf),
		"another pool":  watch(s.Pools.Get("p0")),
	}
}

// If this fails, a request, a connection or a pool's state points into its configuration. See lean.go.
func TestStreamsDontKeepTheirConfiguration(t *testing.T) {
	s := newStreamSite(t)
	reload(t, s.Gateway, s.grown(2))
	parts := watchParts(s.Snapshot())
	s.openAll(t)
	s.reviewStreams()
	reload(t, s.Gateway, s.grown(2))
	for name, isKept := range parts {
		for try := 0; isKept() && try < 20; try++ { // Periodic work may still be using the snapshot.
			runtime.GC()
		}
		if isKept() {
			t.Errorf("%s is still in memory after a reload", name)
		}
	}
}

func liveHeap() int {
	runtime.GC()
	runtime.GC() // The second collection empties every sync.Pool.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// keptByStreams returns how many bytes of an old configuration its streams keep, at a site with n more of everything.
func keptByStreams(t *testing.T, n int) int {
	s := newStreamSite(t)
	yaml := s.grown(n)
	for range 3 {
		reload(t, s.Gateway, yaml)
	}
	var kept []int
	for range 9 {
		s.openAll(t)
		before := liveHeap()
		reload(t, s.Gateway, yaml)
		kept = append(kept, liveHeap()-before)
	}
	t.Logf("with %d more of everything, the reloads kept %v bytes", n, kept)
	// A leak shows in every round, and background work only in some. A round is negative if an earlier test's memory is freed in it.
	return max(0, slices.Min(kept))
}

// This finds the parts that watchParts doesn't know.
func TestMemoryOfStreamsDoesNotGrowWithTheSite(t *testing.T) {
	if testing.Short() {
		t.Skip("reloads 1,000 routes twelve times")
	}
	const noise = 64 << 10
	small, large := keptByStreams(t, 1), keptByStreams(t, 1000)
	if large > small+noise {
		t.Errorf("streams keep %d bytes of a large old configuration, want about %d, as of a small one", large, small)
	}
}

func TestOldStreamIsRevokedSettledAndReported(t *testing.T) {
	for name, c := range map[string]struct{ from, to, ending string }{
		"own customer":     {"suspended: false", "suspended: true", "revoked"},
		"guard's deny":     {"192.0.2.1", "127.0.0.1", "blocked"},
		"guard's key":      {hexHash(doorKey), hexHash("another"), "revoked"},
		"guard's customer": {"name: door,", "name: door, suspended: true,", "revoked"},
		"guard's scopes":   {"X-Door}", "X-Door}, scopes: [admin]", "revoked"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStreamSite(t)
			file := filepath.Join(t.TempDir(), "access.log")
			log := must(telemetry.OpenAccessLog(telemetry.AccessLogOptions{Output: file, Sample: 1}))
			defer log.Close()
			s.SetAccessLog(log)
			exported := make(chan string, 8)
			collector := endpoint(t, "http1", func(_ http.ResponseWriter, r *http.Request) {
				exported <- string(must(io.ReadAll(r.Body)))
			})
			stream := s.open(t, "h2c", "/events")
			sent := must(stream.Read(make([]byte, 100)))

			// The later configurations have other costs, log fields and dimension numbers.
			later := strings.NewReplacer("response.bytes", "response.bytes * 2", "name: team", "name: group",
				"dimensions:\n", "dimensions:\n  - {name: first, from: 'header:x-first'}\n").Replace(s.yaml)
			for _, yaml := range []string{later, strings.NewReplacer("name: guard", "name: gate", "[guard]", "[gate]").Replace(later)} {
				reload(t, s.Gateway, yaml)
				s.wantOneValidStream(t)
			}
			reload(t, s.Gateway, strings.Replace(later, c.from, c.to, 1))
			s.reviewStreams()

			s.Traces.Use(must(otlp.NewCollector(otlp.Options{URL: "http://" + collector, Timeout: time.Minute})))
			eventually(t, func() bool {
				stats := s.Traces.Stats()[0]
				return stats.Pending > 0 || len(exported) > 0
			})
			s.Traces.Close(t.Context())
			if len(exported) == 0 {
				t.Fatal("the stream has not ended, or has no trace")
			}
			wantParts(t, "the trace", <-exported, "GET /events", "weir.charge.bytes", "weir.dimension.tenant")
			log.Close()
			wantParts(t, "the log", string(must(os.ReadFile(file))),
				`"route":"events"`, `"customer":"ann"`, `"team":"acme"`, `"ended":"`+c.ending+`"`)
			wantParts(t, "usage", booked(s.Gateway, usage.Tally{}), fmt.Sprintf("bytes:1/0/0/%d/%[1]d", sent))
		})
	}
}

func (s *streamSite) wantOneValidStream(t *testing.T) {
	t.Helper()
	var got []tunnel.Ending
	s.tunnels.Review(s.Snapshot().Rules, func(r *request.Request, listener string) tunnel.Ending {
		got = append(got, s.Snapshot().judgeStream(r, listener))
		return tunnel.NotEnded
	})
	if !slices.Equal(got, []tunnel.Ending{tunnel.NotEnded}) {
		t.Fatalf("after a harmless reload, the streams were judged %q, want one that continues", got)
	}
}

func wantParts(t *testing.T, what, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("%s is %q, want it to contain %q", what, got, part)
		}
	}
}

func TestPausedRequestIsChargedAgainByItsOwnPolicies(t *testing.T) {
	up := endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/pause" {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	// With a cache, a request is charged before it finds the pool paused.
	g := newGateway(t, poolYAML("    pause_on_429: {}\n    retry: {attempts: 1}\n    connections: {queue_timeout: 5s}\n", up)+
		"routes: [{name: all, pool: api, cache: {enabled: true}}]\npolicies: [{name: p, limit: 9, window: 1h}]")
	get(t, g, "/pause")
	resp, _ := get(t, g, "/")
	if left := unitsLeft(g); resp.StatusCode != http.StatusOK || left != 7 {
		t.Errorf("the request after the 429 got %d and left %d units, want 200 and 7", resp.StatusCode, left)
	}
}
