package permits

import (
	"math"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/shaping"
)

const (
	ms    = time.Millisecond
	usual = 100 * ms // of a request

	critical, high, normal, low = shaping.Critical, shaping.High, shaping.Normal, shaping.Low
)

func fixed(limit int) Settings {
	return Settings{Limit: limit, MaxLength: 1024, MaxWait: 500 * ms, Aging: 125 * ms}
}

func byTime(s Settings) Settings {
	s.ShareTime = true
	return s
}

func adaptive(a shaping.Algorithm) Settings {
	s := fixed(1024)
	s.Adaptive = true
	s.Tuning = shaping.EstimatorConfig{Algorithm: a, Min: shaping.DefaultMin, Max: 1024}
	return s
}

// scenario is a server and its traffic, which one gate and a fleet must handle alike.
type scenario struct {
	name     string
	settings Settings
	model    model
	workers  int
	flows    []flow
}

// conditions are what a scenario is tried under. The scenario's times are stretched so that a usual request takes work.
type conditions struct {
	seed      uint64
	gateways  int
	roundTrip time.Duration
	loss      float64
	work      time.Duration
	alone     bool // each gateway has a gate of its own
}

// outcome is what a run has measured.
type outcome struct {
	*server
	messages, bytes float64 // per second
}

func (sc scenario) run(t *testing.T, c conditions) (o outcome) {
	stretch := func(d time.Duration) time.Duration {
		return time.Duration(float64(d) * float64(c.work) / float64(usual))
	}
	settings := sc.settings
	settings.MaxWait = max(settings.MaxWait, stretch(settings.MaxWait))
	settings.Aging = settings.MaxWait / 4
	flows := append([]flow{}, sc.flows...)
	for i := range flows {
		flows[i].work = stretch(flows[i].work)
	}
	length := max(time.Second, stretch(20*time.Second)*time.Duration(max(1, 10/sc.workers)))
	if c.loss > 0 { // long stalls are rare, so a short run has either none or far more than its share
		length = max(length, 20*time.Second)
	}
	simulate(t, c.seed, settings, c.roundTrip, func(w *world) {
		w.alone, w.loss = c.alone, c.loss
		w.launch(c.gateways)
		o.server = w.offer(sc.model, sc.workers, flows...)
		w.run(max(length, 2*time.Second))
		w.messages, w.bytes = 0, 0
		o.measure(length)
		o.messages = float64(w.messages) / length.Seconds()
		o.bytes = float64(w.bytes) / length.Seconds()
	})
	return o
}

// single runs the scenario with one gate.
func (sc scenario) single(t *testing.T, c conditions) outcome {
	return sc.run(t, conditions{seed: c.seed, gateways: 1, loss: c.loss, work: c.work, alone: true})
}

// compare returns the fleet's goodput in percent of the single gate's, and the largest difference in a tenant's share.
func compare(one, fleet outcome) (goodput, shares float64) {
	for i := range one.flows {
		shares = max(shares, math.Abs(one.share(i)-fleet.share(i)))
	}
	return 100 * fleet.goodput() / one.goodput(), shares
}

