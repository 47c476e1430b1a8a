package balancer

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
)

// reply is how a modelled server ends an attempt. Status 0 stands for a client that gives up.
type reply struct {
	status int
	after  time.Duration
}

var served = reply{200, 100 * time.Millisecond}

// scene is traffic at a pool with the default settings, on a virtual clock.
type scene struct {
	balance   Balance
	endpoints int
	rate      float64 // requests a second
	seconds   float64
	from      float64                                           // requests that begin earlier are not counted
	request   func(i int) (path, key uint64)                    // nil: one path, and a key for each request
	server    func(endpoint int, path uint64, at float64) reply // a 503 has Retry-After
}

// sceneResult is what came of a scene.
type sceneResult struct {
	pool     *Pool
	served   float64         // share of the counted requests
	firstOut map[int]float64 // when an endpoint first left rotation
}

func (s scene) run(t *testing.T) sceneResult {
	t.Helper()
	type pending struct {
		lease Lease
		reply reply
		end   mono.Time
	}
	c := Config{Balance: s.balance, Endpoints: hosts(s.endpoints), Passive: testPassive(), Breaker: testBreaker(), Panic: 0.3}
	r := sceneResult{firstOut: map[int]float64{}}
	at := 0.0
	r.pool = newPool(t, c, Hooks{Event: func(e Event) {
		i := slices.IndexFunc(c.Endpoints, func(c EndpointConfig) bool { return c.Address == e.Address })
		if e.Kind == Ejected || e.Kind == RestBegan || e.Kind == BreakerOpened {
			r.firstOut[i] = cmp.Or(r.firstOut[i], at)
		}
	}})
	var waiting []pending
	counted, good := 0.0, 0.0
	for i := range int(s.rate * s.seconds) {
		at = float64(i) / s.rate
		now := second(at)
		for len(waiting) > 0 && waiting[0].end <= now {
			waiting[0].reply.report(&waiting[0].lease, waiting[0].end)
			waiting = waiting[1:]
		}
		path, key := uint64(1), uint64(i)
		if s.request != nil {
			path, key = s.request(i)
		}
		l := lease(t, r.pool, key, nil, now)
		l.Begin(mix(path), now)
		answer := s.server(slices.Index(r.pool.members, l.Endpoint()), path, at)
		next := pending{lease: l, reply: answer, end: now.Add(answer.after)}
		place, _ := slices.BinarySearchFunc(waiting, next, func(a, b pending) int { return cmp.Compare(a.end, b.end) })
		waiting = slices.Insert(waiting, place, next)
		if at >= s.from {
			counted++
			if answer.status == 200 {
				good++
			}
		}
	}
	r.served = good / counted
	return r
}

func (r reply) report(l *Lease, now mono.Time) {
	switch r.status {
	case 0:
		l.Report(Abandoned, r.after, now)
	case 500:
		l.ServerError()
		l.Report(Success, r.after, now)
	case 503:
		l.Report(Failure, r.after, now)
		l.RestIfFailing(30*time.Second, now)
	case 504:
		l.Report(Late, r.after, now)
	default:
		l.Report(Success, r.after, now)
	}
	l.Done(now)
}

// eachScene calls f with every algorithm, for two and four endpoints, at each rate.
func eachScene(rates []float64, f func(s scene, name string)) {
	for _, b := range allBalances {
		for _, n := range []int{2, 4} {
			for _, rate := range rates {
				f(scene{balance: b, endpoints: n, rate: rate}, fmt.Sprintf("%v, %d endpoints, %v a second", b, n, rate))
			}
		}
	}
}

// brokenFrom returns servers of which the first gives the reply bad from that second on.
func brokenFrom(from float64, bad reply) func(int, uint64, float64) reply {
	return func(endpoint int, _ uint64, at float64) reply {
		if endpoint == 0 && at >= from {
			return bad
		}
		return served
	}
}

