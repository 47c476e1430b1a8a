package load

import (
	"cmp"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"weir/balancer"
	"weir/gateway/request"
	"weir/gateway/request/tenant"
	"weir/internal/base/mono"
	"weir/shaping"
	"weir/shaping/overload"
	"weir/shaping/permits"
	"weir/shaping/work"
)

// Band returns a priority as queues and shedders number it.
func Band(p request.Priority) shaping.Band { return tenant.Band(p) }

// BandName returns the name of a band's priority.
func BandName(b shaping.Band) string { return tenant.Priority(b).String() }

// Pool is the load of one pool.
type Pool struct {
	Work work.Meter // the caller counts its tenants' permits here

	name     string
	gate     *shaping.Gate
	balancer *balancer.Pool
	node     *gauge // the gateway's
	gauge    gauge
	backlog  shaping.Backlog
	shed     [shaping.Bands]atomic.Uint64 // requests, by either gauge
	usual    usualLatency
	recent   recentLatency
	signal   atomic.Value   // name of the signal that set the last Pressure
	logged   overload.State // state of the adaptive limit at the last tick

	endpoints endpointSignal
	shared    atomic.Pointer[permits.Pool] // nil: the gate is this gateway's own
}

// ShedBy decides whether to refuse a request for the pool, and when it should come back. The gateway's load may hit any request. The
// pool's load hits only flows that crowd its queue, so that the others don't pay for them. rolls is a random number, and crowds is
// [Pool.Crowds] for the request's class.
func (p *Pool) ShedBy(rolls uint64, b shaping.Band, crowds func() bool) (retry time.Duration, shed bool) {
	s := p.node.shedder.Load()
	if s == nil || !s.Shed(b, uint32(rolls)) {
		if s = p.gauge.shedder.Load(); s == nil || !s.Shed(b, uint32(rolls>>32)) || !crowds() {
			return 0, false
		}
		now := mono.Now()
		p.gate.NoteShed(now)
		retry = p.DrainTime(b, now)
	}
	p.shed[b].Add(1)
	return max(retry, s.RetryAfter()), true
}

// ShedCount returns how many requests for the pool have been shed.
func (p *Pool) ShedCount() (n uint64) {
	for b := range p.shed {
		n += p.shed[b].Load()
	}
	return n
}

// gauge turns signals into a load, and the load into a shedding rate. install and tick need the monitor's mutex.
type gauge struct {
	meter   *shaping.Meter                  // nil: no signal is on
	load    atomic.Pointer[shaping.Load]    // nil: not measured
	shedder atomic.Pointer[shaping.Shedder] // nil: nothing is shed
}

func (g *gauge) install(signals shaping.LoadConfig, shed shaping.ShedConfig) error {
	var meterErr, shedErr error
	switch {
	case signals == shaping.LoadConfig{Global: signals.Global}:
		g.meter = nil
		g.load.Store(nil)
	case g.meter == nil:
		g.meter, meterErr = shaping.NewMeter(signals)
	default:
		meterErr = g.meter.Reshape(signals)
	}
	s := g.shedder.Load()
	switch {
	case g.meter == nil || shed.Rate == 0:
		s = nil
	case s == nil:
		s, shedErr = shaping.NewShedder(shed)
	default:
		shedErr = s.Reshape(shed)
	}
	g.shedder.Store(s)
	return errors.Join(meterErr, shedErr)
}

// measure updates the load, and leaves the shedding rate as it is.
func (g *gauge) measure(now mono.Time, r *shaping.Readings) shaping.Load {
	if g.meter == nil {
		return shaping.Load{}
	}
	l := g.meter.Tick(now, r)
	g.load.Store(&l)
	return l
}

func (g *gauge) tick(now mono.Time, r *shaping.Readings, waiting [shaping.Bands]int) shaping.Load {
	l := g.measure(now, r)
	l.Waiting = waiting
	if s := g.shedder.Load(); s != nil {
		s.Tick(now, &l)
	}
	return l
}

// last returns the load at the last tick; zero if it is not measured.
func (g *gauge) last() shaping.Load { return *cmp.Or(g.load.Load(), &shaping.Load{}) }

const (
	fullLatency = 4                    // times the usual latency is full pressure
	minLatency  = 5 * time.Millisecond // differences below it are noise
)

