package pglog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"weir/internal/control"
	"weir/internal/control/conform"
	"weir/internal/remote/postgres"
	"weir/tests/servers"
)

func storeOn(l *Log) *control.Store {
	return control.Open(control.Options{Shared: l, Log: slog.New(slog.DiscardHandler)})
}

func change(t *testing.T, s *control.Store, key string, want error) {
	t.Helper()
	_, _ = s.Sync(t.Context()) // as a started store does
	edit := func(*control.State) (map[string]string, error) { return map[string]string{key: "x"}, nil }
	if _, err := s.Change(t.Context(), control.Commit{}, edit); !errors.Is(err, want) {
		t.Fatalf("set %s: %v, want %v", key, err, want)
	}
}

func warns(t *testing.T, l *Log, text string) {
	t.Helper()
	if got := strings.Join(l.Home().Warnings(), "\n"); (got == "") != (text == "") || !strings.Contains(got, text) {
		t.Errorf("the warnings are %q, want %q", got, text)
	}
}

func secondFleet(t *testing.T, pg *servers.Postgres) {
	dsn := pg.DSN + "&search_path=staging,public"
	production := storeOn(open(t, pg.DSN, "weir"))
	change(t, production, "production", nil)
	log := open(t, dsn, "weir")
	conform.Refuses(t, log, 1, "the first schema in search_path, staging, does not exist")
	pg.SQL("CREATE SCHEMA staging")
	defer pg.SQL("DROP SCHEMA staging CASCADE")
	staging := storeOn(log)
	change(t, staging, "staging", nil)
	warns(t, log, "")

	known := []postgres.Place{{ID: production.State().Log}}
	upgraded := open(t, dsn, "weir")
	upgraded.Home().Known = func() []postgres.Place { return known }
	joined := open(t, dsn, "weir")
	joined.Home().Peers = func(context.Context) []postgres.Place { return known }
	for i, l := range []*Log{upgraded, joined} {
		change(t, storeOn(l), fmt.Sprint(i), nil)
		warns(t, l, "keeps using its tables in the schema public")
	}
	if got := pg.SQL("SELECT (SELECT count(*) FROM public.weir_control), count(*) FROM staging.weir_control"); got != "3|1" {
		t.Errorf("public and staging have %s records", got)
	}
}

func restoredDump(t *testing.T, pg *servers.Postgres) {
	log := open(t, pg.DSN, "weir")
	running := storeOn(log)
	change(t, running, "dumped", nil)
	dump := pg.File("dump")
	pg.Tool("pg_dump", "-Fc", "-f", dump, pg.DSN)
	restore := func(section string) {
		pg.Tool("pg_restore", "--exit-on-error", "--section="+section, "-d", pg.DSN, dump)
	}
	pg.SQL("DROP TABLE weir_control")
	change(t, running, "early", control.ErrRewound)
	warns(t, log, "if a dump is being restored")
	restore("pre-data")
	change(t, running, "early", control.ErrRewound)
	conform.Refuses(t, open(t, pg.DSN, "weir"), 1, "waiting for a restore")
	restore("data")
	restore("post-data")
	change(t, running, "later", nil)
}

func script(t *testing.T, pg *servers.Postgres) {
	pg.SQL("CREATE ROLE granted LOGIN")
	l := open(t, pg.DSN+"&user=granted", "weir")
	conform.Refuses(t, l, 1, "weir control migrations")
	for n := range uint64(2) {
		pg.SQL(Migrations("", []string{"granted"}))
		conform.Appends(t, l, n+1)
	}
}
