// Package pause holds the time for which a pool's servers have asked to be left alone.
//
// One pause is reported many times: by each request that was in flight when it began, and by other gateways. Those reports don't
// extend it. Only a longer Retry-After does, or a 429 to a request that was sent after the pause.
//
// A [Notice] carries durations, so the gateways' clocks need not agree. Its delay in the network makes the receiver's pause end a
// little later. Only the gateway that got the 429 announces a pause, so those delays never add up.
package pause

import (
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// sameWithin is how much later a notice's pause may end than the known one, and still be the same pause.
const sameWithin = 250 * time.Millisecond

// State is the latest pause of one pool. The zero value ignores all pauses until SetMax. It is safe for concurrent use.
type State struct {
	end atomic.Int64 // a mono.Time; it is written under mu

	mu     sync.Mutex
	max    time.Duration
	length time.Duration
	own    bool   // This gateway got the 429.
	count  uint64 // pauses so far; an extension is not a new one
}

// Notice describes a running pause to another gateway.
type Notice struct {
	Length time.Duration `json:"length"`
	Left   time.Duration `json:"left"`
}

// End returns when the latest pause ends or ended, or 0 if there has been none.
func (s *State) End() mono.Time { return mono.Time(s.end.Load()) }

// Left returns how long the pause still lasts, or 0.
func (s *State) Left(now mono.Time) time.Duration {
	end := s.End()
	if end == 0 {
		return 0
	}
	return max(0, end.Sub(now))
}

// Count returns how many pauses there have been.
func (s *State) Count() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.count
}

// SetMax sets the longest pause, and shortens the running one to it.
func (s *State) SetMax(longest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.max = longest
	if s.length > longest {
		s.end.Add(int64(longest - s.length))
		s.length = longest
	}
}

// Begin takes a 429 that asks for a pause of length, to a request that was sent at sent. It reports whether the pause has changed.
func (s *State) Begin(length time.Duration, sent, now mono.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	length = min(length, s.max)
	isRepeat := sent < s.End() && length <= s.length
	if length <= 0 || isRepeat || now.Add(length) <= s.End() {
		return false
	}
	s.setLocked(length, now.Add(length), now)
	s.own = true
	return true
}

// Receive takes another gateway's notice.
func (s *State) Receive(n Notice, now mono.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	length := min(n.Length, s.max)
	end := now.Add(min(n.Left, n.Length) - (n.Length - length))
	if end <= now || s.count > 0 && end <= s.End().Add(sameWithin) {
		return
	}
	s.setLocked(length, end, now)
	s.own = false
}

func (s *State) setLocked(length time.Duration, end, now mono.Time) {
	if now >= s.End() {
		s.count++
	}
	s.length = length
	s.end.Store(int64(end))
}

// Notice describes the running pause, and reports whether this gateway must announce it. Left is 0 if there is none.
func (s *State) Notice(now mono.Time) (n Notice, own bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Notice{Length: s.length, Left: s.Left(now)}, s.own
}