// TestBrokenEndpointIsAvoided takes the mean of several runs, because the picks are random and each run has few requests.
func TestBrokenEndpointIsAvoided(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for seconds")
	}
	for _, bad := range []reply{
		{500, time.Millisecond},
		{503, time.Millisecond},
		{0, 300 * time.Millisecond},
		{0, 2 * time.Second},
		{0, 5 * time.Second},
		{0, 10 * time.Second},
		{504, time.Second},
		{504, 30 * time.Second},
	} {
		eachScene([]float64{5, 20}, func(s scene, name string) {
			runs := int(60 / s.rate)
			for _, from := range []float64{0, 12} {
				s.server = brokenFrom(from, bad)
				s.from = from + 10
				s.seconds = from + 35
				mean := 0.0
				for range runs {
					r := s.run(t)
					mean += r.served / float64(runs)
					_, out := r.firstOut[0]
					if len(r.firstOut) > 1 || !out {
						t.Errorf("%s, %v from second %v: out of rotation: %v", name, bad, from, r.firstOut)
					}
				}
				if mean < 0.95 {
					t.Errorf("%s, %v from second %v: %.3f are served", name, bad, from, mean)
				}
			}
		})
	}
}

func TestBrokenEndpointsAreFoundAmongOtherFailures(t *testing.T) {
	crash := reply{500, time.Millisecond}
	eachScene([]float64{20}, func(s scene, name string) {
		f := func(what string, want int, fails func(endpoint int, path uint64) bool) {
			t.Helper()
			s.server = func(endpoint int, path uint64, _ float64) reply {
				if fails(endpoint, path) {
					return crash
				}
				return served
			}
			out := s.run(t).firstOut
			for i := range want {
				if _, ok := out[i]; !ok || len(out) != want {
					t.Errorf("%s, %s: out of rotation: %v", name, what, out)
				}
			}
		}
		random := rand.New(rand.NewPCG(1, 2))
		s.seconds = 30
		s.request = func(i int) (path, key uint64) { return random.Uint64N(3), uint64(i) }
		f("a broken path", 1, func(endpoint int, path uint64) bool { return endpoint == 0 || path == 0 })
		f("half of the pool", s.endpoints/2, func(endpoint int, _ uint64) bool { return endpoint < s.endpoints/2 })
		f("two of three requests", 1, func(endpoint int, _ uint64) bool { return endpoint == 0 && random.IntN(3) > 0 })
	})
}

func TestRepairedEndpointReturns(t *testing.T) {
	for _, bad := range []reply{{500, time.Millisecond}, {0, time.Second}} {
		eachScene([]float64{20}, func(s scene, name string) {
			late := 0
			s.seconds = 90
			s.server = func(endpoint int, _ uint64, at float64) reply {
				if endpoint == 0 && at < 12 {
					return bad
				}
				if endpoint == 0 && at > 60 {
					late++
				}
				return served
			}
			p := s.run(t).pool
			if late < 600/s.endpoints/3 || p.Usable(second(90)) != s.endpoints {
				t.Errorf("%s, %v: %d of the last 600 requests, states %s", name, bad, late, states(p))
			}
		})
	}
}

func TestPathThatFailsEverywhereRemovesNoEndpoint(t *testing.T) {
	const broken = 0
	random := rand.New(rand.NewPCG(1, 2))
	patterns := map[string]func(i int) bool{
		"rarely":          func(int) bool { return random.IntN(25) == 0 },
		"mostly":          func(int) bool { return random.IntN(10) > 0 },
		"in step":         func(i int) bool { return i%2 == 0 },
		"in bursts":       func(i int) bool { return i%200 >= 150 },
		"on an idle pool": func(int) bool { return true },
	}
	for _, bad := range []reply{{500, time.Millisecond}, {503, time.Millisecond}, {0, 3 * time.Second}, {504, 5 * time.Second}} {
		for pattern, isBroken := range patterns {
			eachScene([]float64{5, 20}, func(s scene, name string) {
				s.seconds = 40
				s.request = func(i int) (path, key uint64) {
					if isBroken(i) {
						return broken, 0 // one client, so hashing sends them all to one endpoint
					}
					return 1, uint64(i)
				}
				s.server = func(_ int, path uint64, _ float64) reply {
					if path == broken {
						return bad
					}
					return served
				}
				if out := s.run(t).firstOut; len(out) > 0 {
					t.Errorf("%s, %v %s: out of rotation: %v", name, bad, pattern, out)
				}
			})
		}
	}
}

