package shaping

import (
	"math"
	"time"

	"weir/internal/mono"
)

// gradient finds the limit by comparing throughput at two levels of it, and keeps it honest with a baseline of latency.
//
// The limit alternates between low, the estimate itself (knee, the concurrency from where on requests queue in the upstream), and
// high, gain x knee + room. One round is measured at each, after waiting until what was admitted before has left. By Little's law
// throughput X is in flight N / latency R, so a pair of rounds gives
//
//	pull   = X high / X low = (N high / N low) x (R low / R high)    1: low is enough; N high / N low: high is not enough either
//	shrink = baseline / R low, at most 1, at least N low / N high    what the latency thinks of low
//	knee  <- N low x pull x shrink
//
// The knee grows as far as more in flight really gives more answers, and not beyond what latency justifies. The floor of shrink
// lets throughput veto latency: with an upstream that just became slower pull x shrink is 1, and the limit stays, instead of
// collapsing with baseline / R as in Netflix's Gradient and Envoy's controller. In Gradient 2 the baseline follows a bloated
// latency; here it may rise only as far as pull says that low does not queue (elasticity, 0 to 1), and in the long run (anchor)
// by riseRate at most. To find a baseline that is too high, the knee tries a little less now and then; it comes back at once if
// answers were lost. The live traffic never sees less than low; there is no minimum to measure at. The first comparison
// is between Initial and twice as many, upwards: what was given is not taken away to learn.
//
// Good for an upstream with a bounded capacity whose latency grows when it is exceeded, of any size and speed, noisy or not.
//
// Where it fails. Several gateways before one upstream: more in flight gains one of them a share from the others, which looks like
// capacity, and only the baseline holds against that. In steady overload two or three together settle at 3 to 15 times what they
// need, if all began in it; of five or more the limits grow, by 1 to 2 % a second with ten, up to Max: give them one Dispatcher. An upstream already
// overloaded by others at the start gives a baseline that is too high until the first quiet moment. After a lasting rise of latency beyond a
// third, about a tenth of the throughput is lost until the baseline is there, at 2 % a second. With service times of a coefficient
// of variation around 1 and fewer than 20 workers, the limit can be off by half for a hundred round trips, above all at the start.
// If the seat is held long after the head of the answer, the low level is up to a fifth too small. Below some 10 in flight a trial
// costs its one seat for a round, once in 64 pairs of rounds.
//
// Sources: Vegas (Brakmo, O'Malley, Peterson, SIGCOMM 1994), BBR (Cardwell et al., ACM Queue 2016) for delivery rate x base latency,
// Netflix concurrency-limits, and Uber's Cinnamon for asking throughput before believing latency.
type gradient struct {
	bounds
	limit int
	knee  float64

	low      bool // level of the round
	settle   int  // answers to leave out yet: they were admitted before the limit changed
	round    round
	high     measure   // the last round at the high level, if low
	paired   mono.Time // when the last pair ended
	backoff  int       // answers until the next Drop may count
	comeback recovery
	perSeat  float64 // knee / limit when Drops began
	former   float64 // the knee before the upstream was congested; 0: it was not
	ceiling  float64 // answers a second that it managed then

	baseline   float64 // ns: latency without a queue
	anchor     float64 // ns: the baseline in the long run
	early      int     // answers, of the first few, that made the first baseline
	least      float64 // ns: the smallest low round so far
	elasticity float64 // of throughput by the limit, smoothed
	lasting    float64 // the same over a longer time

	fresh      bool // the limit has not bound yet, and is the one to begin with
	starting   bool // little is known: the anchor follows the baseline freely
	descending bool // from the start until throughput was lost: every pair is a trial
	searching  bool // doubles instead of growing by gain
	guided     bool // a gate's slow start does the doubling
	sharesTime bool // the last answer had a flow
	streak     int  // pairs in a row that went up (positive) or down
	patience   int  // factor of a round's length: more while the knee does not move
	begun      int  // pairs so far, while starting
	pairs      int  // since the last trial that failed
	trialEvery int
}

