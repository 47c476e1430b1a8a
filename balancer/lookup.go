package balancer

import (
	"cmp"
	"math"
	"slices"
)

func newLookup(b Balance, members []*Endpoint) *lookup {
	switch b {
	case RingHash:
		return newRing(members)
	case Maglev:
		return newMaglev(members)
	}
	return nil
}

// ringPoints is how many places an endpoint of average weight has on the ring: shares are within about 1/√ringPoints of fair.
const ringPoints = 128

func newRing(members []*Endpoint) *lookup {
	total := int64(0)
	for _, e := range members {
		total += e.weight.Load()
	}
	type point struct {
		at uint64
		of uint32
	}
	var points []point
	for i, e := range members {
		n := int(math.Round(ringPoints * float64(e.weight.Load()) * float64(len(members)) / float64(total)))
		for k := range max(n, 1) {
			points = append(points, point{mix(e.hash ^ mix(uint64(k))), uint32(i)})
		}
	}
	slices.SortFunc(points, func(x, y point) int {
		return cmp.Or(cmp.Compare(x.at, y.at), cmp.Compare(members[x.of].address, members[y.of].address))
	})
	l := &lookup{points: make([]uint64, len(points)), table: make([]uint32, len(points))}
	for i, pt := range points {
		l.points[i], l.table[i] = pt.at, pt.of
	}
	return l
}

// maglevSize is the number of slots, a prime: at 100 endpoints of one weight, shares differ by about 1 %.
const maglevSize = 65537

// newMaglev fills the table of Eisenbud et al., "Maglev: A Fast and Reliable Software Network Load Balancer" (2016), §3.4:
// the members take turns, each taking the next free slot of its own permutation. One of weight w takes w of `highest` turns.
func newMaglev(members []*Endpoint) *lookup {
	l := &lookup{table: make([]uint32, maglevSize)}
	if len(members) == 0 {
		return l
	}
	const free = ^uint32(0)
	for i := range l.table {
		l.table[i] = free
	}
	type walker struct{ at, step, weight, credit uint64 }
	walkers := make([]walker, len(members))
	highest := uint64(0)
	for i, e := range members {
		w := uint64(e.weight.Load())
		highest = max(highest, w)
		walkers[i] = walker{at: e.hash % maglevSize, step: mix(e.hash)%(maglevSize-1) + 1, weight: w}
	}
	order := make([]uint32, len(members)) // of turns: by address, so that the order of the configuration is without effect
	for i := range order {
		order[i] = uint32(i)
	}
	slices.SortFunc(order, func(x, y uint32) int { return cmp.Compare(members[x].address, members[y].address) })
	for filled := 0; ; {
		for _, i := range order {
			w := &walkers[i]
			if w.credit += w.weight; w.credit < highest {
				continue
			}
			w.credit -= highest
			for l.table[w.at] != free {
				w.at = (w.at + w.step) % maglevSize
			}
			l.table[w.at] = i
			if filled++; filled == maglevSize {
				return l
			}
		}
	}
}
