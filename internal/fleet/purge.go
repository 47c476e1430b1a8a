package fleet

import (
	"slices"
	"time"

	"weir/internal/base/mono"
)

// Purges are sent several times because datagrams get lost. Repeating one does no harm.
const (
	purgeSends = 3
	purgeGap   = 20 * time.Millisecond
)

// purgeSender batches and repeats the purges caused by requests that change a resource.
type purgeSender struct {
	rounds [purgeSends][][]byte // the latest first
	last   mono.Time
	more   bool // there is something to be taken
}

// step sends the frames that are due, and returns when to call it again.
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
