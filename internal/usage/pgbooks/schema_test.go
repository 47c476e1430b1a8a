package pgbooks

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/tests/servers"
)

func TestSchema(t *testing.T) {
	server := servers.StartPostgres(t)
	minute := time.Date(2026, 11, 30, 23, 30, 0, 0, time.UTC)
	// gateway starts, hands over one record, and folds.
	gateway := func(dsn, journal string, number uint64, now time.Time) error {
		b, err := Open(dsn, books.Options{Zone: time.FixedZone("", 3600), KeepDays: time.Hour})
		if err != nil {
			return err
		}
		defer b.Close()
		return errors.Join(b.Take(t.Context(), []usage.Record{{Gateway: "gw", Journal: journal, Number: number, Minute: minute, Rows: []usage.Row{
			{Key: usage.Key{Payer: "tenant=acme", Route: "api"}, Counts: usage.Counts{Requests: 2, Time: time.Second / 4}},
			{Key: usage.Key{Payer: "tenant=acme", Route: "api", Policy: "rate"}, Counts: usage.Counts{Requests: 2, Refused: 1}},
		}}}), b.Fold(t.Context(), now))
	}
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Error(err)
		}
	}
	expect := func(query, want string) {
		t.Helper()
		if got := server.SQL(query); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}

	var starts sync.WaitGroup
	pooled, strict := server.Pooler(), server.DSN+"&default_transaction_isolation=serializable"
	for i, dsn := range []string{server.DSN, server.DSN, pooled, pooled, strict, strict} {
		starts.Go(func() { ok(gateway(dsn, fmt.Sprint(i), 1, minute)) })
	}
	starts.Wait()

	// An upgrade from version 1 keeps the data.
	server.SQL(`DROP VIEW weir_usage_hourly, weir_usage_daily, weir_usage_policies, weir_usage_monthly, weir_usage_gaps;
		DELETE FROM weir_usage_migrations WHERE version > 1`)
	ok(gateway(server.DSN, "0", 2, minute))

	server.SQL(`CREATE USER plain; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO plain`)
	ok(gateway(server.DSN+"&user=plain", "0", 10, minute))
	expect(`SELECT month, tenant, requests, seconds FROM weir_usage_monthly`, "2026-12|acme|16|2.000000000")
	expect(`SELECT day, route, requests FROM weir_usage_daily`, "2026-12-01|api|16")
	expect(`SELECT hour AT TIME ZONE 'UTC', requests FROM weir_usage_hourly`, "2026-11-30 23:00:00|16")
	expect(`SELECT policy, refused FROM weir_usage_policies`, "rate|8")
	expect(`SELECT journal, first_missing, last_missing FROM weir_usage_gaps`, "0|3|9")

	ok(gateway(server.DSN, "0", 11, minute.AddDate(0, 0, 2)))
	for _, table := range []string{"payers", "periods", "sums", "totals"} {
		expect("SELECT count(*) FROM weir_usage_"+table, "0")
	}

	server.SQL(`INSERT INTO weir_usage_migrations VALUES (99)`)
	if err := gateway(server.DSN, "0", 12, minute); err == nil || !strings.Contains(err.Error(), "schema version 99") {
		t.Errorf("a newer schema: %v", err)
	}
	expect("SELECT count(*) FROM weir_usage_sums", "0")
}
