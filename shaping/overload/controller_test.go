package overload

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"weir/internal/base/mono"
)

const seeds = 5

var (
	pages = flow{rate: 40, work: 100 * ms}
	flood = flow{from: 10, rate: 500, work: 100 * ms} // for 20 workers
)

func wantOnly(t *testing.T, s *server, want State) {
	t.Helper()
	if len(s.states) != 1 || !s.states[want] {
		t.Errorf("the states were %v, want only %s", slices.Sorted(maps.Keys(s.states)), want)
	}
}

func wantProtected(t *testing.T, s *server) {
	t.Helper()
	if state := s.Status().State; state != Limiting || s.crowding > 1.6 || s.usage < 0.85 {
		t.Errorf("%s, with %.2f requests for each worker, and %.0f %% of the workers busy", state, s.crowding, 100*s.usage)
	}
}

func TestHealthyServerIsNeverLimited(t *testing.T) {
	for name, other := range map[string]flow{
		"a hung group":           {group: 1, rate: 100, work: time.Hour, timeout: 3 * time.Second, bypasses: true},
		"a hung path":            {rate: 100, work: time.Hour, timeout: time.Second, bypasses: true},
		"cancelled searches":     {group: 1, rate: 50, work: 700 * ms, spread: 0.5, timeout: 500 * ms},
		"long polls":             {rate: 10, work: 20 * time.Second},
		"slow calls, 12 to 1":    {rate: 480, work: 2 * time.Second},
		"a heavy tail":           {rate: 100, work: 100 * ms, spread: 1.5},
		"a tenfold spike":        {rate: 400, work: 100 * ms},
		"a crowd of clients":     {clients: 300, work: 100 * ms},
		"health checks":          {group: 1, rate: 100, work: ms},
		"quick paths":            {rate: 100, work: ms},
		"a surge on a new group": {group: 1, rate: 200, work: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			other.from = 10
			for seed := range uint64(seeds) {
				wantOnly(t, newServer(5000, seed, pages, other).runUntil(40), Open)
			}
		})
	}
}

// The group's last responses before the hang are late, as they would be at the start of a queue.
func TestGroupThatSlowsAndThenHangs(t *testing.T) {
	before := flow{group: 1, to: 10, rate: 20, work: 200 * ms}
	slowing := flow{group: 1, from: 9.8, to: 10, rate: 20, work: 600 * ms}
	hanging := flow{group: 1, from: 10, rate: 20, work: time.Hour, timeout: 2 * time.Second, bypasses: true}
	for seed := range uint64(seeds) {
		wantOnly(t, newServer(5000, seed, pages, before, slowing, hanging).runUntil(40), Open)

		// Without another costly group, nothing shows that the server has room.
		if s := newServer(5000, seed, before, slowing, hanging).runUntil(40); !slices.Contains(s.rules, "timeouts") {
			t.Errorf("seed %d: the only group raised the alarms %v, want timeouts", seed, s.rules)
		}
	}
}

// The other group has workers of its own, so it stays prompt as it would beside a hang.
func TestTimeoutsBesideAPromptGroupAreLimited(t *testing.T) {
	elsewhere := flow{group: 1, rate: 40, work: 100 * ms, bypasses: true}
	impatient := flow{rate: 100, work: 100 * ms, timeout: 500 * ms}
	for _, workers := range []int{8, 4, 2} {
		for seed := range uint64(seeds) {
			s := newServer(20, seed, elsewhere, impatient).runUntil(10)
			wantOnly(t, s, Open)
			s.workers = workers
			s.runUntil(15)
			if s.isOpen() {
				t.Errorf("%d workers, seed %d: the pool is open after the rules %v", workers, seed, s.rules)
			}
		}
	}
}

