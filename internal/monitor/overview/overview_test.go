package overview

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/internal/cluster/rpc"
	"weir/internal/fleet"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry"
	"weir/internal/telemetry/latency"
	"weir/internal/telemetry/outcome"
)

var noon = time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC)

func expect(t *testing.T, want string, got ...any) {
	t.Helper()
	if text := fmt.Sprintln(got...); !strings.HasPrefix(text, want) {
		t.Errorf("got  %swant %s", text, want)
	}
}

func TestHistoryAddsUpCompleteSteps(t *testing.T) {
	hub, own := telemetry.NewHub(), recorder{steps: series{}}
	follow := hub.FollowTraffic()
	for range 5 {
		hub.Route("r").Observe(telemetry.GET, 200, 70*time.Millisecond, 0, 0)
		hub.Route("r").Observe(telemetry.GET, 500, 70*time.Millisecond, 0, 0)
		hub.Route("r").CountOutcome(outcome.Served, 70*time.Millisecond)
		for _, o := range []outcome.Outcome{outcome.Failed, outcome.Limited, outcome.NoRoom} {
			hub.Route("r").CountOutcome(o, 20*time.Millisecond)
		}
		for status, reason := range map[int]string{429: "limited", 503: "shed"} {
			hub.Route("r").Observe(telemetry.GET, status, 0, 0, 0)
			hub.Refusal(reason).Inc()
		}
	}
	for i := range time.Duration(3) {
		own.record(follow(), noon.Add(i*step))
	}
	behind, gone := &traffic{Steps: series{stepAt(noon) + 1: {Served: 10}}}, &traffic{Steps: series{stepAt(noon): {Served: 15}}}
	h := history(answers[traffic]{current: map[string]*traffic{"a": {Steps: own.steps}, "b": behind}, past: []*traffic{gone}}, noon.Add(2*step))
	expect(t, "5s [4 2] [1 0] [1 0] [1 0] 65 <nil>", h.Until.Sub(noon), h.Served, h.Limited, h.NoRoom, h.Failed, *h.P50[0], h.P50[1])
}

func TestMeterSurvivesARestartedCounter(t *testing.T) {
	var m meter
	for i, n := range []uint64{900, 0, 50} {
		m.add(noon.Add(time.Duration(i)*step), counters{{"p"}: {n}})
	}
	rate, _, ok := m.over(minute, "p", "")
	expect(t, "10 true", rate, ok)
}

func TestKeysAreJudgedByTheFleetsTraffic(t *testing.T) {
	for refused, want := range map[float64]string{1: "Average demand is within the limit", 60: "Demand is 2× the limit, and the key has been limited for 2 min", 960: "Demand is 20× the limit, which suggests"} {
		a := policy.Activity{Mode: "enforce", Algorithm: "token_bucket", PerSecond: 100, Cost: 1, Spent1m: 40,
			Rate1m: policy.Rates{Allowed: 40, Refused: refused}, LimitedSince: noon, Watched: noon}
		keys := judgeKeys(mergeActivity([][]policy.Activity{{a}, {a}}, nil), nil, noon.Add(2*time.Minute))
		expect(t, "1 0.8 "+want, len(keys), keys[0].Used, keys[0].Advice)
	}
}

