package shaping

import (
	"cmp"
	"slices"
)

// Origins returns the Ask.Origin of each waiting request, in the order in which a full queue would displace them:
// the lowest band first, and within a band the newest request of the longest flow.
func (g *Gate) Origins() []any {
	if gateState(g.word.Load())&waiting == 0 {
		return nil
	}
	type place struct {
		origin any
		band   Band
		depth  uint64 // position in its flow, relative to the flow's weight
	}
	g.mu.Lock()
	places := make([]place, 0, g.queue.length)
	for b := range g.queue.lanes {
		for _, f := range g.queue.lanes[b].longest.flows {
			var depth uint64
			for w := f.line.head; w != nil; w = w.links[byFlow].next {
				depth += uint64(step(f.weight))
				places = append(places, place{w.origin, w.band, depth})
			}
		}
	}
	g.mu.Unlock()

	slices.SortFunc(places, func(a, b place) int {
		return cmp.Or(cmp.Compare(b.band, a.band), cmp.Compare(b.depth, a.depth))
	})
	origins := make([]any, len(places))
	for i, p := range places {
		origins[i] = p.origin
	}
	return origins
}

// Evict ends the wait of all requests from these origins.
func (g *Gate) Evict(origins map[any]bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.queue.length == 0 {
		return
	}
	for b := range g.queue.lanes {
		for w := g.queue.lanes[b].line.head; w != nil; {
			next := w.links[byLane].next
			if origins[w.origin] {
				g.queue.remove(w)
				g.lease.departLocked(w)
				w.answer <- Evicted
			}
			w = next
		}
	}
	g.restLocked()
}