func TestFullServerIsFound(t *testing.T) {
	for name, flows := range map[string][]flow{
		"after calm traffic":        {pages, flood},
		"from the start":            {flood},
		"with equal requests":       {{from: 10, rate: 500, work: 100 * ms, spread: 0.001}},
		"by clients":                {pages, {from: 10, clients: 100, work: 100 * ms}},
		"by clients from the start": {{from: 10, clients: 100, work: 100 * ms}},
		"by a new group":            {pages, {group: 1, from: 10, rate: 500, work: 100 * ms}},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(seeds) {
				s := newServer(20, seed, flows...)
				if s.runUntil(11); s.Limit() > 32 {
					t.Errorf("the limit is %d after ten response times", s.Limit())
				}
				wantProtected(t, s.runUntil(16))
			}
		})
	}
}

func TestUsualLatencyDoesNotFollowTheQueue(t *testing.T) {
	ramp := []flow{}
	for i := range 100 {
		ramp = append(ramp, flow{from: float64(3 * i), clients: 1, work: 100 * ms})
	}
	rising := []flow{{rateAt: func(second float64) float64 { return 50 + second }, work: 100 * ms}}
	for _, flows := range [][]flow{ramp, rising} {
		for seed := range uint64(seeds) {
			s := newServer(20, seed, flows...).runUntil(280)
			wantProtected(t, s.runUntil(300))
			if s.Usual() > 120*ms {
				t.Errorf("the usual latency is %v", s.Usual())
			}
		}
	}
}

func TestSlowDependencyIsLearned(t *testing.T) {
	for _, traffic := range []flow{pages, {clients: 12, work: 100 * ms}} {
		for seed := range uint64(seeds) {
			s := newServer(500, seed, traffic).runUntil(10)
			s.slower = 5
			if s.runUntil(30); len(s.refused) > 0 {
				t.Errorf("%+v: refused %v", traffic, s.refused)
			}
			wantOnly(t, s.runUntil(60), Open)
			if s.Usual() < 400*ms {
				t.Errorf("%+v: the usual latency is %v", traffic, s.Usual())
			}
		}
	}
}

// Latency then rises with the crowd, as in a queue. Only a test tells the difference, and it must end before requests time out.
func TestGradualSlowdownIsNotLimited(t *testing.T) {
	for _, seconds := range []float64{1, 3, 10, 60} {
		for seed := range uint64(seeds) {
			s := newServer(500, seed, flow{rate: 40, work: 200 * ms, spread: 0.3}).runUntil(10)
			for step := 1.0; step <= 40; step++ {
				s.after(time.Duration(step/40*seconds*1e9), func() { s.slower = 1 + step/10 })
			}
			if s.runUntil(40 + seconds); s.states[Limiting] || s.Status().State != Open {
				t.Errorf("over %g s, seed %d: the states were %v", seconds, seed, s.states)
			}
		}
	}
}

func TestLimitFollowsTheServer(t *testing.T) {
	for seed := range uint64(seeds) {
		s := newServer(20, seed, pages, flood).runUntil(20)
		for i, change := range []func(){
			func() { s.workers = 8 },
			func() { s.workers = 40 },
			func() { s.slower = 3 },
			func() { s.slower = 1 },
		} {
			change()
			s.runUntil(float64(30 + 20*i))
			wantProtected(t, s.runUntil(float64(40+20*i)))
		}
	}
}

func TestLimitIsLiftedAndTheSizeRemembered(t *testing.T) {
	first, second := flood, flood
	first.to = 20
	second.from = 60
	s := newServer(20, 1, pages, first, second).runUntil(27)
	wantOnly(t, s.runUntil(60), Open)
	if size, needed := s.Size(); needed || size < 20 || size > 30 {
		t.Errorf("the size is %.1f; needed: %v", size, needed)
	}
	if s.runUntil(60.5); s.Limit() < 20 || s.Limit() > 30 {
		t.Errorf("the second flood begins with a limit of %d", s.Limit())
	}
}

