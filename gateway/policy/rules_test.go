package policy

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/base/need"
	"weir/limiter"
	"weir/limiter/escrow"
	"weir/limiter/penalty"
)

const byUser = oneRoute + "dimensions: [{name: user, from: 'header:x-user'}]\n"

func as(user string) *call {
	return &call{method: "POST", path: "/", fields: map[string]string{"x-user": user}}
}

// respond serves a request with a status, and returns its verdict.
func (c *call) respond(g *Registry, status int) verdict.Verdict {
	b, v := c.charge(g)
	if !v.Refuses() {
		b.Begin(status, nil)
		b.End(0)
	}
	b.Settle(mono.Now())
	if store := g.current.Load().store; store != nil {
		store.Flush(g.life)
	}
	return v
}

// play sends requests such as ann:401, and returns + for each that passes and - for each that is refused.
func play(g *Registry, requests string) (outcomes string) {
	for r := range strings.FieldsSeq(requests) {
		user, status := r, 200
		if name, code, ok := strings.Cut(r, ":"); ok {
			user = name
			fmt.Sscan(code, &status) // A typo leaves 200, and fails the test.
		}
		outcomes += map[bool]string{false: "+", true: "-"}[as(user).respond(g, status).Refuses()]
	}
	return outcomes
}

// inEachScope runs a test with one policy, in memory and in Redis.
func inEachScope(t *testing.T, keys string, test func(t *testing.T, g *Registry)) {
	for _, scope := range []string{"local", "strict"} {
		t.Run(scope+" "+keys, func(t *testing.T) {
			yaml := byUser + "policies: [{name: p, scope: " + scope + ", " + keys + "}]\n"
			if scope == "strict" {
				yaml += startRedis(t)
			}
			g := newRegistry(t, yaml)
			if store := g.current.Load().store; store != nil {
				mustDo(t, store.Wait(t.Context()))
			}
			test(t, g)
		})
	}
}

func activePenalties(g *Registry) (keys string) {
	for _, r := range g.Penalties.Select(func(r *penalty.Record) bool { return r.IsActive(penaltyTime(mono.Now())) }) {
		if p, ok := g.PenaltyOf(&r); ok {
			keys += p.Key
		}
	}
	return keys
}

func TestPenaltyRefusesUntilItIsLifted(t *testing.T) {
	for _, algorithm := range []string{"token_bucket", "sliding_window"} {
		inEachScope(t, "dimensions: [user], limit: 2, window: 1h, penalty: 10h, algorithm: "+algorithm, func(t *testing.T, g *Registry) {
			s := g.current.Load()
			expect(t, "requests", play(g, "ann ann"), "++")
			for range 2 {
				v := as("ann").respond(g, 200)
				expect(t, "retry", v.Retry.Round(time.Hour), 10*time.Hour)
				expect(t, "reason", v.Limit.Allows, "2 per 1h, and this client is under a penalty for exceeding that")
			}
			expect(t, "another key", play(g, "bob"), "+")
			expect(t, "penalties", activePenalties(g), "ann")
			expect(t, "explain", s.Explain(as("ann").request(g)).Policies[0].Penalized, true)
			look := s.Check(CheckQuestion{Metadata: map[string]string{"user": "ann"}}, toAll)
			expect(t, "a look", look.Decision.Retry.Round(time.Hour), 10*time.Hour)

			_, err := Reset{Key: "bob", OnlyPenalized: true}.Apply(s, nil)
			expect(t, "a lift without a penalty", errors.Is(err, ErrUnknown), true)
			done, err := Reset{Key: "ann", OnlyPenalized: true}.Apply(s, nil)
			mustDo(t, err)
			expect(t, "lifted", done.Lifted, 1)
			expect(t, "after the lift", play(g, "ann ann ann"), "++-")
		})
	}
}

func TestRetryAfterAPenaltyWaitsForTheLimit(t *testing.T) {
	g := newRegistry(t, byUser+"policies: [{name: p, dimensions: [user], limit: 1, window: 10h, penalty: 1h}]")
	play(g, "ann ann")
	expect(t, "retry", as("ann").respond(g, 200).Retry.Round(time.Hour), 10*time.Hour)
}

func TestPenalizedRequestsCostNothing(t *testing.T) {
	g := newRegistry(t, byUser+`policies:
  - {name: all, limit: 10, window: 10h}
  - {name: p, dimensions: [user], algorithm: concurrency, limit: 1, penalty: 1h}`)
	running, _ := as("ann").charge(g)
	expect(t, "beside a running request", play(g, "ann"), "-")
	running.Settle(mono.Now())
	expect(t, "with a free permit", play(g, "ann ann"), "--")
	expect(t, "left for all", left(t, g, "all", plain), 9)
}

