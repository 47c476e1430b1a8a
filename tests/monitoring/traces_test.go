package monitoring

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	otlp "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"weir/internal/usage"
	"weir/tests/harness"
	"weir/tests/servers"
)

const slowTrace, slowCaller = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"

// slowRequest starts a gateway and sends one sampled request, which waits at a limit, gets a 502, and is retried at a slow endpoint.
// It returns the parents that the two attempts named.
func slowRequest(t *testing.T, tracing string) (w *harness.Weir, first, second string) {
	parents := make(chan string, 2)
	up := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/orders/7" {
			return
		}
		if parents <- r.Header.Get("Traceparent")[36:52]; len(parents) == 1 {
			w.WriteHeader(502)
			return
		}
		time.Sleep(200 * time.Millisecond)
	}
	w = harness.Start(t, `
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
telemetry: {tracing: {sample: 0%, errors: true, `+tracing+`}}
usage: {by: [user], hash: [user], hash_key: sixteen-characters}
dimensions:
  - {name: tenant, from: "header:x-tenant", default: acme}
  - {name: user, from: "header:x-user", default: hunter2}
  - {name: pin, from: "query:pin", secret: true}
  - {name: unmarked, from: "header:authorization", default: hunter2}
pools:
  - {name: orders, retry: {attempts: 2, budget: 100%, on: ["502"]}, endpoints: [{address: "@a"}, {address: "@b"}]}
  - {name: dead, endpoints: [{address: "@dead"}]}
routes: [{name: order, match: {path: "/orders/:id"}, pool: orders}, {name: dead, pool: dead}]
policies:
  - {name: plan, dimensions: [tenant, user, pin, unmarked], limit: 3, burst: 3, window: 2s, cost: 3, action: queue, max_wait: 5s}
  - {name: twice, routes: [order], limit: 2, window: 1h}
`, map[string]string{"a": harness.Serve(t, up).Addr, "b": harness.Serve(t, up).Addr})
	v := harness.Visitor{Weir: w, HTTP: w.Client(), Origin: w.URL("")}
	v.Expect("GET /orders/unsampled?pin=hunter2", 200)
	v.Expect("GET /orders/7?pin=hunter2&hunter2= | Traceparent: 00-"+slowTrace+"-"+slowCaller+"-01", 200)
	if len(parents) != 2 {
		t.Fatal(len(parents), "attempts")
	}
	return w, <-parents, <-parents
}

// wantLineWith checks that one line of text has all the parts.
func wantLineWith(t *testing.T, text string, parts ...string) {
	t.Helper()
	for line := range strings.Lines(text) {
		if !slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(line, p) }) {
			return
		}
	}
	t.Errorf("no line has %q:\n%s", parts, text)
}

// wantSlowSpans checks the spans of slowRequest, given as lines of "[name] id<parent duration key=value ...".
func wantSlowSpans(t *testing.T, spans, first, second string) {
	t.Helper()
	root, _, _ := strings.Cut(regexp.MustCompile(`\w+<`+slowCaller).FindString(spans), "<")
	wantLineWith(t, spans, "[GET /orders/:id] "+root, "url.path=/orders/7", "status_code=200", "weir.policy=plan", "weir.cost=3", "weir.dimension.tenant=acme")
	wantLineWith(t, spans, "[limits]", "<"+root, "weir.policy=plan")
	wantLineWith(t, spans, "[GET] "+first+"<"+root, "error.type=502", "server.address=127.0.0.1")
	wantLineWith(t, spans, "[GET] "+second+"<"+root, "status_code=200", "resend_count=1")
	if slow := spanTime(spans, second); slow < 200*time.Millisecond || slow+spanTime(spans, first) > spanTime(spans, root) {
		t.Errorf("the second attempt must take 200 ms of the request's time:\n%s", spans)
	}
	if strings.Contains(spans, "hunter2") || strings.Contains(spans, "unsampled") {
		t.Errorf("a secret or an unsampled request was exported:\n%s", spans)
	}
}

// spanTime returns the duration of a span, or 0.
func spanTime(spans, id string) (d time.Duration) {
	if m := regexp.MustCompile(id + `<\w* (\S+)`).FindStringSubmatch(spans); m != nil {
		d, _ = time.ParseDuration(m[1])
	}
	return d
}

