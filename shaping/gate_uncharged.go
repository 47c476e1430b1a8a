package shaping

import (
	"maps"
	"sync"

	corelane "weir/internal/base/lane"
	"weir/internal/base/mono"
)

// unchargedSeats counts the seats that the flows of a gate that shares time have taken while no request was waiting. Flows pay
// only for the time in which others wait, so the queue needs to know these seats only once that begins. Until then, a request
// takes just the lock of its flow's lane, which comes after the gate's mutex.
type unchargedSeats []unchargedPart

type unchargedPart struct {
	mu    sync.Mutex
	flows map[Class]unchargedFlow // including some without seats, for the time of their last release
	kept  int                     // flows after the last purge
	_     corelane.Pad
}

type unchargedFlow struct {
	running  int
	released mono.Time // see holding.released
}

func (u unchargedSeats) partOf(c Class) *unchargedPart { return &u[corelane.Of(c.Flow, len(u))] }

// add counts a seat of c's flow. It reports false, and does nothing, if requests are waiting at g.
func (u unchargedSeats) add(g *Gate, c Class, now mono.Time) bool {
	p := u.partOf(c)
	p.mu.Lock()
	defer p.mu.Unlock()
	// The gate sets this bit before it collects the seats, so it can't miss this one.
	if gateState(g.word.Load())&waiting != 0 {
		return false
	}
	f, isKnown := p.flows[c]
	if !isKnown {
		p.makeRoomLocked()
	}
	if f.running == 0 {
		f.released = now
	}
	f.running++
	p.flows[c] = f
	return true
}

// makeRoomLocked prepares for a new flow. Once there are many flows without seats, it forgets them.
func (p *unchargedPart) makeRoomLocked() {
	const fewFlows = 64
	if p.flows == nil {
		p.flows = map[Class]unchargedFlow{}
	}
	if len(p.flows) >= fewFlows+2*p.kept {
		maps.DeleteFunc(p.flows, func(_ Class, f unchargedFlow) bool { return f.running == 0 })
		p.kept = len(p.flows)
	}
}

// remove takes back an add. It reports false, and does nothing, if the queue has collected the flow's seats. It also does so if
// the flow has released none for so long that the queue's horizon must grow.
func (u unchargedSeats) remove(c Class, now mono.Time) bool {
	p := u.partOf(c)
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.flows[c]
	if f.running == 0 || now.Sub(f.released) > leastHorizon {
		return false
	}
	p.flows[c] = unchargedFlow{running: f.running - 1, released: now}
	return true
}

// take removes and returns a flow's seats.
func (u unchargedSeats) take(c Class) unchargedFlow {
	p := u.partOf(c)
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.flows[c]
	delete(p.flows, c)
	return f
}

// addTo adds the seats of each flow to seats.
func (u unchargedSeats) addTo(seats map[Class]int) {
	for i := range u {
		u[i].mu.Lock()
		for c, f := range u[i].flows {
			if f.running > 0 {
				c.Weight = uint16(c.weight())
				seats[c] += f.running
			}
		}
		u[i].mu.Unlock()
	}
}

// moveTo passes the part's seats on to the queue.
func (p *unchargedPart) moveTo(q *fairQueue) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c, f := range p.flows {
		q.holdSince(c, f.running, f.released)
	}
	clear(p.flows)
}

// collectSeatsLocked tells the queue of all uncharged seats.
func (g *Gate) collectSeatsLocked() {
	if u := g.uncharged.Load(); u != nil {
		for i := range *u {
			(*u)[i].moveTo(&g.queue)
		}
	}
}

// shareTimeLocked applies GateConfig.ShareTime.
func (g *Gate) shareTimeLocked(on bool, now mono.Time) {
	g.timed.Store(on)
	if !on {
		g.uncharged.Store(nil)
	} else if lanes := corelane.Count(); lanes > 1 && g.uncharged.Load() == nil {
		g.uncharged.Store(new(make(unchargedSeats, lanes)))
	}
	g.queue.shareTime(on, now)
}

// chargeSeat counts a seat for c's flow, and reports whether the gate shares time.
func (g *Gate) chargeSeat(c Class, now mono.Time) bool {
	if !g.timed.Load() {
		return false
	}
	if u := g.uncharged.Load(); u != nil && u.add(g, c, now) {
		return true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clockLocked(now)
	return g.queue.hold(c, 0, 1)
}

// dropUncharged takes back chargeSeat if that needs no mutex. Otherwise it reports false, and dischargeLocked must follow.
func (g *Gate) dropUncharged(c Class, now mono.Time) bool {
	u := g.uncharged.Load()
	return u != nil && u.remove(c, now)
}

// dischargeLocked takes back chargeSeat.
func (g *Gate) dischargeLocked(c Class) {
	if u := g.uncharged.Load(); u != nil && gateState(g.word.Load())&waiting == 0 {
		f := u.take(c)
		g.queue.holdSince(c, f.running, f.released)
	}
	g.queue.hold(c, 0, -1)
}
