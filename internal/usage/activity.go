package usage

import "sync/atomic"

// Activity tracks the requests that a Meter has yet to count. The zero value is ready, and it is safe for concurrent use.
type Activity struct {
	entered atomic.Uint64
	left    atomic.Uint64
	wake    atomic.Pointer[func()]
}

// Enter announces a request before it is served. After OnNext, it waits until the callback has returned.
func (a *Activity) Enter() {
	a.entered.Add(1)
	if wake := a.wake.Load(); wake != nil {
		(*wake)()
		a.wake.CompareAndSwap(wake, nil)
	}
}

// Leave says that the Meter has all counts of a request.
func (a *Activity) Leave() { a.left.Add(1) }

// Idle returns the number of requests so far, and whether all of them have left.
func (a *Activity) Idle() (requests uint64, idle bool) {
	left := a.left.Load()
	requests = a.entered.Load()
	return requests, requests == left
}

// OnNext has the next request call wake, and also those that enter before that call returns. It reports whether the number of
// requests is still the one that Idle returned. If so, no further request is served before wake has run.
func (a *Activity) OnNext(requests uint64, wake func()) bool {
	a.wake.Store(&wake)
	return a.entered.Load() == requests
}