// The constants of gradient. Time is counted in answers and pairs of rounds as far as possible, so that they fit any latency. They
// were tuned in the simulation of estimate_sim_test.go.
const (
	// The levels and what they are compared by.
	gain      = 1.25 // high / low. More: a clearer difference, and more queueing in the upstream
	room      = 1    // seats more at the high level: keeps them apart when they are few
	tolerance = 1.15 // of latency above the baseline before it counts. Less is tighter, and loses throughput to noise
	spread    = 1.5  // high / low from where on it adds no certainty
	veto      = 0.85 // of throughput against latency. 1: a limit that is too small stays so as long as the baseline is

	// Rounds.
	shortRound  = 24                    // answers at least, to average over
	startRound  = 40                    // at the start: a first step the wrong way takes long to make good
	shortTime   = 10 * time.Millisecond // at least, to average over pauses of a scheduler
	longRound   = 64                    // times its answers, and it ends before shortTime
	maxPatience = 4                     // times its answers while the knee does not move
	precise     = 0.05                  // the most noise in a round that is believed by itself
	fullShare   = 0.8                   // of its answers must have found no seat free for the limit to be what binds

	// The knee.
	stride     = 0.25 // share of the way to its aim that a pair goes
	longStride = 0.5  // if the last pair went the same way
	loss       = 0.15 // of throughput at the low level: it is lost. With more in flight less, down to a third
	queueing   = 1.5  // times the baseline: a search ends
	congested  = 2    // times the baseline at the low level
	roundUp    = 0.7  // of a seat is enough for the low level to have it
	multiplier = 0.9  // of the knee is left after a Drop

	// A search doubles the limit, which fills a saturated upstream's queue, where short requests wait behind long ones. If flows share
	// time, that is worse than a few percent of throughput, so a search then needs a gain of this many standard errors.
	significant = 3

	// Trials.
	descent   = 0.25 // is taken away at the start, in every pair
	unsettled = 0.4  // elasticity that ends the descent
	trial     = 0.05 // is taken away later, but nearly one seat at least
	maxTrials = 64   // pairs between trials

	// The baseline.
	earlyAnswers = 16   // make the first one: they found the upstream idle, if any did
	startPairs   = 8    // at least until the start is over
	learnFast    = 0.5  // weight of a pair in the baseline at the start
	learn        = 0.3  // later, and in elasticity
	learnSlowly  = 0.05 // in lasting
	slack        = 1.25 // times its anchor at most
	plunge       = 1.5  // the anchor is at most this many times the baseline
	riseRate     = 0.06 // 1/s: the fastest change of the anchor
	sure         = 0.75 // lasting elasticity from where on the anchor rises. Among n equal gateways it seems to be 1 - 1/n
)

// round adds up the answers of the current round.
type round struct {
	answers int
	full    int // of them, when no seat was free
	rtt     float64
	squares float64 // of rtt
	used    float64
	start   mono.Time
}

// measure is the mean of a round.
type measure struct {
	rtt   float64 // ns
	used  float64 // seats
	noise float64 // the standard error of rtt, as a share of it
}

func newGradient(b bounds, initial int) *gradient {
	g := &gradient{bounds: b, starting: true, descending: true, searching: true, patience: 1, trialEvery: 8}
	g.knee = g.within(float64(initial))
	g.begin(initial)
	g.limit, g.fresh = initial, true
	return g
}

func (g *gradient) Limit() int { return g.limit }

// Reshape keeps what was learnt as far as it lies within the bounds.
func (g *gradient) Reshape(min, max int) error {
	b, err := newBounds(min, max)
	if err != nil {
		return err
	}
	g.bounds = b
	g.knee = b.within(g.knee)
	g.limit = g.level()
	return nil
}

// level is the limit for the round.
func (g *gradient) level() int {
	switch {
	case g.low:
		return int(g.within(math.Floor(g.knee + roundUp)))
	case g.searching:
		return int(g.within(math.Ceil(2*g.knee + room)))
	}
	return int(g.within(math.Ceil(gain*g.knee + room)))
}

// begin starts a round with inFlight still there from the last one. Those leave first, and then as many answers are left out as
// are in flight now: the upstream does not answer in the order of arrival.
func (g *gradient) begin(inFlight int) {
	if !g.fresh {
		g.limit = g.level()
	}
	g.settle = min(inFlight, 2*g.max) + g.limit
	g.round = round{}
}