// collectSpans is a collector that writes the lines that wantSlowSpans reads.
func collectSpans(t *testing.T, spans io.Writer) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		path := "/v1/traces"
		if r.Header.Get("Content-Type") == "application/grpc" {
			body, path = body[5:], "/opentelemetry.proto.collector.trace.v1.TraceService/Export"
			w.Header().Set("Grpc-Status", "0")
		}
		var export otlp.ExportTraceServiceRequest
		if err := proto.Unmarshal(body, &export); err != nil || r.URL.Path != path || r.Header.Get("X-Team") != "hunter2" {
			t.Error(err, r.URL, r.Header)
		}
		for _, s := range export.ResourceSpans[0].ScopeSpans[0].Spans {
			fmt.Fprintf(spans, "\n[%s] %x<%x %v %v", s.Name, s.SpanId, s.ParentSpanId, time.Duration(s.EndTimeUnixNano-s.StartTimeUnixNano), s.Status.GetCode())
			for _, a := range s.Attributes {
				fmt.Fprintf(spans, " %s=%s", a.Key, cmp.Or(a.Value.GetStringValue(), fmt.Sprint(a.Value.GetIntValue())))
			}
		}
	}
}

func TestTraces(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"http", "grpc"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			var spans harness.LockedBuffer
			collector, ca := httptest.NewUnstartedServer(collectSpans(t, &spans)), filepath.Join(t.TempDir(), "ca.pem")
			collector.EnableHTTP2 = protocol == "grpc"
			collector.StartTLS()
			defer collector.Close()
			if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: collector.Certificate().Raw}), 0o600); err != nil {
				t.Fatal(err)
			}
			w, first, second := slowRequest(t, fmt.Sprintf("otlp: %q, protocol: %s, ca: %q, headers: [{name: x-team, value: hunter2}]", collector.URL, protocol, ca))
			v := harness.Visitor{Weir: w, HTTP: w.Client(), Origin: w.URL("")}
			v.Expect("GET /orders/8 | Traceparent: 00-"+slowTrace+"-1111111111111111-01", 429)
			v.Expect("BREW /dead", 503)
			if status, answer := w.Admin("POST", "/api/v1/config/reload", ""); status != 200 {
				t.Error(status, answer)
			}
			_, sinks := w.Admin("GET", "/api/v1/sinks", "")
			wantLineWith(t, sinks, `"otlp"`)
			w.Signal(syscall.SIGTERM)
			w.Wait(10 * time.Second)

			wantSlowSpans(t, spans.String(), first, second)
			wantLineWith(t, spans.String(), "status_code=429", "STATUS_CODE_UNSET", "weir.policy=twice", "weir.reason=limited")
			wantLineWith(t, spans.String(), "[HTTP /*]", "STATUS_CODE_ERROR", "error.type=503", "method_original=BREW")
			wantLineWith(t, spans.String(), "[HTTP]", "error.type=connect")

			booked := usage.NewScheme(nil, []string{"user"}, "sixteen-characters").Stored("user", "hunter2")
			log := strings.ReplaceAll(w.Log.String(), "&hunter2=", "") // the log shows parameters that are not secret
			wantLineWith(t, log, "/orders/unsampled", `"trace_sampled":false`, `"tenant":"acme"`, `"user":"`+booked+`"`, `"pin":"`, `"charges":{"plan":3,"twice":1}`, `"cost":3`, `"sample_rate":1`)
			wantLineWith(t, log, "/orders/7", `"trace_sampled":true`, `"delayed_by":"plan"`)
			wantLineWith(t, log, "/orders/8", `"policy":"twice"`, `"cost":0`)
			if strings.Contains(log, "hunter2") {
				t.Errorf("a secret was logged:\n%s", log)
			}
		})
	}
}

