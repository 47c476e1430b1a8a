package shaping

import "math"

// This file sheds in the order of priority, for ShedConfig.InOrder. A band is shed only once the lower ones have reached maxOdds.
//
// The total share is controlled as it is with multipliers, and fills the bands from the lowest up. Rejections say nothing about
// a band that is not shed yet, so arrivals are counted while the load is high.
//
// A queue serves the higher bands first, so a backlog of lower ones is no reason to shed them. Each band therefore has its own x,
// from the part of the queue that it waits behind. Its odds rise only while that x is above 1.

// leastArrivals stands in for a band without requests, so that its odds are defined.
const leastArrivals = 0.01

// countArrivalsLocked adds the requests since the last tick to the moving sums.
func (s *Shedder) countArrivalsLocked(keep float64) {
	for b := range s.mix {
		m, n := &s.mix[b], s.offered[b].Load()
		m.arrivals = m.arrivals*keep + float64(n-m.offered)
		m.offered = n
	}
}

// sharesLocked returns each band's share of the sheddable requests.
func (s *Shedder) sharesLocked() (shares [Bands]float64) {
	all := 0.0
	for b := High; b < Bands; b++ {
		shares[b] = s.mix[b].arrivals + leastArrivals
		all += shares[b]
	}
	for b := range shares {
		shares[b] /= all
	}
	return shares
}

// depthInOrderLocked returns the next depth: the greatest that a band calls for, and can reach without a higher band.
func (s *Shedder) depthInOrderLocked(l *Load, gain, ticks float64) (depth float64) {
	var steps [Bands]float64
	for b := High; b < Bands; b++ {
		seen := l.seenBy(b)
		steps[b] = gain * ticks * s.excessLocked(&s.trends[b], &seen, ticks)
	}

	shares := s.sharesLocked()
	step := math.Inf(1)
	lower := 0.0 // share that the lower bands shed at their cap
	for b := Low; b >= High; b-- {
		step = min(step, steps[b])
		most := maxOdds
		if step <= 0 {
			// Otherwise the end of a lower band's flood would move its share to this band.
			most = float64(s.odds[b].Load()) / math.MaxUint32
		}
		if most == 0 {
			break
		}
		reach := -math.Log1p(-lower - shares[b]*most)
		depth = max(depth, min(s.depth+step, reach))
		lower += shares[b] * maxOdds
	}
	return depth
}

// seenBy returns a pool's load without the waiters that band b overtakes.
func (l *Load) seenBy(b Band) Load {
	var ahead, all int
	for band, n := range l.Waiting {
		all += n
		if Band(band) <= b {
			ahead += n
		}
	}
	seen := *l
	if ahead == all {
		return seen
	}
	share := float64(ahead) / float64(all)
	for _, signal := range [...]Signal{QueueDelay, InFlight, Peers} {
		p := &seen.Parts[signal]
		p.Value *= share
		p.Load *= share
		p.Raw *= share
	}
	return seen
}

// publishInOrderLocked sets the odds.
func (s *Shedder) publishInOrderLocked() {
	rest := -math.Expm1(-s.depth)
	s.share.Store(math.Float64bits(rest))
	if s.byCPU {
		rest = min(rest, maxOddsByCPU)
	}
	shares := s.sharesLocked()
	for b := Low; b >= High; b-- {
		odds := min(maxOdds, rest/shares[b])
		s.odds[b].Store(uint32(odds * math.MaxUint32))
		rest = max(0, rest-maxOdds*shares[b])
	}
}
