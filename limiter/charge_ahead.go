package limiter

import (
	"sync"

	"weir/internal/base/mono"
)

// This file lets the steps of a Charge wait for other nodes at the same time.
//
// Steps are always decided in order, but the first one that must wait also sends the calls of the later ones. An earlier step may
// still refuse the request, so those calls must not cause another request's refusal:
//
//   - A count only gets room, which any other request can take from it.
//   - An owner charges tentatively, and a request that lacks those units waits for the outcome. It first gives up its own later
//     units, so the waits form no cycle.

// askAhead sends the calls of the steps after i, at the charge's first wait. It stops at a step that is likely to refuse.
func (c *Charge) askAhead(i int, now mono.Time) {
	last := c.lastShared()
	if c.waited || last <= i || !c.steps[i].expect(now) {
		return
	}
	for j := i + 1; j <= last; j++ {
		p := &c.steps[j]
		if !p.expect(now) {
			return
		}
		if p.tier.closed() {
			continue
		}
		switch h := p.home.(type) {
		case *owned:
			h.askAhead(p, now)
		case *count:
			h.prepare(p, now)
		}
	}
}

// expect reports whether the step is likely to pass, even if all requests pass that this node has asked ahead for.
func (p *step) expect(now mono.Time) bool {
	if p.soft || p.n == 0 {
		return true
	}
	d := p.stands(now)
	p.expected = d.OK && p.limiter.demand.add(p.key, p.n, d.Left)
	return p.expected
}

// lastShared returns the last step that may need other nodes, or -1.
func (c *Charge) lastShared() int {
	for i := len(c.steps) - 1; i >= 0; i-- {
		if p := &c.steps[i]; p.owners() != nil || p.limiter.Shared() {
			return i
		}
	}
	return -1
}

// cancelCallsAfter gives up what the steps after i have asked of their owners.
func (c *Charge) cancelCallsAfter(i int, now mono.Time) {
	for j := i + 1; j < len(c.steps); j++ {
		if p := &c.steps[j]; p.call != nil {
			p.call.Cancel(now)
			p.call = nil
		}
	}
}

// endAhead undoes what is left of askAhead when the charge has its outcome.
func (c *Charge) endAhead(now mono.Time) {
	c.cancelCallsAfter(0, now)
	for i := range c.steps {
		p := &c.steps[i]
		if counted, ok := p.home.(*count); ok {
			counted.unprepare(p)
		}
		if p.expected {
			p.expected = false
			p.limiter.demand.remove(p.key, p.n)
		}
	}
}

// demand sums up by key the units of the undecided charges that have asked ahead. The zero value is empty.
type demand struct {
	mu    sync.Mutex
	units map[Key]int64
}

// add counts n units, unless the key's sum would exceed left.
func (d *demand) add(k Key, n, left int64) (fits bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n > left-d.units[k] {
		return false
	}
	if d.units == nil {
		d.units = map[Key]int64{}
	}
	d.units[k] += n
	return true
}

func (d *demand) remove(k Key, n int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.units[k] -= n
	if d.units[k] == 0 {
		delete(d.units, k)
	}
}
