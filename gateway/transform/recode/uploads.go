package recode

import (
	"container/list"
	"sync"
	"time"

	"weir/internal/base/mono"
)

// slowAfter is how long an upload is safe from being ended for another's sake.
const slowAfter = time.Second

// uploads is the request bodies that are still arriving. They share a part of the memory. When that is full, the sender that
// holds the most gives way, so a client can't keep others out by sending most of a body and then stalling.
type uploads struct {
	mu    sync.Mutex
	byAge list.List // of *upload, the oldest first
	bytes int64
}

// upload is one of them. The mutex of uploads guards it.
type upload struct {
	abort   func() // ends its read without waiting; it is called under the mutex, so never after end
	route   string
	sender  string
	began   mono.Time
	bytes   int64
	place   *list.Element // nil until it has memory
	evicted bool
}

// grow notes that u now holds n bytes, and reports whether it may go on. An upload that is alone always may.
func (all *uploads) grow(u *upload, n, room int64, now mono.Time) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	if u.evicted {
		return false
	}
	if u.place == nil {
		u.began = now
		u.place = all.byAge.PushBack(u)
	}
	all.bytes += n - u.bytes
	u.bytes = n
	for all.bytes > room && all.byAge.Len() > 1 {
		victim := all.victimLocked(u, now)
		all.removeLocked(victim)
		if victim == u {
			return false
		}
		victim.evicted = true
		victim.abort()
	}
	return true
}

// victimLocked returns the upload that ends because u needs room. That may be u.
func (all *uploads) victimLocked(u *upload, now mono.Time) *upload {
	bySender := map[string]int64{}
	for e := all.byAge.Front(); e != nil; e = e.Next() {
		other := e.Value.(*upload)
		bySender[other.sender] += other.bytes
	}
	oldest := all.byAge.Front().Value.(*upload)
	victim := oldest
	for e := all.byAge.Front(); e != nil; e = e.Next() {
		if other := e.Value.(*upload); bySender[other.sender] > bySender[victim.sender] {
			victim = other
		}
	}
	hasSeveral := bySender[victim.sender] > victim.bytes
	if !hasSeveral {
		victim = oldest
	}
	if hasSeveral && victim.sender != u.sender || now.Sub(victim.began) >= slowAfter {
		return victim
	}
	return all.ofLargestRouteLocked(u)
}

// ofLargestRouteLocked returns the oldest upload of the route that holds the most, or u if that is its own route.
func (all *uploads) ofLargestRouteLocked(u *upload) *upload {
	byRoute := map[string]int64{}
	for e := all.byAge.Front(); e != nil; e = e.Next() {
		other := e.Value.(*upload)
		byRoute[other.route] += other.bytes
	}
	victim := u
	for e := all.byAge.Front(); e != nil; e = e.Next() {
		if other := e.Value.(*upload); byRoute[other.route] > byRoute[victim.route] {
			victim = other
		}
	}
	return victim
}

// end forgets u, and reports whether it was aborted.
func (all *uploads) end(u *upload) (evicted bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.removeLocked(u)
	return u.evicted
}

func (all *uploads) removeLocked(u *upload) {
	if u.place != nil {
		all.byAge.Remove(u.place)
		all.bytes -= u.bytes
		u.place, u.bytes = nil, 0
	}
}
