package pgbooks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/remote/postgres"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/tests/servers"
)

// TestDatabases shares one server, because initdb is expensive.
func TestDatabases(t *testing.T) {
	server := servers.StartPostgres(t)
	for name, test := range map[string]func(site){
		"second fleet":        secondFleet,
		"restore in sections": restoreInSections,
		"views":               viewsSumOverPlans,
		"lookup":              lookupByIndex,
		"failing index":       failingIndex,
		"older dump":          olderDump,
		"unfinished import":   unfinishedImport,
		"script":              script,
		"encoding":            encoding,
		"SQL_ASCII":           sqlASCII,
	} {
		server.SQL("DROP SCHEMA IF EXISTS staging, public CASCADE; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO PUBLIC")
		t.Run(name, func(t *testing.T) { test(site{t, server}) })
	}
}

type site struct {
	*testing.T
	db *servers.Postgres
}

// open starts a gateway that remembers some places.
func (s site) open(dsn string, known ...postgres.Place) *Books {
	b, err := Open(dsn, books.Options{})
	if err != nil {
		s.Fatal(err)
	}
	b.Home().Known = func() []postgres.Place { return known }
	s.Cleanup(func() { b.Close() })
	return b
}

var journals atomic.Int64

// take hands over one request. It expects an error with a text, or none if that is empty.
func (s site) take(b *Books, refusal string) {
	s.Helper()
	err := b.Take(s.Context(), []usage.Record{{
		Gateway: "gw",
		Journal: fmt.Sprint(journals.Add(1)),
		Number:  1,
		Minute:  time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC),
		Rows:    []usage.Row{{Key: usage.Key{Payer: "tenant=acme", Route: "api"}, Counts: usage.Counts{Requests: 1}}},
	}})
	if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
		s.Fatalf("got %v, want %q", err, refusal)
	}
}

func (s site) holds(schema, requests string) {
	s.Helper()
	if got := s.db.SQL("SELECT sum(requests) FROM " + schema + ".weir_usage_monthly"); got != requests {
		s.Errorf("wrong count: %s has %s requests, want %s", schema, got, requests)
	}
}

func (s site) warns(b *Books, text string) {
	s.Helper()
	if got := strings.Join(b.Home().Warnings(), "\n"); (got == "") != (text == "") || !strings.Contains(got, text) {
		s.Errorf("the warnings are %q, want %q", got, text)
	}
}

func secondFleet(s site) {
	const path = "&options=-csearch_path%3Dstaging,public"
	production := s.open(s.db.DSN + "&hostaddr=127.0.0.1&keepalives_idle=30&tcp_user_timeout=9000&gssencmode=disable")
	s.take(production, "")
	s.warns(production, "")
	staging := s.open(s.db.DSN + path)
	s.take(staging, "the first schema in search_path, staging, does not exist")
	s.db.SQL("CREATE SCHEMA staging")
	s.take(staging, "")
	s.warns(staging, "")

	// This pooler drops the option, and gives both fleets the same server connection.
	pooler := s.db.Pooler()
	s.take(s.open(pooler+path), "")
	s.take(s.open(pooler), "")
	s.holds("staging", "2")
	s.holds("public", "2")

	known := postgres.Place{ID: production.Home().Used().ID}
	upgraded := s.open(s.db.DSN+path, known)
	joined := s.open(s.db.DSN + path)
	joined.Home().Peers = func(context.Context) []postgres.Place { return []postgres.Place{known} }
	for _, b := range []*Books{upgraded, joined} {
		s.take(b, "")
		s.warns(b, "keeps using its tables in the schema public")
	}
	s.holds("public", "4")
}