// Pressure returns how loaded the pool is, from 0 to 1, for adaptive limits. It is the worst of three: the share of seats in use, the
// share of unusable endpoints, and how much slower than usual they respond. Calls must not overlap.
func (p *Pool) Pressure(now mono.Time) float64 {
	gate := p.gate.Stats()
	if s := p.fleet(); s != nil {
		gate = shaping.GateStats{Limit: s.Limit, InFlight: s.Running, Waiting: s.Waiting}
	}
	worst := float64(gate.InFlight) / float64(max(gate.Limit, 1))
	if gate.Waiting > 0 {
		worst = 1
	}
	s := p.balancer.Stats()
	usable, ewma, measured := 0, time.Duration(0), 0
	for i := range s.Endpoints {
		e := &s.Endpoints[i]
		if e.Healthy && (e.BreakerState != "open" || now >= e.BreakerEnd) && now >= e.FailingEnd {
			usable++
		}
		if e.EWMA > 0 {
			ewma += e.EWMA
			measured++
		}
	}
	signal := "permits"
	note := func(name string, pressure float64) {
		if pressure >= min(worst, 1) && pressure > 0 { // Slow or failing endpoints also fill the permits, so they win a tie.
			worst = pressure
			signal = name
		}
	}
	if measured > 0 {
		peaks := p.usual.slower(ewma / time.Duration(measured))
		note("latency", min(peaks, p.recent.slower(s.Endpoints, peaks, p.usual.least, now)))
	}
	if n := len(s.Endpoints); n > 0 {
		note("unavailable_endpoints", float64(n-usable)/float64(n))
	}
	p.signal.Store(signal)
	return min(worst, 1)
}

// PressureSignal names the signal that set the last Pressure: permits, latency or unavailable_endpoints.
func (p *Pool) PressureSignal() string {
	signal, _ := p.signal.Load().(string)
	return signal
}

// usualLatency is a pool's latency without load: the lowest seen, slowly forgotten.
type usualLatency struct{ least time.Duration }

// slower records latency d and returns its pressure.
func (u *usualLatency) slower(d time.Duration) float64 {
	d = max(d, minLatency)
	if u.least == 0 || d < u.least {
		u.least = d
	} else {
		u.least += u.least / 1000 // a lasting slowdown becomes the norm after about ten minutes
	}
	return latencyPressure(d, u.least)
}

func latencyPressure(d, usual time.Duration) float64 {
	return min(max(0, float64(d)/float64(max(usual, minLatency))-1)/(fullLatency-1), 1)
}

// recentLatency follows the mean latency of a pool's latest responses. The balancer's average of peaks is steady enough to tell
// when pressure begins, but takes half a minute to forget it. This tells when it ends.
type recentLatency struct {
	waits map[uint64]balancer.Waits // at the last look, by endpoint
	mean  time.Duration             // of the last interval that had responses
	at    mono.Time                 // its end
	calm  time.Duration             // moving average of mean while there was no pressure
}

const (
	calmPeaks   = 0.2             // pressure by peaks up to which latency counts as usual
	calmMemory  = 16              // intervals in recentLatency.calm
	recentLasts = 3 * time.Second // without responses, a mean counts for this long plus itself
)

// slower returns the pressure by the latest responses. peaks is the pressure by the balancer's average, and usual that
// average without load, which stands in until a calm interval has been seen.
func (r *recentLatency) slower(endpoints []balancer.EndpointStats, peaks float64, usual time.Duration, now mono.Time) float64 {
	var since balancer.Waits
	waits := make(map[uint64]balancer.Waits, len(endpoints))
	for i := range endpoints {
		e := &endpoints[i]
		if last, ok := r.waits[e.ID]; ok {
			since += e.Waits - last
		}
		waits[e.ID] = e.Waits
	}
	r.waits = waits
	if mean, ok := since.Mean(); ok {
		r.mean, r.at = mean, now
		if peaks <= calmPeaks {
			r.calm = cmp.Or(r.calm, mean)
			r.calm += (mean - r.calm) / calmMemory
		}
	}
	if now.Sub(r.at) > recentLasts+r.mean {
		return 0
	}
	return latencyPressure(r.mean, cmp.Or(r.calm, usual))
}

// logStateLocked logs a change in the state of the pool's adaptive limit, with the rule that has caused it.
func (p *Pool) logStateLocked(log *slog.Logger, limit int) {
	status := p.gate.Overload()
	from := p.logged
	p.logged = status.State
	if from == status.State || from == "" || status.State == "" {
		return
	}
	if from == overload.Refusing {
		status.Rule = "servers_accept"
	}
	if shared := p.Shared(); shared != nil {
		if fleet := shared.Summary(); fleet != nil {
			limit = fleet.Limit
		}
	}
	log.Info("the adaptive limit changed state", "pool", p.name, "from", from, "to", status.State, "rule", status.Rule, "limit", limit)
}
