// Package lateness decides which gateways are late so often that the fleet stops waiting for them. Owners, counters, permits and
// the status all follow its verdict. It does no I/O, reads no clock, and is not safe for concurrent use.
//
// No gateway accuses another. As in Lifeguard (Dadgar, Phillips and Currey), each one doubts itself, and tells its peers the result.
// So all gateways reach the same verdict, and a slow one can't exclude the others. A gateway has two kinds of evidence:
//
//   - Its own timers fire late, because it is short of CPU or is being paused.
//   - Most of its peers answer far later than their usual round trip. The common cause is this gateway or its network.
//
// Distance is no evidence, and neither is a single pause of any length.
package lateness

import (
	"slices"
	"time"

	"weir/internal/base/mono"
)

const (
	// minDelay is the shortest delay that counts.
	minDelay = 50 * time.Millisecond
	// maxDelay is the most that one delay counts.
	maxDelay = 600 * time.Millisecond
	// Delays are frequent once they add up to oftenLate within window.
	oftenLate = time.Second
	window    = 5 * time.Second
	// recovery is how long they must then stay below half of that.
	recovery = 30 * time.Second
	// usualFor is the least time for which a peer's best round trip stands. A lasting change becomes usual within twice that.
	usualFor = time.Minute
)

// State is what a gateway says about itself. The values are part of the wire format.
type State uint8

const (
	Unknown  State = iota // a release that doesn't judge itself
	Prompt                // seldom late
	Stalling              // late timers
	Lagging               // late round trips to most peers
)

// IsSlow reports whether the gateway is often late.
func (s State) IsSlow() bool { return s >= Stalling }

// Excludes reports whether a fleet with these states stops waiting for its slow gateways. It doesn't if fewer than a third are
// prompt, because those would get all the work, or if some can't follow the verdict.
func Excludes(fleet []State) bool {
	prompt := 0
	for _, s := range fleet {
		if s == Prompt {
			prompt++
		}
	}
	return 3*prompt >= len(fleet) && !slices.Contains(fleet, Unknown)
}

// Judge finds the state of its own gateway. The zero value is ready.
type Judge struct{ stalls delays }

// NoteTimer records that a timer for due has fired at now.
func (j *Judge) NoteTimer(due, now mono.Time) {
	if now.Sub(due) >= minDelay {
		j.stalls.add(due, now)
	}
}

// State returns the gateway's state, given its present peers.
func (j *Judge) State(peers []*Peer, now mono.Time) State {
	if j.stalls.areFrequent(now) {
		return Stalling
	}
	late, prompt := 0, 0
	for _, p := range peers {
		switch {
		case p.state == Stalling:
		case p.delays.areFrequent(now):
			late++
		case now < p.measuredUntil && !p.WasLate(now):
			prompt++
		}
	}
	// A single late peer doesn't show which end is at fault.
	if late >= 2 && late > prompt {
		return Lagging
	}
	return Prompt
}

// Peer holds the round trips to another gateway. The zero value is ready.
type Peer struct {
	state         State
	best          [2]time.Duration // shortest round trips of this period and the one before
	periodEnd     mono.Time
	measuredUntil mono.Time // end of the window that has the last round trip
	delays        delays
}

// SetState records what the peer says about itself. Its stalls explain its late answers.
func (p *Peer) SetState(s State) {
	p.state = s
	if s == Stalling {
		p.delays = delays{}
	}
}

// NoteRoundTrip records an answer that the peer was to send at once.
func (p *Peer) NoteRoundTrip(sent, now mono.Time) {
	took := now.Sub(sent)
	if p.periodEnd == 0 {
		p.best[0] = took
	}
	if now >= p.periodEnd {
		p.best = [2]time.Duration{took, p.best[0]}
		p.periodEnd = now.Add(usualFor)
	}
	p.best[0] = min(p.best[0], took)
	p.measuredUntil = now.Add(window)
	usual := min(p.best[0], p.best[1])
	if took >= 2*usual+minDelay && p.state != Stalling {
		p.delays.add(sent.Add(usual), now)
	}
}

// WasLate reports whether the peer has recently answered late without an explanation. More round trips then speed up the verdict.
func (p *Peer) WasLate(now mono.Time) bool {
	recent := p.delays.recent
	return len(recent) > 0 && now.Sub(recent[len(recent)-1].end) < window
}

// delays holds the recent delays of one source.
type delays struct {
	recent        []delay // oldest first
	frequentUntil mono.Time
}

type delay struct {
	end    mono.Time
	length time.Duration
}

// add records a delay. One that overlaps the last one has the same cause, and is ignored.
func (d *delays) add(start, end mono.Time) {
	if n := len(d.recent); n > 0 && start < d.recent[n-1].end {
		return
	}
	d.recent = slices.DeleteFunc(d.recent, func(old delay) bool { return end.Sub(old.end) >= window })
	d.recent = append(d.recent, delay{end: end, length: min(end.Sub(start), maxDelay)})
	var sum time.Duration
	for _, r := range d.recent {
		sum += r.length
	}
	if sum >= oftenLate || (d.areFrequent(end) && sum >= oftenLate/2) {
		d.frequentUntil = end.Add(recovery)
	}
}

func (d *delays) areFrequent(now mono.Time) bool { return now < d.frequentUntil }
