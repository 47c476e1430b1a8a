package dashboard

import (
	"testing"

	"weir/internal/monitor/alerts"
	"weir/internal/monitor/overview"
)

func TestOnlyAnOverdueFileBeginsAnAlert(t *testing.T) {
	var d Drift
	d.latest.Store(&overview.Drift{Missing: map[string]overview.MissingFile{"a": {Name: "staff.yaml", Overdue: true}, "b": {Name: "staff.yaml"}}})
	got := d.Conditions()
	if len(got) != 2 || got[0].Faint || !got[1].Faint || got[1].Labels["peer"] != "b" {
		t.Fatalf("the conditions are %+v", got)
	}
	expired := alerts.Condition{Kind: "certificate_expiring", Faint: true}
	if kept := shown([]alerts.Held{{Condition: expired}, {Condition: got[1]}}); len(kept) != 1 || kept[0].Kind != "file_missing" {
		t.Errorf("the status gets %+v", kept)
	}
}

func TestDifferentConfigurationsAlertOnlyAfterASlowRollout(t *testing.T) {
	var d Drift
	d.latest.Store(&overview.Drift{Differing: []string{"a", "b"}})
	if got := d.Conditions(); len(got) != 1 || got[0].Kind != "config_differs" || got[0].After != slowRolloutTime {
		t.Errorf("the conditions are %+v", got)
	}
}
