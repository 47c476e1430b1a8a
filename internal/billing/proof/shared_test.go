package proof

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/usage/pgbooks"
)

// database is the table of runs in memory.
type database struct {
	rows  map[string]row
	clock int64
	down  error
	delay time.Duration // Each read takes this long.
}

type row struct {
	value            json.RawMessage
	version, changed int64
}

func (d *database) ReadRuns(ctx context.Context, cursor int64) (pgbooks.Runs, error) {
	backoff.Sleep(ctx, d.delay)
	if err := ctx.Err(); err != nil {
		return pgbooks.Runs{}, err
	}
	runs := pgbooks.Runs{Entries: map[string]json.RawMessage{}, Cursor: cursor, Total: len(d.rows)}
	for key, r := range d.rows {
		if r.changed > cursor {
			runs.Entries[key] = r.value
			runs.Cursor = max(runs.Cursor, r.changed)
		}
	}
	return runs, nil
}

func (d *database) WriteRuns(_ context.Context, news map[string]json.RawMessage) error {
	d.clock++
	for key, value := range news {
		var e entry
		if err := errors.Join(d.down, json.Unmarshal(value, &e)); err != nil {
			return err
		}
		if e.Version > d.rows[key].version {
			d.rows[key] = row{value: value, version: e.Version, changed: d.clock}
		}
	}
	return nil
}

func TestDatabaseGetsBackWhatItMissed(t *testing.T) {
	db := &database{rows: map[string]row{}}
	ours := newSharedLedger(db, newLedger(), "ours")
	add := func(name string) error {
		ours.ledger.merge(entries{name: {Version: 1, Run: &run{Seen: time.Now(), Ended: true}}})
		return ours.sync(t.Context())
	}
	expect := func(when string, want int, err error) {
		t.Helper()
		fresh := newSharedLedger(db, newLedger(), "fresh")
		if err := errors.Join(err, fresh.sync(t.Context())); err != nil || len(fresh.ledger.all()) != want {
			t.Fatalf("%s, a new gateway knows %v: %v", when, fresh.ledger.all(), err)
		}
	}
	expect("at first", 1, add("a"))
	dump := maps.Clone(db.rows)
	db.down = errors.New("down")
	if add("b") == nil {
		t.Fatal("a failed write gave no error")
	}
	db.down = nil
	expect("after an outage", 2, ours.sync(t.Context()))
	db.rows = dump // before the gateway has read its own write
	expect("after a restore", 2, ours.sync(t.Context()))
}

// keeperOf returns the keeper of a gateway that has a database, but no peers.
func keeperOf(db *database) *Keeper {
	k := &Keeper{name: "ours", ledger: newLedger(), own: new(ownRun)}
	k.Peers = &gateway{fleet: new(fleet)}
	k.shared = newSharedLedger(db, k.ledger, k.name)
	return k
}

func TestDatabaseKnowsARunBeforeItServes(t *testing.T) {
	for name, c := range map[string]struct {
		disk, database time.Duration
		known          bool
	}{
		"a slow disk":           {disk: time.Hour, known: true},
		"a slow database":       {database: 2 * time.Second, known: true},
		"a database that hangs": {database: time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			db := &database{rows: map[string]row{}, delay: c.database}
			saved := make(chan struct{})
			defer time.AfterFunc(c.disk, func() { close(saved) }).Stop()
			began := time.Now()
			keeperOf(db).announce(t.Context(), saved)
			_, known := db.rows["ours"]
			if took := time.Since(began); known != c.known || took > callTimeout {
				t.Errorf("with %s, the start takes %v, and the database has %v", name, took, db.rows)
			}
		})
	}
}

func TestOnlyAHeartbeatFromAfterTheAuditProvesARun(t *testing.T) {
	const s = time.Second
	type heartbeat struct {
		seen, arrives time.Duration // Both count from the start of the audit.
		ended         bool
	}
	for name, c := range map[string]struct {
		heartbeats []heartbeat
		alive      bool
		takes      time.Duration
	}{
		"no heartbeat":      {nil, false, 7 * s},
		"a fresh heartbeat": {[]heartbeat{{2 * s, 2 * s, false}}, true, 2 * s},
		"a delayed one":     {[]heartbeat{{-s, s, false}}, false, 12 * s},
		"the one after it":  {[]heartbeat{{-s, 3 * s, false}, {8 * s, 8 * s, false}}, true, 8 * s},
		"a slow clock":      {[]heartbeat{{-s, 4 * s, false}, {4 * s, 9 * s, false}}, true, 9 * s},
		"a final count":     {[]heartbeat{{-s, s, true}}, true, s},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := keeperOf(&database{rows: map[string]row{}})
			began := time.Now()
			beat := func(h heartbeat) {
				seen := began.Add(h.seen)
				k.ledger.merge(entries{"theirs": {Version: seen.UnixNano(), Run: &run{Shared: true, Seen: seen, Ended: h.ended}}})
			}
			beat(heartbeat{seen: -6 * s})
			for _, h := range c.heartbeats {
				defer time.AfterFunc(h.arrives-time.Millisecond, func() { beat(h) }).Stop()
			}
			e := &evidence{alive: map[string]bool{}}
			k.awaitHeartbeats(t.Context(), true, e)
			if took := time.Since(began); e.alive["theirs"] != c.alive || took != c.takes {
				t.Errorf("with %s, alive is %v after %v, want %v after %v", name, e.alive["theirs"], took, c.alive, c.takes)
			}
		})
	}
}
