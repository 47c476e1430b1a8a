package policy

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/request"
	"weir/gateway/request/clienttimeout"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
)

// crowd sends requests to a registry, on the clock of a synctest bubble.
type crowd struct {
	*Registry
	began time.Time
	all   sync.WaitGroup

	mu      sync.Mutex
	results []result
}

type result struct {
	ask
	reason   verdict.Reason
	at, took time.Duration
}

// ask is a request, and its client.
type ask struct {
	tenant   string
	priority request.Priority
	patience time.Duration // 0: the client stays
	work     time.Duration // time at the server
	stall    time.Duration // end of a wait after Charge, as in a pool's queue
	poolWait time.Duration // longest wait that its pool allows
	timeout  string
	cost     string
	sent     time.Time
}

func (a ask) Gone() bool { return a.patience > 0 && time.Since(a.sent) >= a.patience }

const sharedRateYAML = oneRoute + `
dimensions: [{name: tenant, from: "header:x-tenant"}]
backpressure: {queue: {by: tenant, weights: [{value: gold, weight: 3}]}}
policies: `

func withCrowd(t *testing.T, policies string, f func(c *crowd)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(max(0, -mono.Now().Sub(0)) + time.Second) // The bubble's clock may begin before the process did.
		f(&crowd{Registry: newRegistry(t, sharedRateYAML+policies), began: time.Now()})
	})
}

func (c *crowd) send(a ask) {
	a.sent = time.Now()
	c.all.Go(func() { c.run(a) })
	time.Sleep(time.Nanosecond) // The request has its place before the next one comes.
}

// run takes one request through its limits.
func (c *crowd) run(a ask) verdict.Reason {
	r := (&call{method: "GET", path: "/", fields: map[string]string{"x-tenant": a.tenant, "x-request-timeout": a.timeout, "x-cost": a.cost}}).request(c.Registry)
	r.Priority = a.priority
	b := new(Bill)
	v := b.Charge(c.current.Load().anyRoute, r, a)
	if !v.Refuses() && b.IsPaced() {
		stall := a.stall - time.Since(c.began)
		time.Sleep(stall)
		poolDue := mono.Now().Add(a.poolWait)
		v = b.KeepApart(Spacing{IsLate: stall > 0, PoolDue: func() mono.Time { return poolDue }}, a)
	}
	got := result{ask: a, reason: v.Reason, at: time.Since(c.began), took: time.Since(a.sent)}
	if !v.Refuses() {
		time.Sleep(min(a.work, clienttimeout.Deadline(r).Sub(mono.Now())))
		b.Begin(200, nil)
		if a.Gone() || mono.Now() >= clienttimeout.Deadline(r) {
			b.GaveUp()
			got.reason = verdict.ClientGone
		}
		b.End(0)
	}
	b.Settle(mono.Now())
	b.Reset()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.results = append(c.results, got)
	return got.reason
}

// flood sends each of the requests at a rate.
func (c *crowd) flood(rate float64, length time.Duration, asks ...ask) {
	for range int(rate * length.Seconds()) {
		for _, a := range asks {
			c.send(a)
			time.Sleep(time.Duration(float64(time.Second) / rate / float64(len(asks))))
		}
	}
}

// served returns the served requests of a tenant, or of all, between two seconds.
func (c *crowd) served(tenant string, from, to float64) []result {
	c.all.Wait()
	all := slices.DeleteFunc(slices.Clone(c.results), func(r result) bool {
		return r.reason != verdict.Pass || !strings.HasPrefix(r.tenant, tenant) || r.at.Seconds() < from || r.at.Seconds() >= to
	})
	slices.SortStableFunc(all, func(a, b result) int { return int(a.at - b.at) })
	return all
}

func expectBetween(t *testing.T, what string, got, least, most int) {
	t.Helper()
	if got < least || got > most {
		t.Errorf("%s: got %d, want %d to %d", what, got, least, most)
	}
}

const queues = "action: queue, max_wait: 4s"

var algorithms = []string{"leaky_bucket, burst: 40", "token_bucket", "sliding_window", "fixed_window"}

