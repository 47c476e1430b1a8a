package keyowner_test

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
	"weir/limiter/keyowner"
)

// reportLag is how much later than it was spent a unit may count at its owner: a batch, a refusal that is repeated, and the network.
const reportLag = 50 * time.Millisecond

// scenario is what a seed draws.
type scenario struct {
	size   int
	spec   limiter.Spec
	client string
	fault  string
	cost   int64
}

func (s scenario) String() string {
	return fmt.Sprintf("%d gateways, %v of %d per %v, %s at a cost of %d, fault: %s",
		s.size, s.spec.Algorithm, s.spec.Rate.N, s.spec.Rate.Per, s.client, s.cost, s.fault)
}

var (
	sizes      = []int{1, 2, 3, 5, 10, 30, 100}
	limits     = []int64{1, 2, 3, 5, 20, 100, 1000, 10_000}
	algorithms = []limiter.Algorithm{limiter.TokenBucket, limiter.SlidingWindow, limiter.FixedWindow, limiter.Concurrency}
	clients    = []string{"half the rate", "thrice the rate", "bursts at one gateway", "bursts at all"}
	faults     = []string{"none", "rolling update", "scaling", "kill", "pause", "partition"}
)

func specOf(a limiter.Algorithm, limit int64, per time.Duration) limiter.Spec {
	s := limiter.Spec{Algorithm: a, Rate: limiter.Rate{N: limit, Per: per, Burst: limit}}
	if a == limiter.SlidingWindow {
		s.Parts = 60
	}
	return s
}

// drawScenario has consecutive seeds go through the lists at different paces, so that a few seeds cover all their entries.
func drawScenario(seed int) scenario {
	pick := func(n, pace int) int { return (seed + seed/pace) % n }
	limit := limits[pick(len(limits), 8)]
	s := scenario{size: sizes[seed%len(sizes)], client: clients[pick(len(clients), 3)], fault: faults[pick(len(faults), 30)], cost: 1}
	s.spec = specOf(algorithms[pick(len(algorithms), 5)], limit, []time.Duration{time.Second, 4 * time.Second}[pick(2, 11)])
	if seed%9 == 4 {
		s.cost = 1 + limit/3
	}
	return s
}

// TestAgainstOneLimiter sends the traffic of a few keys through a fleet, and judges each decision by what a single limiter could
// have said. SEEDS sets the number of scenarios.
func TestAgainstOneLimiter(t *testing.T) {
	if testing.Short() {
		t.Skip("the scenarios are slow, and run on one goroutine")
	}
	seeds, err := strconv.Atoi(cmp.Or(os.Getenv("SEEDS"), "13")) // The next has 100 gateways, and takes longer than all these.
	if err != nil {
		t.Fatal(err)
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := drawScenario(seed)
			t.Log(s)
			s.play(t, uint64(seed))
			if s.fault != "none" && s.size <= 10 {
				keyowner.CopyAllTables(t)
				s.play(t, uint64(seed))
			}
		})
	}
}

func (s scenario) play(t *testing.T, seed uint64) {
	f := newFleet(t, seed, s.size, s.spec)
	length := 4 * s.spec.Rate.Per
	faultAt := f.now + length/3
	var accident period
	f.after(faultAt-f.now, func() { accident = s.inflict(f, length/3) })
	keys := make([][]*request, min(6, 1+2000/s.spec.Rate.N))
	for k := range keys {
		s.plan(f, length, func(g *gateway) {
			r := &request{key: keyOf(k), units: s.cost}
			if s.spec.Algorithm == limiter.Concurrency {
				r.lasts = s.spec.Rate.Per
			}
			keys[k] = append(keys[k], g.send(r))
		})
	}
	f.run(length + 2*detectTime)

	for k, requests := range keys {
		requests = slices.DeleteFunc(requests, func(r *request) bool { return !r.done && r.gateway.stopped })
		j := judge{t: t, scenario: s, key: k, requests: requests, accident: accident}
		j.checkWaits()
		j.checkAdmissions()
		j.checkRefusals()
		j.compareWithOneLimiter()
	}
}

