package load

import (
	"weir/internal/base/mono"
	"weir/shaping"
	"weir/shaping/permits"
	"weir/shaping/work"
)

// The load of a pool whose permits are shared is that of the fleet's queue, and its coordinator decides what is shed.

// SetShared says where the pool's gate gets its permits, or with nil that it has its own. It returns the previous value.
func (p *Pool) SetShared(shared *permits.Pool) *permits.Pool { return p.shared.Swap(shared) }

// Shared returns the value of SetShared.
func (p *Pool) Shared() *permits.Pool { return p.shared.Load() }

// fleet returns the pool's state in the fleet, or nil if it is not shared or not known yet.
func (p *Pool) fleet() *permits.Summary {
	if shared := p.Shared(); shared != nil {
		return shared.Summary()
	}
	return nil
}

// Tenants returns the recent work of the heaviest tenants; in the whole fleet if the permits are shared.
func (p *Pool) Tenants() work.Summary {
	if s := p.fleet(); s != nil {
		return s.Work
	}
	return p.Work.Summary()
}

// Crowds reports whether c's flow is one that the pool's load sheds: it crowds the queue, or it does much of the work of endpoints
// that report overload.
func (p *Pool) Crowds(c shaping.Class) bool {
	if p.ShedsForEndpoints() && p.Tenants().IsHeavy(c) {
		return true
	}
	if shared := p.Shared(); shared != nil {
		return shared.Crowds(c)
	}
	return p.gate.Crowds(c)
}

// reportWork renews the tenants' work, and tells the coordinator what this gateway has measured.
func (p *Pool) reportWork(now mono.Time) {
	l := permits.Load{Work: p.Work.Tick(now)}
	shared := p.Shared()
	if shared == nil {
		return
	}
	l.Usable = p.balancer.Usable(now)
	l.Stranded = p.balancer.Stranded()
	short := p.gate.WantsShortWait(now)
	l.ShortWait = short.All
	l.ShortWaitOf = short.Client
	if r := p.Endpoints(); r.Err == nil {
		l.Endpoints = &r.Value
	}
	shared.SetLoad(l, p.gauge.shedder.Load())
}

// ReportUsable tells the coordinator at once what the endpoints can take, if the permits are shared.
func (p *Pool) ReportUsable(now mono.Time) {
	if shared := p.Shared(); shared != nil {
		shared.SetUsable(p.balancer.Usable(now), p.balancer.Stranded())
	}
}

// readQueueLocked returns the readings of the pool's queue. own is the state of its gate.
func (p *Pool) readQueueLocked(own *shaping.GateStats, now mono.Time) (r shaping.Readings) {
	if s := p.fleet(); s != nil {
		p.gauge.tolerate(s.Tolerance)
		r[shaping.QueueDelay].Value = s.Backlog
		r[shaping.InFlight].Value = permits.Occupancy(s.Running+s.Waiting, s.Limit, s.MaxLength)
		return r
	}
	r[shaping.QueueDelay] = p.backlog.Tick(now, shaping.QueueState{Standing: p.gate.Delay(now), Waiting: own.Waiting, Waited: own.Waited})
	p.gauge.tolerate(p.backlog.Tolerance(p.gate, p.gate.CommonWait(now)))
	r[shaping.InFlight].Value = permits.Occupancy(own.InFlight+own.Waiting, own.Limit, own.MaxLength)
	return r
}

func (g *gauge) tolerate(t shaping.Tolerance) {
	if g.meter != nil {
		g.meter.SetTolerance(t)
	}
}

func (p *Pool) tickLocked(now mono.Time, own *shaping.GateStats, r *shaping.Readings) shaping.Load {
	if p.Shared() == nil {
		return p.gauge.tick(now, r, own.Depth)
	}
	// Beside 0.9.0, the coordinator sheds all priorities at once. This gateway then keeps the order by itself.
	if fleet, s := p.fleet(), p.gauge.shedder.Load(); fleet != nil && s != nil && !s.CanFollow(fleet.Shedding) {
		return p.gauge.tick(now, r, fleet.Depth)
	}
	return p.gauge.measure(now, r)
}