// Observe takes about 20 ns on average and does not allocate.
func (g *gradient) Observe(o Observation) int {
	if o.Sample == Ignore {
		return g.limit
	}
	if g.backoff > 0 {
		g.backoff--
	}
	if o.Sample == Drop && g.comeback.begins(g.limit) {
		g.perSeat = g.knee / float64(g.limit)
	}
	if back := g.comeback.observe(o, g.limit); back > 0 {
		g.restore(back, o.InFlight)
		return g.limit
	}
	if o.Sample == Drop {
		g.drop(o.InFlight)
		return g.limit
	}
	if g.early < earlyAnswers {
		g.early++
		g.baseline += (max(1, float64(o.RTT)) - g.baseline) / float64(g.early)
		g.anchor = g.baseline
	}
	if g.settle > 0 {
		g.settle--
		return g.limit
	}
	g.sharesTime = o.Flow != 0
	r := &g.round
	if r.answers == 0 {
		r.start = o.Now
	}
	r.answers++
	rtt := max(1, float64(o.RTT))
	r.rtt += rtt
	r.squares += rtt * rtt
	r.used += float64(max(1, o.InFlight))
	if o.InFlight >= g.limit {
		r.full++
	}
	enough := max(shortRound, g.limit) * g.patience
	if g.starting {
		enough = max(startRound, g.limit)
	}
	if r.answers >= enough && (g.searching || o.Now.Sub(r.start) >= shortTime || r.answers >= longRound*enough) {
		g.end(o)
	}
	return g.limit
}

// drop takes a tenth away, once per round trip: until as much as is now in flight has ended.
func (g *gradient) drop(inFlight int) {
	if g.backoff > 0 {
		return
	}
	g.backoff = min(max(inFlight, 1), 2*g.max)
	if g.fresh { // no levels yet
		g.knee = g.within(g.knee * multiplier)
		g.limit = int(g.knee)
		return
	}
	if g.searching && !g.low {
		g.knee = (float64(g.limit) - room) / gain // the same limit without the search
	}
	g.searching = false
	g.knee = g.within(g.knee * multiplier)
	g.limit = g.level()
}

// end evaluates a round and begins the next. The limit stays high until it binds: then the low level is due.
func (g *gradient) end(o Observation) {
	n := float64(g.round.answers)
	m := measure{rtt: g.round.rtt / n, used: g.round.used / n}
	m.noise = math.Sqrt(max(0, g.round.squares/n-m.rtt*m.rtt)/n) / m.rtt
	binds := float64(g.round.full) >= fullShare*n
	if g.fresh && binds {
		g.fresh = false
		g.begin(o.InFlight)
		return
	}
	if g.fresh && m.rtt < tolerance*g.baseline {
		g.descending = false // light traffic has confirmed the baseline, so a descent would only cost throughput
	}
	rate := n / max(o.Now.Sub(g.round.start), 1).Seconds()
	switch {
	case !binds && g.former > 0 && rate > gain*g.ceiling && m.rtt < queueing*g.baseline:
		// The upstream does more than it could, and a limit that does not bind would never grow back.
		g.knee, g.former, g.searching = g.within(max(g.knee, g.former)), 0, false
	case binds && g.low:
		if m.rtt > congested*g.baseline {
			g.former, g.ceiling = max(g.former, g.knee), rate
		}
		g.compare(g.high, m, o.Now)
	case binds:
		g.high = m
	case m.used < g.knee/2:
		g.rebase(m.rtt, 1, 1, o.Now) // so few do not queue
	default:
		g.rebase(m.rtt, 0, 0, o.Now)
	}
	g.low = binds && !g.low
	g.begin(o.InFlight)
}

// compare learns from a pair of rounds. Elasticity is how much of the difference between the levels shows in throughput: 0, the
// upstream is full at the low level already; 1, it is not at the high level.
func (g *gradient) compare(high, low measure, now mono.Time) {
	contrast := max(1.01, high.used/low.used)
	raw := contrast * low.rtt / high.rtt
	pull := min(max(raw, 1/contrast), contrast*contrast) // in theory from 1 to contrast, in practice noisy
	certain := min(contrast, spread)

	elasticity := math.Log(raw) / math.Log(certain)
	g.lasting += learnSlowly * (min(max(elasticity, -1), 3) - g.lasting)
	elasticity = min(max(elasticity, -1), 2)
	g.elasticity += learn * (elasticity - g.elasticity)
	believed := min(elasticity, g.elasticity)
	shrunk := g.hasShrunk(high, low)
	switch {
	case g.starting:
		believed = 2*elasticity - 1 // half of it may be other gateways
	case shrunk:
		believed = 0
	}
	g.rebase(low.rtt, believed, (g.lasting-sure)/(1-sure), now)
	shrink := min(max(tolerance*g.baseline/low.rtt, math.Pow(certain, -veto)), 1)

	lost := pull > 1+min(loss, max(loss/3, 0.6/low.used))
	take := g.trial(low.used, lost)
	aim := low.used * pull * shrink
	share := g.share(aim > low.used)
	if shrunk { // long rounds and small steps would leave the queue in the upstream for a long time
		g.patience = 1
		if !lost {
			share = 1
		}
	}
	g.knee = g.within((share*aim + (1-share)*g.knee) * (1 - take))
	beyondNoise := raw > 1+significant*math.Hypot(high.noise, low.noise)
	g.search(low.rtt, lost && (beyondNoise || !g.sharesTime))
}

