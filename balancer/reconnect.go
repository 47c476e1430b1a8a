package balancer

import (
	"context"
	"time"

	"weir/internal/base/mono"
	"weir/internal/base/system"
)

// This file notices that a server is back, in a pool without probes. It connects in the background, because a trial request
// would wait for a host that drops SYNs, and would fail if it may not be retried.

// reconnectEvery is the pause between two connects to an endpoint that is backing off.
const reconnectEvery = time.Second

// awaitsReconnect reports whether e is in a back-off that a reconnect may end.
func (p *Pool) awaitsReconnect(e *Endpoint, now mono.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hooks.Connect == nil || p.cfg.Active.Enabled || e.draining {
		return false
	}
	if e.ejected && p.cfg.ReconnectEndsEjection {
		return true
	}
	return p.cfg.ReconnectHalfOpens && e.breaker.State() == BreakerStateOpen && !e.breaker.Ready(now)
}

// reconnect connects to e until ctx ends. Only a success after a failure counts, because a server that answers with errors or
// hangs accepts connections all along.
func (p *Pool) reconnect(ctx context.Context, e *Endpoint) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(reconnectEvery):
		}
		if !p.awaitsReconnect(e, p.hooks.Now()) {
			p.nudge() // Run ends this goroutine.
			continue
		}
		if p.hooks.SkipsProbes != nil && p.hooks.SkipsProbes() {
			continue
		}
		err := p.hooks.Connect(ctx, e)
		if ctx.Err() != nil {
			return
		}
		if system.IsOutOfFiles(err) { // The next success must not look like a restart.
			continue
		}
		if hadFailed := e.connectFailed.Swap(err != nil); hadFailed && err == nil {
			p.reconnected(e, p.hooks.Now())
		}
	}
}

// reconnected ends the back-offs of e, as far as the configuration allows. Trial requests decide whether it stays.
func (p *Pool) reconnected(e *Endpoint, now mono.Time) {
	// The length of the outage must not set the penalty for an error while the server warms up.
	resetsBackoff := e.unreachable.Load()

	p.mu.Lock()
	e.forgive(now)
	if p.cfg.ReconnectEndsEjection {
		if resetsBackoff {
			e.inARow = 0
		}
		if e.ejected {
			p.returnLocked(e, now)
			p.rebuildLocked(now)
		}
	}
	halfOpens := p.cfg.ReconnectHalfOpens
	p.unlock()

	if halfOpens {
		if resetsBackoff {
			e.breaker.resetBackoff()
		}
		e.breaker.HalfOpen()
	}
}
