package proof

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"testing"
	"time"

	"weir/usage/pgbooks"
)

// database is the table of runs in memory.
type database struct {
	rows  map[string]row
	clock int64
	down  error
}

type row struct {
	value            json.RawMessage
	version, changed int64
}

func (d *database) ReadRuns(_ context.Context, cursor int64) (pgbooks.Runs, error) {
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
