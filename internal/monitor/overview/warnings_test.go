package overview

import (
	"slices"
	"strconv"
	"testing"

	"weir/internal/monitor/alerts"
)

// warningsOf returns the title and the details of each finding that the gateways' conditions give.
func warningsOf(health map[string]*Health) (lines []string) {
	f := facts{health: health}
	f.judgeConditions()
	f.judgeWarnings()
	for _, e := range f.found {
		lines = append(lines, e.Text+": "+e.Why)
	}
	return lines
}

func reporting(conditions ...alerts.Held) *Health { return &Health{Conditions: conditions} }

func TestWarningsMergeByIdentity(t *testing.T) {
	const open = "the route is open"
	got := warningsOf(map[string]*Health{
		"a": reporting(Warning("a", "sinks", "", "3 items were dropped"), Warning("a", "config", "a.yaml:3:5", open)),
		"b": reporting(Warning("b", "config", `C:\b.yaml:4:5`, open), Warning("b", "config", `C:\b.yaml:9:5`, open)),
		"c": reporting(Warning("c", "config", "", open), Warning("c", "sinks", "", "5 items were dropped")),
	})
	want := []string{
		"Gateway a has a warning: 3 items were dropped.",
		"Gateway a has a warning: a.yaml:3:5: the route is open. The same warning is reported by b, c.",
		"Gateway c has a warning: 5 items were dropped.",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyTheFirstWarningsAreListed(t *testing.T) {
	h := reporting()
	var want []string
	for i := range maxWarnings + 1 {
		h.Conditions = append(h.Conditions, Warning("a", "config", "", strconv.Itoa(i)))
		want = append(want, "Gateway a has a warning: "+strconv.Itoa(i)+".")
	}
	if got := warningsOf(map[string]*Health{"a": h}); !slices.Equal(got, want[:maxWarnings]) {
		t.Errorf("got %q, want the first %d", got, maxWarnings)
	}
}

func TestPlainWarningsTravelBothWays(t *testing.T) {
	const text = "a.yaml:3:5: the route is open"
	sent := withPlainWarnings(*reporting(Warning("a", "config", "a.yaml:3:5", "the route is open")))
	if !slices.Equal(sent.Warnings, []string{text}) || len(sent.Conditions) > 0 {
		t.Errorf("an older gateway gets %q and the conditions %v, want only %q", sent.Warnings, sent.Conditions, text)
	}
	want := []string{"Gateway a has a warning: " + text + "."}
	for sender, h := range map[string]*Health{"a current gateway": &sent, "an older gateway": {Warnings: []string{text}}} {
		adoptPlainWarnings(nil, h)
		if got := warningsOf(map[string]*Health{"a": h}); !slices.Equal(got, want) {
			t.Errorf("from %s: got %q, want %q", sender, got, want)
		}
	}
}
