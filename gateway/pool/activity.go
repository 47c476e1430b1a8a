package pool

import (
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// This file finds the pools that are idle, so that periodic work doesn't read counters that can't have changed.

// idleAfterSamples is the number of demand samples in a row that must find a pool empty and unmarked. The first one takes the
// counts of the last requests, and the second one those of any request that was just ending.
const idleAfterSamples = 2

// activity says whether a pool is idle. Only Registry.Tick uses the fields that are not atomic.
type activity struct {
	isMarked  atomic.Bool
	idleSince atomic.Int64 // mono.Time; 0 while the pool is awake

	emptySamples int       // number of samples in a row that found the pool empty, since the last mark
	expiresAt    mono.Time // time at which its connections need the next look
}

// mark wakes the pool. Call it when a request arrives or is counted, and when the endpoints or settings change. The pool then
// stays awake for as long as it holds a request. It rarely writes.
func (a *activity) mark() {
	if !a.isMarked.Load() {
		a.isMarked.Store(true)
	}
}

// takeMark clears the mark, and reports whether the pool is awake.
func (a *activity) takeMark() (isAwake bool) {
	if a.isMarked.Load() {
		a.idleSince.Store(0) // first, so that isIdleSince always sees one of the two
		a.isMarked.Store(false)
		a.emptySamples = 0
	}
	return a.idleSince.Load() == 0
}

// noteSample takes whether a demand sample has found the pool empty.
func (a *activity) noteSample(isEmpty bool, now mono.Time) {
	a.emptySamples++
	if !isEmpty {
		a.emptySamples = 0
	}
	if a.emptySamples >= idleAfterSamples {
		a.idleSince.Store(int64(now))
	}
}

// isIdleSince reports whether the pool has had no request from t on.
func (a *activity) isIdleSince(t mono.Time) bool {
	if a.isMarked.Load() {
		return false
	}
	since := mono.Time(a.idleSince.Load())
	return since != 0 && since < t
}

// QueuesUsedSince is Queues without the pools that have been idle since t. Pools with shared permits are never idle.
func (s *Set) QueuesUsedSince(t mono.Time) (queues []QueueView) {
	for _, p := range s.pools {
		if !p.activity.isIdleSince(t) {
			queues = append(queues, p.queueView())
		}
	}
	return queues
}

// meterLag is the longest time until a request shows in the tenants and the crowd of its pool.
const meterLag = 2 * time.Second

// isFading reports whether a view has figures of recent requests, which change even if no more come.
func (v *View) isFading() bool {
	crowd := &v.Queue.Crowd
	hasCrowd := crowd.Waiting > 0 || crowd.Refused > 0 || len(crowd.Tenants) > 0
	return hasCrowd || len(v.Queue.Tenants) > 0 || v.WaitsFor != ""
}

// Sampler reads the traffic of pools again and again. The zero value is ready. It is not safe for concurrent use.
type Sampler struct {
	set   *Set
	views []View
	at    mono.Time // time of the last call
}

// Views is [Set.Views], but it reuses the views of idle pools. Those have the current traffic, but may have an outdated health.
// The result is valid until the next call.
func (s *Sampler) Views(set *Set, now mono.Time) []View {
	if set != s.set {
		*s = Sampler{set: set, views: set.Views(), at: now}
		return s.views
	}
	for i, p := range set.pools {
		if !p.activity.isIdleSince(s.at.Add(-meterLag)) || s.views[i].isFading() {
			s.views[i] = p.view()
		}
	}
	s.at = now
	return s.views
}
