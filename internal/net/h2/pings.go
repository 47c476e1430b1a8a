package h2

import (
	"time"

	"weir/internal/base/mono"
)

// This file keeps a client's pings within the default policy of gRPC servers. They count a strike for a ping that comes within five
// minutes of the previous one, or within two hours if no stream is open. The third strike closes the connection, with all its
// streams. Time forgives no strike: the count resets only when the server sends headers or data.

const (
	maxEarlyPings = 2
	pingInterval  = 6 * time.Minute // five minutes, and a margin for a ping that was delayed
)

// pingBudget is an upper bound of the strikes that a server has counted.
type pingBudget struct {
	last       mono.Time // time of the last ping, or of the connection's start, from which grpc-java measures
	early      int       // pings that the server may hold against the connection
	unanswered int       // pings without a reply
}

// take counts a ping, unless it could be the third strike.
func (b *pingBudget) take(now mono.Time, hasStreams bool) bool {
	if isEarly := !hasStreams || now.Sub(b.last) < pingInterval; isEarly {
		if b.early >= maxEarlyPings {
			return false
		}
		b.early++
	}
	b.last = now
	b.unanswered++
	return true
}

func (b *pingBudget) noteReply() { b.unanswered = max(0, b.unanswered-1) }

// forgive follows headers or data from the server. Unanswered pings still count, because they may have arrived after it sent those.
func (b *pingBudget) forgive() { b.early = min(b.early, b.unanswered) }

// pingLocked queues a ping if the budget allows one, and reports whether it did.
func (c *Client) pingLocked(data string, now mono.Time) bool {
	if !c.pings.take(now, c.running > 0) {
		return false
	}
	c.out = append(appendHeader(c.roomLocked(), len(data), framePing, 0, 0), data...)
	return true
}

// probeLocked asks for a sign of life. Without a ping to spare it sends empty settings, which a server must acknowledge too.
func (c *Client) probeLocked(now mono.Time) {
	if !c.pingLocked(probePing, now) {
		c.out = appendHeader(c.roomLocked(), 0, frameSettings, 0, 0)
	}
	c.probe = now
}

// noteActivityLocked accounts for any headers or data since its last call. Only the reading goroutine may call it.
func (c *Client) noteActivityLocked() {
	if c.stirred {
		c.stirred = false
		c.patient = false
		c.quiet = c.o.Quiet
		c.pings.forgive()
	}
}
