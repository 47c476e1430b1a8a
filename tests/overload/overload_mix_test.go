package overload

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/fixtures"
	"weir/tests/harness"
	"weir/tests/servers"
)

// recommendedBackpressure returns the manual's settings, without the signals that a busy machine would trigger.
func recommendedBackpressure(scope string) string {
	return `
backpressure:
  concurrency: {algorithm: gradient, scope: ` + scope + `}
  load_shedding: {}
  signals: {cpu: "off", memory: "off"}
`
}

// mixConfig has two routes to one pool. Its arguments are the pool's protocol and address.
const mixConfig = `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, protocol: %s, endpoints: [{address: %q}]}]
routes:
  - {name: side, match: {headers: [{name: x-route, value: side}]}, pool: up, timeout: 2s}
  - {name: main, pool: up}
`

// A mix of requests changes at mixChange, and ends at mixEnd.
const (
	mixChange = 2 * time.Second
	mixEnd    = 6 * time.Second
)

// mixAsk is a stream of requests to a route of mixConfig, with its rates before and after mixChange.
func mixAsk(who, route, work string, before, after float64) ask {
	return ask{who: who, fields: []string{"X-Route: " + route, "X-Work: " + work}, rate: stepAt(mixChange, before, after)}
}

func (r *trial) expectAllServed(c *crowd, who string) {
	o := c.sent(0, time.Hour, who)
	r.expect(o.ok > 0 && o.ok == o.sent, "%s: %d of %d requests were served; %s", who, o.ok, o.sent, o.seen())
}

// TestRoomyServerLosesNothing sends traffic that resembles overload to a server that has room for all of it.
func TestRoomyServerLosesNothing(t *testing.T) {
	t.Parallel()
	cancelled := mixAsk("cancelled", "side", "1s", 30, 30)
	cancelled.patience = 300 * time.Millisecond
	for name, asks := range map[string][]ask{
		"cancelled searches": {
			mixAsk("users", "main", "80ms", 20, 20),
			mixAsk("users", "main", "1s", 4, 4),
			mixAsk("users", "side", "500ms", 15, 15),
			cancelled,
		},
		"a hung route": {
			mixAsk("users", "main", "200ms", 20, 20),
			mixAsk("users", "side", "200ms", 20, 0),
			mixAsk("hung", "side", "1m", 0, 20),
		},
		"a few timeouts": {
			mixAsk("users", "side", "800ms", 50, 50),
			mixAsk("hung", "side", "1m", 3, 3),
		},
		"a slower dependency": {
			mixAsk("users", "main", "200ms", 40, 0),
			mixAsk("users", "main", "1s", 0, 40),
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			steadily(t, func(r *trial) {
				up := harness.Serve(t, fixtures.AnswerAfterWork)
				w := harness.Start(t, harness.Base+fmt.Sprintf(mixConfig, "http1", up.Addr)+recommendedBackpressure("local"), nil)
				c := &crowd{addr: w.Addr("web"), patience: 10 * time.Second, asks: asks}
				r.load(c, mixEnd)
				r.expectAllServed(c, "users")
			})
		})
	}
}

// The route's last responses are late, as they would be at the start of a queue.
func TestRouteThatSlowsAndThenHangsIsNoOverload(t *testing.T) {
	t.Parallel()
	slowing := mixAsk("users", "side", "550ms", 0, 0)
	slowing.rate = func(at time.Duration) float64 {
		if at < mixChange-200*time.Millisecond || at > mixChange {
			return 0
		}
		return 30
	}
	steadily(t, func(r *trial) {
		up := harness.Serve(t, fixtures.AnswerAfterWork)
		w := harness.Start(t, harness.Base+fmt.Sprintf(mixConfig, "http1", up.Addr)+recommendedBackpressure("local"), nil)
		c := &crowd{addr: w.Addr("web"), patience: 10 * time.Second, asks: []ask{
			mixAsk("users", "main", "200ms", 20, 20),
			mixAsk("users", "side", "200ms", 20, 0),
			slowing,
			mixAsk("hung", "side", "1m", 0, 20),
		}}
		r.load(c, mixEnd)
		r.expectAllServed(c, "users")
		r.expect(!strings.Contains(w.Log.String(), "to=limiting"), "the pool was limited")
	})
}

