package customers

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// maxPause bounds how long a request waits for the writer of a checkpoint, which may have crashed.
const maxPause = time.Second

// pauses keeps requests from changing a customer's count while it is read for a checkpoint. Without that, a busy customer's count
// would never be of the same moment as the tallies of its [watches]. A read usually takes a few milliseconds.
//
// The zero value is empty. It is safe for concurrent use, and requests take no lock.
type pauses struct {
	writing sync.Mutex
	active  atomic.Pointer[[]pause] // The slice is never changed in place.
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

// wait returns when the customer's present pauses have ended, and reports whether it had any.
func (all *pauses) wait(name string) (waited bool) {
	for _, p := range all.list() {
		if p.customers[name] {
			<-p.ended
			waited = true
		}
	}
	return waited
}
