package cli

import (
	"strings"
	"testing"

	"weir/overview"
)

func TestStatusSaysASinksProblemOnce(t *testing.T) {
	const failing = "sink kafka is failing: no broker"
	report := statusReport{
		Warnings: []string{failing, "sink kafka has dropped 3 items since the gateway started"},
		Problems: []overview.Problem{{
			Title: [3]string{"kafka", "is failing", "Sink "},
			Text:  "Sink kafka is failing",
			Why:   failing + ".",
		}},
	}
	var out strings.Builder
	if err := report.print(&out); err != nil {
		t.Fatal(err)
	}
	text := out.String()
	if strings.Count(text, "is failing") != 1 || !strings.Contains(text, failing) || !strings.Contains(text, "dropped 3") {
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
