package cli

import (
	"slices"
	"strings"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/monitor/overview"
)

func TestStatusSaysASinksProblemOnce(t *testing.T) {
	const failing, dropped = "sink kafka is failing: no broker", "sink kafka has dropped 3 items since the gateway started"
	report := statusReport{
		Warnings: []string{"the same in other words", dropped},
		Problems: []overview.Problem{
			{Kind: "sink_failing", Text: "Sink kafka is failing", Why: failing + ".", Restates: true},
			{Kind: "warning", Text: "Gateway a has a warning", Why: dropped + ".", Warning: dropped},
		},
	}
	var out strings.Builder
	if err := report.print(&out); err != nil {
		t.Fatal(err)
	}
	text := out.String()
	if want := "\nwarning: " + dropped + "\nnotice: " + failing + ".\n\n"; !strings.Contains(text, want) {
		t.Error(text)
	}
}

func TestStatusIsNotWellUnderAWarning(t *testing.T) {
	for _, warnings := range [][]string{nil, {"the invoices of 2026-12 are wrong"}} {
		report := statusReport{Headline: "All is well", Warnings: warnings}
		var out strings.Builder
		if err := report.print(&out); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(out.String(), "All is well") != (warnings == nil) {
			t.Error(out.String())
		}
	}
}

func TestStatusFailsOnALevel(t *testing.T) {
	warned := statusReport{Level: new(overview.Well), Headline: "All is well", Warnings: []string{"redis may evict keys"}}
	warned.heedWarnings()
	if err := warned.check(overview.Notable); err == nil || err.Error() != "redis may evict keys" {
		t.Errorf("a warning gives %v under the headline %q", err, warned.Headline)
	}
	if err := warned.check(overview.Serious); err != nil {
		t.Errorf("a warning counts as a problem: %v", err)
	}
	if unknown := (statusReport{Ready: true}); unknown.check(overview.Serious) == nil {
		t.Error("a status that is unknown passes")
	}
}

func TestStatusBeginsWithItsVerdict(t *testing.T) {
	f := func(report statusReport, want string) {
		t.Helper()
		var out strings.Builder
		err := report.print(&out)
		if got, _, _ := strings.Cut(out.String(), "\n\n"); err != nil || got != want {
			t.Errorf("got %q (%v), want %q", got, err, want)
		}
	}
	f(statusReport{Headline: "All is well"}, "All is well. The gateway is ready.")
	f(statusReport{Note: "pass a token"}, "The gateway is ready.\npass a token\n")
	f(statusReport{Headline: "All is well", Problems: []overview.Problem{{Text: "acme has used up its quota", Routine: true}}},
		"No action is needed. The gateway is ready.\nnotice: acme has used up its quota.")
	f(statusReport{
		unlisted: []string{"the disk is full", "the disk is full", "redis timed out"},
		Problems: []overview.Problem{{Level: overview.Serious, Text: "Redis is failing"}},
	}, "Needs attention: 1 problem, 2 warnings. The gateway is ready.\nproblem: Redis is failing.\n"+
		"warning: the disk is full\nwarning: redis timed out")
}

func TestHealthyStatusOmitsInternalSinks(t *testing.T) {
	for books, isListed := range map[api.SinkView]bool{
		{Name: "books", Pending: 1, LagSeconds: 1}: false,
		{Name: "books", LagSeconds: 600}:           true,
		{Name: "books", Error: "no connection"}:    true,
	} {
		report := statusReport{Sinks: []api.SinkView{books, {Name: "events"}, {Name: "kafka"}}}
		var out strings.Builder
		err := report.print(&out)
		text := out.String()
		listsOthersRight := strings.Contains(text, "sink kafka") && !strings.Contains(text, "sink events")
		if err != nil || strings.Contains(text, "the usage store") != isListed || !listsOthersRight {
			t.Errorf("%+v gives %q and %v", books, text, err)
		}
	}
}

func TestStatusShowsWhatIsPendingBesideAFailingJournal(t *testing.T) {
	report := statusReport{
		Sinks:    []api.SinkView{{Name: "books", Pending: 3, LagSeconds: 1}},
		Problems: []overview.Problem{{Kind: "journal", Level: overview.Serious}},
	}
	var out strings.Builder
	if err := report.print(&out); err != nil || !strings.Contains(out.String(), "3 pending") {
		t.Errorf("got %q and %v, want 3 pending", out.String(), err)
	}
}

func TestStatusShowsANewOutageOfTheStoreBesideOtherProblems(t *testing.T) {
	const outage = "the control store is unavailable: connection refused"
	for _, c := range []struct {
		backend, listed string
		want            []string
	}{
		{"etcd", "pool_down", []string{outage}},
		{"etcd", "control_store", nil},
		{"raft", "pool_down", nil},
	} {
		report := statusReport{Problems: []overview.Problem{{Kind: c.listed}}}
		report.addStore(api.ControlView{
			Backend:  c.backend,
			Health:   api.HealthAway,
			Gateways: []api.ControlGateway{{Self: true, Error: outage}},
		})
		if got := report.extraWarnings(); !slices.Equal(got, c.want) {
			t.Errorf("%s beside %s: got %q, want %q", c.backend, c.listed, got, c.want)
		}
	}
}

func TestStatusPrintsACauseInsteadOfItsConsequences(t *testing.T) {
	report := statusReport{Ready: true, Level: new(overview.Serious), Headline: "gw-2 is down"}
	report.Problems = []overview.Problem{{Level: overview.Serious, Text: "gw-2 is down"}, {Level: overview.Serious, Text: "No majority"}}
	report.grouped = []overview.Problem{{Level: overview.Serious, Text: "gw-2 is down", Why: "Changes are refused."}}
	var out strings.Builder
	if err := report.print(&out); err != nil {
		t.Fatal(err)
	}
	if got := out.String(); !strings.Contains(got, "Changes are refused.") || strings.Contains(got, "No majority") {
		t.Errorf("got %q, want only the cause", got)
	}
}