func TestReservedUnitsCauseNoPenalty(t *testing.T) {
	inEachScope(t, "dimensions: [user], limit: 1, window: 1h, penalty: 1h, settle: 'response.status == 401 ? 1 : 0'", func(t *testing.T, g *Registry) {
		running, _ := as("ann").charge(g)
		expect(t, "retry", as("ann").respond(g, 200).Retry, limiter.Soon)
		running.Begin(200, nil)
		running.End(0)
		running.Settle(mono.Now())
		if store := g.current.Load().store; store != nil {
			store.Flush(t.Context())
		}
		expect(t, "requests", play(g, "ann ann:401 ann"), "++-")
		expect(t, "penalties", activePenalties(g), "ann")
	})
}

func TestShadowPenaltiesRefuseNothing(t *testing.T) {
	yaml := byUser + "policies: [{name: p, dimensions: [user], window: 1h, penalty: 1h, %s}]"
	g := newRegistry(t, fmt.Sprintf(yaml, "limit: 1, mode: shadow"))
	expect(t, "in shadow mode", play(g, "ann ann"), "++")
	expect(t, "penalties", activePenalties(g), "ann")
	reload(t, g, fmt.Sprintf(yaml, "limit: 100, mode: shadow"))
	play(g, "ann")
	_, refused := g.current.Load().byName["p"].cell.Counts()
	expect(t, "counted as refused", refused, 2)
	reload(t, g, fmt.Sprintf(yaml, "limit: 100"))
	expect(t, "enforced", play(g, "ann"), "+")
}

func TestPenaltyThroughEdits(t *testing.T) {
	policy := func(keys string) string { return byUser + "policies: [{dimensions: [user], window: 1h, " + keys + "}]" }
	g := newRegistry(t, policy("name: p, limit: 1, penalty: 1h"))
	play(g, "ann ann")
	for _, step := range []struct{ keys, want string }{
		{"name: p, limit: 100, penalty: 1h", "-"},
		{"name: q, former_names: [p], limit: 100, penalty: 1h", "-"},
		{"name: p, limit: 100, penalty: 1h, overrides: [{when: 'user == \"ann\"', limit: unlimited}]", "+"},
		{"name: p, limit: 100", "+"},
	} {
		reload(t, g, policy(step.keys))
		expect(t, step.keys, play(g, "ann"), step.want)
	}
	reload(t, g, strings.Replace(policy("name: p, limit: 1, penalty: 1h"), "x-user'", "x-user', secret: true", 1))
	expect(t, "a key that has become secret is shown", strings.Contains(activePenalties(g), "ann"), false)
	done, err := Reset{Key: activePenalties(g), OnlyPenalized: true}.Apply(g.current.Load(), nil)
	mustDo(t, err)
	expect(t, "lifted by its hash", done.Lifted, 1)
}

func TestPenaltyOutlastsSharingItsPolicy(t *testing.T) {
	policy := func(scope string) string {
		return byUser + "policies: [{name: p, dimensions: [user], limit: 1, window: 1h, penalty: 1h, scope: " + scope + "}]"
	}
	g := newRegistry(t, policy("local"))
	expect(t, "while it is local", play(g, "ann ann"), "+-")
	reload(t, g, policy("cluster"))
	expect(t, "once it is shared", play(g, "ann bob"), "-+")
	expect(t, "penalties", activePenalties(g), "ann")

	feed := g.Penalties.Follow("cluster")
	defer feed.Close()
	expect(t, "records for the other gateways", len(feed.Next(10, penaltyTime(mono.Now())).Records), 1)
}

func TestLiftKeepsTheUsageOfAQuota(t *testing.T) {
	g := newRegistry(t, byUser+"policies: [{name: p, dimensions: [user], algorithm: quota, limit: 1, window: year, penalty: 1h}]")
	play(g, "ann ann")
	_, err := Reset{Key: "ann", OnlyPenalized: true}.Apply(g.current.Load(), nil)
	mustDo(t, err)
	expect(t, "penalties", activePenalties(g), "")
	expect(t, "left", left(t, g, "p", as("ann")), 0)
}

