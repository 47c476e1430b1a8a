package policy

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/policy/refusals"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// chatter is one direction of a WebSocket or a gRPC call.
type chatter struct {
	bill     *Bill
	flow     *Flow
	resetAt  time.Time // zero if it stays
	isShort  bool      // whether it has no memory for a pause
	passed   int64
	verdict  verdict.Verdict
	lastPass time.Time
	longest  time.Duration // between two messages
}

func (c *chatter) Pause(mono.Time) (<-chan struct{}, bool) { return nil, !c.isShort }
func (c *chatter) Gone() bool                              { return !c.resetAt.IsZero() && time.Now().After(c.resetAt) }

// send offers n messages at once, until they have passed or are refused.
func (c *chatter) send(n int64) {
	c.lastPass = time.Now()
	for n > 0 && !c.verdict.Refuses() && !c.Gone() {
		var admitted int64
		admitted, c.verdict = c.flow.Admit(min(n, 1000), c)
		c.passed += admitted
		n -= admitted
		c.longest = max(c.longest, time.Since(c.lastPass))
		c.lastPass = time.Now()
	}
}

func (c *chatter) end() {
	c.bill.End(0)
	c.bill.Settle(mono.Now())
}

func openSocket(t *testing.T, g *Registry, user string) *chatter {
	t.Helper()
	b, v := (&call{method: "GET", path: "/", fields: map[string]string{"x-user": user}}).charge(g)
	expect(t, "the handshake", v.Reason, verdict.Pass)
	b.Begin(101, nil)
	return &chatter{bill: b, flow: &b.BeginWebSocket().In}
}

func chatYAML(settings string) string {
	if !strings.Contains(settings, "settle") {
		settings += ", settle: request.messages"
	}
	if !strings.Contains(settings, "cost") {
		settings += ", cost: 0"
	}
	return "policies: [{name: chat, dimensions: [user], " + settings + "}]"
}

// withChat runs f at the start of an hour.
func withChat(t *testing.T, settings string, f func(t *testing.T, g *Registry)) {
	t.Run(settings, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(max(0, -mono.Now().Sub(0)) + time.Second) // The bubble's clock may begin before the process did.
			time.Sleep(time.Until(time.Now().Truncate(24 * time.Hour).Add(25 * time.Hour)))
			f(t, recording(t, chatYAML(settings)))
		})
	})
}

func expectAbout(t *testing.T, what string, got, want, tolerance int64) {
	t.Helper()
	if got < want-tolerance || got > want+tolerance {
		t.Errorf("%s: got %d, want %d ± %d", what, got, want, tolerance)
	}
}

func TestStreamsShareTheirRate(t *testing.T) {
	f := func(settings string, streams int, lasts time.Duration, want, tolerance int64) {
		withChat(t, settings, func(t *testing.T, g *Registry) {
			var all []*chatter
			for range streams {
				all = append(all, openSocket(t, g, "ann"))
			}
			var wg sync.WaitGroup
			for _, c := range all {
				c.resetAt = time.Now().Add(lasts)
				wg.Go(func() { c.send(1 << 40) })
			}
			quiet := openSocket(t, g, "bob")
			quiet.send(1)
			time.Sleep(500 * time.Millisecond)
			quiet.send(1)
			expect(t, "the other key's longest wait", quiet.longest, 0)
			wg.Wait()

			var sum int64
			var shares []int64
			for _, c := range all {
				sum += c.passed
				shares = append(shares, c.passed)
				if c.verdict.Reason == verdict.Limited {
					t.Errorf("a stream was closed after %d messages", c.passed)
				}
			}
			expectAbout(t, "messages", sum, want, tolerance)
			if least := slices.Min(shares); least < want/int64(streams)/2 {
				t.Errorf("the streams got %v messages, want about equal shares", shares)
			}
		})
	}
	f("limit: 50, window: 1m", 1, 10*time.Minute, 550, 1)
	f("limit: 50, window: 1m", 10, 10*time.Minute, 550, 10)
	f("limit: 5, window: 1s", 20, time.Minute, 305, 20)
	f("limit: 10000, window: 1s, burst: 1000", 4, 10*time.Second, 101_000, 4000)
	f("limit: 1000, window: 1s, burst: 1", 3, time.Second, 1001, 3)
	f("limit: 10, window: 1s, action: queue, max_wait: 2s", 5, time.Minute, 610, 5)
	f("limit: 10, window: 1s, action: queue, max_wait: 2s, algorithm: leaky_bucket", 5, time.Minute, 600, 10)
	f("limit: 50, window: 1m, algorithm: fixed_window", 10, 10*time.Minute-time.Second, 500, 9)
	f("limit: 50, window: 1m, algorithm: sliding_window", 10, 10*time.Minute, 500, 9)
	f("limit: 10, window: 1s, algorithm: sliding_window", 30, time.Minute, 600, 30)
	f("limit: 10, window: 1s, algorithm: fixed_window, action: queue, max_wait: 5s", 20, time.Minute, 610, 20)
	f("limit: 100, window: 1s, settle: 5 * request.messages", 2, time.Minute, 1220, 4)
	f("limit: 10, window: 1s, settle: request.messages / 10", 2, time.Minute, 6100, 40)
}