func TestImpatientClientsGetTheWholeRate(t *testing.T) {
	for _, algorithm := range algorithms {
		// The second kind of client leaves only after the queue.
		for patience, work := range map[time.Duration]time.Duration{2 * time.Second: 400 * time.Millisecond, 4200 * time.Millisecond: 1500 * time.Millisecond} {
			for _, order := range []string{"arrival", "fair"} {
				withCrowd(t, "[{name: p, limit: 10, "+queues+", order: "+order+", algorithm: "+algorithm+"}]", func(c *crowd) {
					c.flood(23, 40*time.Second, ask{patience: patience, work: work})
					expectBetween(t, fmt.Sprint(algorithm, " ", order, " ", patience), len(c.served("", 15, 40)), 175, 255)
				})
			}
		}
	}
}

func TestFairQueueSharesARate(t *testing.T) {
	for _, algorithm := range append(algorithms, "concurrency, window: null") {
		withCrowd(t, "[{name: p, limit: 10, "+queues+", order: fair, algorithm: "+algorithm+"}]", func(c *crowd) {
			const work = time.Second
			flooding := make(chan struct{})
			go func() {
				defer close(flooding)
				c.flood(20, 30*time.Second, ask{tenant: "gold", work: work}, ask{tenant: "free", work: work})
			}()
			time.Sleep(10 * time.Second)
			c.flood(0.5, 10*time.Second, ask{tenant: "quiet", work: work}, ask{tenant: "urgent", priority: request.Critical, work: work})
			<-flooding
			gold, free := len(c.served("gold", 10, 30)), len(c.served("free", 10, 30))
			expectBetween(t, algorithm+": gold's percentage", 100*gold/(gold+free), 72, 78)
			expectBetween(t, algorithm+": all", len(c.served("", 10, 30)), 190, 201)
			few := append(c.served("quiet", 0, 30), c.served("urgent", 0, 30)...)
			prompt := slices.DeleteFunc(few, func(r result) bool { return r.took > 1100*time.Millisecond })
			expect(t, algorithm+": quiet and urgent requests that are prompt", len(prompt), 10)
		})
	}
}

func TestEstimatesComeBack(t *testing.T) {
	for _, test := range []struct {
		bucket string
		work   time.Duration
	}{
		{"burst: 3600", 300 * time.Millisecond}, {"burst: 3600", 2 * time.Second}, {"burst: 400", 300 * time.Millisecond},
		{"burst: 3600, algorithm: leaky_bucket", 300 * time.Millisecond}, {"burst: 3600, order: fair", time.Second},
	} {
		withCrowd(t, `[{name: p, limit: 900, cost: "400", settle: "100", `+queues+", "+test.bucket+"}]", func(c *crowd) {
			c.flood(20, 40*time.Second, ask{work: test.work})
			expectBetween(t, fmt.Sprint(test), len(c.served("", 20, 40)), 160, 190)
		})
	}
}

func TestEstimatesComeBackToOneClient(t *testing.T) {
	for _, order := range []string{"arrival", "fair"} {
		withCrowd(t, `[{name: p, limit: 900, burst: 400, cost: "400", settle: "100", `+queues+", order: "+order+"}]", func(c *crowd) {
			for time.Since(c.began) < 20*time.Second {
				c.send(ask{})
				c.all.Wait()
			}
			expectBetween(t, order, len(c.served("", 10, 20)), 85, 95)
		})
	}
}

func TestEstimateOfARequestThatHasNotWaitedComesBack(t *testing.T) {
	withCrowd(t, `[{name: p, limit: 200, window: 8s, cost: "100", settle: "10", `+queues+"}]", func(c *crowd) {
		c.send(ask{work: time.Second})
		c.send(ask{work: time.Second})
		c.send(ask{tenant: "next", work: time.Minute})
		time.Sleep(2 * time.Second)
		expect(t, "units left: 180 have come back, 100 went to the waiter, and 50 have refilled", left(t, c.Registry, "p", plain), 30)
		expect(t, "served when the others end", len(c.served("next", 1, 1.1)), 1)
	})
}

func TestPermitsAreNotExpectedToTakeAWindow(t *testing.T) {
	withCrowd(t, "[{name: p, algorithm: concurrency, limit: 1, "+queues+"}]", func(c *crowd) {
		c.send(ask{work: time.Second})
		for range 10 {
			c.send(ask{timeout: "2"})
		}
		expect(t, "served", len(c.served("", 0, 2)), 11)
	})
}

func TestTurnsOfClientsThatLeftFillUpAgain(t *testing.T) {
	for _, order := range []string{"arrival", "fair"} {
		withCrowd(t, "[{name: p, algorithm: leaky_bucket, limit: 5, burst: 20, order: "+order+", "+queues+"}]", func(c *crowd) {
			for range 19 {
				c.send(ask{patience: time.Millisecond})
			}
			c.send(ask{tenant: "next"})
			time.Sleep(time.Second / 2)
			for range 15 {
				c.send(ask{tenant: "next"})
			}
			expect(t, order, len(c.served("next", 0, 9)), 16)
		})
	}
}

