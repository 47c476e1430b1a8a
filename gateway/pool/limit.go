package pool

import (
	"sync"
	"time"

	"weir/balancer"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/shaping"
)

// This file keeps requests queuing, instead of being refused, while endpoints are out of rotation.

// localLimit caps a gate that owns its permits at what the usable endpoints can take. The coordinator does the same for a pool
// with scope cluster. The estimator's bounds stay as they are, so it keeps what it has learned. Safe for concurrent use.
type localLimit struct {
	mu    sync.Mutex
	pool  *Pool              // nil before Install, and while the permits are shared
	full  shaping.GateConfig // the gate's settings with all endpoints
	limit int                // what the gate was last given
}

// set gives the gate of p the settings full, with the cap.
func (l *localLimit) set(p *Pool, full shaping.GateConfig, now mono.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pool = p
	l.full = full
	l.limit = 0
	l.applyLocked(now)
}

// release leaves the gate to the fleet.
func (l *localLimit) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pool = nil
}

// follow renews the cap.
func (l *localLimit) follow(now mono.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pool != nil {
		l.applyLocked(now)
	}
}

func (l *localLimit) applyLocked(now mono.Time) {
	p, conf := l.pool, l.full
	// Without a usable endpoint the balancer refuses at once or uses the failing ones, so a lower limit would only add a wait.
	if usable := p.balancer.Usable(now); usable > 0 {
		// Requests at the other endpoints hold permits too, but take no room from the usable ones.
		conf.Limit = min(conf.Limit, usable*p.Conf.Connections.Max+p.balancer.Stranded())
	}
	if conf.Limit != l.limit {
		l.limit = conf.Limit
		p.gate.Reshape(conf, now)
	}
}

// followUsable renews the cap, here or at the coordinator.
func (s *state) followUsable() {
	now := mono.Now()
	s.limit.follow(now)
	if s.load != nil { // a new balancer calls this before the pool is complete
		s.load.ReportUsable(now)
	}
}

// pickFirst leases the endpoint of the first attempt.
func (v *Visit) pickFirst() balancer.Miss {
	miss := v.pick(v.Begun)
	if miss == balancer.NoRoom && v.isTied() {
		return v.awaitOwnEndpoint()
	}
	if miss == balancer.NoRoom {
		miss = v.awaitRoom()
		v.Begun = mono.Now()
	}
	return miss
}

// awaitOwnEndpoint is awaitRoom for a tied request. It waits without its permit, which a client of another endpoint can use.
func (v *Visit) awaitOwnEndpoint() balancer.Miss {
	v.seat.Leave(shaping.Ignore, 0, v.Begun)
	v.work.End(v.Begun)
	miss := v.awaitRoom()
	v.Begun = mono.Now()
	if miss == balancer.OK && v.TakeSeat().Refuses() {
		v.next.Done(mono.Now())
		return balancer.NoRoom
	}
	return miss
}

// pickAgain leases the endpoint of a retry. It waits for room only if there is no response to pass on.
func (v *Visit) pickAgain(now mono.Time) balancer.Miss {
	miss := v.pick(now)
	if miss == balancer.NoRoom && v.Result.Fault != NoFault {
		miss = v.awaitRoom()
	}
	return miss
}

// MaxWait returns how long the pool lets the request wait.
func (v *Visit) MaxWait(now mono.Time) time.Duration {
	wait := v.Pool.gate.WaitOf(v.Pool.tenants.ClientID(v.Request), now)
	if v.Request.Priority == request.Critical {
		return max(wait, v.Pool.behavior.CriticalWait)
	}
	return wait
}

// maxRoomPoll is the longest pause between two looks for room.
const maxRoomPoll = 16 * time.Millisecond

// awaitRoom waits until an endpoint has room, for what is left of the request's time in the queue. A request that got its
// permit just before an endpoint left keeps the permit, so that the gate admits no other in its place.
func (v *Visit) awaitRoom() balancer.Miss {
	conf := &v.Pool.gateConf
	if conf.MaxLength == 0 {
		return balancer.NoRoom
	}
	since := mono.Now()
	due := min(v.latest(), since.Add(v.MaxWait(since)-v.Queued))
	miss, now := balancer.NoRoom, since
	for pause := time.Millisecond; miss == balancer.NoRoom; pause = min(2*pause, maxRoomPoll) {
		if now.Add(pause) >= due || v.Client.Gone() {
			break
		}
		time.Sleep(pause) //nolint:forbidigo // the balancer announces no free connection
		now = mono.Now()
		miss = v.pick(now)
	}
	v.Queued += now.Sub(since)
	return miss
}
