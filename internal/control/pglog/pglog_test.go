package pglog

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"weir/internal/control"
	"weir/internal/control/conform"
	"weir/tests/servers"
)

func open(t *testing.T, dsn, name string) *Log {
	l, err := New(dsn, name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// TestPostgres shares one server, because initdb is expensive. The last case kills it.
func TestPostgres(t *testing.T) {
	pg := servers.StartPostgres(t)
	run := func(name string, test func(*testing.T, *servers.Postgres)) {
		pg.SQL("DROP TABLE IF EXISTS weir_control")
		t.Run(name, func(t *testing.T) { test(t, pg) })
	}
	run("conformance", conformance)
	run("first writers", firstWriters)
	run("limited role", limitedRole)
	run("refused writes", refusedWrites)
	run("bad network", badNetwork)
	run("pooler", pooler)
	run("second fleet", secondFleet)
	run("restored dump", restoredDump)
	run("script", script)
	run("synchronous standby", synchronousStandby)
	run("lossy failover", lossyFailover)
}

func conformance(t *testing.T, pg *servers.Postgres) {
	proxy := servers.StartProxy(t, pg.Addr)
	// A crash loses acknowledged commits unless the log overrides this setting.
	conform.Run(t, func() control.Log { return open(t, servers.DSN(proxy.Addr)+"&synchronous_commit=off", "weir") },
		proxy.Cut,
		func() { proxy.LoseReply("INSERT") },
		func() {
			pg.SQL("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'weir'")
		},
		func() { pg.Kill(); pg.Start() })
}

func firstWriters(t *testing.T, pg *servers.Postgres) {
	const writers = 6
	reader := open(t, pg.DSN, "weir")
	for _, isolation := range []string{"read%20committed", "serializable"} {
		results := make(chan error, writers)
		for range writers {
			l := open(t, pg.DSN+"&default_transaction_isolation="+isolation, "weir")
			go func() { results <- l.Append(t.Context(), 1, []byte("x")) }()
		}
		got := map[error]int{}
		for range writers {
			got[<-results]++
		}
		if got[nil] != 1 || got[control.ErrBehind] != writers-1 {
			t.Errorf("%s: %v", isolation, got)
		}
		conform.EndsAt(t, reader, 1)
		pg.SQL("DROP TABLE weir_control")
		conform.EndsAt(t, reader, 0)
	}
	conform.Wakes(t, reader, 1, func() { conform.Appends(t, reader, 1) })
}

func limitedRole(t *testing.T, pg *servers.Postgres) {
	pg.SQL("CREATE ROLE limited LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC")
	l := open(t, strings.Replace(pg.DSN, "weir@", "limited@", 1), "weir")
	conform.Refuses(t, l, 1, "creating the table weir_control")
	sample, err := os.ReadFile("testdata/v1.sql")
	if err != nil {
		t.Fatal(err)
	}
	pg.SQL(string(sample))
	if _, err := l.Read(t.Context(), 0); err == nil {
		t.Error("a forbidden table reads as empty")
	}
	pg.SQL("GRANT SELECT, INSERT, DELETE ON weir_control TO limited")
	for n := range uint64(8) {
		conform.Appends(t, l, n+1)
	}
	if err := l.Trim(t.Context(), 8); err != nil {
		t.Error(err)
	}
	conform.EndsAt(t, open(t, pg.DSN, "sample"), 7) // another fleet is untouched
}

func refusedWrites(t *testing.T, pg *servers.Postgres) {
	pg.SQL("CREATE ROLE writer LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC")
	dsn := strings.Replace(pg.DSN, "weir@", "writer@", 1)
	l := open(t, dsn, "weir")
	refuses := func(l *Log, text string) {
		t.Helper()
		if err := l.CheckWrite(t.Context()); !errors.Is(err, control.ErrRefused) || !strings.Contains(err.Error(), text) {
			t.Errorf("CheckWrite: %v, want %q", err, text)
		}
	}
	refuses(l, "may not create")
	pg.SQL(schema + "; GRANT SELECT ON weir_control TO writer")
	refuses(l, "may not insert")
	pg.SQL("GRANT INSERT ON weir_control TO writer")
	conform.Appends(t, l, 1)

	pg.SQL("ALTER TABLE weir_control ADD CONSTRAINT no_room CHECK (n < 2)") // as a full disk, it shows only in a write
	conform.Refuses(t, l, 2, "no_room")
	refuses(l, "no_room")
	pg.SQL("ALTER TABLE weir_control DROP CONSTRAINT no_room")
	if err := l.CheckWrite(t.Context()); err != nil {
		t.Errorf("CheckWrite after the repair: %v", err)
	}
	conform.EndsAt(t, l, 1)

	pg.SQL("ALTER ROLE writer SET default_transaction_read_only = on")
	if err := open(t, dsn, "weir").CheckWrite(t.Context()); err == nil || !strings.Contains(err.Error(), "read") {
		t.Errorf("CheckWrite of a read-only server: %v", err)
	}
}

func badNetwork(t *testing.T, pg *servers.Postgres) {
	hung, proxy := servers.StartProxy(t, pg.Addr), servers.StartProxy(t, pg.Addr)
	hung.Hang()
	l := open(t, servers.DSN(hung.Addr, proxy.Addr)+"&connect_timeout=600", "weir")
	conform.Appends(t, l, 1)
	proxy.Cut()
	conform.Appends(t, l, 2)
	proxy.Silence()
	conform.Appends(t, l, 3)
	proxy.LoseReply("INSERT")
	conform.Doubts(t.Context(), t, l, 4)
	conform.EndsAt(t, l, 4)
}

func pooler(t *testing.T, pg *servers.Postgres) {
	l := open(t, pg.Pooler(), "weir")
	conform.Appends(t, l, 1)
	conform.Wakes(t, l, 2, func() { conform.Appends(t, l, 2) })
}

// A record stays invisible until the synchronous standby has it, even if its writer gives up.
func synchronousStandby(t *testing.T, pg *servers.Postgres) {
	require := func(standby string) {
		pg.SQL("ALTER SYSTEM SET synchronous_standby_names = '" + standby + "'")
		pg.Kill()
		pg.Start()
	}
	l := open(t, pg.DSN+"&synchronous_commit=off", "weir")
	conform.Appends(t, l, 1)
	require("absent")
	defer require("")
	conform.EndsAt(t, l, 1)
	ctx, cancel := context.WithCancel(conform.Patience(t))
	go func() {
		defer cancel()
		for pg.SQL("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'") == "" && ctx.Err() == nil {
			time.Sleep(50 * time.Millisecond)
		}
	}()
	conform.Doubts(ctx, t, l, 2)
	conform.Refuses(t, l, 2, "lock timeout")
	conform.EndsAt(t, l, 1)
}

func lossyFailover(t *testing.T, pg *servers.Postgres) {
	gateway := func(dsn string) *control.Store {
		return control.Open(control.Options{Shared: open(t, dsn, "weir"), Log: slog.New(slog.DiscardHandler)})
	}
	set := func(s *control.Store, key string, want error) {
		t.Helper()
		_, _ = s.Sync(t.Context()) // as a started store does
		_, err := s.Change(t.Context(), control.Commit{}, func(*control.State) (map[string]string, error) { return map[string]string{key: "x"}, nil })
		if !errors.Is(err, want) {
			t.Fatalf("set %s: %v, want %v", key, err, want)
		}
	}
	set(gateway(pg.DSN), "replicated", nil)
	standby := pg.Standby()
	conform.Refuses(t, open(t, standby.DSN, "weir"), 2, "is a standby")
	s := gateway(servers.DSN(standby.Addr, pg.Addr))
	set(s, "lost", nil)
	pg.Kill()
	set(s, "refused", control.ErrAway)
	standby.SQL("SELECT pg_promote()")
	set(s, "refused", control.ErrRewound)

	if _, err := s.Restore(t.Context(), control.Commit{}, s.State().Backup()); err != nil {
		t.Fatal(err)
	}
	fresh := gateway(standby.DSN)
	set(fresh, "later", nil)
	if state := fresh.State(); state.Get("lost").Value == "" || state.Get("refused").Value != "" {
		t.Error("the restored store lacks the lost change, or has the refused one")
	}
}