func TestHeadlines(t *testing.T) {
	out := pool.EndpointView{State: "ejected", Verdict: "ejected", Reason: "5 failures in a row"}
	restarting := alerts.Condition{Kind: "control_store", Severity: alerts.Critical, Transient: true}
	for want, change := range map[string]func(*facts){
		"0 All is well": func(f *facts) { f.health["b"].Config, f.health["b"].ConfigAge = "new", 0 },
		"1 Gateway b is running a different configuration": func(f *facts) { f.health["b"].Config = "new" },
		"2 Gateway b does not share this gateway's":        func(f *facts) { f.health[f.node].ControlStore, f.health["b"].ControlStore = "raft", "file" },
		"2 Gateway b could not reload":                     func(f *facts) { f.health["b"].ReloadFailed = noon },
		"1 Pool p has lost 1 of 2 endpoints":               func(f *facts) { f.pools[0].Endpoints[0] = out },
		"2 Gateway b has crashed":                          func(f *facts) { f.pools[0].Endpoints[0], f.members[0].State = out, "dead" },
		"2 Pool p has no available endpoints":              func(f *facts) { f.pools[0].Endpoints, f.pools[0].Down = []pool.EndpointView{out}, true },
		"1 Pool p is full: 1,200 requests are waiting":     func(f *facts) { f.pools[0].Waiting, f.pools[0].Queue.DelayMS = 1200, 80 },
		"1 10.0.0.1 looks like a proxy": func(f *facts) {
			f.keys = overLimit("10.0.0.1")
			f.keys[0].UntrustedProxy = true
		},
		"0 All is well [\\u001b[2J is over its limit": func(f *facts) { f.keys = overLimit("\x1b[2J") },
		"0 All is well [The fleet is over its limit":  func(f *facts) { f.keys = overLimit("") },
		"1 Pool p is recovering": func(f *facts) {
			f.pools[0].Endpoints = []pool.EndpointView{{State: "healthy", Verdict: "recovering", Breaker: "half_open", Reason: "half-open"}}
		},
		"0 All is well [acme has some risk of using up its quota q]": func(f *facts) {
			f.keys = usedUp("acme")
			f.keys[0].Severity = Notable
		},
		"1 Pool p is full at b": func(f *facts) {
			f.health["b"].Conditions = []alerts.Held{{Condition: alerts.Condition{Kind: "pool_full", Labels: map[string]string{"pool": "p"}}, Since: f.now.Add(-time.Minute)}}
		},
		"0 All is well [acme has used up its quota q]": func(f *facts) { f.keys = usedUp("acme") },
		"2 The fleet has used up its quota q":          func(f *facts) { f.keys = usedUp("acme", "") },
		"0 All is well [a has used up its quota q]":    func(f *facts) { f.keys = usedUp("a", "b", "c", "d", "e") },
		"1 Gateway b has a warning [Gateway b has a warning acme has": func(f *facts) {
			f.keys = usedUp("acme")
			f.health["b"].Conditions = []alerts.Held{Warning("b", "sinks", "", "the invoices of 2026-12 are wrong")}
		},
		"1 Gateway a has a warning [Gateway a has a warning]": func(f *facts) {
			f.health["a"].Conditions = []alerts.Held{Warning("a", "config", "/etc/weir/a.yaml:3:5", "routes[1]: the route is open")}
			f.health["b"].Conditions = []alerts.Held{Warning("b", "config", "a.yaml:4:5", "routes[1]: the route is open")}
		},
		"2 A newer gateway reports disk_full": func(f *facts) {
			f.health["b"].Conditions = []alerts.Held{{Condition: alerts.Condition{Kind: "disk_full", Severity: alerts.Critical}}}
		},
		"0 All is well [Gateway b has crashed": func(f *facts) {
			f.members = []fleet.MemberView{
				{Name: "c", State: "alive", Since: noon},
				{Name: "b", State: "dead", Since: noon.Add(-time.Minute)},
			}
		},
		"2 Gateway lost has crashed": func(f *facts) {
			f.members = []fleet.MemberView{
				{Name: "rejoined", State: "alive", Since: noon, FirstSeen: noon.Add(-time.Hour)},
				{Name: "lost", State: "dead", Since: noon.Add(-time.Minute)},
			}
		},
		"0 All is well [The control store is failing]": func(f *facts) {
			f.health["b"].Conditions = []alerts.Held{{Condition: restarting}}
		},
		"2 The control store is failing": func(f *facts) {
			f.health["a"].Conditions = []alerts.Held{{Condition: restarting}}
			f.health["b"].Conditions = []alerts.Held{{Condition: restarting}}
			f.health["b"].Conditions[0].Transient = false
		},
		"0 All is well []": func(f *facts) { // A quota has a limit of 0, and a gateway has just joined.
			f.keys = judgeKeys([]policy.Activity{{Policy: "q", Key: "acme", Algorithm: "quota", Mode: "enforce"}}, nil, noon)
			f.members = []fleet.MemberView{{Name: "c", Since: noon.Add(-time.Second)}}
			f.unreachable = []string{"c"}
		},
		"1 Gateway c is not reporting": func(f *facts) {
			f.members = []fleet.MemberView{{Name: "c", Since: noon.Add(-time.Minute)}}
			f.unreachable = []string{"c"}
		},
		"2 Redis is unavailable": func(f *facts) {
			f.health["b"].Conditions = []alerts.Held{{Condition: alerts.Condition{Kind: "redis_down", Severity: alerts.Critical}}}
		},
	} {
		f := facts{now: noon, node: "a", members: []fleet.MemberView{{Name: "b"}},
			health: map[string]*Health{"a": {ConfigAge: time.Hour}, "b": {ConfigAge: time.Hour}},
			pools:  []busyPool{{View: pool.View{Name: "p", Endpoints: make([]pool.EndpointView, 2)}}}}
		change(&f)
		s := f.status()
		var texts []string
		for _, p := range s.Problems {
			texts = append(texts, p.Text)
		}
		expect(t, want, s.Level, s.Headline, texts)
	}
}

