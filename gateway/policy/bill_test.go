package policy

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

func TestCostFromJSON(t *testing.T) {
	var b Bill
	f := func(typ, body string, whole bool, want int64) {
		t.Helper()
		g := newRegistry(t, oneRoute+"policies: [{name: p, limit: 100, window: 100h, cost: 3, settle: response.json.n}]")
		b.Charge(g.current.Load().anyRoute, plain.request(g), plain)
		var h http1.Head
		h.Add("Content-Type", typ)
		b.Begin(500, &h) // withheld, so that a fallback pool answers
		b.Keep([]byte("{"))
		b.Correct(0, false)
		b.Reopen()
		b.Begin(200, &h)
		b.Keep([]byte(body[:7]))
		b.Keep([]byte(body[7:]))
		b.Correct(0, whole)
		b.Reset()
		expect(t, "cost", 100-left(t, g, "p", plain), want)
		expect(t, "bytes kept", g.kept.Load(), 0)
	}
	f("application/JSON", `{"n": 42}`, true, 42)
	f("application/json", `{"n": 42}`, false, 3)
	f("text/plain", `{"n": 42}`, true, 3)
	f("application/json", `{"n":1}`+strings.Repeat(" ", 2<<20), true, 1)
	f("text/event-stream", "data: {\"n\": 1}\n\n", true, 1)
	f("text/event-stream", "data: {\"n\": 1}\n\n", false, 3)
	f("text/event-stream", "data: {\"n\": 42}\n\n", false, 42)
	f("application/json", `{"n": "`+strings.Repeat(" ", 8<<10)+`7"}`, true, 7)
}

func TestWaiting(t *testing.T) {
	for _, limit := range []string{"window: 300ms", "algorithm: sliding_window, window: 300ms", "algorithm: concurrency"} {
		g := newRegistry(t, oneRoute+"policies: [{name: p, limit: 1, action: queue, max_wait: 10s, "+limit+"}]")
		start := mono.Now() // all arrive together, however slowly the test runs
		charge := func(c *call, want verdict.Reason) *Bill {
			b, r := new(Bill), c.request(g)
			r.Start = start
			expect(t, limit, b.Charge(g.current.Load().anyRoute, r, c).Reason, want)
			return b
		}
		first := charge(plain, verdict.Pass)
		gone := charge(&call{method: "GET", path: "/", gone: true}, verdict.ClientGone)
		expect(t, "waited", gone.Waited() > 0, true)
		time.AfterFunc(20*time.Millisecond, first.LeaveSeats)
		charge(plain, verdict.Pass)
	}
}

func TestTagsAndViolations(t *testing.T) {
	g := newRegistry(t, oneRoute+`policies: [{name: a, limit: 1, window: 1h, action: tag}, {name: b, limit: 1, window: 1h, action: tag},
  {name: c, limit: 2, window: 1h}, {name: d, limit: 2, window: 1h}, {name: e, limit: 1, window: 1h, mode: shadow}]`)
	b, _ := plain.charge(g)
	expect(t, "first", added(b.AddTags), "")
	b, _ = plain.charge(g)
	expect(t, "second", added(b.AddTags), "Weir-Limited: \"a\", \"b\"\r\n")
	b, v := plain.charge(g)
	expect(t, "third", string(b.AppendViolated(nil, v.Limit)), `"c","d"`)
}

func TestChargeDoesNotAllocate(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector empties pools")
	}
	g := newRegistry(t, regexp.MustCompile(`when: [^,]*, `).ReplaceAllString(callersYAML, ""))
	c := &call{method: "GET", path: "/", fields: map[string]string{"x-tenant": "a", "x-user": "u", "x-token": "s"}}
	r, b, h := c.request(g), new(Bill), new(http1.Head)
	expect(t, "allocations", testing.AllocsPerRun(100, func() {
		b.Charge(g.current.Load().anyRoute, r, c)
		h.BeginResponse(200, "OK")
		b.AddFields(h)
		b.Refund(r.Start)
		b.Reset()
	}), 0)
}

func TestOutage(t *testing.T) {
	f := func(onOutage string, localLeft int64, want ...verdict.Reason) {
		g := newRegistry(t, oneRoute)
		s, err := compile(t, g, oneRoute+"redis: {addresses: ['127.0.0.1:1']}\n"+
			"policies: [{name: local, limit: 9, window: 1h}, {name: p, limit: 1, window: 1h, scope: strict, on_outage: "+onOutage+"}]")
		mustDo(t, err)
		s.redis = storeConfig{} // never connects
		g.Install(s)()
		b, _ := plain.charge(g)
		b.Refund(mono.Now())
		for _, reason := range want {
			b.Reset()
			expect(t, onOutage, b.Charge(s.anyRoute, plain.request(g), plain).Reason, reason)
		}
		expect(t, onOutage, left(t, g, "local", plain), localLeft)
	}
	f("open", 7, verdict.Pass, verdict.Pass)
	f("local", 8, verdict.Pass, verdict.Limited)
	f("closed", 9, verdict.NoStore)
}

func TestStore(t *testing.T) {
	yaml := oneRoute + startRedis(t) + `policies:
  - {name: units, limit: 1000, window: 1000h, scope: strict, on_outage: closed, settle: response.status}
  - {name: local, limit: 9, window: 1h}
  - {name: seats, algorithm: concurrency, limit: 1, scope: strict, on_outage: closed}
`
	g := newRegistry(t, yaml)
	store := g.current.Load().store
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	mustDo(t, store.Wait(ctx))
	reload(t, g, yaml)
	expect(t, "the store survives a reload", g.current.Load().store == store, true)
	await := func(units int64) { // corrections are sent in the background
		for left(t, g, "units", plain) != units || left(t, g, "seats", plain) != 1 {
			mustDo(t, ctx.Err())
			time.Sleep(10 * time.Millisecond)
		}
	}
	b, v := plain.charge(g)
	expect(t, "first", v.Reason, verdict.Pass)
	expect(t, "second", plain.serve(g), false)
	expect(t, "local", left(t, g, "local", plain), 8)
	b.Begin(200, nil)
	b.End(0)
	await(800)
	b.Reset()
	expect(t, "third", b.Charge(g.current.Load().anyRoute, plain.request(g), plain).Reason, verdict.Pass)
	b.Refund(mono.Now())
	await(800)
}

func TestCostFromServerTime(t *testing.T) {
	f := func(took time.Duration, answered bool, want int64) {
		t.Helper()
		g := newRegistry(t, oneRoute+"policies: [{name: p, limit: 1000, window: 1000h, cost: 10, settle: response.server_ms}]")
		b, _ := plain.charge(g)
		expect(t, "wanted", b.WantsServerTime, true)
		b.ServerTime = took
		if answered {
			b.Begin(200, nil)
			b.End(0)
		} else {
			b.Unanswered(499, 0)
		}
		expect(t, "cost", 1000-left(t, g, "p", plain), want)
	}
	f(0, true, 0)
	f(250*time.Millisecond+1, true, 251)
	f(250*time.Millisecond, false, 250)
	f(time.Millisecond, false, 10) // Leaving early never lowers the cost.
}
