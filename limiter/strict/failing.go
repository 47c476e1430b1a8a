package strict

import (
	"errors"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	errorMemory   = time.Minute      // longest gap in a series of error replies
	timeoutMemory = 10 * time.Second // longest gap in a series of timeouts, and its least length
	timeoutsIn    = 20               // calls for each timeout, at most, in such a series
)

// failingCalls notices calls that keep failing while the breakers stay closed. It is safe for concurrent use.
type failingCalls struct {
	mu                sync.Mutex
	replies, timeouts series
	callsBefore       uint64 // calls before the first of those timeouts
}

// series is failures that follow each other closely.
type series struct {
	count       int
	first, last time.Time
	cause       error
}

func (s *series) add(cause error, now time.Time, longestGap time.Duration) {
	if now.Sub(s.last) >= longestGap {
		*s = series{first: now}
	}
	s.count++
	s.last = now
	s.cause = cause
}

func (s *series) isGoingOn(now time.Time, longestGap time.Duration) bool {
	return s.count >= tolerated && now.Sub(s.last) < longestGap
}

// note counts a failure among that many calls so far, and reports whether that begins a problem. Outages are left to the breaker.
func (f *failingCalls) note(err error, calls uint64, now time.Time) (begins bool) {
	reply, isReply := errors.AsType[redis.Error](err)
	isOutage := errors.Is(err, errOpen) || errors.Is(err, errNoServer) || refusal(err) != ""
	if isOutage {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	wasFine := f.causeLocked(now) == nil
	if isReply && !isTryAgain(err) {
		f.replies.add(reply, now, errorMemory)
	} else {
		if isRare := calls > f.callsBefore+timeoutsIn*uint64(f.timeouts.count+tolerated); isRare {
			f.timeouts = series{}
		}
		f.timeouts.add(errors.Unwrap(err), now, timeoutMemory)
		if f.timeouts.count == 1 {
			f.callsBefore = calls
		}
	}
	return wasFine && f.causeLocked(now) != nil
}

// cause returns the last error while calls are failing, or else "".
func (f *failingCalls) cause(now time.Time) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.causeLocked(now); err != nil {
		return err.Error()
	}
	return ""
}

func (f *failingCalls) causeLocked(now time.Time) error {
	if f.replies.isGoingOn(now, errorMemory) {
		return f.replies.cause
	}
	// One pause fails many calls at once, and is over by the time anybody looks.
	if t := &f.timeouts; t.isGoingOn(now, timeoutMemory) && t.last.Sub(t.first) >= timeoutMemory {
		return t.cause
	}
	return nil
}