func TestLostEndpointSaysHowManyRequestsWait(t *testing.T) {
	endpoints := []pool.EndpointView{{}, {State: "ejected", Reason: "5 failures in a row"}}
	for waiting, want := range map[int]string{0: "5 failures in a row.", 12: "12 requests are waiting."} {
		f := facts{now: noon, node: "a", health: map[string]*Health{"a": {}}}
		f.pools = []busyPool{{View: pool.View{Name: "p", Endpoints: endpoints, Waiting: waiting}}}
		if why := f.status().Problems[0].Why; !strings.HasSuffix(why, want) {
			t.Errorf("with %d waiting, %q does not end in %q", waiting, why, want)
		}
	}
}

func TestGatewayThatLacksAProtectedFile(t *testing.T) {
	const exposing, well = "2 Gateway b may be exposing protected routes", "0 All is well"
	staff := func(age time.Duration) map[string]time.Duration {
		return map[string]time.Duration{"teams/staff.yaml": age}
	}
	for name, c := range map[string]struct {
		heldByA time.Duration
		b       Health
		want    string
	}{
		"started without it":      {time.Hour, Health{Uptime: 2 * time.Minute}, exposing},
		"cannot reload either":    {time.Hour, Health{Uptime: time.Hour, ReloadFailed: noon}, exposing},
		"dropped it long ago":     {time.Hour, Health{Uptime: time.Hour, DroppedFiles: staff(2 * time.Minute)}, exposing},
		"has it":                  {time.Hour, Health{Uptime: time.Hour, ProtectedFiles: staff(0)}, well},
		"has it by another name":  {time.Hour, Health{Uptime: time.Hour, Config: "a"}, well},
		"is last to get it":       {time.Minute, Health{Uptime: time.Hour}, well},
		"is first to drop it":     {time.Hour, Health{Uptime: time.Hour, DroppedFiles: staff(time.Minute)}, well},
		"is first to be replaced": {time.Hour, Health{Uptime: time.Minute}, well},
	} {
		t.Run(name, func(t *testing.T) {
			a := Health{Config: "a", Uptime: time.Hour, ProtectedFiles: staff(c.heldByA)}
			f := facts{now: noon, node: "a", members: []fleet.MemberView{{Name: "a"}, {Name: "b"}}}
			f.health = map[string]*Health{"a": &a, "b": &c.b}
			s := f.status()
			expect(t, c.want, s.Level, s.Headline)
		})
	}
}

func TestRestartDoesNotHideAMissingFile(t *testing.T) {
	firing := alerts.Held{Condition: alerts.Condition{Kind: "file_missing", Labels: alerts.Labels{"peer": "b"}}}
	a := Health{Config: "a", Uptime: time.Hour, ProtectedFiles: map[string]time.Duration{"staff.yaml": time.Hour}, Conditions: []alerts.Held{firing}}
	f := facts{now: noon, node: "a", members: []fleet.MemberView{{Name: "a"}, {Name: "b"}}}
	f.health = map[string]*Health{"a": &a, "b": {Uptime: time.Second}}
	s := f.status()
	expect(t, "2 Gateway b may be exposing protected routes", s.Level, s.Headline)
}

