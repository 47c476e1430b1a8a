package analytics

import (
	"maps"
	"sync"
	"time"

	"weir/internal/usage"
)

const (
	maxRows  = 20_000           // of an interval, beyond which further payers count as one
	maxPause = 10 * time.Second // between two beats of a gateway that is serving
)

// counter sums this gateway's usage by interval. It keeps the last closed one for the other gateways.
type counter struct {
	mu      sync.Mutex
	tallies map[int64]*usage.Adder // by start, in Unix seconds
	tenants map[string]bool        // the watched ones, which always find room
	since   time.Time              // of the last start or pause
	beat    time.Time
}

// share is one gateway's part of an interval.
type share struct {
	Rows  []usage.Row
	Whole bool // the gateway was counting all the time
}

// Count takes a record of this gateway's usage. It waits for neither disk nor network.
func (e *Engine) Count(r usage.Record) {
	set, c := e.o.Settings(), &e.counter
	if !set.Enabled {
		return
	}
	if e.replaying() {
		r.Minute = e.Now()
	}
	start := r.Minute.Truncate(e.o.Interval).Unix()
	c.mu.Lock()
	defer c.mu.Unlock()
	tally := c.tallies[start]
	if tally == nil {
		maps.DeleteFunc(c.tallies, func(at int64, _ *usage.Adder) bool { return at != start-int64(e.o.Interval.Seconds()) })
		tally = new(usage.Adder)
		c.tallies[start] = tally
	}
	for _, row := range r.Rows {
		if tally.Len() >= maxRows && !c.tenants[set.tenantOf(row.Payer)] {
			row.Payer = ""
		}
		tally.Add(row)
	}
}

// alive notes that the gateway is counting. It compares wall times, so a suspended machine or a clock that was set is a pause too.
func (c *counter) alive(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now = now.Round(0); now.Sub(c.beat).Abs() > maxPause {
		c.since = now
	}
	c.beat = now
}

func (c *counter) favour(s *state) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tenants = map[string]bool{}
	for subject := range s.Watched {
		if subject.Kind == tenant {
			c.tenants[subject.Name] = true
		}
	}
}

// share returns this gateway's part of the interval that began at start.
func (e *Engine) share(start time.Time) share {
	c, end := &e.counter, start.Add(e.o.Interval)
	if e.replaying() {
		e.o.Flush()
		e.advance(end.Unix())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := share{Whole: e.replaying() || !c.since.After(start) && end.Sub(c.beat) < maxPause}
	if tally := c.tallies[start.Unix()]; tally != nil {
		s.Rows = tally.Rows()
	}
	return s
}