// TestFailuresThatAllShareRarelyEject has a different path for each request, so only the comparison with the peers can tell.
func TestFailuresThatAllShareRarelyEject(t *testing.T) {
	for _, bad := range []reply{{500, time.Millisecond}, {503, time.Millisecond}, {0, 3 * time.Second}} {
		for _, share := range []float64{0.02, 0.3} {
			scenes, ejections := 0, 0
			eachScene([]float64{5, 10, 40}, func(s scene, _ string) {
				s.seconds = 60
				s.request = func(i int) (path, key uint64) { return uint64(i), uint64(i) }
				s.server = func(_ int, _ uint64, at float64) reply {
					if at > 5 && rand.Float64() < share {
						return bad
					}
					return served
				}
				scenes++
				ejections += len(s.run(t).firstOut)
			})
			if ejections > scenes/5 {
				t.Errorf("%v for %v of the requests: %d endpoints left rotation in %d minutes", bad, share, ejections, scenes)
			}
		}
	}
}

func TestStallThatAllShareEjectsNone(t *testing.T) {
	eachScene([]float64{5, 20}, func(s scene, name string) {
		s.seconds = 20
		s.request = func(i int) (path, key uint64) { return uint64(i), uint64(i) }
		s.server = func(_ int, _ uint64, at float64) reply {
			if at >= 5 && at < 11 {
				return reply{200, time.Duration((11.1 - at) * float64(time.Second))}
			}
			return served
		}
		if out := s.run(t).firstOut; len(out) > 0 {
			t.Errorf("%s: out of rotation: %v", name, out)
		}
	})
}

func TestSlowerEndpointStays(t *testing.T) {
	eachScene([]float64{5, 20}, func(s scene, name string) {
		s.seconds = 60
		s.server = func(endpoint int, _ uint64, _ float64) reply {
			if endpoint == 0 {
				return reply{200, 9 * time.Second}
			}
			return reply{200, 5 * time.Second}
		}
		if out := s.run(t).firstOut; len(out) > 0 {
			t.Errorf("%s: out of rotation: %v", name, out)
		}
	})
}

// TestP2CWithoutPassiveHealth checks that nothing is ejected, and that a broken endpoint still attracts no requests.
func TestP2CWithoutPassiveHealth(t *testing.T) {
	f := func(bad reply, most float64) {
		t.Helper()
		p := newPool(t, Config{Balance: P2C, Endpoints: hosts(2)}, Hooks{})
		broken, well := member(t, p, 0), member(t, p, 1)
		well.latency.observe(served.after, false, second(0))
		well.inflight.Add(1)
		const n = 4000
		for i := range n {
			now := second(float64(i) / 10)
			l := lease(t, p, 0, nil, now)
			if l.Endpoint() == broken {
				bad.report(&l, now)
			} else {
				served.report(&l, now)
			}
		}
		if got := float64(broken.leases.Load()) / n; got > most || states(p) != "hh" {
			t.Errorf("%v: the broken endpoint has %.2f of the requests, states %s", bad, got, states(p))
		}
	}
	f(reply{500, time.Millisecond}, 0.55)
	f(reply{0, 2 * time.Second}, 0.05)
	f(reply{504, 30 * time.Second}, 0.05)
}

func TestLatencyOfErrorsAndAbandonedWaits(t *testing.T) {
	p := newPool(t, Config{Endpoints: hosts(1)}, Hooks{})
	f := func(at float64, r reply, want time.Duration) {
		t.Helper()
		l := lease(t, p, 0, nil, second(at))
		r.report(&l, second(at))
		if got := p.Stats().Endpoints[0].EWMA; (got - want).Abs() > time.Microsecond {
			t.Errorf("after %v: %v, want %v", r, got, want)
		}
	}
	f(0, reply{500, time.Millisecond}, 0)
	f(1, served, served.after)
	f(100, reply{500, time.Millisecond}, served.after)
	f(200, reply{0, 50 * time.Millisecond}, served.after)
	f(300, reply{0, 2 * time.Second}, 2*time.Second)

	var rival ewma
	rival.observe(served.after, false, second(1000))
	if got := member(t, p, 0).latency.beside(&rival, second(1000)); got != float64(served.after) {
		t.Errorf("long after its last sample the latency is %v, want the rival's", time.Duration(got))
	}
}