func restoreInSections(s site) {
	running := s.open(s.db.DSN)
	s.take(running, "")
	dump := s.db.File("dump")
	s.db.Tool("pg_dump", "-Fc", "-f", dump, s.db.DSN)
	s.db.SQL("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
	restarted := s.open(s.db.DSN, running.Home().Used())
	joined := s.open(s.db.DSN)
	joined.Home().Peers = func(context.Context) []postgres.Place { return running.Home().Own() }
	all := []*Books{running, restarted, joined}
	for _, section := range []string{"pre-data", "data", "post-data"} {
		for _, b := range all {
			s.take(b, "waiting for a restore")
			s.warns(b, "start over with `weir usage migrations")
		}
		s.db.Tool("pg_restore", "--exit-on-error", "--section="+section, "-d", s.db.DSN, dump)
		all = append(all, s.open(s.db.DSN)) // once there are tables, a stranger waits too
	}
	for _, b := range all {
		s.take(b, "")
		s.warns(b, "")
	}
	s.holds("public", "7")

	s.db.SQL("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
	s.take(running, "waiting for a restore")
	s.db.SQL(Migrations("public", nil))
	s.take(running, "")
	s.holds("public", "1")
}

// toVersion2 creates the tables as the last release did.
func (s site) toVersion2() {
	for _, m := range migrations[:2] {
		s.db.SQL(strings.Join(m.statements, ";"))
	}
}

// A dump from before the additions leaves their tables, and takes their columns away.
func olderDump(s site) {
	s.toVersion2()
	dump := s.db.File("older")
	s.db.Tool("pg_dump", "-Fc", "-t", "weir_usage_*", "-f", dump, s.db.DSN)
	b := s.open(s.db.DSN)
	s.take(b, "")
	const columns = "SELECT count(*) FROM information_schema.columns WHERE table_schema = 'public'"
	want := s.db.SQL(columns)
	s.db.Tool("pg_restore", "--exit-on-error", "--clean", "-d", s.db.DSN, dump)
	s.take(b, "")
	s.holds("public", "1")
	if got := s.db.SQL(columns); got != want {
		s.Errorf("%s columns, want %s", got, want)
	}
}

func script(s site) {
	s.db.SQL("CREATE USER plain")
	plain := s.open(s.db.DSN + "&user=plain")
	s.take(plain, "weir usage migrations --schema public --grant plain")
	s.toVersion2()
	s.take(plain, "weir usage migrations")
	s.db.SQL("GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO plain")
	s.take(plain, "need the migration 001-runs")
	for range 2 {
		s.db.SQL(Migrations("", nil))
		s.take(plain, "")
	}
	s.db.SQL("INSERT INTO weir_usage_additions VALUES ('999-of-a-later-version')")
	s.take(plain, "")
	s.holds("public", "3")

	s.db.SQL("CREATE SCHEMA staging; GRANT USAGE ON SCHEMA staging TO plain")
	s.db.SQL(Migrations("staging", []string{"plain"}))
	s.take(s.open(s.db.DSN+"&user=plain&search_path=staging"), "")
	s.holds("staging", "1")
}

func unfinishedImport(s site) {
	b := s.open(s.db.DSN)
	day := books.DayOf(time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), time.UTC)
	history := books.History{
		Index:    books.Index{Periods: []books.Period{{Day: day, Span: day}}},
		Journals: books.Journals{"run": {Gateway: "gw", Taken: books.Numbers{{1, 5}}}},
	}
	for _, step := range []struct {
		failure error
		records uint64
	}{{context.Canceled, 0}, {nil, 5}} {
		history.Read = func(books.Period) (books.Sums, error) {
			return books.Sums{{Payer: "tenant=acme"}: {Requests: 5}}, step.failure
		}
		if err := b.Import(s.Context(), history); !errors.Is(err, step.failure) {
			s.Fatal(err)
		}
		for _, names := range [][]string{nil, {"run"}} {
			if held, err := b.Held(s.Context(), names...); err != nil || held["run"] == nil || held.Size() != step.records {
				s.Errorf("got %v, %v; want the run with %d records", held, err, step.records)
			}
		}
	}
}

func encoding(s site) {
	s.db.SQL("CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0")
	b := s.open(s.db.DSN + "&dbname=latin")
	if _, err := b.ID(s.Context()); err != nil {
		s.Fatal(err)
	}
	s.warns(b, "LATIN1, not UTF-8")
}

func sqlASCII(s site) {
	s.db.SQL("CREATE DATABASE bytes ENCODING 'SQL_ASCII' LOCALE 'C' TEMPLATE template0")
	b := s.open(s.db.DSN + "&dbname=bytes")
	const name = "Müller & 株式会社\u2028\u2029\ufffd \\u2028 \\\u2028"
	day := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	row := usage.Row{Key: usage.Key{Payer: "tenant=" + name}, Counts: usage.Counts{Requests: 1}}
	if err := b.Take(s.Context(), []usage.Record{{Journal: "j", Number: 1, Minute: day, Rows: []usage.Row{row}}}); err != nil {
		s.Fatal(err)
	}
	sums, err := b.Query(s.Context(), usage.Query{
		From:  day,
		To:    day.AddDate(0, 0, 1),
		By:    []string{"tenant"},
		Where: map[string]string{"tenant": name},
		Among: map[string][]string{"tenant": {name}},
	})
	if err != nil || len(sums) != 1 || sums[0].Key != row.Key {
		s.Errorf("got %+v, %v", sums, err)
	}
	if err := b.WriteRuns(s.Context(), map[string]json.RawMessage{"accepted/1": []byte(`{"version":1,"note":"\u2028"}`)}); err != nil {
		s.Error(err)
	}
	s.warns(b, "")
}