const costs = `cost: 'request.headers["x-cost"] == "large" ? 20 : 1', order: fair, `

func TestLargeRequestBlocksNoUrgentOneAtAWindow(t *testing.T) {
	withCrowd(t, "[{name: p, algorithm: sliding_window, limit: 30, "+costs+queues+"}]", func(c *crowd) {
		c.send(ask{cost: "large"})
		c.send(ask{tenant: "batch", cost: "large"})
		c.send(ask{tenant: "pay", priority: request.Critical})
		expect(t, "the urgent one's wait", c.served("pay", 0, 9)[0].took, 0)
		expect(t, "the large one", len(c.served("batch", 0, 9)), 1)
	})
}

func TestSmallRequestsStayApartInALargeTurn(t *testing.T) {
	withCrowd(t, "[{name: p, algorithm: leaky_bucket, limit: 20, burst: 80, "+costs+queues+"}]", func(c *crowd) {
		c.send(ask{cost: "large"})
		c.send(ask{cost: "large"})
		for range 10 {
			c.send(ask{tenant: "pay", priority: request.Critical})
		}
		small := c.served("pay", 0, 9)
		expect(t, "served", len(small), 10)
		expectBetween(t, "ms from the first to the last", int((small[9].at - small[0].at).Milliseconds()), 350, 500)
	})
}

func TestInheritorWaitsAtAnotherQueue(t *testing.T) {
	withCrowd(t, "[{name: p, limit: 1, order: fair, "+queues+`}, {name: own, algorithm: fixed_window, limit: 1, window: 2s, when: tenant == "quiet", `+queues+"}]", func(c *crowd) {
		for _, tenant := range []string{"quiet", "flood", "flood", "flood", "flood", "quiet"} {
			c.send(ask{tenant: tenant})
		}
		expect(t, "the quiet tenant's", len(c.served("quiet", 0, 60)), 2)
	})
}

func TestLateRefusalCountsOnceAndPaysNothing(t *testing.T) {
	withCrowd(t, `[{name: day, limit: 100, window: 24h, algorithm: fixed_window}, {name: p, limit: 1, order: fair, `+queues+"}]", func(c *crowd) {
		for range 6 {
			c.send(ask{tenant: "flood"})
		}
		c.send(ask{tenant: "quiet"})
		c.send(ask{tenant: "flood", timeout: "1"})
		expect(t, "served", len(c.served("", 0, 60)), 5)
		expect(t, "left of the other limit", left(t, c.Registry, "day", plain), 95)
		for name, want := range map[string][2]uint64{"p": {5, 3}, "day": {5, 0}} {
			allowed, refused := c.current.Load().byName[name].cell.Counts()
			expect(t, name+": allowed and refused", [2]uint64{allowed, refused}, want)
		}
	})
}

func TestInheritedTurnStillPassesOtherPolicies(t *testing.T) {
	withCrowd(t, `[{name: p, limit: 1, order: fair, `+queues+`}, {name: own, limit: 1, window: 1h, dimensions: [tenant], when: tenant == "quiet"}]`, func(c *crowd) {
		for _, tenant := range []string{"flood", "flood", "flood", "flood", "flood", "quiet", "quiet"} {
			c.send(ask{tenant: tenant})
		}
		expect(t, "the quiet tenant's", len(c.served("quiet", 0, 60)), 1)
		expect(t, "the flood's", len(c.served("flood", 0, 60)), 4)
	})
}

func TestDeadlineIsRefusedAtOnce(t *testing.T) {
	for _, algorithm := range algorithms {
		withCrowd(t, "[{name: p, limit: 10, "+queues+", algorithm: "+algorithm+"}]", func(c *crowd) {
			for range 35 {
				c.send(ask{})
			}
			c.send(ask{tenant: "hurried", timeout: "1"})
			c.all.Wait()
			r := c.results[slices.IndexFunc(c.results, func(r result) bool { return r.tenant == "hurried" })]
			if r.reason != verdict.Limited || r.took > time.Microsecond {
				t.Errorf("%s: got %v after %v, want a refusal at once", algorithm, r.reason, r.took)
			}
		})
	}
}

