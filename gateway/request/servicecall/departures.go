package servicecall

import (
	"maps"
	"sync"
	"sync/atomic"

	"weir/internal/base/mono"
	"weir/shaping"
)

const maxKinds = 2048 // kinds of requests that have a tally

// Kind identifies the requests that are judged together, such as a pool's or a path group's.
type Kind uint64

// Departures applies [shaping.Departures] to each kind of request. It counts nothing until a client leaves.
// The zero value is ready. It is safe for concurrent use, and only Left takes a lock.
type Departures struct {
	mu      sync.Mutex
	tallies atomic.Pointer[map[Kind]*tally] // replaced for each new kind
}

// tally is one kind's departures, and the verdict on them.
type tally struct {
	departures shaping.Departures
	verdict    atomic.Pointer[shaping.Impatient]
}

func (d *Departures) find(k Kind) *tally {
	if all := d.tallies.Load(); all != nil {
		return (*all)[k]
	}
	return nil
}

// Impatient returns the clients of that kind that are giving up.
func (d *Departures) Impatient(k Kind) shaping.Impatient {
	if t := d.find(k); t != nil {
		return *t.verdict.Load()
	}
	return shaping.Impatient{}
}

// AreAny reports whether some client of that kind has given up lately.
func (d *Departures) AreAny(k Kind, now mono.Time) bool {
	t := d.find(k)
	return t != nil && !t.isOver(now)
}

func (t *tally) isOver(now mono.Time) bool {
	return !t.departures.IsCounting(now) && !t.verdict.Load().HasAny(now)
}

// Served counts a request that has got its response.
func (d *Departures) Served(k Kind, now mono.Time) {
	if t := d.find(k); t != nil {
		t.departures.Served(now)
	}
}

// Left counts a client that has given up, and returns what Impatient does from now on.
func (d *Departures) Left(k Kind, client uint64, now mono.Time) shaping.Impatient {
	d.mu.Lock()
	defer d.mu.Unlock()
	t := d.tallyLocked(k, now)
	if t == nil {
		return shaping.Impatient{}
	}
	newer := t.departures.Left(client, 0, now)
	if newer.HasAny(now) {
		t.departures.Restart()
	}
	verdict := t.verdict.Load().With(newer, now)
	t.verdict.Store(&verdict)
	return verdict
}

// tallyLocked returns the tally of k, or nil if there is no room for it.
func (d *Departures) tallyLocked(k Kind, now mono.Time) *tally {
	if t := d.find(k); t != nil {
		return t
	}
	all := map[Kind]*tally{}
	if old := d.tallies.Load(); old != nil {
		all = maps.Clone(*old)
	}
	maps.DeleteFunc(all, func(_ Kind, t *tally) bool { return t.isOver(now) })
	if len(all) >= maxKinds {
		return nil
	}
	all[k] = new(tally)
	all[k].verdict.Store(new(shaping.Impatient))
	d.tallies.Store(&all)
	return all[k]
}
