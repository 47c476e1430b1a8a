package traffic

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

const (
	reviewEvery = 2 * time.Second
	sweepEvery  = time.Minute

	// Recording many keys at a high rate misses the processor's cache too often, so they are sampled.
	maxRate    = 500 // requests a second
	cachedKeys = 256
)

// Recorder shares memory among tapes. The zero value has none. It is safe for concurrent use.
type Recorder struct {
	bytes, most atomic.Int64

	mu              sync.Mutex
	tapes           map[string]*Tape
	reviewed, swept mono.Time
}

// Install returns a tape for each identity, and drops all others. Without memory, it erases all tapes.
func (c *Recorder) Install(identities []string, memory int64, now mono.Time) map[string]*Tape {
	c.mu.Lock()
	defer c.mu.Unlock()
	wasOff := c.most.Swap(memory) == 0
	next := make(map[string]*Tape, len(identities))
	for _, id := range identities {
		t := c.tapes[id]
		if t == nil {
			t = &Tape{recorder: c, began: now}
			t.runs.Store(maxRuns)
		} else if wasOff {
			t.began = now
		}
		next[id] = t
	}
	for id, t := range c.tapes {
		if next[id] == nil || memory == 0 {
			t.each(func(s *shard) { s.closed = next[id] == nil })
			t.sweep(mono.Never)
		}
	}
	c.tapes = next
	return next
}

// Tick forgets old traffic, and keeps a quarter of the memory free. Call it several times a second.
func (c *Recorder) Tick(now mono.Time) {
	if !c.mu.TryLock() { // the caller also measures load, and must not wait for an excerpt
		return
	}
	defer c.mu.Unlock()
	oldest := now - mono.Time(Length)
	if passed := now.Sub(c.reviewed); passed >= reviewEvery {
		if c.reviewed = now; now.Sub(c.swept) >= sweepEvery {
			c.swept = now
		}
		for _, t := range c.tapes {
			if t.keys.Load() <= cachedKeys && c.swept != now {
				continue
			}
			rate := t.rate(now)
			for ; rate > maxRate && t.keys.Load() > cachedKeys && t.narrow(); rate /= 2 {
				t.sweep(oldest)
			}
			if c.swept == now {
				if t.sweep(oldest); c.bytes.Load() < c.most.Load()/3 {
					t.refine(rate < maxRate/2 || t.keys.Load() < cachedKeys/2, now)
				}
			}
		}
	}
	for c.bytes.Load() > c.most.Load()*3/4 && len(c.tapes) > 0 {
		t := slices.MaxFunc(slices.Collect(maps.Values(c.tapes)), func(a, b *Tape) int { return cmp.Compare(a.bytes.Load(), b.bytes.Load()) })
		if runs := t.runs.Load(); t.bytes.Load() == 0 {
			return
		} else if mayCoarsen(int(runs), int(t.keys.Load())) {
			t.runs.Store(runs / 2)
		} else if !t.narrow() {
			t.missed.Store(int64(now))
			t.sweep(mono.Never)
		}
		t.sweep(oldest)
	}
}

func mayCoarsen(runs, keys int) bool { return runs > fewRuns || runs > minRuns && keys <= fewKeys }

// rate returns the requests a second since the last call.
func (t *Tape) rate(now mono.Time) float64 {
	added, passed := 0, now.Sub(max(t.rated, t.began))
	t.each(func(s *shard) { added, s.added = added+s.added, 0 })
	t.rated = now
	return float64(added) / max(passed, reviewEvery).Seconds()
}

// narrow halves the sample, if it can.
func (t *Tape) narrow() bool { return t.shift.Load() < maxShift && t.shift.Add(1) > 0 }

// refine records twice as many keys, or else twice as many runs.
func (t *Tape) refine(moreKeys bool, now mono.Time) {
	if shift := t.shift.Load(); shift > 0 && moreKeys {
		t.widened[shift] = now
		t.shift.Store(shift - 1)
	} else {
		t.runs.Store(min(2*t.runs.Load(), maxRuns))
	}
}

// sweep frees what is older than oldest, outside the sample, or too fine.
func (t *Tape) sweep(oldest mono.Time) {
	most := int(t.runs.Load())
	t.each(func(s *shard) {
		keys := len(s.tracks)
		s.last = nil
		for id, k := range s.tracks {
			before, kept := k.bytes(), k.since(oldest)
			if len(kept) == 0 || !t.Wants(id) {
				delete(s.tracks, id)
				t.keys.Add(-1)
				t.reserve(-before)
				continue
			}
			k.Runs = k.Runs[:copy(k.Runs, kept)]
			if k.coarsen(most); len(k.Runs) < most/4 {
				k.grain /= 2
			}
			room := cap(k.Runs)
			for room > most || room > 4*len(k.Runs) {
				room /= 2
			}
			if room < cap(k.Runs) {
				k.Runs = append(make([]Run, 0, room), k.Runs...)
				t.reserve(k.bytes() - before)
			}
		}
		if len(s.tracks) < keys { // a map never shrinks
			s.tracks = maps.Collect(maps.All(s.tracks))
		}
	})
}

// Excerpt is a copy of a tape's end.
type Excerpt struct {
	Epoch  int64     // Unix nanoseconds at mono.Time(0)
	From   mono.Time // later than asked for if the tape is younger
	Shift  uint32    // one key in 2^Shift was recorded throughout
	Missed bool      // some requests found no room
	Tracks []Track
}

// Excerpt copies the traffic since from, reduced to at most n runs.
func (t *Tape) Excerpt(from mono.Time, n int) Excerpt {
	t.recorder.mu.Lock()
	e := Excerpt{Epoch: mono.Time(0).Wall().UnixNano(), From: max(from, t.began), Shift: t.shift.Load()}
	e.Missed = t.missed.Load() > int64(e.From)
	for shift, until := range t.widened {
		if until > e.From {
			e.Shift = max(e.Shift, uint32(shift))
		}
	}
	t.each(func(s *shard) {
		for id, k := range s.tracks {
			if runs := k.since(from); len(runs) > 0 {
				e.Tracks = append(e.Tracks, Track{slices.Clone(runs), k.grain, id, k.Name})
			}
		}
	})
	t.recorder.mu.Unlock()

	for runs := maxRuns; ; {
		total := 0
		e.Tracks = slices.DeleteFunc(e.Tracks, func(k Track) bool { return !k.ID.Sampled(e.Shift) })
		for i := range e.Tracks {
			e.Tracks[i].coarsen(runs)
			total += len(e.Tracks[i].Runs)
		}
		if total <= n || e.Shift == maxShift {
			return e
		} else if mayCoarsen(runs, len(e.Tracks)) {
			runs /= 2
		} else {
			e.Shift++
		}
	}
}