func TestPromptGroupsAreExempt(t *testing.T) {
	cheap := flow{group: 1, rate: 30, work: 5 * ms, bypasses: true}
	rare := flow{group: 2, rate: 0.5, work: 20 * ms, bypasses: true}
	queued := flow{group: 3, rate: 30, work: 5 * ms}
	for seed := range uint64(seeds) {
		s := newServer(20, seed, pages, flood, cheap, rare, queued).runUntil(12)
		wantProtected(t, s.runUntil(30))
		if got := s.Status().Exempt; !slices.Equal(got, []uint32{1, 2}) {
			t.Errorf("groups %v are exempt", got)
		}
	}
}

func TestExemptGroupThatFloodsIsLimited(t *testing.T) {
	cheap := flow{group: 1, to: 20, rate: 30, work: 5 * ms, bypasses: true}
	s := newServer(20, 1, pages, flood, cheap, flow{group: 1, from: 20, rate: 500, work: 100 * ms}).runUntil(30)
	wantProtected(t, s.runUntil(40))
}

func TestFastGroupEarnsItsExemptionBack(t *testing.T) {
	cheap := flow{group: 1, rate: 30, work: 5 * ms, bypasses: true}
	for seed := range uint64(seeds) {
		s := newServer(20, seed, pages, flood, cheap).runUntil(20)
		s.groups[1].role = delayed // as after four late responses
		s.publish()
		if s.runUntil(24).runUntil(30); s.refused[1] > 0 || !slices.Equal(s.Status().Exempt, []uint32{1}) {
			t.Errorf("seed %d: groups %v are exempt, and %d cheap requests were refused", seed, s.Status().Exempt, s.refused[1])
		}
	}
}

// Under the limit, the flood's requests are prompt, because they take almost all permits from the pages.
func TestCheapGroupThatFloodsStaysLimited(t *testing.T) {
	for seed := range uint64(seeds) {
		quiet := flow{group: 1, to: 20, rate: 30, work: 5 * ms, bypasses: true}
		s := newServer(20, seed, pages, flood, quiet, flow{group: 1, from: 20, rate: 6000, work: 5 * ms, to: 26}).runUntil(22)
		for second := 22.1; second < 26; second += 0.1 {
			if s.runUntil(second); len(s.Status().Exempt) > 0 {
				t.Fatalf("seed %d: the flood is exempt again at %.1f s", seed, second)
			}
		}
	}
}

// With impatient clients, the pages go from slow to unanswered within a second, and the cached answers stay prompt.
func TestCachedAnswersHideNoOverload(t *testing.T) {
	const timeout = 1500 * ms
	for _, rate := range []float64{14, 30} {
		for seed := range uint64(20) {
			s := newServer(4, seed,
				flow{group: 1, rate: 4, work: 400 * ms, spread: 0.5, timeout: timeout},
				flow{group: 2, rate: 30, work: ms, bypasses: true},
				flow{group: 3, from: 12, rate: rate, work: 400 * ms, spread: 0.5, timeout: timeout})
			if s.pauseNowAndThen(20 * ms).runUntil(30).runUntil(50); s.crowding > 4 {
				t.Errorf("%g a second, seed %d: the server has %.1f requests for each worker, after %v", rate, seed, s.crowding, s.rules)
			}
		}
	}
}

// The server has room for 20 requests a second. Their lengths differ so much that the start of a queue looks like chance.
func TestSlowlyRisingTrafficIsLimitedEarly(t *testing.T) {
	const workers, days = 8, 100
	rising := flow{
		rateAt: func(second float64) float64 { return 12 + second/3 },
		draw:   func(r *rand.Rand) time.Duration { return 50*ms + time.Duration(r.ExpFloat64()*float64(350*ms)) },
	}
	overfilled := 0
	for seed := range uint64(days) {
		if newServer(workers, seed, rising).pauseNowAndThen(20*ms).runUntil(45).peak > 4*workers {
			overfilled++
		}
	}
	if overfilled > days/7 {
		t.Errorf("on %d of %d days, the server held over four times what it can work on", overfilled, days)
	}
}

