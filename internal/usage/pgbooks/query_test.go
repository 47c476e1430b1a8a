package pgbooks

import (
	"fmt"
	"strings"
	"time"

	"weir/internal/usage"
)

// withoutIndexes creates the tables as 0.9.0 did.
func (s site) withoutIndexes() {
	for _, step := range steps {
		if !step.onlyIndex {
			s.db.SQL(strings.Join(step.statements, ";"))
		}
	}
}

// The trigger stands for anything that stops the build of an index, such as statement_timeout or a long VACUUM.
func failingIndex(s site) {
	s.withoutIndexes()
	s.db.SQL(`CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN RAISE query_canceled; END';
		CREATE EVENT TRIGGER refuse ON ddl_command_start WHEN TAG IN ('CREATE INDEX') EXECUTE FUNCTION refuse()`)
	b := s.open(s.db.DSN)
	s.take(b, "")
	day := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	if err := b.Fold(s.Context(), day); err == nil || !strings.Contains(err.Error(), "weir usage migrations") {
		s.Errorf("got %v, want an error that says how to add the index", err)
	}
	s.take(b, "")
	s.holds("public", "2")

	s.db.SQL("DROP EVENT TRIGGER refuse")
	if err := b.Fold(s.Context(), day); err != nil {
		s.Fatal(err)
	}
	if got := s.db.SQL("SELECT count(*) FROM pg_indexes WHERE indexname = 'weir_usage_payers_dimensions'"); got != "1" {
		s.Errorf("%s indexes after the next fold, want 1", got)
	}
}

// A lookup has the same result with and without the index, which a gateway may lack the right to create.
func lookupByIndex(s site) {
	s.withoutIndexes()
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
	if err := b.Fold(s.Context(), day); err != nil {
		s.Errorf("a gateway that may not add the index: %v", err)
	}
	if err := s.open(s.db.DSN).Fold(s.Context(), day); err != nil { // the owner adds the index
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
