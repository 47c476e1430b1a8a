package fleet

import (
	"slices"
	"time"

	"weir/internal/mono"
)

// A purge is told more than once, as datagrams get lost. To forget again does no harm.
const (
	purgeSends = 3
	purgeGap   = 20 * time.Millisecond
)

// A purgeSender tells the other gateways what requests made out of date: as often as other purges, in batches.
type purgeSender struct {
	rounds [purgeSends][][]byte // the latest first
	last   mono.Time
	more   bool // there is something to be taken
}

// step tells what is due, and returns when to come again.
func (t *purgeSender) step(now mono.Time, take func() [][]byte, broadcast func(frame []byte)) (next mono.Time) {
	next = t.last.Add(purgeGap)
	if now >= next {
		copy(t.rounds[1:], t.rounds[:])
		t.rounds[0], t.more = take(), false
		for _, round := range t.rounds {
			for _, frame := range round {
				broadcast(frame)
			}
		}
		t.last, next = now, now.Add(purgeGap)
	}
	if t.more || slices.ContainsFunc(t.rounds[:purgeSends-1], func(round [][]byte) bool { return len(round) > 0 }) {
		return next
	}
	return mono.Never
}
