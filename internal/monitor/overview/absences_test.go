package overview

import (
	"strings"
	"testing"
	"time"

	"weir/gateway/pool"
	"weir/internal/fleet"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/latency"
	"weir/internal/telemetry/responses"
)

func TestLostEndpointLeadsIfItFillsThePool(t *testing.T) {
	const lost, full = "2 Pool p has lost 1 of 2 endpoints", "2 Pool p is full"
	for name, c := range map[string]struct {
		lostFor, fullFor time.Duration
		shed             uint64 // for 100 served requests
		want             string
	}{
		"full since the loss, and clients retry": {time.Hour, time.Hour - time.Second, 900, lost},
		"both endpoints would do":                {time.Hour, time.Minute, 80, lost},
		"a flood long after the loss":            {time.Hour, time.Minute, 900, full},
		"a flood before the loss":                {time.Minute, time.Hour, 900, full},
	} {
		t.Run(name, func(t *testing.T) {
			dead := pool.EndpointView{Name: "db-2", State: "healthy", Verdict: "down", Reason: "refused", FailingSince: noon.Add(-c.lostFor)}
			p := busyPool{View: pool.View{Name: "p", Endpoints: []pool.EndpointView{{}, dead}}, overflow: 10}
			p.Queue.Crowd = pool.CrowdView{Refused: 10, Tenants: []pool.TenantView{{Name: "acme", Refused: 10}}}
			recent := responses.Sample{Totals: responses.Totals{Shed: c.shed}}
			latency.Add(&recent.Answers, time.Second, 100)
			held := alerts.Held{Condition: alerts.Condition{Kind: "pool_full", Labels: alerts.Labels{"pool": "p"}}, Since: noon.Add(-c.fullFor)}
			f := facts{now: noon, node: "a", pools: []busyPool{p}, health: map[string]*Health{"a": {Conditions: []alerts.Held{held}}}}
			f.reports = map[string]*reports{"a": {ByKey: map[responses.Key]responses.Report{{Pool: "p"}: {Recent: recent}}}}

			s := f.status()
			expect(t, c.want, s.Level, s.Headline)
			for _, problem := range s.Problems {
				if !strings.Contains(problem.Why, "db-2: refused") || strings.Contains(problem.Why, "acme") != (c.want == full) {
					t.Errorf("%q must name the server, and the tenant only in a flood", problem.Why)
				}
			}
		})
	}
}

func TestEndpointThatIsOutAtAnotherGateway(t *testing.T) {
	for verdict, want := range map[string]string{"ejected": "1 Pool p has lost 1 of 2 endpoints at b, c", "draining": "0 All is well"} {
		theirs := pool.EndpointFigures{Pool: "p", Address: "db-2", Figures: pool.Figures{Verdict: verdict}}
		report := &serverReport{Servers: []reportedServer{{EndpointFigures: theirs}}}
		f := facts{now: noon, node: "a", health: map[string]*Health{"a": {}}}
		f.pools = []busyPool{{View: pool.View{Name: "p", Endpoints: []pool.EndpointView{{Address: "db-1"}, {Address: "db-2"}}}}}
		f.servers = newFleetServers(map[string]*serverReport{"b": report, "c": report})
		s := f.status()
		expect(t, want, s.Level, s.Headline)
	}
}

func TestRestartedGatewayLearnsOfDeadOnes(t *testing.T) {
	dead := fleet.MemberView{Name: "c", State: "dead", Since: noon.Add(-time.Minute)}
	f := facts{now: noon, node: "a", health: map[string]*Health{"a": {}, "b": {Lost: []fleet.MemberView{dead}}}}
	f.members = []fleet.MemberView{{Name: "a", State: "alive", Self: true}, {Name: "b", State: "alive", Since: noon}}
	expect(t, "Gateway c has crashed", f.status().Headline)

	f.members = append(f.members, fleet.MemberView{Name: "c", State: "alive"}) // b has yet to hear that it is back.
	expect(t, "All is well", f.status().Headline)

	expect(t, "0", len(unreplaced([]fleet.MemberView{dead, {Name: "d", State: "alive", Since: noon}})))
}
