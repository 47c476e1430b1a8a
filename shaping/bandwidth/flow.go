package bandwidth

import (
	"container/list"
	"math"
	"slices"
	"time"

	"weir/internal/base/mono"
)

// These times are in seconds. Multiplied by a rate, they are amounts of bytes.
const (
	minHorizon = 0.4  // a balance is evened out over this time; it must be well above the delay of a report
	slack      = 0.1  // a flow may catch up this much after a pause, even if its balance is used up
	headStart  = 0.25 // a gateway may send this much of a new flow before it can know about the other gateways
	lateTimer  = 0.02 // a connection that wakes up this late loses nothing
	negligible = 0.01 // a flow that doesn't wait is reported once it has used this much
)

const (
	maxDebt   = 5    // in horizons; more debt is forgiven
	trickle   = 0.1  // a flow in debt keeps this share of the level, so that its connections don't time out
	maxGain   = 3.0  // a flow with credit gets at most this multiple of its part
	tolerance = 0.02 // the share of the level that may be forgiven in the long run

	nap        = 5 * time.Millisecond // the shortest wait, so that small pieces share a timer
	spreading  = 3 * Interval         // all gateways know of each other this long after a flow has appeared at one
	keepCredit = time.Second          // a flow keeps credit beyond its burst for this long after it has waited
	keepIdle   = 10 * time.Second     // an idle flow is remembered for this long

	minPiece  = 1 << 10  // in bytes; less is not worth a packet and a timer
	evenPiece = 16 << 10 // in bytes; the smallest piece at high rates
)

// Flow paces the connections of one key at this gateway, first come first served. It is safe for concurrent use.
type Flow struct {
	rule   *Rule // its mutex guards the other fields
	key    uint64
	held   int
	asleep *list.Element // its place in rule.asleep; nil while it is awake
	active mono.Time     // when any gateway last used the flow
	spread mono.Time     // when the flow last appeared at another gateway
	wanted mono.Time     // when the flow last waited at any gateway

	// The pacer is a virtual clock in bytes. A piece may go when served reaches its end.
	at       mono.Time
	served   float64
	booked   float64
	refunded float64
	rate     float64 // of served, in bytes per second
	idleRate float64 // replaces rate while no connection holds the flow, because all its gateways then save up at once
	depth    float64 // how far served may run ahead of booked
	waiting  int     // pieces that wait now
	waited   bool    // a piece has waited since the last step

	// These fields describe the flow across all gateways.
	part     float64 // this gateway's share of the level, from 0 to 1
	balance  float64 // in bytes; negative is debt
	forgiven float64 // bytes that were recently left out of the balance
	charged  float64 // bytes that other gateways have reported since the last step
	limit    float64 // the highest balance that the reports since the last step allow
	remotes  []remote

	// These fields track what this gateway has reported to the others.
	counted    float64 // bytes used here, up to the last step
	reported   float64 // counted, at the last report
	reportedAt mono.Time
	announced  bool // the last report said that the flow is in use
}

// remote is the last report of a flow from another gateway.
type remote struct {
	usage
	peer *peer
	at   mono.Time
}

// current reports whether the report still describes the flow. A gateway with many flows reports each of them less often.
func (m *remote) current(now mono.Time) bool {
	return !m.peer.silent(now) && now.Sub(m.at) < 3*m.span+Interval
}

// Turn is a piece that has been booked.
type Turn struct {
	end   float64
	bytes int
}

// Reserve books a piece of at most n bytes, about 20 ms of the flow's rate. If wait is not 0, the caller must call Wait until it
// returns 0, or else Cancel.
func (f *Flow) Reserve(n int, now mono.Time) (t Turn, wait time.Duration) {
	f.rule.mu.Lock()
	defer f.rule.mu.Unlock()
	if f.rule.retired {
		return Turn{bytes: n}, 0
	}
	f.advance(now)
	piece := max(f.rate/50/float64(f.held), min(max(f.rate/32, minPiece), evenPiece))
	if f.rule.capWait(now) > 0 {
		piece = minPiece // large pieces of a flood would queue at the cap for seconds
	}
	n = min(n, int(piece))
	f.booked += float64(n)
	t = Turn{end: f.booked, bytes: n}
	wait = f.until(t)
	if wait > 0 {
		f.waiting++
		f.waited = true
	}
	return t, wait
}

