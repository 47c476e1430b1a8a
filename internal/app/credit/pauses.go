package credit

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/customer"
)

const (
	maxPause = time.Second    // It bounds how long a request waits, in case the checkpoint's writer has crashed.
	maxDrain = askTimeout / 2 // It bounds how long the writer waits for count changes in progress.
)

// pauses keeps requests from changing a customer's count while it is read for a checkpoint. Without that, a busy customer's count
// would never be consistent with the tallies of its [watches]. A read usually takes a few milliseconds.
//
// The zero value is empty. It is safe for concurrent use, and requests take no lock.
type pauses struct {
	writing sync.Mutex
	active  atomic.Pointer[[]pause] // The slice is never changed in place.

	changing sync.Map // For each customer with top-ups, the value is an *entrants.
}

// entrants counts a customer's requests between enter and leave.
type entrants struct {
	atomic.Int64
	leave func() // It is made once, so that a request allocates nothing.
}

func newEntrants() *entrants {
	e := new(entrants)
	e.leave = func() { e.Add(-1) }
	return e
}

type pause struct {
	read      string // This is the ID of the read.
	customers map[string]bool
	ended     chan struct{}
}

func (all *pauses) list() []pause {
	if active := all.active.Load(); active != nil {
		return *active
	}
	return nil
}

// begin pauses the requests of some customers until end is called for the same read, or for maxPause.
func (all *pauses) begin(read string, customers []string) {
	all.writing.Lock()
	defer all.writing.Unlock()
	p := pause{read: read, customers: setOf(customers), ended: make(chan struct{})}
	all.active.Store(new(append(slices.Clone(all.list()), p)))
	time.AfterFunc(maxPause, func() { all.end(read) })
}

func (all *pauses) end(read string) {
	all.writing.Lock()
	defer all.writing.Unlock()
	active := all.list()
	if i := slices.IndexFunc(active, func(p pause) bool { return p.read == read }); i >= 0 {
		all.active.Store(new(slices.Concat(active[:i], active[i+1:])))
		close(active[i].ended)
	}
}

// enter returns when the customer has no pause, or after maxPause. The request calls leave when it has changed the count.
func (all *pauses) enter(c *customer.Customer) (leave func(), waited bool) {
	if len(c.Credits) == 0 { // Most customers are never paused, so they are not counted.
		return func() {}, len(all.list()) > 0 && all.wait(c.Name, new(atomic.Int64))
	}
	value, exists := all.changing.Load(c.Name)
	if !exists {
		value, _ = all.changing.LoadOrStore(c.Name, newEntrants())
	}
	changing := value.(*entrants)
	return changing.leave, all.wait(c.Name, &changing.Int64)
}

// wait adds the request to changing, except while it waits.
func (all *pauses) wait(name string, changing *atomic.Int64) (waited bool) {
	var timeout <-chan time.Time
	for {
		changing.Add(1) // This comes first, so that a new pause either stops the request or drains it.
		active := all.list()
		i := slices.IndexFunc(active, func(p pause) bool { return p.customers[name] })
		if i < 0 {
			return waited
		}
		changing.Add(-1)
		if !waited {
			waited = true
			timeout = time.After(maxPause)
		}
		select {
		case <-active[i].ended: // Another gateway may have begun a read meanwhile.
		case <-timeout:
			changing.Add(1)
			return true
		}
	}
}

// drain waits until the requests that entered before a pause have left, or ctx ends.
func (all *pauses) drain(ctx context.Context, customers []string) {
	for _, name := range customers {
		value, exists := all.changing.Load(name)
		for exists && value.(*entrants).Load() > 0 {
			if !backoff.Sleep(ctx, time.Millisecond) {
				return
			}
		}
	}
}
