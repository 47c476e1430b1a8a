package cli

import (
	"strings"
	"testing"

	"weir/gateway/explain"
	"weir/gateway/pool"
)

var (
	someFleet   = pool.FleetView{Coordinator: "gw-2", Gateways: 3, Limit: 20, InFlight: 19, Waiting: 140}
	someTenants = []pool.TenantView{{Name: "acme", Share: 0.75, Permits: 15}, {Name: "\x1b[2J\tx", Share: 0.2, Permits: 4}, {Share: 0.001}}
)

// expectLines checks that text has each line, apart from the width of its gaps.
func expectLines(t *testing.T, text string, lines ...string) {
	t.Helper()
	have := map[string]bool{}
	for line := range strings.Lines(text) {
		have[strings.Join(strings.Fields(line), " ")] = true
	}
	for _, line := range lines {
		if !have[line] {
			t.Errorf("the line %q is missing in:\n%s", line, text)
		}
	}
}

func TestStatusShowsTheFleetsPermitsAndTenants(t *testing.T) {
	report := statusReport{
		Pools:   []pool.View{{Name: "db", Queue: pool.QueueView{Fleet: &someFleet}}, {Name: "sidecar"}},
		Tenants: map[string][]pool.TenantView{"db": someTenants},
	}
	var out strings.Builder
	if err := report.print(&out); err != nil {
		t.Fatal(err)
	}
	expectLines(t, out.String(), "db 20 19 140 3 gw-2", "db acme 75% 15.0 0 0", `db \u001b[2J\u0009x 20% 4.0 0 0`, "db (no value) <1% 0.0 0 0")
	if strings.Contains(out.String(), "sidecar") {
		t.Errorf("a pool with its own permits is listed as shared:\n%s", &out)
	}
}

func TestExplainShowsTheFleetsPermitsAndTenants(t *testing.T) {
	fleet := someFleet
	fleet.Problems = []string{"Gateway gw-4 is older."}
	shared := pool.ExplainedQueue{Fleet: &fleet, Work: &pool.ExplainedWork{Tenant: "acme", Tenants: someTenants}}
	local := pool.ExplainedQueue{Work: &pool.ExplainedWork{Tenant: "tiny", Tenants: someTenants[:1]}}
	var out strings.Builder
	e := &explain.Explanation{Pools: []pool.Explained{{Pool: "db", Share: 1, Queue: shared}, {Pool: "sidecar", Queue: local}}}
	if err := printExplanation(&out, e); err != nil {
		t.Fatal(err)
	}
	expectLines(t, out.String(),
		"pool db (100%): 0 of 0 endpoints healthy; 19 of the fleet's 20 permits in use, 140 waiting; 0 of 0 tunnels",
		"permits gateways: 3; coordinator: gw-2; this gateway holds 0 and uses 0",
		"warning Gateway gw-4 is older.",
		`work acme has 75% of the work in the fleet; others: \u001b[2J\u0009x 20%, (no value) <1%`,
		"work tiny is not among the heaviest tenants on this gateway; others: acme 75%")
}

func TestStatusSaysWhetherPoolsAreLimited(t *testing.T) {
	var r statusReport
	r.Pools = []pool.View{
		{Name: "api", Queue: pool.QueueView{Overload: &pool.OverloadView{State: "open", Text: "Not limited."}}},
		{Name: "fixed"},
	}
	var out strings.Builder
	w := newTable(&out)
	r.printPermits(w)
	if err := w.flush(); err != nil {
		t.Fatal(err)
	}
	if want := "POOL  OVERLOAD PROTECTION\napi   Not limited.\n\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
