package gateway

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

func settlesBy(expression string) string {
	return "policies: [{name: p, dimensions: [ip], algorithm: fixed_window, limit: 1000000, window: 8760h, cost: 10, settle: '" + expression + "'}]\n"
}

// Trailers give the cost between any two protocols, also if the client leaves before them.
func TestCostFromTrailers(t *testing.T) {
	for _, edge := range []string{"http1", "h2c"} {
		for _, up := range []string{"http1", "h2c"} {
			t.Run(edge+" to "+up, func(t *testing.T) {
				left := make(chan struct{})
				address := endpoint(t, up, func(w http.ResponseWriter, r *http.Request) {
					io.WriteString(w, "hello")
					w.(http.Flusher).Flush()
					switch r.URL.Path {
					case "/cut":
						panic(http.ErrAbortHandler)
					case "/long":
						<-left
						io.WriteString(w, strings.Repeat("x", 8<<20))
					}
					w.Header().Set(http.TrailerPrefix+"X-Cost", "700")
				})
				g := newGateway(t, poolYAML("    protocol: "+up+"\n", address)+"routes: [{name: all, pool: api}]\n"+
					settlesBy(`response.trailers[?"x-cost"].orValue("0")`))
				tr := &http.Transport{Protocols: protocols(edge)}
				t.Cleanup(tr.CloseIdleConnections)
				url := "http://" + front(t, g)
				f := func(path string, want int64) {
					t.Helper()
					before := g.spent()
					resp, err := (&http.Client{Transport: tr}).Get(url + path)
					if err == nil {
						if path != "/long" {
							io.Copy(io.Discard, resp.Body)
						}
						resp.Body.Close()
					}
					if path == "/long" {
						close(left)
					}
					settled(t, g)
					if got := g.spent() - before; got != want {
						t.Errorf("%s: cost %d, want %d", path, got, want)
					}
				}
				f("/", 700)
				f("/long", 700)
				if up == "http1" { // a reset stream may lose its head, which makes that a 502
					f("/cut", 0)
				}
			})
		}
	}
}

func TestCostOfCallByTrailers(t *testing.T) {
	const expression = `response.status == 502 ? 2 : 100 + int(response.trailers["grpc-status"])`
	g, p := calls(t, "    retry: {attempts: 1}\n", settlesBy(expression), func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/grpc")
		switch r.URL.Path {
		case "/reset":
			panic(http.ErrAbortHandler)
		case "/trailers-only":
			w.Header().Set("Grpc-Status", "5")
		default:
			io.WriteString(w, message(3))
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
		}
	})
	for path, want := range map[string]int64{"/": 100, "/trailers-only": 105, "/reset": 2} {
		before := g.spent()
		p.call(t, path, strings.NewReader(message(1)))
		settled(t, g)
		if got := g.spent() - before; got != want {
			t.Errorf("%s: cost %d, want %d", path, got, want)
		}
	}
}

func TestCostOfOwnFailure(t *testing.T) {
	f := func(route, order string, want int64) {
		t.Helper()
		settings := "    retry: {attempts: 1}\n"
		if order == "hang" {
			settings += "    timeout: {response_header: 200ms}\n"
		}
		pool := poolYAML(settings, obeying(t, "a"))
		g := newGateway(t, pool+"routes: [{name: all, pool: api"+route+"}]\n"+settlesBy("response.status"))
		newTrip("GET", "/", "X-A: "+order).run(g)
		if got := 1_000_000 - must(g.Snapshot().Policies.UsageAmong(nil, "192.0.2.1")).Policies[0].Remaining; got != want {
			t.Errorf("%s%s: cost %d, want %d", order, route, got, want)
		}
	}
	f("", "reset", 502)
	f("", "hang", 504)
	f(", fallback: {on: [upstream_error], respond: {status: 200, body: sorry}}", "reset", 502)
}

// A stream that the gateway ends costs the usage that it has reported.
func TestCostOfEndedStream(t *testing.T) {
	address := endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		io.WriteString(w, "data: {\"n\": 1}\n\n")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	g := newGateway(t, poolYAML("", address)+"routes: [{name: all, pool: api, stream: {max_lifetime: 1s}}]\n"+settlesBy("response.json.n"))
	newTrip("GET", "/").run(g)
	if left := must(g.Snapshot().Policies.UsageAmong(nil, "192.0.2.1")).Policies[0].Remaining; left != 1_000_000-1 {
		t.Errorf("%d left", left)
	}
}

// A client that leaves a stored response pays for all of it.
func TestCostOfStoredResponseThatIsLeft(t *testing.T) {
	g, _ := cachedOrigin(t, "cache: {enabled: true}", settlesBy("response.json.n"), func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "max-age=60")
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"text":"`+strings.Repeat("x", 7<<20)+`","n":300}`)
	})
	get(t, g, "/")
	k := dial(t, g)
	k.c.SetDeadline(time.Now().Add(10 * time.Second))
	io.WriteString(k.c, "GET / HTTP/1.1\r\nHost: api.example.com\r\n\r\n")
	head := make([]byte, 1000)
	if _, err := io.ReadFull(k.c, head); err != nil || !strings.Contains(string(head), "hit") {
		t.Fatalf("%q, %v", head, err)
	}
	k.c.Close()
	<-k.end
	if resp, _ := get(t, g, "/"); !strings.HasPrefix(resp.Header.Get("RateLimit"), `"p";r=999390;`) {
		t.Error(resp.Header.Get("RateLimit"))
	}
}
