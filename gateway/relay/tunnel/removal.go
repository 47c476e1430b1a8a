package tunnel

import (
	"time"

	"weir/gateway/pool"
	"weir/internal/base/mono"
)

// This file ends the streams of a server that the operator takes away.

const (
	// removalSpread is the time over which they end, so that the other servers don't get all the clients at once.
	removalSpread = 20 * time.Second
	// leastLateWait protects a stream to a server that the running reload adds. It can start before FollowServers is called.
	leastLateWait = time.Second
)

// dismissal is the scheduled end of a stream whose server is taken away.
type dismissal struct {
	why    Ending
	cancel func()
}

// FollowServers ends the streams whose servers are not among those of a new configuration. If a server is back, its remaining
// streams stay. timeout is how long a busy gRPC stream may go on.
func (r *Registry) FollowServers(servers *pool.Servers, timeout time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.servers = servers
	r.callTimeout = timeout
	var removed []member
	for _, open := range r.open {
		for m, p := range open {
			var isListed bool
			p.Server, isListed = servers.Find(p.Server)
			open[m] = p
			if !isListed {
				removed = append(removed, m)
			} else if r.dismissed[m].why == Removed {
				r.cancelDismissalLocked(m)
			}
		}
	}
	r.dismissAllLocked(removed, Removed)
}

// CloseStreams ends the open streams of the servers that match, as if they were removed, and returns how many there are.
// A stream whose end is scheduled already keeps its time. matches must not block.
func (r *Registry) CloseStreams(matches func(pool.Server) bool) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	var drained []member
	for _, open := range r.open {
		for m, p := range open {
			if matches(p.Server) {
				drained = append(drained, m)
			}
		}
	}
	r.dismissAllLocked(drained, Drained)
	return len(drained)
}

// CountByServer returns how many streams CloseStreams would end at each server.
func (r *Registry) CountByServer() map[pool.Server]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := map[pool.Server]int{}
	for _, open := range r.open {
		for _, p := range open {
			counts[p.Server]++
		}
	}
	return counts
}

// followServerLocked handles a stream whose request began before a reload, and returns its server in the active configuration.
func (r *Registry) followServerLocked(m member, was pool.Server) pool.Server {
	if r.servers == nil {
		return was
	}
	now, isListed := r.servers.Find(was)
	if !isListed {
		r.dismissLocked(m, max(r.spreadLocked(), leastLateWait), Removed)
	}
	return now
}

func (r *Registry) spreadLocked() time.Duration { return min(removalSpread, r.callTimeout) }

// dismissAllLocked ends the streams at even intervals, in their order.
func (r *Registry) dismissAllLocked(all []member, why Ending) {
	for i, m := range all {
		if _, isDismissed := r.dismissed[m]; !isDismissed {
			r.dismissLocked(m, share(r.spreadLocked(), i, len(all)), why)
		}
	}
}

func (r *Registry) dismissLocked(m member, wait time.Duration, why Ending) {
	d := dismissal{why: why}
	if c, isCall := m.(*Call); isCall {
		at, timeout := mono.Now().Add(wait), r.callTimeout
		if why == Drained { // The operator is waiting, and has asked for the streams to end.
			timeout = min(timeout, longestFarewell)
		}
		c.give(notice{why: why, ifQuietAt: at, latest: at.Add(timeout)})
		d.cancel = func() { c.withdraw(why) }
	} else {
		timer := time.AfterFunc(wait, func() { m.leaveBy(mono.Now(), why) })
		d.cancel = func() { timer.Stop() }
	}
	if r.dismissed == nil {
		r.dismissed = map[member]dismissal{}
	}
	r.dismissed[m] = d
}

func (r *Registry) cancelDismissalLocked(m member) {
	if d, isDismissed := r.dismissed[m]; isDismissed {
		d.cancel()
		delete(r.dismissed, m)
	}
}

// share returns the start of part i, if d is divided into n equal parts.
func share(d time.Duration, i, n int) time.Duration { return d / time.Duration(n) * time.Duration(i) }