func TestWindowServesInOrder(t *testing.T) {
	withCrowd(t, "[{name: p, limit: 5, algorithm: sliding_window, "+queues+"}]", func(c *crowd) {
		c.flood(7, 8*time.Second, ask{})
		served := c.served("", 0, 60)
		expect(t, "served", len(served), 56)
		for _, r := range served {
			if slices.ContainsFunc(served, func(o result) bool { return o.sent.After(r.sent) && o.at < r.at }) {
				t.Fatalf("the request that is served at %v was overtaken", r.at)
			}
		}
	})
}

func TestPacedRequestsStayApart(t *testing.T) {
	expectApart := func(served []result, want int, gap time.Duration) {
		t.Helper()
		expect(t, "served", len(served), want)
		for i := 1; i < len(served); i++ {
			if got := served[i].at - served[i-1].at; got < gap*4/5 {
				t.Errorf("request %d follows after %v, want about %v", i, got, gap)
			}
		}
	}
	for _, bucket := range []string{"leaky_bucket, burst: 40", "token_bucket, burst: 1"} {
		withCrowd(t, "[{name: p, limit: 10, "+queues+", algorithm: "+bucket+"}]", func(c *crowd) {
			c.flood(8, 5*time.Second, ask{stall: 2 * time.Second})
			expectApart(c.served("", 0, 60), 40, 100*time.Millisecond)
		})
	}
	const long = "algorithm: leaky_bucket, burst: 100, action: queue, max_wait: 15s"
	withCrowd(t, "[{name: all, limit: 10, "+long+"}, {name: each, limit: 1, dimensions: [tenant], "+long+"}]", func(c *crowd) {
		for i := range 50 {
			c.send(ask{tenant: fmt.Sprint("other", i)})
		}
		for range 4 {
			c.send(ask{tenant: "batch"})
		}
		expectApart(c.served("batch", 0, 60), 4, time.Second)
	})
}

func TestRaisedLimitIsNotExceeded(t *testing.T) {
	const policy = "[{name: p, algorithm: leaky_bucket, burst: 40, " + queues + ", limit: "
	withCrowd(t, policy+"10}]", func(c *crowd) {
		c.flood(50, 2*time.Second, ask{})
		reload(t, c.Registry, sharedRateYAML+policy+"20}]")
		c.flood(50, 6*time.Second, ask{})
		for second := 2; second < 8; second++ {
			expectBetween(t, fmt.Sprint("second ", second), len(c.served("", float64(second), float64(second+1))), 19, 21)
		}
	})
}

// ended returns the requests that have ended for that reason.
func (c *crowd) ended(reason verdict.Reason) []result {
	c.all.Wait()
	return slices.DeleteFunc(slices.Clone(c.results), func(r result) bool { return r.reason != reason })
}

func TestSlowCallsRefuseNoQuickOneWithADeadline(t *testing.T) {
	for _, order := range []string{"arrival", "fair"} {
		withCrowd(t, "[{name: p, algorithm: leaky_bucket, limit: 10, burst: 40, "+queues+", order: "+order+"}]", func(c *crowd) {
			slow := ask{work: 1500 * time.Millisecond}
			for range 3 {
				c.send(slow)
			}
			for range 10 {
				c.flood(10, 1900*time.Millisecond, slow)
				c.flood(10, 100*time.Millisecond, ask{tenant: "quick", timeout: "1"})
			}
			expect(t, order, len(c.served("quick", 0, 60)), 10)
		})
	}
}

func TestFloodWithDeadlinesGetsMostOfTheRate(t *testing.T) {
	for _, algorithm := range algorithms {
		for _, order := range []string{"arrival", "fair"} {
			for _, a := range []ask{
				{timeout: "2", work: 400 * time.Millisecond}, {timeout: "1", work: 500 * time.Millisecond},
				{timeout: "3", work: 1500 * time.Millisecond}, {timeout: "5", work: 2 * time.Second}, {timeout: "0.5", work: 200 * time.Millisecond},
			} {
				withCrowd(t, "[{name: p, limit: 10, "+queues+", order: "+order+", algorithm: "+algorithm+"}]", func(c *crowd) {
					c.flood(20, 40*time.Second, a)
					least := 210
					if algorithm == "fixed_window" && a.timeout == "0.5" {
						least = 180 // The window has units for all 10 waiters, and 4 of them are too old.
					}
					what := fmt.Sprintf("%s, %s, %v of work in %s s", algorithm, order, a.work, a.timeout)
					expectBetween(t, what, len(c.served("", 10, 40)), least, 310)
				})
			}
		}
	}
}