// TestRoomyServerWithWatches opens 25 gRPC streams a second beside short requests of the same route. All are served.
func TestRoomyServerWithWatches(t *testing.T) {
	t.Parallel()
	emptyMessage := make([]byte, 5)
	up := harness.ServeBoth(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			w.Header().Set("Content-Type", "application/grpc")
			_, _ = w.Write(emptyMessage)
			_ = http.NewResponseController(w).Flush()
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
			r.Header.Set("X-Work", "2s")
		}
		fixtures.AnswerAfterWork(w, r)
	})
	client := harness.H2(t)
	watch := func(w *harness.Weir) (served bool) {
		resp, err := client.Post(w.URL("/shop.Cart/Watch"), "application/grpc", bytes.NewReader(emptyMessage))
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		_, _ = io.Copy(io.Discard, resp.Body) // A broken stream has no trailer.
		return resp.Trailer.Get("Grpc-Status") == "0"
	}
	steadily(t, func(r *trial) {
		w := harness.Start(t, harness.Base+fmt.Sprintf(mixConfig, "h2c", up)+recommendedBackpressure("local"), nil)
		c := &crowd{addr: w.Addr("web"), patience: 10 * time.Second, asks: []ask{mixAsk("users", "main", "100ms", 20, 20)}}
		var failed atomic.Int64
		for at := mixChange; at < mixEnd; at += time.Second / 25 {
			c.events = append(c.events, event{at, func() {
				if !watch(w) {
					failed.Add(1)
				}
			}})
		}
		r.load(c, mixEnd)
		r.expectAllServed(c, "users")
		r.expect(failed.Load() == 0, "%d of %d watches failed", failed.Load(), len(c.events))
	})
}

// TestOnlyTheFloodedRouteIsLimited offers a route three times what its workers can do. Its queue moves into weir.
// A cheap route of the same pool needs no worker, and is served in full.
func TestOnlyTheFloodedRouteIsLimited(t *testing.T) {
	t.Parallel()
	const (
		settled = mixChange + 3*time.Second
		end     = settled + 2*time.Second
		cluster = `
node: {name: "@node", data_dir: ""}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}`
	)
	for scope, gateways := range map[string]int{"local": 1, "cluster": 3} {
		t.Run(scope, func(t *testing.T) {
			t.Parallel()
			steadily(t, func(r *trial) {
				m := newMill(t, 4, 100*time.Millisecond)
				up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
					if r.Header.Get("X-Route") == "side" {
						fixtures.AnswerAfterWork(w, r)
						return
					}
					m.handle(w, r)
				})
				config := cluster + fmt.Sprintf(mixConfig, "http1", up.Addr) + recommendedBackpressure(scope)
				f := harness.StartFleetOf(t, nil, config, slices.Repeat([]string{harness.Bin}, gateways)...)
				f.AwaitShared()
				cheap := mixAsk("cheap", "side", "20ms", 20, 20)
				cheap.to = entrances(f)
				flood := ask{who: "flood", rate: stepAt(mixChange, m.capacity()/2, 3*m.capacity()), to: entrances(f)}
				c := &crowd{patience: 10 * time.Second, asks: []ask{cheap, flood}}
				r.load(c, end)

				r.expectAllServed(c, "cheap")
				r.expectServed(c, settled, end, "flood")
				good := c.goodput(settled, end, "flood") / m.capacity()
				r.expect(good >= 0.7, "the flooded route's goodput is %s of its capacity", share(good))
				stay, _ := m.within(c.begin.Add(settled), c.begin.Add(end))
				r.expect(stay <= 3*m.service, "requests of %v spent %s at the server", m.service, whole(stay))
				f.StopAtOnce()
			})
		})
	}
}

// Static files on the same route must not hide a flood. Beside the last release, a flood without them must still be found.
func TestFloodOnACatchAllRouteIsFound(t *testing.T) {
	need.Long(t)
	t.Parallel()
	const config = `
node: {name: "@node", data_dir: ""}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}` + mixConfig
	for name, x := range map[string]struct {
		second string
		files  float64 // requests a second
	}{
		"static files":     {harness.Bin, 40},
		"the last release": {servers.LastRelease(t), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			steadily(t, func(r *trial) {
				m := newMill(t, 4, 100*time.Millisecond)
				up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path != "/app.css" {
						m.handle(w, r)
					}
				})
				f := harness.StartFleetOf(t, nil, fmt.Sprintf(config, "http1", up.Addr)+recommendedBackpressure("cluster"), harness.Bin, x.second)
				f.AwaitShared()
				c := &crowd{patience: 2 * time.Second, asks: []ask{
					{path: "/app.css", rate: stepAt(0, 0, x.files), to: entrances(f)},
					{path: "/search", rate: stepAt(mixChange, m.capacity()/2, 3*m.capacity()), to: entrances(f)},
				}}
				r.load(c, mixEnd+time.Second)
				stay, _ := m.within(c.begin.Add(mixEnd), c.begin.Add(mixEnd+time.Second))
				r.expect(stay <= 3*m.service, "requests of %v spent %s at the server", m.service, whole(stay))
				r.expect(strings.Contains(f.Nodes[0].Log.String(), "to=limiting rule="), "the log names no rule for the limit")
				f.StopAtOnce()
			})
		})
	}
}