// overLimit returns a key whose requests a rate limit refuses.
func overLimit(name string) []Key {
	return []Key{{Activity: policy.Activity{Key: name, Limit: 10, PerSecond: 10}, Severity: Notable}}
}

// usedUp returns keys that have used up the quota q.
func usedUp(names ...string) (keys []Key) {
	for _, name := range names {
		keys = append(keys, Key{Activity: policy.Activity{Policy: "q", Key: name, Algorithm: "quota", Limit: 100}, Severity: Serious})
	}
	return keys
}

type troubledFleet struct{}

func (troubledFleet) Running() []string { return []string{"self", "silent", "well"} }
func (troubledFleet) Lost() []string    { return []string{"dead"} }

func (troubledFleet) Ask(ctx context.Context, name, _ string, _ []byte) ([]byte, error) {
	if name == "well" {
		return rpc.Gob[int]().Encode(7)
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestSilentPeerDelaysOnlyTheFirstCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &peers[int]{life: t.Context(), fleet: troubledFleet{}, self: "self", awaitAfter: step}
		defer p.wait()
		var waited time.Duration
		for range 30 {
			began := time.Now()
			a := p.gather()
			waited += time.Since(began)
			expect(t, "1.5s 7 [dead silent]", waited, *a.current["well"], a.unreachable)
			time.Sleep(time.Second)
		}
	})
}

func TestBurstInALongWindowIsJudgedByItsCount(t *testing.T) {
	now := time.Now()
	k := Key{Activity: policy.Activity{Algorithm: "sliding_window", Mode: "enforce", Limit: 30, PerSecond: 0.1, Cost: 1,
		Allowed: 30, Refused: 30, Spent1m: 30, Rate1m: policy.Rates{Allowed: 30, Refused: 30}, Watched: now, LimitedSince: now}}
	k.judge(now)
	if k.Used != 1 || !strings.HasPrefix(k.Advice, "Demand is 2× the limit") {
		t.Errorf("used %v: %s", k.Used, k.Advice)
	}
}

func TestDriftIgnoresAChangeThatIsStillSpreading(t *testing.T) {
	own := &Health{Config: "a", ConfigAge: time.Hour}
	others := map[string]*Health{
		"same":    {Config: "a", ConfigAge: time.Hour},
		"changed": {Config: "b", ConfigAge: time.Second},
		"lagging": {Config: "c", ConfigAge: time.Hour},
	}
	expect(t, "[lagging]", driftOf(others, "own", own).Differing)
}

func TestDriftComparesTheDigestsThatBothGatewaysHave(t *testing.T) {
	with := func(part, digest string) *Health {
		return &Health{ConfigAge: time.Hour, AutoDigests: map[string]string{part: digest}}
	}
	others := map[string]*Health{
		"same":       with("pools.a", "1"),
		"older":      {ConfigAge: time.Hour},
		"other pool": with("pools.b", "2"),
		"written":    with("pools.a", "2"),
	}
	expect(t, "[written]", driftOf(others, "own", with("pools.a", "1")).Differing)
}

func TestOneBurstAgainstAnHourlyLimitIsNoAttack(t *testing.T) {
	for _, algorithm := range []string{"token_bucket", "fixed_window"} {
		k := Key{Activity: policy.Activity{Algorithm: algorithm, Mode: "enforce", Limit: 36, PerSecond: 0.01, Cost: 1, Allowed: 36, Refused: 72,
			Spent1m: 0.6, Rate1m: policy.Rates{Allowed: 0.6, Refused: 1.2}, Watched: noon, LimitedSince: noon}}
		k.judge(noon.Add(2 * time.Minute))
		if !strings.HasPrefix(k.Advice, "Demand is 3× the limit, and") {
			t.Errorf("%s: %s", algorithm, k.Advice)
		}
	}
}