// plan has send called for each request of one key.
func (s scenario) plan(f *fleet, length time.Duration, send func(*gateway)) {
	rate := s.spec.Rate
	sendAt := func(at time.Duration, gateway int) {
		f.after(at, func() {
			serving := f.serving()
			send(serving[gateway%len(serving)])
		})
	}
	burst := int(rate.N / s.cost)
	switch s.client {
	case "half the rate", "thrice the rate":
		gap := float64(rate.Per) / float64(burst) * map[string]float64{"half the rate": 2, "thrice the rate": 1.0 / 3}[s.client]
		for at := 0.0; at < float64(length); at += f.random.ExpFloat64() * gap {
			sendAt(time.Duration(at), f.random.IntN(1000))
		}
	default:
		for at := time.Duration(f.random.Int64N(int64(rate.Per))); at < length; at += rate.Per * 6 / 5 {
			gateway := f.random.IntN(1000)
			for i := range burst + s.size {
				if s.client == "bursts at all" {
					gateway++
				}
				sendAt(at+time.Duration(i)*time.Microsecond, gateway)
			}
		}
	}
}

// period is the time in which an accident may change decisions. It is empty without one.
type period struct{ from, until time.Duration }

func (p period) overlaps(from, until time.Duration) bool { return from < p.until && p.from <= until }

// inflict starts the scenario's fault, which lasts about as long as span.
func (s scenario) inflict(f *fleet, span time.Duration) period {
	drain := maxWait
	if s.spec.Algorithm == limiter.Concurrency {
		drain += s.spec.Rate.Per
	}
	first := f.serving()
	switch {
	case s.fault == "rolling update":
		for i, g := range first[:min(len(first), 4)] {
			f.after(time.Duration(i)*span/4, func() { f.add() })
			f.after(time.Duration(i)*span/4+2*redialTime, func() { g.leave(drain) })
		}
	case s.fault == "scaling":
		f.add()
		f.add()
		for _, g := range first[:min(len(first), 3)] {
			f.after(span/2, func() { g.leave(drain) })
		}
	case s.size == 1:
	case s.fault == "kill":
		first[0].kill()
		return period{f.now, f.now + maxWait}
	case s.fault == "pause":
		first[0].pause(span)
		return period{f.now, f.now + span + 2*time.Second}
	case s.fault == "partition":
		f.partition(first[:1+len(first)/3], span)
		return period{f.now, f.now + span + 2*time.Second}
	}
	return period{}
}

// judge checks the requests of one key. A request was decided at some time from its start to its end.
type judge struct {
	t *testing.T
	scenario
	key      int
	requests []*request
	accident period
}

func (j judge) fail(r *request, format string, args ...any) {
	j.t.Helper()
	j.t.Fatalf("key %d at %s, from %v to %v: %s", j.key, r.gateway.name, r.start, r.end, fmt.Sprintf(format, args...))
}

// admitted returns the requests that passed, by the time of their end.
func (j judge) admitted() []*request {
	passed := slices.DeleteFunc(slices.Clone(j.requests), func(r *request) bool { return !r.OK })
	slices.SortStableFunc(passed, func(a, b *request) int { return cmp.Compare(a.end, b.end) })
	return passed
}

// sample returns about 150 of the requests, so that the checks don't take quadratic time.
func sample(all []*request) (some []*request) {
	for i := 0; i < len(all); i += 1 + len(all)/150 {
		some = append(some, all[i])
	}
	return some
}

func (j judge) checkWaits() {
	for _, r := range j.requests {
		longest := 20 * time.Millisecond
		switch {
		case !r.done:
			j.fail(r, "the request was never decided")
		case j.fault == "pause" && r.gateway.name == "g0":
			continue
		case j.fault == "rolling update", j.fault == "scaling": // Gateways that join together may wait for each other.
			longest += redialTime
		case j.accident.overlaps(r.start, r.end):
			isMiddle := r.start > j.accident.from+2*time.Second && r.end < j.accident.until-2*time.Second
			if !isMiddle {
				longest = maxWait
			}
		}
		if r.end-r.start > longest {
			j.fail(r, "the request waited for over %v", longest)
		}
	}
}

