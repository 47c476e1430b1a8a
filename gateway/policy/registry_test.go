package policy

import (
	"strings"
	"testing"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/limiter"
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

func TestUnchangedQuotaIsReusedAndKeepsCounting(t *testing.T) {
	g := newRegistry(t, oneRoute+`policies: [{name: file, algorithm: quota, window: month, limit: 5}]`)
	spend(g, 2, nil)
	old := g.current.Load()
	c, err := old.conf.With([]config.Extra{{Name: "other", Text: []byte("{limit: 100}")}})
	mustDo(t, err)
	rules, err := request.NewRules(c, old.rules.Hasher, old.rules.Errors)
	mustDo(t, err)
	s, err := g.Compile(c, rules)
	mustDo(t, err)
	g.Install(s)()
	spend(g, 1, nil)
	expect(t, "the policy", s.byName["file"], old.byName["file"])
	expect(t, "counters", len(s.counters), 1)
	expect(t, "former tables", len(s.formers), len(old.formers))
	expect(t, "units left", left(t, g, "file", newCall("GET", "/")), 2)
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