func TestSpacingLastsUpToThePoolsWait(t *testing.T) {
	for poolWait, want := range map[time.Duration]int{20 * time.Second: 24, 2 * time.Second: 15, 0: 10} {
		withCrowd(t, "[{name: p, limit: 5, action: queue, max_wait: 1s}]", func(c *crowd) {
			c.flood(4, 6*time.Second, ask{stall: 6 * time.Second, poolWait: poolWait})
			expect(t, fmt.Sprint("served with a wait of ", poolWait), len(c.served("", 0, 60)), want)
			expect(t, fmt.Sprint("503 with a wait of ", poolWait), len(c.ended(verdict.QueueTimeout)), 24-want)
			_, refused := c.current.Load().byName["p"].cell.Counts()
			expect(t, "refusals by the policy", refused, 0)
		})
	}
}

// The pause leaves a backlog of 8 s, which traffic at the full rate never shortens. Its clients leave after 3 s.
func TestSpacingReusesTheSlotsOfClientsThatLeft(t *testing.T) {
	withCrowd(t, "[{name: p, algorithm: leaky_bucket, limit: 20, burst: 20, action: queue, max_wait: 1s}]", func(c *crowd) {
		c.flood(20, 8*time.Second, ask{stall: 8 * time.Second, poolWait: 10 * time.Second})
		c.flood(20, 32*time.Second, ask{patience: 3 * time.Second, poolWait: 10 * time.Second})
		expectBetween(t, "served long after the pause", len(c.served("", 25, 40)), 290, 301)
		for second := 8.0; second < 40; second++ {
			expectBetween(t, fmt.Sprint("sent in second ", second), len(c.served("", second, second+1)), 0, 21)
		}
	})
}

func TestShutdownRefusesLateWaitersAtOnce(t *testing.T) {
	for _, algorithm := range []string{"leaky_bucket, burst: 40", "token_bucket", "sliding_window", "fixed_window"} {
		for _, order := range []string{"arrival", "fair"} {
			withCrowd(t, "[{name: p, limit: 2, action: queue, max_wait: 30s, order: "+order+", algorithm: "+algorithm+"}]", func(c *crowd) {
				what := algorithm + ", " + order
				for range 20 {
					c.send(ask{})
				}
				c.ShutDownWithin(4200 * time.Millisecond)
				c.send(ask{})
				served, refused := c.served("", 0, 3.2), c.ended(verdict.QueueTimeout)
				expectBetween(t, what+": served", len(served), 6, 10)
				expect(t, what+": served or 503", len(served)+len(refused), 21)

				// A window's estimate can be one window too high.
				late := slices.DeleteFunc(refused, func(r result) bool { return r.took <= goneEvery })
				expectBetween(t, what+": late refusals", len(late), 0, 2*strings.Count(algorithm, "window"))
			})
		}
	}
}

func TestShutdownKeepsTheUrgentWaiter(t *testing.T) {
	withCrowd(t, "[{name: p, limit: 1, action: queue, max_wait: 30s, order: fair}]", func(c *crowd) {
		for range 20 {
			c.send(ask{})
		}
		c.send(ask{tenant: "pay", priority: request.Critical})
		c.ShutDownWithin(2500 * time.Millisecond)
		expect(t, "the urgent request", len(c.served("pay", 0, 2)), 1)
	})
}

func TestShutdownRefundsLateTurns(t *testing.T) {
	withCrowd(t, "[{name: p, limit: 1, action: queue, max_wait: 30s}]", func(c *crowd) {
		c.ShutDownWithin(time.Second)
		for range 10 {
			c.send(ask{})
		}
		time.Sleep(time.Second)
		expect(t, "503", len(c.ended(verdict.QueueTimeout)), 9)
		expect(t, "units left", left(t, c.Registry, "p", plain), 1)
	})
}