// most returns the units that a single limiter can grant between two times.
func (j judge) most(from, until time.Duration) int64 {
	rate := j.spec.Rate
	from -= 2 * oneWay
	switch j.spec.Algorithm {
	case limiter.SlidingWindow:
		return rate.N * int64(1+(until-from)/rate.Per)
	case limiter.FixedWindow:
		return rate.N * int64((until+2*oneWay)/rate.Per-from/rate.Per+1)
	}
	return rate.Burst + int64(float64(until-from)/float64(rate.Per)*float64(rate.N))
}

// excess returns the units that an accident may add between two times: one burst, or what the other side of a partition grants.
func (j judge) excess(from, until time.Duration) int64 {
	switch {
	case !j.accident.overlaps(from-j.spec.Rate.Per, until):
		return 0
	case j.fault == "partition" && j.spec.Algorithm != limiter.Concurrency:
		return j.most(j.accident.from, j.accident.until)
	}
	return j.spec.Rate.Burst
}

func (j judge) checkAdmissions() {
	passed := j.admitted()
	for _, first := range sample(passed) {
		var units int64
		for _, r := range passed {
			if j.spec.Algorithm == limiter.Concurrency {
				if r.end <= first.end && first.end < r.release {
					units += r.units
				}
				if units > j.spec.Rate.N+j.excess(first.end, first.end) {
					j.fail(first, "%d permits are in use", units)
				}
			} else if r.start >= first.start {
				units += r.units
				if most := j.most(first.start, r.end) + j.excess(first.start, r.end); units > most {
					j.fail(r, "%d units have passed since %v, and one limiter grants %d", units, first.start, most)
				}
			}
		}
	}
}

func (j judge) checkRefusals() {
	passed := j.admitted()
	for _, r := range sample(slices.DeleteFunc(slices.Clone(j.requests), func(r *request) bool { return r.OK })) {
		if !j.accident.overlaps(r.start-j.spec.Rate.Per, r.end) && !j.isFull(passed, r) {
			j.fail(r, "the request was refused, although it fits")
		}
	}
}

// isFull reports whether the requests that passed leave no room for r.
func (j judge) isFull(passed []*request, r *request) bool {
	rate := j.spec.Rate
	now := r.start - reportLag
	units := r.units
	for _, p := range slices.Backward(passed) {
		counts := p.start <= r.end
		room := float64(rate.N)
		switch j.spec.Algorithm {
		case limiter.Concurrency:
			counts = counts && p.release >= r.start-10*oneWay
		case limiter.SlidingWindow:
			counts = counts && p.end >= now-rate.Per-2*rate.Per/60
		case limiter.FixedWindow:
			counts = counts && p.end >= now.Truncate(rate.Per)-2*oneWay
		default:
			room += math.Max(0, float64(now-p.end)/float64(rate.Per)*float64(rate.N))
		}
		if counts {
			units += p.units
		}
		if float64(units) > room {
			return true
		}
	}
	return false
}

// compareWithOneLimiter gives the same requests to a local limiter, which must admit about as many.
func (j judge) compareWithOneLimiter() {
	if j.accident != (period{}) || j.spec.Algorithm == limiter.Concurrency {
		return
	}
	one, err := limiter.New("one", j.spec, limiter.Options{Epoch: wallAtZero})
	if err != nil {
		j.t.Fatal(err)
	}
	var alone float64
	for _, r := range j.requests {
		if one.Take(r.key, r.units, mono.Time(r.start)).OK {
			alone++
		}
	}

	// A request that falls within a round trip of a refill may go either way.
	if fleet := float64(len(j.admitted())); math.Abs(fleet-alone) > 1+alone/100 {
		j.t.Fatalf("key %d: the fleet admitted %v requests, and one limiter %v", j.key, fleet, alone)
	}
}