func TestWeightsHoldInLightTraffic(t *testing.T) {
	for _, b := range []Balance{P2C, LeastRequests} {
		p := newPool(t, Config{Balance: b, Endpoints: hosts(3, 1, 2, 7)}, Hooks{})
		const n = 20_000
		for i := range n {
			now := second(float64(i) / 10)
			l := lease(t, p, 0, nil, now)
			latency := time.Millisecond + rand.N(2*time.Millisecond)
			if i%100 == 0 {
				latency = 300 * time.Millisecond
			}
			reply{200, latency}.report(&l, now)
		}
		for i, want := range []float64{0.1, 0.2, 0.7} {
			if got := float64(member(t, p, i).leases.Load()) / n; math.Abs(got-want) > 0.02 { // six standard deviations
				t.Errorf("%v: endpoint %d has %.3f, want %.1f", b, i, got, want)
			}
		}
	}
}

func TestOneWorkingEndpointGetsTheRequestsOfThreeThatFail(t *testing.T) {
	for _, b := range allBalances {
		for _, paths := range []int{1, 1000} {
			s := scene{balance: b, endpoints: 4, rate: 20, seconds: 30, from: 10}
			s.request = func(i int) (path, key uint64) { return uint64(i % paths), uint64(i) }
			s.server = func(endpoint int, _ uint64, _ float64) reply {
				if endpoint > 0 {
					return reply{504, time.Millisecond}
				}
				return served
			}
			if r := s.run(t); r.served < 0.9 {
				t.Errorf("%v, %d paths: %.2f are served", b, paths, r.served)
			}
		}
	}
}

func TestStandbyTakesOverFromEndpointsThatAllFail(t *testing.T) {
	c := Config{Balance: RoundRobin, Endpoints: hosts(4), Passive: testPassive(), Breaker: testBreaker()}
	c.Endpoints[2].Priority = 1
	c.Endpoints[3].Priority = 1
	p := newPool(t, c, Hooks{})
	for range 10 {
		l := lease(t, p, 0, nil, second(0))
		l.Begin(7, second(0))
		l.Report(Failure, time.Millisecond, second(0))
		l.Done(second(0))
	}
	if got := states(p); got != "eehh" {
		t.Errorf("states %s", got)
	}
}

func TestReturningEndpointGetsOneTrial(t *testing.T) {
	p := newPool(t, Config{Balance: RoundRobin, Endpoints: hosts(2), Passive: testPassive()}, Hooks{Now: func() mono.Time { return second(5) }})
	e := member(t, p, 0)
	fail(e, 5, second(0))
	var trials []Lease
	for range 10 {
		l := lease(t, p, 0, nil, second(5))
		l.Begin(7, second(5))
		if l.Endpoint() == e {
			trials = append(trials, l)
		}
	}
	if reason := p.Stats().Endpoints[0].Reason; len(trials) != 1 || !strings.Contains(reason, "trial") || p.Usable(second(5)) != 1 {
		t.Fatalf("%d trials, reason %q, %d usable", len(trials), reason, p.Usable(second(5)))
	}
	reply{500, time.Millisecond}.report(&trials[0], second(6))
	if s := p.Stats().Endpoints[0]; s.State != "ejected" || s.RetryAt != second(16) {
		t.Errorf("after a failed trial: %+v", s)
	}
}

// TestHangIsFoundByOneClient sends one request at a time, so some failures follow each other with no response between them.
func TestHangIsFoundByOneClient(t *testing.T) {
	for range 50 {
		s := scene{balance: P2C, endpoints: 2, rate: 4, seconds: 20}
		s.server = func(endpoint int, _ uint64, _ float64) reply {
			return []reply{{0, 200 * time.Millisecond}, {200, time.Millisecond}}[endpoint]
		}
		if out := s.run(t).firstOut; len(out) != 1 {
			t.Fatalf("out of rotation: %v", out)
		}
	}
}

func TestFirstGoodResponseCountsAtTheStartOfTheProcess(t *testing.T) {
	p := newPool(t, Config{Endpoints: hosts(1)}, Hooks{})
	l := lease(t, p, 0, nil, second(0.01))
	served.report(&l, second(0.01))
	if !l.Endpoint().serves() {
		t.Error("the endpoint has responded well, but does not count as serving")
	}
}
