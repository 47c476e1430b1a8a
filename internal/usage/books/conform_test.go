package books_test

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
	"weir/internal/usage/pgbooks"
	"weir/tests/servers"
)

// opener opens the same store at each call.
type opener func(books.Options) usage.Books

func openFile(t *testing.T, dir string, o books.Options) usage.Books {
	b, err := filebooks.Open(dir, o)
	must(t, err)
	t.Cleanup(func() { b.Close() })
	return b
}

func openPostgres(t *testing.T, dsn string, o books.Options) *pgbooks.Books {
	b, err := pgbooks.Open(dsn, o)
	must(t, err)
	t.Cleanup(func() { b.Close() })
	return b
}

func TestFile(t *testing.T) {
	conform(t, func(t *testing.T) opener {
		dir := t.TempDir()
		return func(o books.Options) usage.Books { return openFile(t, dir, o) }
	})
}

func TestPostgres(t *testing.T) {
	server := servers.StartPostgres(t)
	const wipe = "DROP SCHEMA public CASCADE; CREATE SCHEMA public"
	conform(t, func(t *testing.T) opener {
		server.SQL(wipe)
		return func(o books.Options) usage.Books { return openPostgres(t, server.DSN, o) }
	})
	for name, test := range map[string]func(*model, *servers.Postgres){"kills": kills, "restore": restore, "move": move} {
		server.SQL(wipe)
		t.Run(name, func(t *testing.T) { test(newModel(t, "UTC", "2026-12-01"), server) })
	}
}

func conform(t *testing.T, empty func(*testing.T) opener) {
	// Adelaide is half an hour off and repeats an hour. Santiago skips midnight.
	for zone, date := range map[string]string{"Australia/Adelaide": "2026-04-04", "America/Santiago": "2026-09-05"} {
		t.Run(zone, func(t *testing.T) { lifetime(newModel(t, zone, date), empty(t)) })
	}
	t.Run("changed zone", func(t *testing.T) { changedZone(newModel(t, "UTC", "2026-12-01"), empty(t)) })
	t.Run("some payers", func(t *testing.T) { somePayers(t, empty(t)(books.Options{})) })
	t.Run("huge costs", func(t *testing.T) { hugeCosts(newModel(t, "UTC", "2026-12-01"), empty(t)(books.Options{})) })
}

func hugeCosts(m *model, b usage.Books) {
	for _, r := range m.next("a", 6) {
		for i, row := range r.Rows {
			r.Rows[i] = usage.Row{Key: usage.Key{Route: row.Route}, Counts: usage.Counts{Requests: 1, Units: math.MaxInt64, Time: 1 << 62}}
		}
		must(m, b.Take(m.Context(), []usage.Record{r}))
	}
	if sums, err := b.Query(m.Context(), m.days(0, 5)); len(sums) != 1 || sums[0].Counts != (usage.Counts{Requests: 12, Units: math.MaxInt64, Time: math.MaxInt64}) {
		m.Fatal(sums, err)
	}
}

func (m *model) refused(b usage.Books, q usage.Query, reason string) {
	m.Helper()
	err := m.ask(b, q)
	if e, ok := errors.AsType[*books.RangeError](err); !ok || !strings.Contains(e.Reason, reason) {
		m.Fatalf("%+v: got %v, want %q", q, err, reason)
	}
}

func lifetime(m *model, open opener) {
	ctx, options := m.Context(), books.Options{Zone: m.zone, KeepHours: 10 * day, KeepDays: 20 * day}
	b := open(options)
	m.audit(b)
	first := m.next("a", 100)
	must(m, b.Take(ctx, first[10:]))
	must(m, b.Fold(ctx, m.start))
	must(m, b.Close())
	b = open(options)
	must(m, b.Take(ctx, slices.Concat(first, m.next("b", 20), first)))
	for range 40 {
		must(m, m.ask(b, m.query()))
	}
	m.refused(b, usage.Query{From: first[0].Minute, To: first[0].Minute.Add(time.Minute)}, "whole hours")

	for range 2 {
		must(m, b.Fold(ctx, m.start.AddDate(0, 0, 12)))
		must(m, b.Take(ctx, m.next("a", 10))) // late for the folded days
		m.audit(b)
		m.refused(b, m.days(0, 5, "hour"), "rolled up")
		m.refused(b, usage.Query{From: m.start, To: m.start.Add(time.Hour)}, "rolled up")
		must(m, m.ask(b, m.days(2, 5, "hour")))
	}

	must(m, b.Fold(ctx, m.start.AddDate(0, 0, 22)))
	m.refused(b, m.days(0, 5), "deleted")
	must(m, m.ask(b, m.days(2, 5, "payer", "day")))
}

func changedZone(m *model, open opener) {
	for _, offset := range []int{0, -5 * 3600} {
		m.zone = time.FixedZone("", offset)
		b := open(books.Options{Zone: m.zone})
		must(m, b.Take(m.Context(), m.next("a", 25)))
		m.audit(b)
		must(m, m.ask(b, m.days(1, 3, "hour")))
		must(m, b.Close())
	}
	b := open(books.Options{Zone: time.FixedZone("", 1800)})
	m.refused(b, m.days(0, 5, "hour"), "a different usage.timezone")
	must(m, m.ask(b, m.days(0, 5, "tenant")))
}

