package balancer

import (
	"cmp"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"sort"

	"weir/internal/base/mono"
)

// picker is one search for an endpoint.
type picker struct {
	v     *view
	seq   *turnCounter
	hint  uint64
	tried *Set // may be nil
	now   mono.Time
	force bool // breakers that yield don't count
	alone bool // the requests of other gateways don't count, nor does a trial that is waiting
	waits bool // an endpoint without room counts too

	usableOnly      bool // only endpoints that Usable counts
	ignoresBreakers bool // no breaker counts

	crowded bool // the search has met an endpoint with requests of other gateways, or with such a trial
}

// pick returns an endpoint that could be taken at this moment, or nil: untried before tried, then tier by tier. One that
// other gateways have filled comes last.
func (a *picker) pick() *Endpoint {
	again := *a
	if e := a.pickUntriedFirst(); e != nil || !a.crowded {
		return e
	}
	again.alone = true
	return again.pickUntriedFirst()
}

func (a *picker) pickUntriedFirst() *Endpoint {
	for {
		for r := range a.v.tiers {
			if e := a.pickFrom(&a.v.tiers[r]); e != nil {
				return e
			}
		}
		if a.tried == nil || a.tried.n == 0 {
			return nil
		}
		a.tried = nil
	}
}

func (a *picker) pickFrom(t *tier) *Endpoint {
	switch a.v.balance {
	case RoundRobin:
		if t.hasEqualWeights() {
			return a.roundRobin(t)
		}
		return a.weighted(t)
	case Weighted:
		return a.weighted(t)
	case LeastRequests:
		return a.least(t)
	case P2C:
		return a.p2c(t)
	case Random:
		return a.random(t)
	case RingHash:
		return a.ring(t)
	default:
		return a.maglev(t)
	}
}

// only returns e if it could be taken at this moment, else nil.
func (a *picker) only(e *Endpoint) *Endpoint {
	if (a.tried != nil && a.tried.Has(e)) || a.isFull(e) {
		return nil
	}
	if a.usableOnly && !e.isUsable() {
		return nil
	}
	if e.breaker.Ready(a.now) || a.ignoresBreakers || (a.force && e.breaker.yields()) {
		return e
	}
	return nil
}

// sweep takes one of t by weight among all that could be taken, or returns nil: what the policies fall back on when chance
// showed them none. Reservoir sampling; O(n).
func (a *picker) sweep(t *tier) *Endpoint {
	var chosen *Endpoint
	total := 0.0
	for _, e := range t.ends {
		if a.only(e) == nil {
			continue
		}
		w := float64(e.weight.Load()) * a.ramp(e)
		total += w
		if rand.Float64()*total < w {
			chosen = e
		}
	}
	return chosen
}

// scale returns r/2^64 × n for a random r: uniform below n.
func scale(r uint64, n uint64) uint64 {
	hi, _ := bits.Mul64(r, n)
	return hi
}

// roundRobin takes each in turn. One that can't be taken costs a turn, so its share goes to all and not to its neighbour.
func (a *picker) roundRobin(t *tier) *Endpoint {
	n := uint64(len(t.ends))
	for range n {
		if e := a.only(t.ends[a.seq.next()%n]); e != nil && a.ramped(e) {
			return e
		}
	}
	return a.sweep(t)
}

// weighted is smooth weighted round robin without a lock: the static stride scheduler of gRPC's weighted_round_robin. The
// counter walks the endpoints generation after generation; one of weight w is taken in those generations g where
// ⌊(w·g + offset) / highest⌋ steps up. Of `highest` generations in a row, that is w: exact per cycle; of any k, it is within
// one of k·w/highest: smooth. Expected steps per lease: n·highest/Σw.
func (a *picker) weighted(t *tier) *Endpoint {
	n, highest := uint64(len(t.ends)), uint64(t.highest)
	for skipped := 0; skipped < 4; {
		turn := a.seq.next()
		i, g := turn%n, turn/n
		e := t.ends[i]
		w := uint64(t.weight(int(i)))
		offset := highest / 2 * i
		if (w*g+offset)%highest < highest-w {
			continue
		}
		if a.only(e) != nil && a.ramped(e) {
			return e
		}
		skipped++
	}
	return a.sweep(t)
}

// random takes one by weight. O(log n).
func (a *picker) random(t *tier) *Endpoint {
	for range 3 {
		if e := a.only(t.ends[t.draw()]); e != nil && a.ramped(e) {
			return e
		}
	}
	return a.sweep(t)
}

// draw returns the index of a random endpoint, by weight. O(log n).
func (t *tier) draw() int {
	r := int64(scale(rand.Uint64(), uint64(t.sums[len(t.sums)-1])))
	i, _ := slices.BinarySearch(t.sums, r+1)
	return i
}

// p2c takes the better of two at random (Mitzenmacher, "The Power of Two Choices in Randomized Load Balancing"). The first is
// drawn by weight, so weights hold while there is no load to compare. O(log n).
func (a *picker) p2c(t *tier) *Endpoint {
	n := len(t.ends)
	if n == 1 {
		return a.only(t.ends[0])
	}
	for range 3 {
		i := t.draw()
		first := a.only(t.ends[i])
		if first == nil {
			continue
		}
		step := rand.IntN(n - 1)
		if t.ends[(i+1+step)%n].refusesUnlike(first) { // It can't win, so compare with the next one.
			step = (step + 1) % (n - 1)
		}
		second := a.only(t.ends[(i+1+step)%n])
		if second != nil && a.prefers(second, first) {
			return second
		}
		return first
	}
	return a.sweep(t)
}