func TestShutdownEndsOtherWaits(t *testing.T) {
	withCrowd(t, "[{name: p, algorithm: concurrency, limit: 1, action: queue, max_wait: 30s}]", func(c *crowd) {
		for range 5 {
			c.send(ask{work: 2 * time.Second})
		}
		c.ShutDownWithin(4 * time.Second)
		expect(t, "served with a permit", len(c.served("", 0, 3)), 2)
		for _, r := range c.ended(verdict.QueueTimeout) {
			expectBetween(t, "ms until the 503", int(r.at.Milliseconds()), 2900, 3100)
		}
		expect(t, "503 without a permit", len(c.ended(verdict.QueueTimeout)), 3)
	})
	withCrowd(t, "[{name: p, algorithm: leaky_bucket, limit: 1, burst: 5, "+queues+"}]", func(c *crowd) {
		c.flood(1, 10*time.Second, ask{stall: 10 * time.Second, poolWait: time.Minute})
		time.Sleep(time.Second / 2)
		c.ShutDownWithin(3 * time.Second)
		expect(t, "served after spacing", len(c.served("", 0, 60)), 3)
		prompt := slices.DeleteFunc(c.ended(verdict.QueueTimeout), func(r result) bool { return r.at > 10700*time.Millisecond })
		expect(t, "prompt 503 during spacing", len(prompt), 7)
	})
}

func TestShutdownLeavesARefusalOverTheLimit(t *testing.T) {
	withCrowd(t, "[{name: p, algorithm: sliding_window, limit: 1, window: 1h, "+queues+"}]", func(c *crowd) {
		c.ShutDownWithin(time.Second)
		c.send(ask{})
		c.send(ask{})
		expect(t, "429", len(c.ended(verdict.Limited)), 1)
	})
}

// Each call costs 200 units, and x-cost has its estimate.
const estimated = `limit: 2000, cost: 'int(request.headers["x-cost"])', settle: "200", action: queue, max_wait: 10s, order: fair`

// keepBusy runs clients that each send their next request when they have a response.
func (c *crowd) keepBusy(clients int, length time.Duration, a ask) {
	for range clients {
		c.all.Go(func() {
			for time.Since(c.began) < length {
				a := a
				a.sent = time.Now()
				if c.run(a) != verdict.Pass {
					time.Sleep(time.Second)
				}
			}
		})
	}
}

func TestFairQueueSharesSettledCosts(t *testing.T) {
	const length = 50 * time.Second
	for _, algorithm := range []string{"token_bucket, burst: 6000", "leaky_bucket, burst: 20000", "sliding_window", "fixed_window"} {
		for _, test := range []struct {
			gold, free string // estimates
			work       time.Duration
			isFlood    bool
		}{
			{"256", "1000", 200 * time.Millisecond, false}, {"256", "1000", 2 * time.Second, true},
			{"200", "10", 2 * time.Second, false}, {"1000", "20", 200 * time.Millisecond, true},
		} {
			withCrowd(t, "[{name: p, "+estimated+", algorithm: "+algorithm+"}]", func(c *crowd) {
				gold, free := ask{tenant: "gold", cost: test.gold, work: test.work}, ask{tenant: "free", cost: test.free, work: test.work}
				if test.isFlood {
					c.flood(12, length, gold, free)
				} else {
					c.keepBusy(25, length, gold)
					c.keepBusy(25, length, free)
				}
				golds, all := len(c.served("gold", 20, length.Seconds())), len(c.served("", 20, length.Seconds()))
				expectBetween(t, fmt.Sprint(algorithm, test, ": gold's percentage"), 100*golds/all, 70, 80)
			})
		}
	}
}

func TestQuietTenantStaysPromptBesideWrongEstimates(t *testing.T) {
	for _, estimate := range []string{"2000", "20"} {
		withCrowd(t, "[{name: p, burst: 6000, "+estimated+"}]", func(c *crowd) {
			c.keepBusy(30, 40*time.Second, ask{tenant: "flood", cost: estimate, work: time.Second})
			time.Sleep(15 * time.Second)
			c.flood(1, 20*time.Second, ask{tenant: "quiet", cost: "200"})
			prompt := slices.DeleteFunc(c.served("quiet", 0, 60), func(r result) bool { return r.took > 1500*time.Millisecond })
			expectBetween(t, "prompt beside estimates of "+estimate, len(prompt), 18, 20)
		})
	}
}

func TestHighEstimatesRefuseNoDeadline(t *testing.T) {
	withCrowd(t, `[{name: p, limit: 1000, burst: 2000, cost: "1000", settle: "100", action: queue, max_wait: 30s}]`, func(c *crowd) {
		c.keepBusy(10, 40*time.Second, ask{work: 100 * time.Millisecond})
		time.Sleep(15 * time.Second)
		c.flood(1, 20*time.Second, ask{tenant: "hurried", timeout: "3"})
		expect(t, "served", len(c.served("hurried", 0, 60)), 20)
	})
}