func TestResetWhen(t *testing.T) {
	for _, keys := range []string{
		"algorithm: token_bucket, window: 1h",
		"algorithm: sliding_window, window: 1h, settle: 'response.status == 401 ? 1 : 0'",
		"algorithm: sliding_window, window: 59s, settle: 'response.status == 401 ? 1 : 2'",
		"algorithm: quota, window: year",
	} {
		inEachScope(t, "dimensions: [user], limit: 3, reset_when: 'response.status != 401', "+keys, func(t *testing.T, g *Registry) {
			expect(t, "requests", play(g, "bob:401 ann:401 ann:401 ann:302 ann:401 ann:401 ann:401 ann"), "+++++++-")
			expect(t, "another key", left(t, g, "p", as("bob")), 2)

			b, _ := as("bob").charge(g)
			b.Failed(504, nil, 0)
			b.Settle(mono.Now())
			expect(t, "the gateway's own reply has reset the key", left(t, g, "p", as("bob")) == 3, false)
		})
	}
}

func TestDistinct(t *testing.T) {
	for _, window := range []string{"window: 1h", "window: 59s", "algorithm: quota, window: year"} {
		inEachScope(t, "dimensions: [ip], distinct: user, limit: 2, "+window, func(t *testing.T, g *Registry) {
			expect(t, "requests", play(g, "ann ann ann bob cy ann bob cy dee"), "++++-++--")
			expect(t, "a request without a value", plain.serve(g), true)
			s := g.current.Load()
			counted, other := s.Explain(as("ann").request(g)), s.Explain(as("cy").request(g))
			expect(t, "explain of a counted value", counted.Policies[0].Counted && !counted.Verdict.Refuses(), true)
			expect(t, "explain of a new value", strings.HasPrefix(other.Verdict.Detail, "policy p allows 2 different values of user per"), true)
			for user, want := range map[string]bool{"ann": true, "cy": false} {
				a := s.Check(CheckQuestion{Tokens: 5, Metadata: map[string]string{"ip": "192.0.2.1", "user": user}}, toAll)
				expect(t, "a check of "+user, a.Allowed, want)
			}
		})
	}
}

func TestDistinctCountsOnlyWhatSettles(t *testing.T) {
	for _, cost := range []string{"0", "1"} {
		keys := "dimensions: [ip], distinct: user, limit: 2, window: 1h, settle: 'response.status == 404 ? 7 : 0', cost: " + cost
		inEachScope(t, keys, func(t *testing.T, g *Registry) {
			expect(t, "requests", play(g, "a b c d:404 d:404 d e f:404 d:404 f g"), "++++++++++-")
		})
	}
}

func TestDistinctValueIsPaidForOnceMarked(t *testing.T) {
	inEachScope(t, "dimensions: [ip], distinct: user, limit: 2, window: 1h", func(t *testing.T, g *Registry) {
		b, _ := as("ann").charge(g)
		b.Refund(mono.Now())
		expect(t, "requests", play(g, "ann bob cy"), "++-")
	})
}

func TestContestedValueWaitsAsLongAsForRedis(t *testing.T) {
	inEachScope(t, "dimensions: [ip], distinct: user, limit: 1, window: 1h", func(t *testing.T, g *Registry) {
		play(g, "ann")
		b, _ := as("bob").charge(g)
		b.decisions()[0].Retry = limiter.Soon
		b.set.redis.Timeout = time.Hour
		isStrict := b.set.store != nil
		for waited, want := range map[time.Duration]bool{90 * time.Minute: isStrict, 3 * time.Hour: false} {
			b.deadline = 0
			expect(t, "another attempt after "+waited.String(), b.awaitMarks(0, mono.Now().Add(-waited)), want)
		}
	})
}

func TestRefusedRequestCountsNoValue(t *testing.T) {
	g := newRegistry(t, byUser+`policies:
  - {name: p, dimensions: [ip], distinct: user, limit: 2, window: 1h}
  - {name: closed, when: 'user == "ann"', limit: 1, window: 1h, cost: 2}`)
	expect(t, "requests", play(g, "ann bob cy dee"), "-++-")
}

func TestDistinctInParallel(t *testing.T) {
	g := newRegistry(t, byUser+"cluster: {enabled: false, max_wait: 10s}\npolicies: [{name: p, dimensions: [ip], distinct: user, limit: 5, window: 1h}]")
	var passed [20]atomic.Int64
	var sending sync.WaitGroup
	for i := range 10 * len(passed) {
		sending.Go(func() {
			if as(fmt.Sprint(i % len(passed))).serve(g) {
				passed[i%len(passed)].Add(1)
			}
		})
	}
	sending.Wait()
	byPasses := map[int64]int{}
	for i := range passed {
		byPasses[passed[i].Load()]++
	}
	expect(t, "values by their passed requests", fmt.Sprint(byPasses), "map[0:15 10:5]")
}

