package shaping

import "math"

// Count adds requests that other shedders have shed at this one's odds.
func (s *Shedder) Count(b Band, n uint64) { s.shed[b].Add(n) }

// Follow takes over the odds of another shedder, in place of a Tick. The next Tick goes on from there.
func (s *Shedder) Follow(other ShedStats) {
	s.mu.Lock()
	defer s.mu.Unlock()
	share := min(max(other.Share, 0), maxOdds)
	s.depth = -math.Log1p(-share)
	s.share.Store(math.Float64bits(share))
	for b := High; b < Bands; b++ {
		s.odds[b].Store(uint32(min(max(other.Odds[b], 0), maxOdds) * math.MaxUint32))
		s.mix[b] = bandMix{counted: s.shed[b].Load()}
	}
}
