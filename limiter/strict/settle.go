package strict

import (
	"context"
	"slices"
	"sync"
	"time"

	"weir/internal/base/backoff"
)

const (
	settleLimit = 8192 // corrections that wait for a server; beyond that they are dropped and counted
	settleBatch = 256
	renewBatch  = 100 // holders in one call
)

// Correct changes the cost of a step that Take charged, or that had 0 units. A positive delta is charged even beyond the limit. A
// negative one is refunded as in package limiter, up to what m spent. Seats are ignored. It never blocks: if the server is down or
// its queue is full, the correction is dropped and counted.
func (s *Store) Correct(a *Ask, m *Mark, delta int64) {
	if delta == 0 || a.Policy.kind == 'c' {
		return
	}
	s.correct(step{Ask: *a, key: a.Policy.key(s.config.Prefix, a.Key, a.Group), mark: *m}, delta)
}

func (s *Store) correct(st step, delta int64) {
	switch {
	case delta > 0:
		st.N = delta
		s.later(modeCharge, st)
	case delta < 0 && st.mark.n > 0:
		st.N = min(-delta, st.mark.n)
		s.later(modeGive, st)
	}
}

// Release frees a step's seats, or makes its estimate final, once. Call it after Correct. It never blocks. If it is dropped, the
// seats or the estimate expire with their lease.
func (s *Store) Release(a *Ask, m *Mark) {
	if a.seatPolicy() == nil || m.n == 0 || !s.held.remove(m.seat) {
		return
	}
	s.later(modeGive, s.seatStep(*a, *m))
}

// Flush waits until the corrections that are queued now have been written or dropped, or ctx ends.
func (s *Store) Flush(ctx context.Context) {
	v := s.view.Load()
	if v == nil {
		return
	}
	for _, n := range v.nodes {
		for queued := n.queued.Load(); n.written.Load() < queued; {
			if !backoff.Sleep(ctx, time.Millisecond) {
				return
			}
		}
	}
}

// later queues a correction.
func (s *Store) later(mode string, st step) {
	if v := s.view.Load(); v != nil {
		if n := s.nodeOf(v, st.key); n != nil && (st.isOwed || !n.down.Load()) {
			c := acquireCall(mode)
			c.steps = append(c.steps, st)
			if n.enqueue(c) {
				return
			}
			releaseCall(c)
		}
	}
	s.stats.dropped.Add(1)
}

func (n *node) enqueue(c *call) bool {
	n.queued.Add(1)
	select {
	case n.settles <- c:
		return true
	default:
		n.written.Add(1)
		return false
	}
}

// settle writes corrections in their order, and renews what is held. That both are one goroutine's keeps a seat that was given
// back from being renewed.
func (n *node) settle() {
	ticker := time.NewTicker(n.store.renewEvery())
	defer ticker.Stop()
	for {
		select {
		case c := <-n.settles:
			n.write(c)
		case <-ticker.C:
			n.renew()
		case <-n.stop:
			for len(n.settles) > 0 {
				n.write(<-n.settles)
			}
			return
		}
	}
}

// write sends c and what waits behind it.
func (n *node) write(c *call) {
	batch := gather([]*call{c}, n.settles, settleBatch)
	now, lease := n.now(), n.store.config.Lease.Microseconds()
	for _, c := range batch {
		c.args = command(c.args, c.mode, n.store.at(), c.steps, now, lease)
	}
	n.post(batch)
	n.written.Add(uint64(len(batch)))
}

// post sends calls for which nobody waits.
func (n *node) post(batch []*call) {
	if n.down.Load() {
		batch = slices.DeleteFunc(batch, n.dropUnlessOwed)
	}
	if len(batch) == 0 {
		return
	}
	n.report(n.exec(batch, n.store.config.Timeout))
	for _, c := range batch {
		err := c.err
		if addr, ask, ok := redirect(err, n.addr); ok && c.mode != modeRenew && c.turns < maxTurns {
			if to := n.store.moved(addr, !ask); to != nil {
				turns := c.turns + 1
				c.again()
				c.asking, c.turns = ask, turns
				if to.enqueue(c) {
					continue
				}
			}
		}
		if c.dropInherited(err) {
			c.again() // Without ASKING, the slot's target redirects to its source, which may still have the count.
			if n.enqueue(c) {
				continue
			}
		}
		if err != nil || c.reply.refusedBy == notCurrent {
			n.store.stats.dropped.Add(1)
		} else {
			n.store.stats.settled.Add(1)
		}
		releaseCall(c)
	}
}

// dropUnlessOwed releases c while the breaker is open, and reports whether it did.
func (n *node) dropUnlessOwed(c *call) bool {
	if len(c.steps) > 0 && c.steps[0].isOwed {
		return false
	}
	n.store.stats.dropped.Add(1)
	releaseCall(c)
	return true
}

// renewEvery returns the time between two renewals of the leases.
func (s *Store) renewEvery() time.Duration { return s.config.Lease / 3 }

// renew writes anew until when the seats are held that lie on this server. What the server has forgotten is there again then.
func (n *node) renew() {
	v := n.store.view.Load()
	if v == nil || n.down.Load() {
		return
	}
	byKey := n.store.held.list(func(key string) bool { return n.store.nodeOf(v, key) == n })
	var batch []*call
	for key, seats := range byKey {
		for len(seats) > 0 {
			some := seats[:min(renewBatch, len(seats))]
			seats = seats[len(some):]
			c := acquireCall(modeRenew)
			c.args = append(c.args, "evalsha", scriptSHA, 1, key, modeRenew, n.store.at(), n.store.config.Lease.Microseconds())
			for _, h := range some {
				c.args = append(c.args, seatID(h.seat), h.n, h.ends)
			}
			if batch = append(batch, c); len(batch) == settleBatch {
				n.post(batch)
				batch = batch[:0]
			}
		}
	}
	if len(batch) > 0 {
		n.post(batch)
	}
}

// heldSeats are the seats that this process has in use.
type heldSeats struct {
	mu    sync.Mutex
	seats map[uint64]holder
}

type holder struct {
	seat uint64
	key  string
	n    int64
	ends int64 // No renewal extends the lease beyond this time, in the server's microseconds.
}

func (h *heldSeats) add(s holder) {
	h.mu.Lock()
	h.seats[s.seat] = s
	h.mu.Unlock()
}

func (h *heldSeats) remove(seat uint64) bool {
	h.mu.Lock()
	_, ok := h.seats[seat]
	delete(h.seats, seat)
	h.mu.Unlock()
	return ok
}

// list is what is held, by key.
func (h *heldSeats) list(of func(key string) bool) map[string][]holder {
	all := map[string][]holder{}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.seats {
		if of(s.key) {
			all[s.key] = append(all[s.key], s)
		}
	}
	return all
}