func TestLongWaitEndsTheStream(t *testing.T) {
	f := func(settings string, passed int64, after time.Duration) {
		withChat(t, settings, func(t *testing.T, g *Registry) {
			c, began := openSocket(t, g, "ann"), time.Now()
			c.send(100)
			expect(t, "verdict", c.verdict.Reason, verdict.Limited)
			expect(t, "reason", c.verdict.Detail, "message limit exceeded: policy chat")
			expect(t, "messages", c.passed, passed)
			expect(t, "time", time.Since(began), after)
			c.end()
			expect(t, "closed by", c.bill.StreamOutcome().ClosedBy, c.verdict.Limit)
		})
	}
	f("algorithm: quota, limit: 50, window: day", 50, 0)
	f("algorithm: quota, limit: 50, window: day, cost: 1", 50, 0)
	f("algorithm: quota, limit: 50, window: never", 50, 0)
	f("algorithm: sliding_window, limit: 50, window: 1h", 50, 0)
	f("limit: 50, window: 1h", 50, 0)
	f("limit: 50, window: 1m, max_wait: 1s", 50, 0)
	f("limit: 50, window: 1m, action: queue, max_wait: 1s", 50, 0)
	f("limit: 5, window: 1s, settle: 10 * request.messages", 1, 0)
	f(`limit: 50, window: 1h, settle: "request.messages * int(request.headers['x-missing'])"`, 50, 0)
	f("limit: 50, window: 1h, settle: request.messages + response.server_ms", 50, 0)
}

func TestLongestPauseIsAllowed(t *testing.T) {
	f := func(settings string, wait time.Duration) {
		withChat(t, settings, func(t *testing.T, g *Registry) {
			c := openSocket(t, g, "ann")
			c.send(2)
			expect(t, "messages", c.passed, 2)
			expect(t, "wait", c.longest, wait)
			c.end()
			expect(t, "outcome", c.bill.StreamOutcome(), StreamOutcome{Pauses: 1, Paused: wait, PausedBy: "chat"})
		})
	}
	f("limit: 1, window: 1m", time.Minute)
	f("limit: 1, window: 1m, algorithm: fixed_window", time.Minute)
	f("limit: 1, window: 1m, algorithm: sliding_window", 61*time.Second)
	f("limit: 1, window: 2s, max_wait: 2s", 2*time.Second)
}

func TestOnlyCountedDirectionsWait(t *testing.T) {
	withChat(t, "algorithm: quota, limit: 3, window: day", func(t *testing.T, g *Registry) {
		in := openSocket(t, g, "ann")
		out := &chatter{flow: &in.bill.Stream().Out}
		in.send(10)
		out.send(10)
		expect(t, "from the client", in.passed, 3)
		expect(t, "to the client", out.passed, 10)
	})
	withChat(t, "algorithm: quota, limit: 3, window: day, settle: request.messages + response.messages", func(t *testing.T, g *Registry) {
		in := openSocket(t, g, "ann")
		out := &chatter{flow: &in.bill.Stream().Out}
		in.send(10)
		out.send(10)
		expect(t, "from the client", in.passed, 3)
		expect(t, "to the client, whose first message passes", out.passed, 1)
		in.end()
		expect(t, "units", in.bill.Units(), 4)
	})
}

func TestSoftLimitsNeverPause(t *testing.T) {
	f := func(settings string, want ...string) {
		withChat(t, "limit: 5, window: 1h, "+settings, func(t *testing.T, g *Registry) {
			c := openSocket(t, g, "ann")
			for range 3 {
				c.send(100)
				expect(t, "longest wait", c.longest, 0)
				time.Sleep(time.Second)
			}
			expect(t, "messages", c.passed, 300)
			expectRefusals(t, g, want...)
		})
	}
	f("mode: shadow", "chat ann in shadow: 2 over 5 of policy")
	f("action: tag")
}

