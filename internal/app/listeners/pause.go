package listeners

import (
	"context"
	"time"

	"weir/internal/app/systemd"
	"weir/internal/base/backoff"
)

// While systemd holds the sockets, a new connection waits for one pause, the drain, the save and the next start.
// Together they must stay below 3 s.
const (
	pauseLimit  = time.Second            // for the running requests to finish during a pause
	pausedDrain = 500 * time.Millisecond // for tunnels and event streams to end after the last pause
	catchUp     = 250 * time.Millisecond // the least time between two pauses, to accept the queued connections
)

// slowPauseLimit replaces pauseLimit for the last pause, if that is enough for the requests that have spoiled the earlier ones.
// A few seconds more of waiting are better than aborted requests.
const slowPauseLimit = 5 * time.Second

const (
	handshakeWait = pauseLimit / 2 // A stalled handshake must not prevent the restart.
	handshakePoll = 10 * time.Millisecond
)

// Pause begins the shutdown of a gateway whose sockets systemd holds, and reports whether it holds any. If so, those sockets are
// paused when it returns, and clients are waiting for the next process. Requests get until the deadline.
//
// Two processes can't share the data directory, so the next one starts only after this one has ended. Refusing or queueing
// connections until the slowest request has finished would be an outage, so this process serves them meanwhile.
func (ls *Listeners) Pause(deadline time.Time) bool {
	held, others := ls.byHolder()
	if len(held) == 0 {
		return false
	}
	ls.gateway.Leave()
	ls.process.Tasks.Go(others.close) // Their queues would be reset, so they refuse connections as in any shutdown.
	if !pauseAtLull(heldSockets{ls, held}, deadline) {
		ls.process.Log.Warn("requests are still running at the end of shutdown_timeout, and may be interrupted")
	}
	return true
}

// byHolder separates the sockets that systemd holds from the others.
func (ls *Listeners) byHolder() (held []*systemd.Listener, others sockets) {
	others = sockets{}
	for address, s := range *ls.open.Load() {
		if ln, isHeld := s.ln.(*systemd.Listener); isHeld {
			held = append(held, ln)
		} else {
			others[address] = s
		}
	}
	return held, others
}

// traffic is what pauseAtLull watches and controls.
type traffic interface {
	awaitRequests(context.Context) // waits for the requests that are running now
	pause(context.Context) bool    // stops accepting, and reports whether all requests have ended before the context
	resume()
}

// heldSockets is the traffic of a gateway whose sockets systemd holds.
type heldSockets struct {
	owner *Listeners
	all   []*systemd.Listener
}

func (h heldSockets) awaitRequests(ctx context.Context) { h.owner.gateway.AwaitRequests(ctx) }

func (h heldSockets) pause(ctx context.Context) bool {
	h.owner.udp.stop() // UDP has no queue of connections. Clients fall back to TCP.
	for _, ln := range h.all {
		ln.Pause()
	}
	// The gateway sees a connection only after its handshake.
	shaking, cancel := context.WithTimeout(ctx, handshakeWait)
	defer cancel()
	for _, s := range *h.owner.open.Load() {
		for s.mux.Handshakes() > 0 && shaking.Err() == nil {
			backoff.Sleep(shaking, handshakePoll)
		}
	}
	return h.owner.gateway.AwaitLull(ctx)
}

func (h heldSockets) resume() {
	for _, ln := range h.all {
		ln.Resume()
	}
}

// pauseAtLull waits for the running requests, and then pauses. If a newer request outlasts the pause, it resumes and tries again.
// It returns paused, at least pausedDrain before the deadline, and reports whether all requests have finished.
func pauseAtLull(t traffic, deadline time.Time) bool {
	lastPauseEnd := deadline.Add(-pausedDrain)
	lastPauseStart := lastPauseEnd.Add(-pauseLimit)
	until(lastPauseStart, t.awaitRequests)

	// A pause that failed just before the last one would shorten it, and with it the time for the last requests.
	for rest := catchUp; time.Until(lastPauseStart) >= pauseLimit+catchUp; rest *= 2 {
		began := time.Now()
		if pauseUntil(t, began.Add(pauseLimit)) {
			return true
		}
		t.resume()
		resumed := time.Now()
		until(lastPauseStart, t.awaitRequests)
		if now := time.Now(); now.Before(lastPauseStart) && now.Sub(began) <= slowPauseLimit {
			lastPauseStart = lastPauseEnd.Add(-slowPauseLimit)
		}
		until(lastPauseStart, func(ctx context.Context) { backoff.Sleep(ctx, time.Until(resumed.Add(rest))) })
	}
	backoff.Sleep(context.Background(), time.Until(lastPauseStart))
	return pauseUntil(t, lastPauseEnd)
}

// until calls wait with a context that ends at a deadline.
func until(deadline time.Time, wait func(context.Context)) {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	wait(ctx)
}

func pauseUntil(t traffic, deadline time.Time) (isLull bool) {
	until(deadline, func(ctx context.Context) { isLull = t.pause(ctx) })
	return isLull
}
