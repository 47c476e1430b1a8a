package servicecall

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// The rule follows that of a queue's own clients, in package shaping.
const (
	window       = 10 * time.Second       // time over which departures are compared with served requests
	occasion     = 100 * time.Millisecond // departures within this time are one occasion, as when a browser tab closes
	minOccasions = 4                      // fewer in a window are stray
	servedPerOne = 5                      // departures are also stray beside more than this many served requests each
	alarmLasts   = 5 * time.Second

	maxKinds = 2048 // kinds of requests that have a tally
)

// Kind identifies the requests that are judged together, such as a pool's or a path group's.
type Kind uint64

// Departures finds the kinds of requests whose clients are giving up. It counts nothing until a client leaves.
// The zero value is ready. It is safe for concurrent use, and only Left takes a lock.
type Departures struct {
	mu      sync.Mutex
	tallies atomic.Pointer[map[Kind]*tally] // replaced for each new kind
}

// tally compares one kind's departures with its served requests, in a window that a departure opens.
type tally struct {
	windowEnd atomic.Int64 // mono.Time
	alarmEnd  atomic.Int64 // mono.Time
	served    atomic.Int64

	// The mutex of Departures guards the rest.
	left       int64
	occasions  int
	occasionAt mono.Time
}

func (d *Departures) find(k Kind) *tally {
	if all := d.tallies.Load(); all != nil {
		return (*all)[k]
	}
	return nil
}

// AreMany reports whether the clients of that kind are giving up.
func (d *Departures) AreMany(k Kind, now mono.Time) bool {
	t := d.find(k)
	return t != nil && int64(now) < t.alarmEnd.Load()
}

// AreAny reports whether some client of that kind has given up lately.
func (d *Departures) AreAny(k Kind, now mono.Time) bool {
	t := d.find(k)
	return t != nil && !t.isOver(now)
}

func (t *tally) isOver(now mono.Time) bool {
	return int64(now) >= max(t.windowEnd.Load(), t.alarmEnd.Load())
}

// Served counts a request that has got its response.
func (d *Departures) Served(k Kind, now mono.Time) {
	if t := d.find(k); t != nil && int64(now) < t.windowEnd.Load() {
		t.served.Add(1)
	}
}

// Left counts a client that has given up. It returns when the alarm for its kind ends, or 0 if the departure is stray.
func (d *Departures) Left(k Kind, now mono.Time) (alarmEnd mono.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	t := d.tallyLocked(k, now)
	if t == nil {
		return 0
	}
	if int64(now) >= t.windowEnd.Load() {
		t.served.Store(0)
		t.left = 0
		t.occasions = 0
		t.windowEnd.Store(int64(now.Add(window)))
	}
	t.left++
	if t.occasions == 0 || now.Sub(t.occasionAt) >= occasion {
		t.occasions++
		t.occasionAt = now
	}
	if t.occasions < minOccasions || t.left*servedPerOne < t.served.Load() {
		return 0
	}

	// The next alarm needs new evidence, or each stray departure in the rest of the window would renew this one.
	t.windowEnd.Store(int64(now))
	alarmEnd = now.Add(alarmLasts)
	t.alarmEnd.Store(int64(alarmEnd))
	return alarmEnd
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
	d.tallies.Store(&all)
	return all[k]
}