func TestPausesAndClosesAreRecorded(t *testing.T) {
	withChat(t, "limit: 2, window: 2s, max_wait: 1s", func(t *testing.T, g *Registry) {
		paused, closed := openSocket(t, g, "ann"), openSocket(t, g, "ann")
		paused.send(5)
		closed.send(2) // Its first message overdraws the bucket.
		var got []string
		for _, r := range refusalRows(t, g, refusals.Query{}) {
			got = append(got, fmt.Sprint(r.Key, " ", r.Reason, " ", r.Count))
		}
		expect(t, "rows", strings.Join(got, ", "), "ann stream_paused 3, ann stream_closed 1")
	})
}

func TestPauseEndsEarly(t *testing.T) {
	withChat(t, "limit: 1, window: 1m", func(t *testing.T, g *Registry) {
		c := openSocket(t, g, "ann")
		c.resetAt = time.Now().Add(1200 * time.Millisecond)
		c.send(2)
		expect(t, "after a reset", c.verdict.Reason, verdict.ClientGone)
		expect(t, "wait", c.longest, 1500*time.Millisecond)
		c.end()
		expect(t, "units", c.bill.Units(), 1)

		c = openSocket(t, g, "bob")
		c.isShort = true
		c.send(2)
		expect(t, "without memory", c.verdict, verdict.NoMemory)
	})
}

func TestStreamFollowsReloads(t *testing.T) {
	const quota = "algorithm: quota, window: day, "
	f := func(before, after string, want int64) {
		withChat(t, quota+before, func(t *testing.T, g *Registry) {
			c := openSocket(t, g, "ann")
			c.send(5)
			reload(t, g, refusalsYAML+after)
			time.Sleep(refreshEvery)
			c.send(95)
			expect(t, "messages after "+after, c.passed, want)
		})
	}
	f("limit: 10", chatYAML(quota+"limit: 20"), 20)
	f("limit: 10", chatYAML(quota+"limit: 7"), 7)
	f("limit: 10", chatYAML(quota+"limit: 10, mode: shadow"), 100)
	f("limit: 10", chatYAML(quota+"limit: 10, mode: 'off'"), 100)
	f("limit: 10", "", 100)
	f("limit: 10, mode: shadow", chatYAML(quota+"limit: 10"), 10)
	f("limit: 10", chatYAML("limit: 1000, window: 1s"), 10) // The new limit has other buckets.
}

func TestStreamPaysItsFinalCost(t *testing.T) {
	ann := &call{method: "POST", path: "/", fields: map[string]string{"x-user": "ann", "content-type": "application/grpc"}}
	f := func(settings string, running int64, finish func(*Bill), final int64) {
		withChat(t, "algorithm: quota, window: day, limit: 1000, "+settings, func(t *testing.T, g *Registry) {
			b, _ := ann.charge(g)
			c := &chatter{flow: &b.Stream().In}
			c.send(20)
			expect(t, "spent while it runs", 1000-left(t, g, "chat", ann), running)
			finish(b)
			b.Settle(mono.Now())
			expect(t, "spent at the end", 1000-left(t, g, "chat", ann), final)
			expect(t, "units", b.Units(), final)
			c.send(1)
			expect(t, "a message after the end", c.verdict.Reason, verdict.ClientGone)
		})
	}
	respond := func(status int) func(*Bill) {
		return func(b *Bill) {
			b.Begin(status, nil)
			b.End(7)
		}
	}
	f("cost: 1", 20, respond(200), 20)
	f("cost: 50", 50, respond(200), 20)
	f("cost: 1", 20, func(b *Bill) { b.Unanswered(499, 0) }, 20)
	f("cost: 1", 20, func(b *Bill) { b.Refund(mono.Now()) }, 0)
	f("settle: request.messages + response.bytes", 20, respond(200), 27)
	f(`settle: "response.status == 200 ? request.messages : 0"`, 20, respond(503), 0)
	f(`settle: "user == 'ann' ? 2 * request.messages : 0"`, 40, respond(200), 40)
}

