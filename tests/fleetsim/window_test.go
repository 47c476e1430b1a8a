package fleetsim_test

import (
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
	"weir/tests/fleetsim"
)

// sharedScenarios are what limits other than buckets are judged by.
var sharedScenarios = []string{"balanced", "skew90", "shift1", "onoff", "flash", "sub95", "sub99", "partition", "split21", "crash", "rolling", "scaleout"}

func init() {
	if raceEnabled { // which is slow
		sharedScenarios = []string{"balanced", "onoff", "split21", "rolling"}
	}
}

// figure is how far a run may be off: excess in units, error from and to in percent.
type figure struct{ excess, low, high float64 }

// judge runs every scenario with 3 and 10 nodes. A scenario that is not among the figures has those of "".
func judge(t *testing.T, build func() fleetsim.Params, figures func(n int) map[string]figure) {
	t.Helper()
	sizes := []int{3, 10}
	if raceEnabled {
		sizes = sizes[:1]
	}
	for _, n := range sizes {
		want := figures(n)
		for _, sc := range sharedScenarios {
			p := build()
			p.N = n
			m := fleetsim.RunSeeds(fleetsim.Make(sc, p), simFactory(t), 1)
			f, ok := want[sc]
			if !ok {
				f = want[""]
			}
			if m.Excess > f.excess || m.Err < f.low || m.Err > f.high {
				t.Errorf("%s, %d nodes: excess %.1f, at most %.1f; error %+.2f %%, %g to %g", sc, n, m.Excess, f.excess, m.Err, f.low, f.high)
			}
			t.Logf("%-10s N=%d excess %.1f (%.2f %%), error %+.2f %%, %.0f B/s", sc, n, m.Excess, m.Env, m.Err, m.BytesPS)
		}
	}
}

// TestSharedFixedSim: with clocks that agree, a fixed window is never exceeded by more than its bound, and all of it is there. What is spent
// between the cut of a network and its notice is spent twice; what a node may have spent that died is lost to its window.
func TestSharedFixedSim(t *testing.T) {
	judge(t, func() fleetsim.Params {
		p := fleetsim.Defaults(fleetsim.FixedWindow)
		p.Window, p.Duration, p.Skew, p.Drift = 10*fleetsim.Second, 40*fleetsim.Second, 0, 0
		return p
	}, func(n int) map[string]figure {
		ok := float64(n) + 6
		return map[string]figure{
			"":          {ok, -0.05, 0.05},
			"partition": {700, -0.1, 2.5},
			"split21":   {700, -0.1, 2.5},
			"crash":     {ok, -12, 0.05},
		}
	})
}

// TestSharedFixedClocks: nodes whose clocks differ by up to 10 ms follow the fastest. What it admits early counts as of the window before.
func TestSharedFixedClocks(t *testing.T) {
	p := fleetsim.Defaults(fleetsim.FixedWindow)
	p.Window, p.Duration = 10*fleetsim.Second, 40*fleetsim.Second
	for _, sc := range []string{"balanced", "onoff", "scaleout", "rolling"} {
		for _, n := range []int{3, 10} {
			if p.N = n; raceEnabled && n > 3 {
				break
			}
			s := fleetsim.Make(sc, p)
			m := fleetsim.Run(s, simFactory(t), 1)
			early := s.MaxLoad * (2 * time.Duration(p.Skew)).Seconds()
			if allowed := float64(n) + 6 + early; m.Excess > allowed || m.Err < -0.05 || m.Err > 0.2 {
				t.Errorf("%s, %d nodes: excess %.1f of %.1f, error %+.2f %%", sc, n, m.Excess, allowed, m.Err)
			}
		}
	}
}

// TestSharedFixedSmall: a fixed window of which a node's share is few units, asked for slowly.
func TestSharedFixedSmall(t *testing.T) {
	judge(t, func() fleetsim.Params {
		p := fleetsim.Defaults(fleetsim.FixedWindow)
		p.Rate, p.Window, p.Duration = 5, 20*fleetsim.Second, 60*fleetsim.Second
		return p
	}, func(int) map[string]figure {
		return map[string]figure{"": {3, -1.5, 1}}
	})
}