// Bytes returns the size of the piece.
func (t Turn) Bytes() int { return t.bytes }

// Wait returns how much longer t must wait at the current rate. The rate changes every Interval, so callers should ask that often.
func (f *Flow) Wait(t Turn, now mono.Time) time.Duration {
	f.rule.mu.Lock()
	defer f.rule.mu.Unlock()
	f.advance(now)
	wait := f.until(t)
	if wait == 0 {
		f.waiting--
	}
	return wait
}

// Cancel refunds a piece that is still waiting.
func (f *Flow) Cancel(t Turn, now mono.Time) {
	f.rule.mu.Lock()
	defer f.rule.mu.Unlock()
	f.advance(now)
	f.waiting--
	before := min(f.served, f.booked)
	f.served = min(f.served+float64(t.bytes), f.booked+f.depth)
	f.refunded += min(f.served, f.booked) - before
}

// Release ends a Hold.
func (f *Flow) Release(now mono.Time) {
	f.rule.mu.Lock()
	defer f.rule.mu.Unlock()
	f.advance(now)
	f.held--
}

func (f *Flow) advance(now mono.Time) {
	if now <= f.at {
		return
	}
	rate := f.rate
	if f.held == 0 {
		rate = f.idleRate
	}
	f.served = min(f.served+rate*now.Sub(f.at).Seconds(), f.booked+f.depth)
	f.at = now
}

func (f *Flow) until(t Turn) time.Duration {
	if t.end <= f.served || f.rule.retired {
		return 0
	}
	shortest := min(nap, seconds(f.depth/4/f.rate))
	return max(seconds((t.end-f.served)/f.rate), shortest, 1)
}

func seconds(s float64) time.Duration { return time.Duration(min(s, 1e6) * 1e9) }

// measure returns the bytes used here since the last step. A waiting piece counts bit by bit, so that low rates are measured smoothly.
func (f *Flow) measure(now mono.Time) float64 {
	f.advance(now)
	used := max(0, min(f.served, f.booked)-f.refunded-f.counted)
	f.counted += used
	if used > 0 {
		f.active = now
	}
	return used
}

// hear takes in a report from another gateway.
func (f *Flow) hear(from *peer, u usage, now mono.Time) {
	level := f.rule.level
	i := slices.IndexFunc(f.remotes, func(m remote) bool { return m.peer == from })
	if i < 0 {
		i = len(f.remotes)
		f.remotes = append(f.remotes, remote{peer: from})
	}
	m := &f.remotes[i]
	bytes := float64(u.rate) * u.span.Seconds()
	isNew := m.span == 0
	splitEnded := m.held && !m.current(now)
	switch {
	case isNew || splitEnded:
		f.spread = now // the bytes that a split has hidden are not paid back
	case u.bytes >= m.bytes:
		bytes = min(float64(u.bytes-m.bytes), bytes+level*f.horizon(now)) // the count includes the bytes of lost reports
	}
	f.charged += bytes
	if u.waiting {
		f.wanted = now
	}
	changed := m.waiting != u.waiting
	m.usage = u
	m.at = now
	f.active = now

	// Copies of the balance drift apart if gateways have different settings or have missed reports. The lowest copy wins.
	f.limit = min(f.limit, float64(u.balance)+level*f.horizon(now))
	if changed {
		f.setRate(now)
	}
}

// horizon returns the time over which the balance is evened out, in seconds. It grows when reports are rare.
func (f *Flow) horizon(now mono.Time) float64 {
	h := minHorizon
	for i := range f.remotes {
		if m := &f.remotes[i]; m.waiting && m.current(now) {
			h = max(h, 3*m.span.Seconds())
		}
	}
	return h
}

