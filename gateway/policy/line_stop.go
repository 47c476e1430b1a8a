package policy

import (
	"cmp"
	"time"

	"weir/gateway/verdict"
	"weir/internal/base/mono"
)

// This file ends the waits that would outlast a shutdown.

// responseTime is the last part of a shutdown, in which no waiter starts, so that those before it can get their responses.
const responseTime = time.Second

var shuttingDown = verdict.Verdict{
	Reason: verdict.QueueTimeout,
	Detail: "the gateway is shutting down before the request's turn at a rate limit",
}

// ShutDownWithin says that the gateway aborts its requests after that time. Waiters that can't be served by then get 503. Call it once.
func (g *Registry) ShutDownWithin(left time.Duration) {
	g.lines.StopAt(mono.Now().Add(left - min(responseTime, left/2)))
}

// noticeShutdown reports whether a shutdown has begun since the last call.
func (b *Bill) noticeShutdown() bool {
	known := b.stopsAt
	b.stopsAt = b.set.registry.lines.StopsAt()
	return b.stopsAt != known
}

// beforeShutdown returns due, or the time when a shutdown ends all waits if that is earlier.
func (b *Bill) beforeShutdown(due mono.Time) mono.Time {
	return min(due, cmp.Or(b.stopsAt, mono.Never))
}

// dismissIfShuttingDown follows a wait that has failed. During a shutdown, that is not the client's fault.
func (b *Bill) dismissIfShuttingDown() {
	b.noticeShutdown()
	b.isDismissed = b.stopsAt != 0 && !b.gone
}

// pauseUntil waits until that time, or until the client leaves. It returns false as soon as a shutdown would come first.
func (b *Bill) pauseUntil(at mono.Time, c Client) (isInTime bool) {
	for !b.gone && mono.Now() < at {
		b.noticeShutdown()
		if b.beforeShutdown(at) < at {
			return false
		}
		b.pause(at.Sub(mono.Now()), nil, c)
	}
	return true
}
