package strict

import (
	"context"
	"slices"
	"sync/atomic"
	"time"
)

// Bounds holds the upper bounds of the Stats.Latency buckets. The last bucket has none.
var Bounds = [...]time.Duration{
	100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond, time.Millisecond, 2500 * time.Microsecond,
	5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond,
}

// Stats holds a store's counters and state.
type Stats struct {
	Calls     uint64 // Takes and Peeks
	Errors    uint64 // those that got no answer
	Failures  uint64 // failed batches, including corrections
	Batches   uint64 // round trips for Takes and Peeks
	Scripts   uint64 // times a server did not know the script
	Redirects uint64 // MOVED and ASK replies
	Undone    uint64 // slots refunded because another slot rejected
	Late      uint64 // charges confirmed after the caller gave up
	Settled   uint64 // corrections and renewals that were written
	Dropped   uint64 // those that were not
	Held      int    // seat holders in this process

	Up      bool
	Trouble string // why it is not up
	Mode    string // standalone | sentinel | cluster; empty if not known yet
	Failing string // last error while calls keep failing although the servers are up, or ""
	BySlot  bool   // whether a chain takes a round trip for each hash slot
	Servers []Server
	Loss    Loss

	Latency    [len(Bounds) + 1]uint64 // answers by how long they took
	LatencySum time.Duration
}

// Server is the state of one Redis primary.
type Server struct {
	Address  string
	Up       bool   // it can serve every policy
	Trouble  string // the last failure since it was up
	Queued   int    // calls that wait
	Eviction string // its maxmemory-policy; empty if it does not say
}

type counters struct {
	calls, errors, failures, batches, scripts, redirects, undone, late, settled, dropped atomic.Uint64

	latency    [len(Bounds) + 1]atomic.Uint64
	latencySum atomic.Int64
}

func (c *counters) observe(d time.Duration) {
	i, _ := slices.BinarySearch(Bounds[:], d)
	c.latency[i].Add(1)
	c.latencySum.Add(int64(d))
}

// Stats reads the counters.
func (s *Store) Stats() Stats {
	c := &s.stats
	st := Stats{
		Calls: c.calls.Load(), Errors: c.errors.Load(), Failures: c.failures.Load(), Batches: c.batches.Load(), Scripts: c.scripts.Load(),
		Redirects: c.redirects.Load(), Undone: c.undone.Load(), Late: c.late.Load(), Settled: c.settled.Load(), Dropped: c.dropped.Load(),
		LatencySum: time.Duration(c.latencySum.Load()),
		Up:         s.Up(),
		Trouble:    s.Trouble(),
		Failing:    s.failing.cause(time.Now()),
		BySlot:     s.splitsBySlot(),
		Loss:       s.losses.read(),
	}
	for i := range c.latency {
		st.Latency[i] = c.latency[i].Load()
	}
	s.held.mu.Lock()
	st.Held = len(s.held.seats)
	s.held.mu.Unlock()
	if v := s.view.Load(); v != nil {
		st.Mode = v.mode
		for _, n := range v.nodes {
			srv := Server{Address: n.addr, Up: n.up(), Queued: len(n.queue)}
			if t := n.trouble.Load(); t != nil {
				srv.Trouble = *t
			}
			if policy := n.eviction.Load(); policy != nil {
				srv.Eviction = *policy
			}
			st.Servers = append(st.Servers, srv)
		}
	}
	return st
}

type discardLogger struct{}

func (discardLogger) Printf(context.Context, string, ...any) {}