// hasShrunk reports whether the upstream seems to have lost capacity: the low level is much slower than the baseline, and a higher
// limit has lately gained nothing. This pair's elasticity doesn't count, because the change may have come between its rounds.
func (g *gradient) hasShrunk(high, low measure) bool {
	return !g.starting && low.rtt > queueing*g.baseline && g.lasting < unsettled && min(high.noise, low.noise) < precise
}

// restore goes back to the knee that belonged to limit before the trouble, and begins a round. Before the first
// comparison there are no levels yet.
func (g *gradient) restore(limit, inFlight int) {
	g.low = false
	if g.fresh, g.searching = g.begun == 0, g.begun == 0; g.fresh {
		g.knee = g.within(float64(limit))
		g.limit = int(g.knee)
	} else {
		g.knee = g.within(max(g.knee, float64(limit)*g.perSeat))
	}
	g.begin(inFlight)
}

// rebase moves the baseline towards a latency of the low level: down always, up as far as that latency is believed to be without a
// queue. The anchor goes along slowly, up as far as it is believed to last. Both are clipped to 0 and 1.
func (g *gradient) rebase(rtt, believed, lasts float64, now mono.Time) {
	believed, lasts = min(max(believed, 0), 1), min(max(lasts, 0), 1)
	if rtt < g.baseline {
		believed = 1
	}
	weight := learn
	if g.starting {
		weight = learnFast
	}
	g.baseline += weight * believed * (rtt - g.baseline)

	change := riseRate * max(0, now.Sub(g.paired)).Seconds()
	g.paired = now
	switch {
	case g.starting:
		g.anchor = g.baseline
	case g.baseline < g.anchor:
		g.anchor = max(g.baseline, min(g.anchor*math.Exp(-change), plunge*g.baseline))
	default:
		g.anchor = min(g.baseline, g.anchor*math.Exp(change*lasts*lasts))
	}
	g.baseline = min(g.baseline, slack*g.anchor)
}

// trial is the share of the knee to do without for once, to see whether throughput is lost. A trial that loses nothing is followed
// by the next; one that does, by twice as many pairs without.
func (g *gradient) trial(used float64, lost bool) float64 {
	if g.elasticity > unsettled || lost {
		g.descending = false
	}
	g.pairs++
	if lost && g.pairs > g.trialEvery {
		g.pairs = 0
		g.trialEvery = min(2*g.trialEvery, maxTrials)
	}
	switch {
	case g.descending:
		return descent
	case g.pairs >= g.trialEvery:
		return max(trial, 0.9/used)
	}
	return 0
}

// share of the way to the aim to go: all of it at the start or in a search, else more if the last pair went the same way. Rounds
// grow longer while pairs do not agree.
func (g *gradient) share(up bool) float64 {
	if up {
		g.streak = max(g.streak, 0) + 1
	} else {
		g.streak = min(g.streak, 0) - 1
	}
	same := max(g.streak, -g.streak)
	if same >= 3 || g.starting {
		g.patience = 1
	} else if same == 1 {
		g.patience = min(2*g.patience, maxPatience)
	}
	if g.descending || g.searching {
		return 1
	}
	if same > 1 {
		return longStride
	}
	return stride
}

// search decides whether the next high level is twice the knee: at the start, and after a few steps up in a row, as long as
// that gains throughput and does not cost latency: at the start, when the baseline may be far off, up to twice the least seen so far.
func (g *gradient) search(rtt float64, lost bool) {
	if g.least == 0 || rtt < g.least {
		g.least = rtt
	}
	enough, idle := 4, rtt < queueing*g.baseline
	if g.starting {
		enough, idle = 2, rtt < 2*g.least
	}
	g.searching = (g.searching || g.streak >= enough) && lost && idle && !g.guided
	g.begun++
	g.starting = g.starting && (g.searching || g.descending || g.begun < startPairs)
}