var (
	flood  = flow{band: normal, load: 3, work: usual}
	urgent = flow{band: critical, load: 0.15, work: usual, at: []int{0}}

	spreadAndSticky = []flow{{band: normal, load: 2, work: usual}, {band: normal, load: 2, work: usual, at: []int{1}}, urgent}
	lowAndUrgent    = []flow{{band: low, load: 3, work: usual, at: []int{1, 2, 3, 4}}, urgent}

	fixedSize = scenario{name: "fixed size", settings: fixed(20), workers: 20, flows: spreadAndSticky}
	database  = scenario{name: "database", settings: adaptive(shaping.Gradient), model: thrashes, workers: 20, flows: lowAndUrgent}

	slowAndFast = scenario{name: "slow and fast", settings: byTime(fixed(20)), workers: 20, flows: []flow{
		{band: normal, load: 4, work: 10 * usual},
		{band: normal, load: 1, work: usual, at: []int{1}}}}

	scenarios = []scenario{
		fixedSize,
		database,
		slowAndFast,
		{name: "two permits", settings: fixed(2), workers: 2, flows: spreadAndSticky},
		{name: "weights", settings: fixed(20), workers: 20, flows: []flow{
			{band: normal, weight: 4, load: 1, work: usual, at: []int{2}},
			{band: normal, weight: 2, load: 1, work: usual, at: []int{1, 2}},
			{band: normal, weight: 1, load: 1, work: usual}}},
		{name: "aging", settings: fixed(20), workers: 20, flows: []flow{
			{band: high, load: 2, work: usual},
			{band: low, load: 1, work: usual, at: []int{1}}}},
		{name: "high and low priority", settings: fixed(20), workers: 20, flows: []flow{
			{band: low, load: 3, work: usual, at: []int{1, 2}},
			{band: high, load: 0.7, work: usual, at: []int{0}}}},
		{name: "gradient", settings: adaptive(shaping.Gradient), workers: 40, flows: spreadAndSticky},
		{name: "vegas", settings: adaptive(shaping.Vegas), model: thrashes, workers: 20, flows: lowAndUrgent},
		{name: "refusals", settings: adaptive(shaping.Gradient), model: refuses, workers: 20, flows: lowAndUrgent},
		{name: "refusals with aimd", settings: adaptive(shaping.AIMD), model: refuses, workers: 20, flows: lowAndUrgent},
	}
)

// judge runs a scenario with one gate and with a fleet, and holds the fleet to what the protocol promises.
func judge(t *testing.T, sc scenario, c conditions) (one, fleet outcome) {
	t.Helper()
	one, fleet = sc.single(t, c), sc.run(t, c)
	if !sc.settings.Adaptive && fleet.peak > sc.settings.Limit {
		t.Errorf("%s, %+v: the server had %d requests at once", sc.name, c, fleet.peak)
	}
	if slowNetwork := c.roundTrip > ms || c.work < 25*ms || c.loss > 0.002; slowNetwork {
		return one, fleet
	}
	if goodput, shares := compare(one, fleet); goodput < 95 || shares > 5 {
		t.Errorf("%s, %+v: goodput is %.1f %% of one gate's, and a share is off by %.1f points", sc.name, c, goodput, shares)
	}
	if fleet.crowd() > one.crowd()+0.25 {
		t.Errorf("%s, %+v: the server had %.2f requests for each worker, and %.2f with one gate", sc.name, c, fleet.crowd(), one.crowd())
	}
	for i, f := range sc.flows {
		if f.band == critical && fleet.served(i) < one.served(i)-3 {
			t.Errorf("%s, %+v: %.1f %% of the critical requests were served, and %.1f with one gate", sc.name, c, fleet.served(i), one.served(i))
		}
	}
	return one, fleet
}

func TestFleetActsAsOneGate(t *testing.T) {
	for _, sc := range []scenario{fixedSize, database, slowAndFast} {
		judge(t, sc, conditions{seed: 1, gateways: 3, roundTrip: ms, work: usual})
	}
}

// The comparison must be able to fail: gates that share nothing let the database collapse, and reward a tenant that spreads.
func TestSeparateGatesAreWorse(t *testing.T) {
	c := conditions{seed: 1, gateways: 5, work: usual, alone: true}
	if goodput, _ := compare(database.single(t, c), database.run(t, c)); goodput > 80 {
		t.Errorf("the database keeps %.1f %% of its goodput", goodput)
	}
	divided := fixedSize
	divided.settings.Limit /= c.gateways
	if _, shares := compare(fixedSize.single(t, c), divided.run(t, c)); shares < 20 {
		t.Errorf("the shares differ by only %.1f points", shares)
	}
}

