package permits

import "weir/internal/base/mono"

// ticker says when the periodic work is due. Waking a sleeping process costs more than that work does, so a tick rides on any
// step that is at least tickEvery after the last tick. Unless one is wanted sooner, the ticker asks for a step only after calmReport.
type ticker struct {
	earliest mono.Time // for the next tick
	wanted   mono.Time
}

// tick reports whether the step at now is a tick.
func (t *ticker) tick(now mono.Time) bool {
	if now < t.earliest {
		return false
	}
	t.earliest = now.Add(tickEvery)
	t.wanted = now.Add(calmReport)
	return true
}

// want asks for a tick at that time, or as soon after it as one is allowed.
func (t *ticker) want(at mono.Time) { t.wanted = min(t.wanted, at) }

// next returns when a step is needed for the next tick.
func (t *ticker) next() mono.Time { return max(t.earliest, t.wanted) }

// dozes reports whether the next tick may come later than tickEvery after the last.
func (t *ticker) dozes() bool { return t.wanted > t.earliest }