// settle updates the balance after a step of dt seconds, in which this gateway used so many bytes.
func (f *Flow) settle(used, dt float64, now mono.Time) {
	f.forgetRemotes(now)
	level, burst := f.rule.level, f.rule.burst()
	span := level * f.horizon(now)
	ceiling := burst
	if f.waited {
		f.wanted = now
	}
	if len(f.remotes) > 0 && now.Sub(f.wanted) < keepCredit {
		ceiling = max(burst, span*math.Log(maxGain))
	}
	justResumed := f.rule.resumed > 0 && now.Sub(f.rule.resumed) < spreading
	if justResumed {
		// The reports that queued up during a pause arrive now, but the balance has not grown to cover them.
		f.charged = min(f.charged, level*dt)
	}
	spent := used + f.charged
	excess := spent - max(f.balance, 0) - span/2
	balance := f.balance + level*dt - spent + f.forgive(excess, dt, now)
	balance = min(balance, f.limit)
	floor := -span*maxDebt - burst*float64(len(f.remotes))
	f.balance = min(max(balance, floor), ceiling)
	f.charged = 0
	f.limit = math.MaxFloat64
	f.waited = f.waiting > 0
}

// forgetRemotes drops the gateways that have not reported the flow for a long time.
func (f *Flow) forgetRemotes(now mono.Time) {
	f.remotes = slices.DeleteFunc(f.remotes, func(m remote) bool { return now.Sub(m.at) > keepIdle && !m.current(now) })
}

// idle reports whether further steps would change nothing for a flow that is not held and has a full balance.
func (f *Flow) idle(now mono.Time) bool {
	unused := now.Sub(f.active) > spreading && now.Sub(f.wanted) >= keepCredit
	return unused && f.forgiven == 0 && !f.due()
}

// forgive returns how much of a sudden excess is not charged. A flow that starts at many gateways at once has a head start at each,
// and would stall if it had to pay for that. A client that keeps doing so gains at most the tolerance.
func (f *Flow) forgive(excess, dt float64, now mono.Time) float64 {
	level := f.rule.level
	f.forgiven = max(0, f.forgiven-level*tolerance*dt)
	if now.Sub(f.spread) > spreading {
		return 0
	}
	bytes := max(0, min(excess, level*headStart*float64(len(f.remotes))-f.forgiven))
	f.forgiven += bytes
	return bytes
}

// setRate works out the rate at this gateway.
func (f *Flow) setRate(now mono.Time) {
	f.advance(now)
	level, burst := f.rule.level, f.rule.burst()
	f.part = 1
	f.rate = level
	f.idleRate = level
	f.depth = burst
	if len(f.remotes) > 0 {
		gateways := float64(1 + len(f.remotes))
		gain := min(math.Exp(f.balance/(level*f.horizon(now))), maxGain)
		f.part = f.fill(level, now) / level
		f.rate = level * max(f.part*gain, trickle/gateways)
		f.idleRate = level * gain / gateways
		f.depth = min(max((f.balance+level*slack)/gateways, f.rate*lateTimer), burst)
	}
	f.served = min(f.served, f.booked+f.depth)
}

// fill returns how much of the level is left for this gateway if it wants all that it can get.
func (f *Flow) fill(level float64, now mono.Time) (part float64) {
	for {
		rest, takers := level, 1.0
		for i := range f.remotes {
			switch m := &f.remotes[i]; {
			case !m.held || !m.current(now):
			case m.waiting || float64(m.rate) > part:
				takers++
			default:
				rest -= float64(m.rate)
			}
		}
		if rest/takers <= part {
			return part
		}
		part = rest / takers
	}
}

// due reports whether the other gateways need a report of the flow.
func (f *Flow) due() bool {
	return f.announced || f.waiting > 0 || f.unreported() >= f.rule.level*negligible
}

func (f *Flow) unreported() float64 { return f.counted - f.reported }

// report returns what the other gateways are told, and notes that they know it.
func (f *Flow) report(now mono.Time) usage {
	span := min(max(now.Sub(f.reportedAt), Interval), maxSpan)
	u := usage{
		key:     f.key,
		bytes:   uint64(f.counted),
		rate:    uint64(f.unreported() / span.Seconds()),
		balance: int64(f.balance),
		span:    span,
		waiting: f.waiting > 0,
		held:    f.held > 0,
	}
	sending := u.held && u.rate > 0
	f.announced = u.waiting || sending
	f.reported = f.counted
	f.reportedAt = now
	return u
}
