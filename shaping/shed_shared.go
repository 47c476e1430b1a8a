package shaping

import "math"

// Count adds requests that other shedders were offered, and those that they have shed at this one's odds.
func (s *Shedder) Count(b Band, offered, shed uint64) {
	s.offered[b].Add(offered)
	s.shed[b].Add(shed)
}

// Offered returns how many requests have arrived while [ShedStats.Counts] was true.
func (s *Shedder) Offered() (n [Bands]uint64) {
	for b := range n {
		n[b] = s.offered[b].Load()
	}
	return n
}

// CanFollow reports whether another shedder's odds keep the order that this one promises. If not, this one must Tick by itself.
func (s *Shedder) CanFollow(other ShedStats) bool { return other.InOrder || !s.inOrder.Load() }

// Follow takes over the odds of another shedder, in place of a Tick. The next Tick goes on from there.
func (s *Shedder) Follow(other ShedStats) {
	s.mu.Lock()
	defer s.mu.Unlock()
	share := min(max(other.Share, 0), maxOdds)
	s.depth = -math.Log1p(-share)
	s.share.Store(math.Float64bits(share))
	s.counts.Store(other.Counts)
	for b := High; b < Bands; b++ {
		s.odds[b].Store(uint32(min(max(other.Odds[b], 0), maxOdds) * math.MaxUint32))
		s.mix[b] = bandMix{counted: s.shed[b].Load(), offered: s.offered[b].Load()}
	}
}
