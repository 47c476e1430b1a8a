package finding

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestRowsAreComplete(t *testing.T) {
	for _, k := range table {
		_, name, after := k.splitTitle()
		if name == "" || after == "" || k.Severity == 0 || k.Page == "" || !slices.Contains([]string{"pools", "limits", "fleet"}, k.Area) {
			t.Errorf("the row %+v lacks a subject, title, severity, area or page", k)
		}
		label, _, _ := strings.Cut(k.If, "=")
		if got := Of(k.Name, k.Label(nil)); got != k && Of(k.Name, Labels{label: "x"}) != k {
			t.Errorf("the labels of %q select %q", k.Title, got.Title)
		}
		for cause := range k.Causes {
			if name, _, _ := strings.Cut(cause, "/"); Of(name, nil) == Unknown {
				t.Errorf("%s has the cause %s, which is no kind", k.Name, cause)
			}
		}
	}
}

func TestReleasedAlertKindsStay(t *testing.T) {
	const released = `anomaly auth_failing bandwidth_unshared blocks_inactive breaker_open certificate_expiring certificate_invalid
		config_differs control_store counts_crowded counts_lost counts_unsaved counts_unshared discovery_failing events_set_aside
		file_missing journal jwks_failing load_unreported permits_unshared plan_limit_idle plan_missing pool_down pool_full
		protection_lost quota_running_out redis_down reload_failed rls_failing route_failing secret_stale settle_failing
		sink_failing usage_gap`
	for name := range strings.FieldsSeq(released) {
		if err := CheckAlertKind(name); err != nil || !IsSentTo(nil, name) {
			t.Errorf("%s is refused (%v), or no longer reaches a receiver without kinds", name, err)
		}
	}
	if CheckAlertKind("shortage") == nil {
		t.Error("a receiver may list a kind that never alerts")
	}
}

func TestManualListsEachAlertKind(t *testing.T) {
	page, err := os.ReadFile("../../../docs/alerts.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range AlertKinds() {
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("alerts.md lacks %s", name)
		}
	}
}

func TestLimitViolationsGoOnlyToThoseWhoAsk(t *testing.T) {
	for kinds, want := range map[string]bool{"": false, "pool_down": false, "pool_down limit_exceeded": true} {
		if got := IsSentTo(strings.Fields(kinds), LimitExceeded.Name); got != want {
			t.Errorf("a receiver with the kinds %q gets it: %v, want %v", kinds, got, want)
		}
	}
}

func TestValuesStayText(t *testing.T) {
	labels := Labels{"key": "a] {policy} [b", "policy": "x/y z", "plan": "a&b", "rate": "2"}
	before, name, after := LimitExceeded.TitleFor(labels)
	if got, want := before+"|"+name+"|"+after, "|a] {policy} [b|is over its limit: 2/s limited"; got != want {
		t.Errorf("got the title %q, want %q", got, want)
	}
	if got, want := LimitExceeded.Href(labels)+" "+PlanMissing.Href(labels), "#/limits/x%2Fy%20z #/customers?plan=a%26b"; got != want {
		t.Errorf("got the links %q, want %q", got, want)
	}
}