// Thirty model calls arrive together, and each reserves 4,000 tokens.
func TestOneBatchOfANewKeyIsNoAttack(t *testing.T) {
	k := Key{Activity: policy.Activity{
		Algorithm: "token_bucket", Mode: "enforce", Limit: 60_000, PerSecond: 1000, Cost: 4000, Allowed: 15, Refused: 15,
		Spent1m: 20_000, Rate1m: policy.Rates{Allowed: 5, Refused: 5}, Watched: noon, LimitedSince: noon,
	}}
	k.judge(noon.Add(3 * time.Second))
	if !strings.HasPrefix(k.Advice, "Demand is 2× the limit, and") {
		t.Error(k.Advice)
	}
}

func TestWarningNamesTheOtherGateways(t *testing.T) {
	for nodes, want := range map[string]string{
		"":            "",
		"b c":         "The same warning is reported by b, c",
		"b c d e f g": "The same warning is reported by b, c, d, e, f and 1 other gateway",
	} {
		if got := alsoAt(strings.Fields(nodes)); got != want {
			t.Errorf("%q: got %q", nodes, got)
		}
	}
}

func TestPathGroupsListTheFailingAndThenTheSlowest(t *testing.T) {
	var one groups
	for i := range 20 {
		g := outcome.GroupReport{Route: "shop", Name: fmt.Sprint(i), Requests: 9, Failed: max(0, 7-i)}
		latency.Add(&g.Waits, 100*time.Microsecond<<i, 1)
		one.All = append(one.All, g)
	}
	var got []string
	for _, g := range worstGroups(map[string]*groups{"a": &one, "b": &one})["shop"] {
		got = append(got, fmt.Sprintf("%s:%d/%d", g.Name, g.Failed, g.Requests))
	}
	expect(t, "[0:14/18 1:12/18 2:10/18 3:8/18 4:6/18 19:0/18 18:0/18 17:0/18 16:0/18 15:0/18]", got)
}

func TestLastingExcessIsNoBurst(t *testing.T) {
	for _, c := range []struct {
		age    time.Duration
		demand float64
		want   string
	}{
		{20 * time.Second, 25, "Demand is 1.5× the limit"},
		{20 * time.Second, 10, "Average demand is within the limit, but bursts"},
		{2 * time.Second, 0, "The key has just reached its limit"},
	} {
		a := policy.Activity{Mode: "enforce", Algorithm: "token_bucket", Limit: 1000, PerSecond: 1000.0 / 60, Cost: 1, Spent1m: 8,
			Rate1m: policy.Rates{Allowed: 8, Refused: 2}, Demand: c.demand, LimitedSince: noon, Watched: noon.Add(-time.Hour)}
		expect(t, c.want, judgeKeys([]policy.Activity{a}, nil, noon.Add(c.age))[0].Advice)
	}
}

func TestClientThatHasLeftIsNotOverItsLimit(t *testing.T) {
	a := policy.Activity{Policy: "p", Key: "importer", Mode: "enforce", Algorithm: "token_bucket", Limit: 3, PerSecond: 3, Cost: 1,
		Rate1m: policy.Rates{Refused: 4}, LimitedSince: noon, LastRefused: noon}
	for age, want := range map[time.Duration]string{10 * time.Second: "1 false", 20 * time.Second: "0 true"} {
		f := facts{keys: judgeKeys([]policy.Activity{a}, nil, noon.Add(age))}
		f.policies = []policyRate{{policy.Tally{Policy: "p", Refuses: true}, a.Rate1m}}
		f.judgeLimits()
		expect(t, want, len(f.found), f.keys[0].LimitedSince.IsZero())
	}
}

func TestDeparturesFromAPolicysQueueAreTheFleets(t *testing.T) {
	for theirs, want := range map[departures]string{
		{Left: 1, All: 1}:   "0 All is well 0",
		{Left: 3, All: 900}: "0 All is well 1",
		{Left: 3, All: 9}:   "1 Clients of policy p are giving up in its queue 1",
	} {
		f := facts{node: "a", health: map[string]*Health{"a": {}}, departures: map[string]departures{"p": {Left: 3, All: 3}}}
		f.others = map[string]*traffic{"b": {Departures: map[string]departures{"p": theirs}}}
		s := f.status()
		expect(t, want, s.Level, s.Headline, len(s.Problems))
	}
}