// TestFleetSimulation tries each scenario on a few fleets. TestReport tries more.
func TestFleetSimulation(t *testing.T) {
	need.Long(t)
	if testing.Short() {
		t.Skip("it takes half a minute")
	}
	for i, sc := range scenarios {
		t.Run(sc.name, func(t *testing.T) {
			t.Parallel()
			seed := uint64(i)
			judge(t, sc, conditions{seed: seed, gateways: 1 + i%2, roundTrip: ms, work: 2 * time.Second})
			judge(t, sc, conditions{seed: seed, gateways: 5, roundTrip: ms, loss: 0.002, work: usual})
			judge(t, sc, conditions{seed: seed, gateways: []int{30, 5, 10}[i%3], roundTrip: ms, work: 25 * ms})
		})
	}
}

// A higher limit goes to the fast tenant first, which must not pass for a faster server.
func TestAdaptiveLimitWithSlowAndFastTenantsSimulation(t *testing.T) {
	need.Long(t)
	for _, gateways := range []int{1, 5} {
		for _, fast := range []time.Duration{usual, 20 * ms} {
			simulate(t, 1, byTime(adaptive(shaping.Gradient)), ms, func(w *world) {
				w.alone = gateways == 1
				w.launch(gateways)
				s := w.offer(thrashes, 20, flow{band: normal, load: 3, work: time.Second}, flow{band: normal, load: 1.5, work: fast})
				w.run(20 * time.Second)
				if s.measure(15 * time.Second); s.goodput() < 80 || math.Abs(s.share(0)-50) > 6 {
					t.Errorf("%d gateways, %v: goodput is %.1f %%, and the slow tenant does %.1f %%", gateways, fast, s.goodput(), s.share(0))
				}
			})
		}
	}
}

// Response times that vary widely must not pass for a gain in throughput, or the limit doubles and the queue moves into the server.
func TestAdaptiveLimitWithVeryUnequalRequestsSimulation(t *testing.T) {
	need.Long(t)
	for seed := range uint64(60) {
		simulate(t, seed+1, byTime(adaptive(shaping.Gradient)), ms, func(w *world) {
			w.alone = true
			w.launch(1)
			s := w.offer(queues, 40, flow{band: normal, load: 3, work: 300 * ms, spread: 1}, flow{band: normal, load: 0.1, work: usual})
			w.run(20 * time.Second)
			if s.measure(20 * time.Second); s.goodput() < 88 || s.delay(1) > 400*ms {
				t.Errorf("seed %d: goodput %.1f %%, delay %v", seed+1, s.goodput(), s.delay(1))
			}
		})
	}
}

// Requests are called before a permit is free, so a tenant's calls must count as the permits that they will take.
func TestTimeIsSharedAtAnySpeedSimulation(t *testing.T) {
	need.Long(t)
	for _, limit := range []int{2, 20} {
		for _, work := range [][2]time.Duration{{5 * ms, 25 * ms}, {5 * ms, time.Second}, {5 * ms, 5 * time.Minute}, {25 * ms, 250 * ms}} {
			simulate(t, 1, byTime(fixed(limit)), ms, func(w *world) {
				w.launch(5)
				s := w.offer(queues, limit, flow{band: normal, load: 1, work: work[0]})
				w.run(time.Second)
				slow := &flow{band: normal, load: max(4, work[1].Seconds()), work: work[1]}
				s.flows = append(s.flows, slow)
				s.send(slow, 2, w.random)
				w.run(3 * time.Second)
				if s.measure(4 * time.Second); math.Abs(s.share(0)-50) > 5 {
					t.Errorf("%d permits, requests of %v: the fast tenant does %.1f %% of the work", limit, work, s.share(0))
				}
			})
		}
	}
}

func TestFleetFollowsALossOfCapacitySimulation(t *testing.T) {
	need.Long(t)
	for seed := range uint64(4) {
		simulate(t, seed, adaptive(shaping.Gradient), ms, func(w *world) {
			w.launch(3)
			s := w.offer(queues, 40, flow{band: normal, load: 1.5, work: usual})
			s.measure(15 * time.Second)
			s.workers = 20
			s.plan()
			w.run(5 * time.Second)
			s.measure(20 * time.Second)
			if s.crowd() > 1.5 || s.goodput() < 95 {
				t.Errorf("seed %d: the server has %.2f requests for each worker, and goodput is %.1f %%", seed, s.crowd(), s.goodput())
			}
		})
	}
}
