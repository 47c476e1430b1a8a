package dashboard

import (
	"testing"

	"weir/alerts"
	"weir/overview"
)

func TestOnlyAnOverdueFileBeginsAnAlert(t *testing.T) {
	var m MissingFiles
	m.byGateway.Store(&map[string]overview.MissingFile{"a": {Name: "staff.yaml", Overdue: true}, "b": {Name: "staff.yaml"}})
	got := m.Conditions()
	if len(got) != 2 || got[0].Faint || !got[1].Faint || got[1].Labels["peer"] != "b" {
		t.Fatalf("the conditions are %+v", got)
	}
	expired := alerts.Condition{Kind: "certificate_expiring", Faint: true}
	if kept := shown([]alerts.Held{{Condition: expired}, {Condition: got[1]}}); len(kept) != 1 || kept[0].Kind != "file_missing" {
		t.Errorf("the status gets %+v", kept)
	}
}
