package gateway

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"weir/limiter"
)

const settleYAML = `
routes:
  - {name: fixed, match: {path: "/fixed/*"}, respond: {body: "hello"}}
  - {name: spare, match: {path: "/spare/*"}, pool: api, fallback: {on: [upstream_error, no_endpoint], pool: other}}
  - {name: text, match: {path: "/text/*"}, pool: api, fallback: {on: [upstream_error, limited, timeout], respond: {status: 200, body: "sorry"}}}
  - {name: closed, match: {path: "/closed/*"}, pool: closed}
  - {name: closed-text, match: {path: "/closed-text/*"}, pool: closed, fallback: {on: [no_endpoint], respond: {body: "sorry"}}}
  - {name: empty, match: {path: "/empty/*"}, pool: empty}
  - {name: cached, match: {path: "/cached/*"}, pool: api, cache: {enabled: true, stale_if_error: 1h}}
  - {name: cached-spare, match: {path: "/cached-spare/*"}, pool: api, cache: {enabled: true, stale_while_revalidate: 1h}, fallback: {on: [upstream_error, no_endpoint], pool: other}}
  - {name: api, match: {path: "/api/*"}, pool: api}
policies:
  - {name: all, limit: 20, burst: 100, window: 1ms}
  - {name: shadow, limit: 10, window: 1h, mode: shadow}
  - {name: few, limit: 2, burst: 3, window: 1ms, routes: [api, text]}
`

func settleGateway(t testing.TB) *Gateway {
	pools := poolYAML("    timeout: {response_header: 30ms}\n    retry: {attempts: 3, budget: 50%, backoff: 0s}\n    connections: {max: 4, queue: 2, queue_timeout: 0s}\n", obeying(t, "a"), obeying(t, "b")) +
		"  - {name: other, breaker: {failure_threshold: 2}, endpoints: [{address: '" + obeying(t, "c") + "'}]}\n  - {name: empty, health: {panic: 0%}, endpoints: [{address: 'nowhere.invalid:80'}]}\n" +
		"  - {name: closed, endpoints: [{address: '" + closedPort(t) + "'}]}\n"
	return offlineGateway(t, pools+settleYAML)
}

// everythingBack checks that no request holds anything any more.
func everythingBack(g *Gateway) error {
	for _, p := range g.Snapshot().Pools.Views() {
		if p.InUse != 0 {
			return fmt.Errorf("pool %s: %d seats in use", p.Name, p.InUse)
		}
		for _, e := range p.Endpoints {
			if e.InFlight != 0 || e.Tunnels != 0 {
				return fmt.Errorf("pool %s: %d in flight, %d tunnels", p.Name, e.InFlight, e.Tunnels)
			}
		}
	}
	if s, _ := g.Cache.Stats(); s.Filling != 0 {
		return fmt.Errorf("%d bytes on their way into the cache", s.Filling)
	}
	return nil
}

// soonBack is everythingBack after the cache's background requests have ended.
func soonBack(g *Gateway) error {
	for end := time.Now().Add(5 * time.Second); everythingBack(g) != nil && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	return everythingBack(g)
}

func (g *Gateway) spending() map[string]limiter.Stats {
	s := map[string]limiter.Stats{}
	for _, l := range g.Snapshot().Policies.Stats() {
		s[l.Name] = l.Stats
	}
	return s
}

// randomTrip draws how an exchange goes. Some panic at their first write: in an attempt (a 103), a delivery or a refusal.
func randomTrip(intn func(int) int) *trip {
	pick := func(list ...string) string { return list[intn(len(list))] }
	orders := []string{"200", "404", "503", "304", "103", "reset", "garble", "long", "cut", "hang"}
	fields := []string{"X-A: " + pick(orders...), "X-B: " + pick(orders...), "X-C: " + pick(orders[:9]...),
		"X-Cache-Control: " + pick("max-age=60", "max-age=0", "max-age=0", "no-cache", "no-store"), pick("X-None: 1", `X-Etag: "1"`, `X-Etag: "2"`)}
	c := newTrip(pick("GET", "GET", "POST"),
		pick("/api/a", "/closed/a", "/spare/a", "/text/a", "/empty/a", "/closed-text/a", "/fixed/a", "/nowhere", "/cached/a", "/cached/b", "/cached-spare/a"), fields...)
	switch intn(8) {
	case 5, 6:
		c.streamed()
	case 7:
		c.text = strings.TrimSuffix(c.text, "\r\n") + "Transfer-Encoding: chunked\r\n\r\nmalformed\r\n"
	}
	if intn(4) == 3 {
		c.onWrite = func() {
			c.onWrite = nil
			panic("write")
		}
	}
	return c
}