// An attacker makes up a million names. The limit by name fills the memory, and every second name exceeds it.
func TestMadeUpNamesStayWithinMemoryAndLiftNoPenalty(t *testing.T) {
	names := need.Size(100_000, 1_000_000)
	g := newRegistry(t, byUser+`node: {limiter_memory: 16MiB}
policies:
  - {name: p, dimensions: [user], limit: 1, window: 1h, penalty: 1h}
  - {name: values, dimensions: [ip], distinct: user, limit: 1000000, window: 1h, mode: shadow}`)
	play(g, "ann ann")
	var b Bill
	s := g.current.Load()
	r := as("").request(g)
	for i := range names {
		r.SetDimension(s.rules.Index("user"), fmt.Sprint("name", i))
		for range 1 + i%2 {
			b.Charge(s.ForRoute("all"), r, plain)
			b.Settle(mono.Now())
			b.Reset()
		}
	}
	if used, most := s.Memory(); used > most || most > 16<<20 || g.Penalties.Stats().Dropped == 0 {
		t.Errorf("%d of %d bytes are in use, and the penalties have %+v", used, most, g.Penalties.Stats())
	}
	expect(t, "the penalty", s.Explain(as("ann").request(g)).Policies[0].Penalized, true)
}

func TestDistinctLimitSparesOtherPoliciesTheKeys(t *testing.T) {
	g := newRegistry(t, byUser+`policies:
  - {name: p, dimensions: [user], algorithm: sliding_window, limit: 5, window: 1h}
  - {name: values, dimensions: [ip], distinct: user, limit: 3, window: 1h}`)
	for i := range 100 {
		as(fmt.Sprint(i)).serve(g)
	}
	expect(t, "keys", g.current.Load().Stats()[0].Keys, 3)
}

func TestFullMemoryPenalizesNoBystanderAndFreesNoValue(t *testing.T) {
	g := newRegistry(t, byUser+`policies:
  - {name: p, dimensions: [user], algorithm: sliding_window, limit: 1, window: 1h, penalty: 1h, mode: shadow}
  - {name: values, dimensions: [ip], distinct: user, limit: 300, window: 1h}`)
	play(g, "ann")
	g.budget.Set(g.budget.Used())
	passed := 0
	for i := range 1000 {
		if as(fmt.Sprint(i)).serve(g) {
			passed++
		}
	}
	expect(t, "passed", passed, 299)
	expect(t, "penalties", activePenalties(g), "")
}

func TestReservedUnitsOfAFastBucketCauseNoPenalty(t *testing.T) {
	g := newRegistry(t, byUser+"policies: [{name: p, dimensions: [user], limit: 2, burst: 1, window: 1900ms, penalty: 1h, settle: '0'}]")
	as("ann").charge(g)
	as("ann").charge(g)
	expect(t, "penalties", activePenalties(g), "")
}

func TestRequestsThatWaitedForAPauseCauseNoPenalty(t *testing.T) {
	g := newRegistry(t, byUser+"policies: [{name: p, dimensions: [user], limit: 1, window: 1h, penalty: 1h}]")
	play(g, "ann")
	r := as("ann").request(g)
	r.Resumed = mono.Now()
	expect(t, "refused", new(Bill).Charge(g.current.Load().ForRoute("all"), r, plain).Refuses(), true)
	expect(t, "penalties", activePenalties(g), "")
}

func TestLongestPenaltyIsShown(t *testing.T) {
	g := newRegistry(t, byUser+`policies:
  - {name: short, dimensions: [ip], limit: 2, window: 1m, penalty: 1h}
  - {name: long, dimensions: [user], limit: 1, window: 1m, penalty: 5h}`)
	expect(t, "requests", play(g, "ann ann bob cy"), "+-+-")
	expect(t, "retry", as("ann").respond(g, 200).Retry.Round(time.Hour), 5*time.Hour)
}

func TestDistinctValuesOfABatchFitTogether(t *testing.T) {
	inEachScope(t, "dimensions: [ip], distinct: user, limit: 3, window: 1h", func(t *testing.T, g *Registry) {
		batch := func(users string) time.Duration {
			r := plain.request(g)
			r.Body = new(request.Body)
			for user := range strings.FieldsSeq(users) {
				r.Body.Calls = append(r.Body.Calls, as(user).request(g))
			}
			var b Bill
			defer b.Settle(mono.Now())
			return b.Charge(g.current.Load().ForRoute("all"), r, plain).Retry
		}
		expect(t, "more than the limit", batch("a b c d"), limiter.Never)
		expect(t, "repeated values", batch("a a a a b b"), 0)
		play(g, "a") // This waits for the corrections.
		expect(t, "more than is left", batch("a c d").Round(time.Hour), time.Hour)
		expect(t, "what is left", batch("a b c"), 0)
	})
}

