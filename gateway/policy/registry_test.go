package policy

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"time"

	"weir/config"
	"weir/gateway/quota"
	"weir/gateway/request"
	"weir/internal/mono"
	"weir/limiter"
	"weir/store"
)

type fakePool float64

func (p *fakePool) Pressure(mono.Time) float64 { return float64(*p) }

func TestAdaptiveFollowsDemandAndPressure(t *testing.T) {
	const yaml = oneRoute + "policies: [{name: p, algorithm: adaptive, limit: 100, burst: 10}]"
	g, pool, at := newRegistry(t, yaml), new(fakePool), mono.Time(0)
	f := func(what string, intervals, requests int, load, least, most float64) {
		t.Helper()
		s := g.current.Load()
		s.ForRoute("all", pool)
		for range intervals {
			spend(g, requests, nil)
			at = at.Add(adaptEvery)
			g.Tick(at, load)
		}
		factor, v := s.Summary().Policies[0].Factor, s.policies[0].table[0]
		if factor < least || factor > most || v.limiter.Spec().Rate != v.spec.Rate.Scaled(factor) {
			t.Errorf("%s: factor %v, %+v", what, factor, v.limiter.Spec())
		}
	}
	f("high demand", 41, 200, 0, 1.9, limiter.MaxFactor)
	reload(t, g, strings.Replace(yaml, "100", "50", 1))
	f("after a reload", 0, 0, 0, 1.9, limiter.MaxFactor)
	*pool = 1
	f("full pool", 60, 0, 0, 0, 1.1*limiter.MinFactor)
	*pool = 0
	f("calm", 60, 0, 0, 0.95, 1.05)
	f("overloaded gateway", 60, 0, 2, 0, 1.1*limiter.MinFactor)
}

// memoryStore keeps the one record of one quota.
type memoryStore struct {
	quota.Store
	saved []store.Change
}

func (s *memoryStore) Load(_ string, each func(store.Record)) error {
	for _, c := range s.saved {
		each(c.Record)
	}
	return nil
}
func (s *memoryStore) Save(batch []store.Change) error { s.saved = batch; return nil }
func (s *memoryStore) Skipped() int64                  { return 0 }
func (s *memoryStore) Close() error                    { return nil }

const withQuota = oneRoute + "policies: [{name: q, algorithm: quota, limit: 1000, window: month, cost: 1, settle: response.status}]"

func keeping(t *testing.T, s *memoryStore) *Registry {
	g := newRegistry(t, oneRoute)
	mustDo(t, g.Quotas.Open(t.Context(), func() (quota.Store, error) { return s, nil }))
	t.Cleanup(func() { mustDo(t, g.Quotas.Close(context.Background())) })
	reload(t, g, withQuota)
	return g
}

// collect gives the keeper the chance to release unused quotas.
func collect() {
	runtime.GC()
	time.Sleep(250 * time.Millisecond)
}

// What a request in flight settles or refunds counts, however its quota comes and goes meanwhile, and after a restart too.
func TestQuotaSettlesWhenAway(t *testing.T) {
	for _, script := range []string{"remove end", "remove collect end release", "remove add spend end", "remove add spend remove end"} {
		for refund, want := range map[bool]int64{false: 797, true: 997} {
			s := new(memoryStore)
			g := keeping(t, s)
			spend(g, 3, nil)
			b, _ := plain.charge(g)
			for _, step := range strings.Fields(script + " add") {
				switch step {
				case "remove":
					reload(t, g, oneRoute)
				case "add":
					reload(t, g, withQuota)
				case "collect":
					collect()
				case "spend":
					spend(g, 1, nil)
					want--
				case "end":
					if refund {
						b.Refund(mono.Now())
					}
					b.Begin(200, nil)
					b.End(0)
					b.Reset()
				case "release":
					for i := 0; i < 40 && g.budget.Used() > 0; i++ {
						collect()
					}
					expect(t, "bytes in use", g.budget.Used(), 0)
				}
			}
			expect(t, script, left(t, g, "q", plain), want)
			mustDo(t, g.Quotas.Close(t.Context()))
			expect(t, script+" restart", left(t, keeping(t, s), "q", plain), want)
		}
	}
}

// A limiter that a reload is about to bring back is not released meanwhile.
func TestQuotaWaitsForItsReturn(t *testing.T) {
	g := keeping(t, new(memoryStore))
	b, _ := plain.charge(g)
	reload(t, g, oneRoute)
	s, err := compile(t, g, withQuota)
	mustDo(t, err)
	_, err = g.LoadQuotas(t.Context(), s)
	mustDo(t, err)
	b.Reset()
	collect()
	g.Install(s)()
	expect(t, "left", left(t, g, "q", plain), 999)
}

func TestQuotaWithoutStoreIsReleasedAtOnce(t *testing.T) {
	g := newRegistry(t, withQuota)
	spend(g, 1, nil)
	reload(t, g, oneRoute)
	expect(t, "bytes in use", g.budget.Used(), 0)
}

func TestUnchangedPoliciesAreReused(t *testing.T) {
	g := newRegistry(t, oneRoute+`policies: [{name: file, limit: 5, when: "request.headers['x-plan'] == 'free'"}]`)
	old := g.current.Load()
	c, err := old.conf.With([]config.Extra{{Name: "child", Text: []byte("{parent: file, limit: 40%}")}})
	mustDo(t, err)
	rules, err := request.NewRules(c, old.rules.Hasher, old.rules.Errors)
	mustDo(t, err)
	s, err := g.Compile(c, rules)
	mustDo(t, err)
	g.Install(s)()
	uses := (&call{method: "GET", path: "/", fields: map[string]string{"x-plan": "free"}}).plan(g)
	if len(uses) != 2 || uses[0].v.Limit != 2 || uses[1].p != old.byName["file"] || len(s.variants) != 2 {
		t.Errorf("uses: %+v", uses)
	}
}