// Failures are traced without sampling, here to a collector that wants a client certificate.
func TestTracesOfFailures(t *testing.T) {
	t.Parallel()
	var spans harness.LockedBuffer
	ca := harness.NewAuthority(t)
	collector := httptest.NewUnstartedServer(collectSpans(t, &spans))
	collector.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Pair("collector", "127.0.0.1")}, ClientAuth: tls.RequireAnyClientCert}
	collector.StartTLS()
	defer collector.Close()
	cert, key := ca.Issue("gateway", "weir.test")

	var seated atomic.Bool
	stay, leave := context.WithCancel(t.Context())
	defer leave()
	up := harness.ServeBoth(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/seated":
			seated.Store(true)
			<-stay.Done()
		case "/stalls":
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		case "/shop.Orders/Get":
			w.Header().Set("Content-Type", "application/grpc")
			w.(http.Flusher).Flush()
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", "13")
		default:
			w.WriteHeader(500)
		}
	})
	w := harness.Start(t, fmt.Sprintf(`
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
telemetry: {tracing: {sample: 0%%, errors: true, otlp: %q, ca: %q, cert: %q, key: %q, headers: [{name: x-team, value: hunter2}]}}
usage: {by: [ip], hash: [ip], hash_key: sixteen-characters}
pools: [{name: up, protocol: h2c, connections: {max: 1, queue_timeout: 1m}, timeout: {idle: 1s}, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
`, collector.URL, ca.File, cert, key), map[string]string{"up": up})

	client := harness.H2(t)
	post := func(path, contentType string) {
		if resp, err := client.Post(w.URL(path), contentType, nil); err == nil {
			io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
	}
	var both sync.WaitGroup
	both.Go(func() { post("/seated", "text/plain") })
	harness.Eventually(t, 10*time.Second, "a request has the seat", seated.Load)
	both.Go(func() { post("/queued", "text/plain") })
	harness.Eventually(t, 10*time.Second, "a request waits for the seat", func() bool { return w.Metric("weir_queue_depth") > 0 })
	time.Sleep(2 * time.Millisecond) // a shorter stage gets no span
	leave()
	both.Wait()
	post("/stalls", "text/plain")
	post("/shop.Orders/Get", "application/grpc")
	client.CloseIdleConnections()
	w.Signal(syscall.SIGTERM)
	w.Wait(10 * time.Second)

	got := spans.String()
	wantLineWith(t, got, "url.path=/queued", "error.type=500", "weir.queue_ms=")
	wantLineWith(t, got, "[queue]")
	wantLineWith(t, got, "url.path=/stalls", "status_code=200", "error.type=upstream_timeout")
	wantLineWith(t, got, "[POST]", "/shop.Orders/Get", "error.type=grpc_13")
	if strings.Contains(got, "/seated") || strings.Contains(got, "client.address") {
		t.Errorf("a success or a hashed address was exported:\n%s", got)
	}
}

func TestJaeger(t *testing.T) {
	for _, name := range []string{"http", "grpc", "http+gzip", "grpc+gzip"} {
		t.Run(name, func(t *testing.T) {
			jaeger := servers.StartJaeger(t)
			protocol, gzip := strings.CutSuffix(name, "+gzip")
			w, first, second := slowRequest(t, fmt.Sprintf("otlp: 'http://%s', protocol: %s, gzip: %t", jaeger.OTLP[protocol], protocol, gzip))
			var found struct {
				Data [1]struct {
					Spans []struct {
						OperationName, SpanID string
						Duration              time.Duration
						References            [1]struct{ SpanID string }
						Tags                  []struct{ Key, Value any }
					}
				}
			}
			harness.Eventually(t, 20*time.Second, "Jaeger finds the slow request", func() bool {
				_, body := harness.Fetch(t, "GET", "http://"+jaeger.Addr+"/api/traces?service=weir&minDuration=200ms", "")
				return json.Unmarshal([]byte(body), &found) == nil && len(found.Data[0].Spans) > 0
			})
			var spans strings.Builder
			for _, s := range found.Data[0].Spans {
				fmt.Fprintf(&spans, "\n[%s] %s<%s %v", s.OperationName, s.SpanID, s.References[0].SpanID, s.Duration*time.Microsecond)
				for _, tag := range s.Tags {
					fmt.Fprintf(&spans, " %v=%v", tag.Key, tag.Value)
				}
			}
			t.Log(spans.String())
			wantSlowSpans(t, spans.String(), first, second)
			harness.Eventually(t, 5*time.Second, "weir counts a success", func() bool { return w.Metric("weir_sink_last_success_timestamp_seconds", "otlp") > 0 })
		})
	}
}