// prefers reports whether P2C has a reason to take second instead of first.
func (a *picker) prefers(second, first *Endpoint) bool {
	// An endpoint that fails or refuses at once is always idle, which must not win it more than its share.
	if second.failing.Load() > 0 || second.refusesUnlike(first) {
		return false
	}
	if a.inDoubt(first) {
		return false
	}
	firstLatency := first.latency.beside(&second.latency, a.now)
	secondLatency := second.latency.beside(&first.latency, a.now)
	// Among idle endpoints the slightly faster one would get every request, so only a large and lasting difference counts.
	slow := min(firstLatency, float64(first.latency.usual())) > 2*secondLatency+float64(latencyNoise)
	if first.busy() == 0 && !slow && a.ramped(first) {
		return false
	}
	return a.load(second, secondLatency) < a.load(first, firstLatency)
}

// load is what P2C compares: expected latency of the queue at e, per weight.
func (a *picker) load(e *Endpoint, latency float64) float64 {
	return latency * float64(e.busy()+1) / (float64(e.weight.Load()) * a.ramp(e))
}

const (
	leastScan   = 32 // up to this many endpoints, all are compared
	leastSample = 8  // of more, so many at random
)

// least takes the lowest (in flight + 1) / weight; equals share by chance. Idle endpoints share by weight, or the heaviest would
// get all of a light traffic.
func (a *picker) least(t *tier) *Endpoint {
	drawn := t.ends[t.draw()]
	if e := a.only(drawn); e != nil && a.busy(e) == 0 && a.ramped(e) {
		return e
	}
	n := uint64(len(t.ends))
	sampled, tries := n > leastScan, n
	if sampled {
		tries = leastSample
	}
	var best *Endpoint
	lowest, i := math.Inf(1), scale(rand.Uint64(), n)
	for range tries {
		if e := a.only(t.ends[i]); e != nil && !e.refusesUnlike(drawn) {
			if load := float64(a.busy(e)+1) / (float64(e.weight.Load()) * a.ramp(e)); load < lowest {
				best, lowest = e, load
			}
		}
		if sampled {
			i = scale(rand.Uint64(), n)
		} else if i++; i == n {
			i = 0
		}
	}
	if best == nil {
		return a.sweep(t)
	}
	return best
}

// rampFloor is where slow start begins.
const rampFloor = 0.1

// ramp returns the share of its weight that e has at this moment: 1, or in slow start from 0.1 up, linear in time.
func (a *picker) ramp(e *Endpoint) float64 {
	if a.v.slow == 0 {
		return 1
	}
	began := e.ramping.Load()
	if began == 0 {
		return 1
	}
	done := float64(int64(a.now)-(began-1)) / float64(a.v.slow)
	if done >= 1 {
		e.ramping.CompareAndSwap(began, 0)
		return 1
	}
	return max(rampFloor, rampFloor+(1-rampFloor)*done)
}

// ramped says yes with the probability that is e's ramp: how policies without a notion of cost honour slow start.
func (a *picker) ramped(e *Endpoint) bool {
	if a.v.slow == 0 || e.ramping.Load() == 0 {
		return true
	}
	return rand.Float64() < a.ramp(e)
}

// defaultOverload gives consistent hashing with bounded loads (Mirrokni, Thorup and Zadimoghaddam, 2016) c = 1.25.
const defaultOverload = 0.25

// ring walks clockwise from the hint's place to the first endpoint that can be taken and has, with this lease, no more than
// ⌈bound × its share⌉ of what is in flight in its tier.
func (a *picker) ring(t *tier) *Endpoint {
	busy := int64(1)
	for _, e := range t.ends {
		busy += e.busy()
	}
	sum := t.sums[len(t.sums)-1]
	l := a.v.lookup
	key := mix(a.hint)
	start := sort.Search(len(l.points), func(i int) bool { return l.points[i] >= key })
	var owner *Endpoint // the first that could be taken
	metRefusals := false
	for k := range min(len(l.points), 8*len(a.v.all)+64) {
		i := start + k
		if i >= len(l.points) {
			i -= len(l.points)
		}
		m := l.table[i]
		if a.v.rank[m] != t.rank {
			continue
		}
		e := a.v.all[m]
		if a.only(e) == nil {
			continue
		}
		owner = cmp.Or(owner, e)
		if e.refusesUnlike(owner) {
			metRefusals = true
			continue
		}
		if float64(sum*a.busy(e)) < a.v.bound*float64(busy*e.weight.Load()) {
			return e
		}
	}
	if metRefusals { // An endpoint that refuses is idle, which makes all others look overloaded.
		return owner
	}
	return a.rendezvous(t)
}

// maglevProbes is how many further slots are looked at when the owner of the hint's slot can't be taken. Neighbours in the
// table are unrelated, so the keys of one that is ill spread over all.
const maglevProbes = 16

// maglev takes the owner of the hint's slot, or of the next one whose owner can be taken. O(1).
func (a *picker) maglev(t *tier) *Endpoint {
	l := a.v.lookup
	slot := scale(mix(a.hint), maglevSize)
	for k := range uint64(maglevProbes) {
		m := l.table[(slot+k)%maglevSize]
		if a.v.rank[m] != t.rank {
			continue
		}
		if e := a.only(a.v.all[m]); e != nil {
			return e
		}
	}
	return a.rendezvous(t)
}

// rendezvous takes the endpoint that hashes highest with the hint among all that can be taken (Thaler and Ravishankar): as
// consistent as a ring, but O(n), for the rare case that the first places are all taken.
func (a *picker) rendezvous(t *tier) *Endpoint {
	var best *Endpoint
	highest := uint64(0)
	for _, e := range t.ends {
		if h := e.score(a.hint); (best == nil || h > highest) && a.only(e) != nil {
			best, highest = e, h
		}
	}
	return best
}