func TestStreamUnderTwoLimits(t *testing.T) {
	withChat(t, "limit: 1, window: 1s", func(t *testing.T, g *Registry) {
		reload(t, g, refusalsYAML+`policies:
  - {name: rate, dimensions: [user], limit: 10, window: 1s, cost: 0, settle: request.messages}
  - {name: plan, algorithm: quota, limit: 35, window: day, cost: 0, settle: request.messages}`)
		c, began := openSocket(t, g, "ann"), time.Now()
		c.send(100)
		expect(t, "messages", c.passed, 35)
		expect(t, "reason", c.verdict.Detail, "message limit exceeded: policy plan")
		expectAbout(t, "milliseconds", time.Since(began).Milliseconds(), 2500, 100)
	})
}

func TestSocketPaysForItsBytes(t *testing.T) {
	withChat(t, "algorithm: quota, limit: 100, window: day, settle: request.messages + response.bytes", func(t *testing.T, g *Registry) {
		c := openSocket(t, g, "ann")
		c.send(1)
		c.bill.Progress(0, 95)
		c.send(10)
		expect(t, "messages", c.passed, 5)
	})
}

func TestUnsentMessagesCostNoQuota(t *testing.T) {
	withChat(t, "limit: 1, window: 1s", func(t *testing.T, g *Registry) {
		reload(t, g, refusalsYAML+`policies:
  - {name: rate, limit: 1, window: 10s, action: queue, max_wait: 20s, cost: 0, settle: request.messages}
  - {name: plan, algorithm: quota, limit: 35, window: day, cost: 0, settle: request.messages}`)
		c := openSocket(t, g, "ann")
		c.resetAt = time.Now().Add(time.Second)
		c.send(2)
		c.end()
		expect(t, "left", left(t, g, "plan", plain), 34)
	})
}

func TestCallThatMayFailIsBilledAtItsEnd(t *testing.T) {
	const settle = `settle: "response.trailers['grpc-status'] == '0' ? request.messages : 0"`
	ann := &call{method: "POST", path: "/", fields: map[string]string{"x-user": "ann", "content-type": "Application/GRPC"}}
	withChat(t, "algorithm: quota, window: day, limit: 100, "+settle, func(t *testing.T, g *Registry) {
		b, _ := ann.charge(g)
		c := &chatter{bill: b, flow: &b.Stream().In}
		b.Begin(200, nil)
		c.send(60)
		b.Progress(0, 0)
		expect(t, "units while it runs", b.owed(&b.uses[0], false), 0)

		time.Sleep(24 * time.Hour)
		other := openSocket(t, g, "ann")
		other.send(30)
		c.send(10)
		var trailers http1.Head
		trailers.Add("Grpc-Status", "13")
		b.Trailers(&trailers)
		c.end()
		expect(t, "units", b.Units(), 0)
		expect(t, "left after the refund of today's messages", left(t, g, "chat", ann), 70)
	})
}

func TestStreamInAnOutage(t *testing.T) {
	f := func(onOutage string, passed int64, took time.Duration) {
		withChat(t, "limit: 1, window: 1s", func(t *testing.T, g *Registry) {
			s, err := compile(t, g, refusalsYAML+"redis: {addresses: ['127.0.0.1:1']}\n"+chatYAML("limit: 5, window: 1s, scope: strict, on_outage: local"))
			mustDo(t, err)
			s.redis = storeConfig{} // It never connects.
			g.Install(s)()
			c := openSocket(t, g, "ann")
			s.policies[0].OnOutage = onOutage // With closed, the handshake would have failed.
			began := time.Now()
			c.send(15)
			expect(t, "messages with "+onOutage, c.passed, passed)
			expect(t, "time with "+onOutage, time.Since(began), took)
		})
	}
	f("local", 15, 2*time.Second)
	f("open", 15, 0)
	f("closed", 1, time.Minute)
}

func TestStreamFollowsItsCustomer(t *testing.T) {
	withChat(t, "limit: 1, window: 1s", func(t *testing.T, g *Registry) {
		s, err := compile(t, g, fmt.Sprintf(plansYAML, "algorithm: quota, window: day, cost: 0, settle: request.messages", somePlans))
		mustDo(t, err)
		lean := s.Lean(s.rules.Lean())
		g.Install(s)()
		b, r := new(Bill), requestOf(g, acmeOn("free"), "/")
		b.Charge(s.ForRoute("all"), r, plain)
		b.Use(lean)
		r.Rules = lean.rules
		c := &chatter{bill: b, flow: &b.BeginWebSocket().In}
		c.send(5)
		g.Customers.PutCustomer(acmeOn("gold"))
		c.send(100)
		expect(t, "messages", c.passed, 10)
		expectRefusals(t, g, "p acme: 1 over 10 of planacme")
	})
}