// slidingRun is a run of a sliding window judged by what a sliding window promises, with the plain limiter for an ideal: the simulator's
// own oracle knows two slots only.
type slidingRun struct {
	t        testing.TB
	spec     limiter.Spec
	ideal    *limiter.Limiter
	admitted []mono.Time
	ideally  int
	bound    float64
}

// slidingNode has all nodes' requests, which come in true order, seen by the ideal. Clocks agree.
type slidingNode struct {
	*simNode
	run *slidingRun
}

func (n slidingNode) Allow(now fleetsim.Time, key uint64, cost int) bool {
	r := n.run
	if r.ideal.Take(simKey(key), int64(cost), mono.Time(now)).OK {
		r.ideally++
	}
	ok := n.simNode.Allow(now, key, cost)
	if ok {
		r.admitted = append(r.admitted, mono.Time(now))
	}
	b, _ := n.limiter.Excess()
	r.bound = max(r.bound, b)
	return ok
}

func runSliding(t testing.TB, scenario string, p fleetsim.Params) *slidingRun {
	p.Skew, p.Drift = 0, 0
	r := &slidingRun{t: t, spec: specOf(p.Limit())}
	r.ideal, _ = limiter.New("ideal", r.spec, limiter.Options{})
	f := simFactory(t)
	fleetsim.Run(fleetsim.Make(scenario, p), func(e fleetsim.Env) fleetsim.Node { return slidingNode{f(e).(*simNode), r} }, 1)
	return r
}

// worst is the most admitted in any interval of the window's length.
func (r *slidingRun) worst() (most int) {
	from := 0
	for i, t := range r.admitted {
		for t-r.admitted[from] >= mono.Time(r.spec.Rate.Per) {
			from++
		}
		most = max(most, i-from+1)
	}
	return most
}

// err is by how many percent more was admitted than ideally.
func (r *slidingRun) err() float64 {
	return 100 * float64(len(r.admitted)-r.ideally) / float64(r.ideally)
}

// allowed is the most that an interval of the window's length may have.
func (r *slidingRun) allowed() float64 { return float64(r.spec.Rate.N) + r.bound }

// slidingError is the error in percent that a scenario may have, from and to; the limit is exceeded in cuts only.
var slidingError = map[string][2]float64{
	"":          {-2.8, 1.5},
	"crash":     {-7, 1.5}, // what the dead node may have spent
	"rolling":   {-6.5, 1.5},
	"partition": {-1, 4},
	"split21":   {-1, 4},
}

func TestSharedSliding(t *testing.T) {
	short := fleetsim.Defaults(fleetsim.SlidingWindow)
	long := fleetsim.Defaults(fleetsim.SlidingWindow)
	long.Rate, long.Window, long.Duration = 100, 20*fleetsim.Second, 70*fleetsim.Second
	for _, sc := range sharedScenarios {
		for i, p := range []fleetsim.Params{short, long, short, long} {
			if p.N = 3; i > 1 {
				p.N = 10
			}
			if i > 1 && raceEnabled {
				break
			}
			r := runSliding(t, sc, p)
			e, ok := slidingError[sc]
			allowed := r.allowed()
			if !ok {
				e = slidingError[""]
			} else if e[1] > 2 {
				allowed += float64(r.spec.Rate.N) / 2 // what is spent between a cut and its notice is spent twice
			}
			if w := r.worst(); float64(w) > allowed || r.err() < e[0] || r.err() > e[1] {
				t.Errorf("%s, %d nodes, window %v: %d in one, %.0f allowed; error %+.2f %%, %v", sc, p.N, r.spec.Rate.Per, w, allowed, r.err(), e)
			}
			t.Logf("%-10s N=%d window %v: worst %d, allowed %.0f, error %+.2f %%", sc, p.N, r.spec.Rate.Per, r.worst(), allowed, r.err())
		}
	}
}