// TestSettle checks after each random exchange that everything was given back and one response was sent. The limiters get their
// units back exactly if the request was refused, nothing was sent, and no limit was the reason.
func TestSettle(t *testing.T) {
	t.Parallel()
	g := settleGateway(t)
	attempts := func() int { return attemptsAt(g, 0) + attemptsAt(g, 1) }
	rapid.Check(t, func(rt *rapid.T) {
		before, tried := g.spending(), attempts()
		c := randomTrip(func(n int) int { return rapid.IntRange(0, n-1).Draw(rt, "choice") })
		panics := c.onWrite != nil
		c.run(g)
		if err := soonBack(g); err != nil {
			rt.Fatal(err)
		}
		if panics { // see TestPanics
			return
		}
		if !c.whole && !strings.Contains(c.text, ": cut") {
			rt.Fatalf("not one whole response: %.300q", &c.out)
		}
		reason, sent := c.header.Get("Weir-Reason"), attempts() > tried
		refund := !sent && reason != "" && c.status != 429
		for name, s := range g.spending() {
			got := s.Refunded - before[name].Refunded
			if got > 1 || got == 1 && !refund || refund && got == 0 && s.Allowed > before[name].Allowed {
				rt.Fatalf("%s: %d refunds, want %v; sent %v, %q", name, got, refund, sent, reason)
			}
		}
	})
}

// TestSettleConcurrently is the same with many at once: seats and connections run out, and afterwards all is free.
func TestSettleConcurrently(t *testing.T) {
	t.Parallel()
	g := settleGateway(t)
	before := g.hub.Panics().Value()
	var tasks sync.WaitGroup
	for i := range 8 {
		tasks.Go(func() {
			r := rand.New(rand.NewPCG(uint64(i), 1))
			for range 500 {
				c := randomTrip(r.IntN)
				mayBreak := c.onWrite != nil || strings.Contains(c.text, ": cut")
				if !c.run(g).whole && !mayBreak {
					t.Errorf("not one whole response: %.300q", &c.out)
				}
			}
		})
	}
	tasks.Wait()
	if err := soonBack(g); err != nil {
		t.Error(err)
	}
	if g.hub.Panics().Value() == before {
		t.Error("nothing panicked")
	}
}

// TestSeatsRunOut: a pool that is full refuses, gives the charge back, and has room again afterwards.
func TestSeatsRunOut(t *testing.T) {
	g := newGateway(t, poolYAML("    connections: {max: 1, queue: 0}\n", obeying(t, "a"))+"routes: [{name: all, pool: api}]\npolicies: [{name: all, limit: 10, window: 1h}]")
	first := newTrip("GET", "/", "X-A: long")
	first.onWrite = func() {
		first.onWrite = nil
		second := newTrip("GET", "/")
		second.onWrite = func() {
			if s := g.spending()["all"]; s.Refunded != 1 {
				t.Errorf("%d refunds when the client is answered: its next request would find them missing", s.Refunded)
			}
		}
		second.run(g)
		if second.status != 503 || second.header.Get("Weir-Reason") != "queue_full" {
			t.Errorf("status %d, %v", second.status, second.header.Get("Weir-Reason"))
		}
		if s := g.spending()["all"]; s.Refunded != 1 {
			t.Errorf("%d refunds", s.Refunded)
		}
	}
	first.run(g)
	if first.status != 200 {
		t.Errorf("status %d", first.status)
	}
	if n := unitsLeft(g); n != 9 {
		t.Errorf("%d left after one request of 10", n)
	}
	if err := everythingBack(g); err != nil {
		t.Error(err)
	}
}

// A panic before the response gives a 500. A later one cuts the response. Neither leaks, even if the 500 panics too.
func TestPanics(t *testing.T) {
	g := newGateway(t, poolYAML("", obeying(t, "a"))+"routes: [{name: all, pool: api}]\n")
	f := func(name, order string, first, last, status int) {
		t.Helper()
		c, writes := newTrip("GET", "/", "X-A: "+order), 0
		c.onWrite = func() {
			if writes++; writes >= first && writes <= last {
				panic(name)
			}
		}
		func() {
			if last > first {
				defer func() { _ = recover() }() // as the listener does
			}
			c.run(g)
		}()
		if err := everythingBack(g); err != nil || c.status != status || c.whole != (status == 500) {
			t.Errorf("%s: status %d, whole %v: %v", name, c.status, c.whole, err)
		}
	}
	f("in an attempt", "103", 1, 1, 500)
	f("in a refusal", "reset", 1, 2, 0)
	f("before the head", "200", 1, 2, 0)
	f("in the body", "long", 2, 2, 200)
	f("twice", "103", 1, 2, 0)

	// The connection ends too, or a client that keeps it alive would wait for ever.
	c := &trip{text: strings.Repeat("GET / HTTP/1.1\r\nHost: a\r\nX-A: long\r\n\r\n", 2)}
	c.onWrite = func() {
		c.onWrite = nil
		panic("write")
	}
	before := attemptsAt(g, 0)
	if c.run(g).whole || attemptsAt(g, 0) != before+1 {
		t.Error("the connection went on after a panic")
	}
}
