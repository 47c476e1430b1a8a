package pgbooks

import (
	"fmt"
	"strings"
	"time"

	"weir/internal/usage"
)

// A lookup has the same result with and without the index, which a gateway may lack the right to create.
func lookupByIndex(s site) {
	for _, step := range steps {
		if !step.onlyIndex {
			s.db.SQL(strings.Join(step.statements, ";"))
		}
	}
	s.db.SQL("CREATE USER looker; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO looker")
	b := s.open(s.db.DSN + "&user=looker")
	day := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	record := usage.Record{Gateway: "gw", Journal: "many", Number: 1, Minute: day}
	add := func(payer usage.Payer, requests int) {
		row := usage.Row{Key: usage.Key{Payer: payer, Route: "api"}, Counts: usage.Counts{Requests: int64(requests)}}
		record.Rows = append(record.Rows, row)
	}
	for i := range 5000 {
		add(usage.Payer(fmt.Sprint("customer=", i)), i)
	}
	add("customer=7\tkey=k", 100)
	add(`customer=a "b"`, 20)
	add("key=7", 3000)
	if err := b.Take(s.Context(), []usage.Record{record}); err != nil {
		s.Fatal(err)
	}
	check := func() {
		for want, q := range map[int64]usage.Query{
			107:  {Where: map[string]string{"customer": "7"}},
			7:    {Where: map[string]string{"customer": "7", "key": ""}},
			3000: {Where: map[string]string{"customer": ""}},
			135:  {Among: map[string][]string{"customer": {"7", "8", "8", `a "b"`, "nobody"}}},
			3008: {Among: map[string][]string{"customer": {"", "8"}}},
		} {
			q.From, q.To = day, day.AddDate(0, 1, 0)
			sums, err := b.Query(s.Context(), q)
			if err != nil || len(sums) != 1 || sums[0].Requests != want {
				s.Errorf("%+v returned %+v and %v, want %d requests", q, sums, err, want)
			}
		}
	}
	check()
	if _, err := s.open(s.db.DSN).ID(s.Context()); err != nil { // the owner adds the index
		s.Fatal(err)
	}
	s.db.SQL("ANALYZE")
	check()

	one := newSelection(usage.Query{Where: map[string]string{"customer": "7"}}, map[int64]time.Time{1: {}}, "true")
	plan, err := b.reader.Exec(s.Context(), sql("EXPLAIN SELECT FROM "+one.table+" WHERE "+one.where, one.args...))
	if text := fmt.Sprintf("%s", plan); err != nil || !strings.Contains(text, "weir_usage_payers_dimensions") {
		s.Errorf("the plan of a lookup does not use the index: %s, %v", text, err)
	}
}
