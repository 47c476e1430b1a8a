package controlstore

import (
	"fmt"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/control"
)

func TestKnowsMore(t *testing.T) {
	for name, c := range map[string]struct {
		log            string
		epoch          int64
		revision       uint64
		separate, want bool
	}{
		"level":                   {"a", 2, 5, false, false},
		"ahead":                   {"a", 2, 6, false, true},
		"ahead in the old store":  {"a", 2, 6, true, true},
		"its own changes":         {"b", 2, 1, false, true},
		"another fleet":           {"b", 2, 9, true, false},
		"before the last restore": {"b", 1, 9, false, false},
		"no copy":                 {"", 0, 0, false, false},
	} {
		g := api.ControlGateway{Position: control.Position{Log: c.log, Epoch: c.epoch, Revision: c.revision}, Separate: c.separate}
		if got := knowsMore(g, control.Position{Log: "a", Epoch: 2, Revision: 5}); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestPageOf(t *testing.T) {
	full := make([]byte, control.MaxRecord)
	records := []control.Record{{N: 7, Data: full}, {N: 8, Data: full[:1]}, {N: 9, Data: full[:1]}}
	if page := pageOf(records, 1); len(page.Records) != 1 || page.Next != 8 {
		t.Errorf("first page: %d records, next %d", len(page.Records), page.Next)
	}
	if page := pageOf(records, 8); len(page.Records) != 2 || page.Next != 0 {
		t.Errorf("last page: %d records, next %d", len(page.Records), page.Next)
	}
}

func TestClassify(t *testing.T) {
	separate, silent := classify([]api.ControlGateway{
		{Name: "current", Rules: rulesVersion},
		{Name: "apart", Rules: rulesVersion, Separate: true},
		{Name: "old"},
		{Name: "paused", Health: api.HealthUnreachable},
		{Name: "replaced", Health: api.HealthUnreachable},
	}, map[string]string{"replaced": "current"})
	if got, want := fmt.Sprint(separate, silent), "[apart] [paused]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