func TestRulesInEnvoysService(t *testing.T) {
	g := newRegistry(t, byUser+`policies:
  - {name: values, dimensions: [ip], distinct: user, limit: 1, window: 1h}
  - {name: bans, dimensions: [user], limit: 1, window: 1m, penalty: 1h}`)
	hit := func(user string, ask Ask) Result {
		h := &Hit{Request: *as(user).request(g), Ask: ask}
		new(Bill).ChargeHits(g.current.Load(), []*Hit{h}, false, 0)
		return h.Result
	}
	for _, user := range []string{"ann", "bob", "ann", "bob"} {
		expect(t, user, hit(user, Ask{Policy: "values", Hits: 1, Overdraw: true}).Over, user == "bob")
	}
	hit("ann", Ask{Policy: "values", Hits: 1, Credit: true})
	u := as("ann").plan(g)[0]
	count := u.v.limiter.Period(mono.Now())
	count.Key = escrow.Key(u.key)
	expect(t, "counted", u.v.counter.Peek(&count).Used, 1)

	hit("ann", Ask{Policy: "bans", Hits: 1})
	for _, hits := range []uint64{1, 0, 1} {
		got := hit("ann", Ask{Policy: "bans", Hits: hits})
		expect(t, "under a penalty", got.Over && got.ResetIn > 3000, true)
	}
}

func TestLimitThatChargesAfterwardsIsShownOnlyWhenItRunsOut(t *testing.T) {
	g := newRegistry(t, byUser+`policies:
  - {name: errors, limit: 2, window: 1h, cost: 0, settle: 'response.status == 404 ? 1 : 0'}
  - {name: requests, limit: 100, window: 1h}`)
	shown := func() string {
		b, _ := plain.charge(g)
		defer b.Settle(mono.Now())
		return b.uses[b.tightest(b.decisions())].p.Name
	}
	expect(t, "with units left", shown(), "requests")
	play(g, "ann:404 ann:404")
	expect(t, "without units", shown(), "errors")
}

// holdProbes returns a bill that holds two probes, as requests do while they wait for a peer or the store.
func holdProbes(t *testing.T, g *Registry) *Bill {
	first, _ := as("ann").charge(g)
	probe := first.uses[0]
	first.Settle(mono.Now())
	play(g, "ann:200") // This waits for the store.

	waiting := new(Bill)
	waiting.set = first.set
	waiting.uses = []use{probe, probe}
	waiting.correctable = true
	waiting.planAgain()
	expect(t, "the step that refuses the probes", waiting.takeSteps(mono.Now()), -1)
	return waiting
}

const twoMisses = "limit: 2, cost: 0, settle: 'response.status == 404 ? 1 : 0', "

func TestProbesDoNotKeepEachOtherOut(t *testing.T) {
	for _, rule := range []string{
		"algorithm: sliding_window, window: 1h",
		"algorithm: quota, window: year",
		"distinct: user, window: 1h",
	} {
		inEachScope(t, twoMisses+rule, func(t *testing.T, g *Registry) {
			waiting := holdProbes(t, g)
			expect(t, "beside the probes", play(g, "bob:200 cat:404"), "++")

			waiting.returnProbes(mono.Now())
			expect(t, "after them", play(g, "bob:200 dan:404 eve:200"), "++-")
		})
	}
}

func TestProbeDoesNotSkipAQueue(t *testing.T) {
	g := newRegistry(t, byUser+"policies: [{name: p, "+twoMisses+"window: 1h, action: queue, max_wait: 1s}]")
	holdProbes(t, g)
	expect(t, "beside the probes", play(g, "bob:200"), "-")
}

// The second bucket's next unit is due in under a second, which must not hide that only probes are in the way.
func TestProbesDoNotKeepEachOtherOutOfABucket(t *testing.T) {
	for _, window := range []time.Duration{time.Hour, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			g := newRegistry(t, byUser+"policies: [{name: p, "+twoMisses+"window: "+window.String()+"}]")
			waiting := holdProbes(t, g)
			expect(t, "beside the probes", play(g, "bob:200 cat:404"), "++")

			waiting.returnProbes(mono.Now())
			expect(t, "after them", play(g, "bob:200 dan:404 eve:200"), "++-")
		})
	}
}
