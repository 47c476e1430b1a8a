package pgbooks

import (
	"strings"
	"time"

	"weir/internal/usage"
)

// A gateway that may not replace the views of release 1fe6e86 still delivers its usage.
func viewsSumOverPlans(s site) {
	for _, step := range steps {
		if !step.onlyViews {
			s.db.SQL(strings.Join(step.statements, ";"))
		}
	}
	s.db.SQL("CREATE USER writer; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO writer")
	b := s.open(s.db.DSN + "&user=writer")
	record := usage.Record{Gateway: "gw", Journal: "plans", Number: 1, Minute: time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)}
	for _, plan := range []string{"", "free", "gold"} {
		key := usage.Key{Payer: usage.Payer("customer=acme").WithPlan(usage.Plan{Name: plan}), Route: "api", Policy: ",rate"}
		record.Rows = append(record.Rows, usage.Row{Key: key, Counts: usage.Counts{Requests: 1}})
	}
	if err := b.Take(s.Context(), []usage.Record{record}); err != nil {
		s.Fatal(err)
	}
	s.warns(b, "usage views are outdated")
	s.take(s.open(s.db.DSN), "")
	for _, view := range []string{"hourly", "daily", "policies", "monthly"} {
		if got := s.db.SQL("SELECT requests FROM weir_usage_" + view + ` WHERE dimensions = '{"customer": "acme"}'`); got != "3" {
			s.Errorf("the view %s has the requests %q, want 3", view, got)
		}
	}
}
