package cli

import (
	"strings"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/monitor/overview"
)

func warningAt(node, text string) overview.Problem {
	return overview.Problem{
		Kind:    "warning",
		Level:   overview.Notable,
		Title:   [3]string{node, "has a warning", "Gateway "},
		Text:    "Gateway " + node + " has a warning",
		Why:     text + ".",
		Warning: text,
	}
}

func TestStatusSaysASinksProblemOnce(t *testing.T) {
	const failing, dropped = "sink kafka is failing: no broker", "sink kafka has dropped 3 items since the gateway started"
	report := statusReport{
		node:     "a",
		Warnings: []string{"the same in other words", dropped},
		Problems: []overview.Problem{
			{Kind: "sink_failing", Text: "Sink kafka is failing", Why: failing + ".", Restates: true},
			warningAt("a", dropped),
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
	for _, warnings := range [][]overview.Problem{nil, {warningAt("a", "the invoices of 2026-12 are wrong")}} {
		report := statusReport{Headline: "All is well", Problems: warnings}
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
	warned := statusReport{Level: new(overview.Notable), Headline: "Gateway a has a warning"}
	if err := warned.check(overview.Notable); err == nil || err.Error() != "Gateway a has a warning" {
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
		node: "a",
		Problems: []overview.Problem{
			{Level: overview.Serious, Text: "Redis is failing"},
			warningAt("a", "the disk is full"),
			warningAt("a", "the disk is full"),
			warningAt("b", "redis timed out"),
		},
	}, "Needs attention: 1 problem, 2 warnings. The gateway is ready.\nproblem: Redis is failing.\n"+
		"warning: the disk is full\nwarning: Gateway b has a warning. redis timed out.")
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