func TestStallEnds(t *testing.T) {
	for floor, want := range map[int]int{0: 1, 6: 6} {
		s := newServer(8, 1, flow{rate: 50, work: 100 * ms, timeout: time.Second})
		s.SetBounds(floor, 1000)
		s.runUntil(10).workers = 0
		if s.runUntil(20); s.Status().State != Stalled || s.permits() != want || s.peak > 200 {
			t.Errorf("%s at a limit of %d, and the server has %d of 500 requests", s.Status().State, s.permits(), s.peak)
		}
		s.workers = 8
		if s.runUntil(24).runUntil(40); len(s.refused) > 0 || s.Status().State != Open {
			t.Errorf("%s after the stall; refused %v", s.Status().State, s.refused)
		}
	}
}

func TestCancelledBurstsAreNoStall(t *testing.T) {
	var bursts []flow
	for minute := range 5 {
		from := float64(60 * minute)
		bursts = append(bursts, flow{from: from, to: from + 0.1, rate: 500, work: 2 * time.Second, timeout: time.Second})
	}
	wantOnly(t, newServer(500, 1, bursts...).runUntil(300), Open)
}

func TestInitialLimitDoublesWhileItIsReached(t *testing.T) {
	s := newServer(500, 1, flow{from: 60, rate: 500, work: 100 * ms})
	s.Controller = New(5)
	if s.runUntil(60); s.Limit() != 5 {
		t.Errorf("the limit is %d before the first request", s.Limit())
	}
	if s.runUntil(70); s.Limit() < 80 || s.Limit() > 640 || len(s.refused) > 0 {
		t.Errorf("the limit is %d for 50 requests at once; refused %v", s.Limit(), s.refused)
	}
}

func TestAdoptedLimitNeedsNoAlarm(t *testing.T) {
	s := newServer(20, 1, flood).runUntil(20)
	size, needed := s.Size()
	s.Controller = New(0)
	s.Adopt(size, needed, s.clock)
	if wantProtected(t, s.runUntil(30)); s.peak > 36 {
		t.Errorf("the server had %d requests", s.peak)
	}
}

func TestLimitKeepsItsBounds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := New(rapid.SampledFrom([]int{0, 10}).Draw(t, "initial"))
		c.SetBounds(3, 500)
		now := mono.Time(1)
		for range 20 {
			r := Request{
				Group:    rapid.Uint32Range(0, 2).Draw(t, "group"),
				Answered: rapid.IntRange(0, 3).Draw(t, "answered") > 0,
				Latency:  rapid.SampledFrom([]time.Duration{-1, 0, ms, 100 * ms, 3 * time.Second, math.MaxInt64}).Draw(t, "latency"),
			}
			gap := rapid.SampledFrom([]time.Duration{-ms, 0, ms, 50 * ms, time.Hour}).Draw(t, "gap")
			demand := rapid.SampledFrom([]int{0, 5, 50, 1000}).Draw(t, "demand")
			for range 200 {
				now = now.Add(gap)
				r.End = now
				r.InFlight = min(demand, c.Limit())
				c.Observe(r)
				c.Tick(r.InFlight, demand > r.InFlight, now)
				if limit := c.Limit(); limit < 3 || limit > 500 || math.IsNaN(c.limit+c.usual+c.idle+c.size) {
					t.Fatalf("limit %d of %+v", limit, c)
				}
			}
		}
	})
}

// The size is a floor for the next overload's first limit, and would be too high for fewer endpoints.
func TestSizeIsForgottenOnlyWhenThePoolShrinks(t *testing.T) {
	for highest, want := range map[int]float64{500: 0, 1000: 80, 2000: 80} {
		c := New(0)
		c.SetBounds(1, 1000)
		c.Adopt(80, false, at(0))
		c.SetBounds(1, highest)
		if got, _ := c.Size(); got != want {
			t.Errorf("after the upper bound went from 1000 to %d, the size is %v, want %v", highest, got, want)
		}
	}
}
