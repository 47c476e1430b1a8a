package responses

import (
	"sync/atomic"
	"time"

	"weir/internal/telemetry/latency"
)

// Ending says what a client got.
type Ending uint8

// The endings.
const (
	Answered  Ending = iota // a response that shows the route at work
	Failed                  // a server error, or a refusal after a wait
	Throttled               // a 429 from the application
	Abandoned               // nothing, because the client left
)

// Wait is a client's wait for the response headers, by where the time went.
type Wait struct {
	Auth, Limits, Queue, Server time.Duration
}

func (w Wait) total() time.Duration { return w.Auth + w.Limits + w.Queue + w.Server }

// Cell counts the requests that one route sends to one pool. It is safe for concurrent use.
type Cell struct {
	current      atomic.Pointer[counters] // nil until the first request
	overdueAfter atomic.Int64

	limited, throttled, cancelled, overdue, failed, shed atomic.Uint64

	// Only Table.Step uses these.
	totals Totals
	judge  judge
}

// counters are the waits of the current step.
type counters struct {
	auth, limits, queue, server atomic.Int64
	answers, others             latency.Histogram
}

// Limit counts a 429 of the gateway's own.
func (c *Cell) Limit() { c.limited.Add(1) }

// Fail counts a request that has ended with an error.
func (c *Cell) Fail() { c.failed.Add(1) }

// Shed counts a request for which there was no room.
func (c *Cell) Shed() { c.shed.Add(1) }

// OverdueAfter returns the wait after which a client that leaves was not just impatient.
func (c *Cell) OverdueAfter() time.Duration { return time.Duration(c.overdueAfter.Load()) }

// Observe counts a request. It allocates only for the cell's first one.
func (c *Cell) Observe(e Ending, w Wait) {
	switch {
	case e == Throttled:
		c.throttled.Add(1)
	case e != Abandoned:
	case w.total()-w.Limits < c.OverdueAfter(): // A limit delays a client on purpose.
		c.cancelled.Add(1)
		return
	default:
		c.overdue.Add(1)
	}
	if c.current.Load() == nil {
		c.current.CompareAndSwap(nil, new(counters))
	}
	n := c.current.Load()
	if e != Answered {
		n.others.Observe(w.total())
		return
	}
	n.answers.Observe(w.total())
	addTime(&n.auth, w.Auth)
	addTime(&n.limits, w.Limits)
	addTime(&n.queue, w.Queue)
	addTime(&n.server, w.Server)
}

func addTime(sum *atomic.Int64, d time.Duration) {
	if d > 0 {
		sum.Add(int64(d))
	}
}

func (c *Cell) readTotals() Totals {
	return Totals{
		Limited:   c.limited.Load(),
		Throttled: c.throttled.Load(),
		Cancelled: c.cancelled.Load(),
		Overdue:   c.overdue.Load(),
		Failed:    c.failed.Load(),
		Shed:      c.shed.Load(),
	}
}

// take returns the requests since its last call.
func (c *Cell) take() Sample {
	totals := c.readTotals()
	s := Sample{Totals: totals.minus(c.totals)}
	c.totals = totals
	if n := c.current.Load(); n != nil {
		s.Answers = n.answers.Take()
		s.Others = n.others.Take()
		s.Spent = Wait{
			Auth:   time.Duration(n.auth.Swap(0)),
			Limits: time.Duration(n.limits.Swap(0)),
			Queue:  time.Duration(n.queue.Swap(0)),
			Server: time.Duration(n.server.Swap(0)),
		}
	}
	return s
}