// kills has gateways write the same rows while the server dies twice. Two gateways send each journal, as with a copied data_dir.
func kills(m *model, server *servers.Postgres) {
	var gateways sync.WaitGroup
	progress := make(chan struct{}, 40)
	deadline := time.Now().Add(time.Minute)
	for _, records := range slices.Repeat([][]usage.Record{m.next("a", 40), m.next("b", 40)}, 2) {
		b := openPostgres(m.T, server.DSN, books.Options{KeepHours: day})
		gateways.Go(func() {
			for batch := range slices.Chunk(records, 4) {
				for time.Now().Before(deadline) {
					err := errors.Join(b.Take(m.Context(), batch), b.Fold(m.Context(), m.start.Add(2*day)))
					if err == nil {
						break
					}
					if strings.Contains(err.Error(), "deadlock") {
						m.Error(err)
					}
					<-time.After(20 * time.Millisecond)
				}
				progress <- struct{}{}
			}
		})
	}
	for range 2 {
		for range 8 {
			<-progress
		}
		server.Kill()
		server.Start()
	}
	gateways.Wait()

	proxy := servers.StartProxy(m, server.Addr)
	b, last := openPostgres(m.T, servers.DSN(proxy.Addr), books.Options{}), m.next("a", 1)
	proxy.LoseReply("INSERT INTO weir_usage_sums")
	if b.Take(m.Context(), last) == nil {
		m.Fatal("the reply was not lost")
	}
	must(m, b.Take(m.Context(), append(last, m.next("a", 1)...)))
	m.audit(b)
}

func restore(m *model, server *servers.Postgres) {
	var options books.Options
	b := openPostgres(m.T, server.DSN, options)
	must(m, b.Take(m.Context(), m.next("a", 3)))
	backup := server.Standby()
	must(m, b.Take(m.Context(), m.next("a", 4)))
	backup.SQL("SELECT pg_promote()")
	b = openPostgres(m.T, backup.DSN, options)
	must(m, b.Take(m.Context(), m.next("a", 1)))
	if gaps := backup.SQL("SELECT gateway, journal, first_missing, last_missing FROM weir_usage_gaps"); gaps != "gw|a|4|7" {
		m.Errorf("the gaps are %q, want records 4 to 7 of journal a", gaps)
	}
	for batch := range slices.Chunk(m.records, 2) {
		must(m, b.Take(m.Context(), batch))
	}
	m.audit(b)
}

func move(m *model, server *servers.Postgres) {
	ctx, dir, options := m.Context(), m.TempDir(), books.Options{KeepHours: day}
	path := filepath.Join(dir, "usage.db")
	var copies [][]byte
	for range 2 {
		file := openFile(m.T, dir, options)
		must(m, errors.Join(file.Fold(ctx, m.start.Add(2*day)), file.Take(ctx, m.next("a", 15)), file.Close()))
		content, err := os.ReadFile(path)
		must(m, err)
		copies = append(copies, content)
	}
	wrong := filebooks.MoveTo(dir, openPostgres(m.T, server.DSN+"&dbname=typo", options))
	if wrong.Fold(ctx, m.start) == nil {
		m.Fatal("moved to a missing database")
	}
	_, err := os.Stat(path)
	must(m, err)

	proxy := servers.StartProxy(m, server.Addr)
	target := openPostgres(m.T, servers.DSN(proxy.Addr), options)
	must(m, target.Take(ctx, m.next("b", 10)))
	b := filebooks.MoveTo(dir, target)
	proxy.LoseReply("INSERT INTO weir_usage_sums")
	if m.ask(b, m.days(0, 5)) == nil {
		m.Fatal("the move was not interrupted")
	}
	must(m, b.Take(ctx, m.records))
	m.refused(b, m.days(0, 5, "hour"), "rolled up")
	must(m, m.ask(b, m.days(1, 5, "hour", "route")))

	must(m, os.WriteFile(path, copies[1], 0o600))
	m.audit(filebooks.MoveTo(dir, target))
	must(m, os.WriteFile(path, copies[0], 0o600))
	m.audit(filebooks.MoveTo(dir, target)) // an older copy adds nothing
}

func TestClockChanges(t *testing.T) {
	for _, c := range []struct {
		zone, date string
		minutes    int64
		hours      int
	}{
		{"Europe/Berlin", "2026-03-29", 23 * 60, 23},
		{"America/Havana", "2025-11-02", 25 * 60, 25},
		{"America/Santiago", "2026-04-04", 25 * 60, 25},
		{"Australia/Lord_Howe", "2026-04-05", 24*60 + 30, 25},
		{"Asia/Kathmandu", "2026-01-01", 24 * 60, 24},
	} {
		m := newModel(t, c.zone, c.date)
		whole, hours := books.DayOf(m.start.Add(day/2), m.zone), map[books.Span]bool{}
		for at := whole.Start; at < whole.End; at += 60 {
			hours[books.HourOf(time.Unix(at, 0), m.zone)] = true
		}
		if whole.End-whole.Start != c.minutes*60 || len(hours) != c.hours {
			t.Errorf("%v: %v with %d hours", c, whole, len(hours))
		}
	}
}
