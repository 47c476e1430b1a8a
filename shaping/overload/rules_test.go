package overload

import (
	"cmp"
	"slices"
	"testing"
	"time"
)

var files = flow{group: 1, rate: 30, work: ms, bypasses: true}

// Each situation needs one rule. The server has 20 workers, and may change at second 10.
func TestRules(t *testing.T) {
	type situation struct {
		flows   []flow
		workers int     // from second 10, if not 0
		slower  float64 // from second 10
		until   float64

		// Bounds for the mean of the seeds, from second 10. 0 is none.
		mostPeak, mostRefused, mostLimit int
		leastUsage                       float64
	}
	impatient := flow{rate: 100, work: 100 * ms, timeout: 2 * time.Second}
	for rule, x := range map[string]situation{
		"overrun":     {flows: []flow{pages, {from: 10, rate: 4000, work: 100 * ms}}, until: 11, mostPeak: 900},
		"flooded":     {flows: []flow{pages, flood}, until: 12, mostPeak: 145},
		"worsens":     {flows: []flow{impatient}, slower: 5, until: 40, mostPeak: 200},
		"fixed_crowd": {flows: []flow{{clients: 12, work: 100 * ms}}, workers: 4, until: 30, mostLimit: 8},
		"came_at_once, descend": {
			flows: []flow{{from: 10, clients: 100, work: 100 * ms, shares: true}}, until: 50, mostLimit: 35},
		"prompt_in_crowd": {
			flows: []flow{{from: 10, rate: 200, work: 3 * time.Second}}, workers: 5000, until: 40, mostRefused: 600},
		"mayOnlyBeSlower": {flows: []flow{impatient}, slower: 5, until: 40, leastUsage: 0.9},
		"hasHungHarmlessly": {
			flows: []flow{pages, flood, {group: 1, from: 3, rate: 100, work: time.Hour, timeout: 3 * time.Second, bypasses: true}},
			until: 25, mostPeak: 250},
		"scouts": {
			flows: []flow{pages, flood, {from: 10, rate: 30, work: 20 * time.Second, bypasses: true}}, until: 25, leastUsage: 0.7},
		"the costly streak": {
			flows:   []flow{files, {rate: 2, work: time.Second}, {from: 10, rate: 50, work: time.Second}},
			workers: 4, until: 30, mostPeak: 190},
	} {
		t.Run(rule, func(t *testing.T) {
			var peak, refused, limit int
			var usage float64
			for seed := range uint64(seeds) {
				s := newServer(20, seed, x.flows...).runUntil(10)
				s.workers = cmp.Or(x.workers, s.workers)
				s.slower = x.slower
				s.runUntil(x.until)
				peak += s.peak
				refused += s.refused[0]
				limit += s.Limit()
				usage += s.usage / seeds
			}
			wantAtMost(t, "requests at the server", peak/seeds, x.mostPeak)
			wantAtMost(t, "refused requests", refused/seeds, x.mostRefused)
			wantAtMost(t, "permits in the end", limit/seeds, x.mostLimit)
			if usage < x.leastUsage {
				t.Errorf("%.2f of the workers were busy, want at least %.2f", usage, x.leastUsage)
			}
		})
	}
}

func wantAtMost(t *testing.T, what string, got, most int) {
	t.Helper()
	if most > 0 && got > most {
		t.Errorf("%s: got %d, want at most %d", what, got, most)
	}
}

func TestChangesOfStateNameTheirRule(t *testing.T) {
	brief := flood
	brief.to = 20
	atMinimum := newServer(20, 1, flow{clients: 5, work: 100 * ms}, flow{from: 10, clients: 60, work: 100 * ms})
	atMinimum.SetBounds(60, 1000)
	atMaximum := newServer(500, 1, flood)
	atMaximum.Controller = New(5)
	atMaximum.SetBounds(1, 30)
	for rule, s := range map[string]*server{
		"faster_under_limit": newServer(20, 1, pages, brief),
		"demand_fits":        newServer(20, 1, pages, brief),
		"cut_helped":         newServer(20, 1, flow{clients: 200, work: 100 * ms, shares: true}),
		"no_gain":            newServer(500, 1, flow{rate: 3, work: ms}, flow{from: 20, clients: 100, work: time.Second}),
		"crept":              newServer(20, 1, flow{rateAt: func(second float64) float64 { return 150 + 2*second }, work: 100 * ms}),
		"at_minimum":         atMinimum,
		"at_maximum":         atMaximum,
	} {
		if s.runUntil(40); !slices.Contains(s.rules, rule) {
			t.Errorf("the rules were %v, want %s among them", s.rules, rule)
		}
	}
}

func TestGroupThatAppearsInAStallIsExempted(t *testing.T) {
	late := files
	late.from = 15
	s := newServer(8, 1, flow{rate: 50, work: 100 * ms, timeout: time.Second}, late)
	s.runUntil(10).workers = 0
	if s.runUntil(25).runUntil(30); s.refused[late.group] > 0 {
		t.Errorf("%d requests for static files were refused", s.refused[late.group])
	}
}

// A stream's head was prompt long before its end, and says nothing about the present.
func TestEndOfAStreamEndsNoStreak(t *testing.T) {
	s := newServer(20, 1, pages).runUntil(10)
	s.Observe(Request{Answered: true, Latency: time.Second, End: s.clock})
	s.Observe(Request{Answered: true, Latency: 50 * ms, Held: 5 * time.Second, End: s.clock})
	if s.streak.late == 0 {
		t.Error("the stream has ended the streak")
	}
}

// A group's first responses are its shortest, and come in a smaller crowd than all later ones.
func TestNewGroupLearnsFromASteadyCrowd(t *testing.T) {
	for seed := range uint64(seeds) {
		s := newServer(5000, seed, flow{rate: 200, work: time.Second, spread: 0.7}).runUntil(40)
		if got := s.Usual(); got < 900*ms || got > 1100*ms {
			t.Errorf("seed %d: the usual latency is %v, want about 1s", seed, got)
		}
	}
}

func TestScannerDoesNotDisplaceBusyGroups(t *testing.T) {
	s := newServer(20, 1, pages).runUntil(10)
	busy := s.groups[0]
	for id := range uint32(3 * maxGroups) {
		end := s.clock.Add(time.Duration(id) * ms)
		s.Observe(Request{Group: id + 1, Answered: true, Latency: ms, End: end})
		s.Observe(Request{Answered: true, Latency: 100 * ms, End: end})
	}
	if len(s.groups) > maxGroups || s.groups[0] != busy {
		t.Errorf("%d groups are known; the busy one was kept: %v", len(s.groups), s.groups[0] == busy)
	}
}

// In a test, a group that has had no late response is judged by its next one.
func TestRoleOfAGroupThatMissedTheAlarm(t *testing.T) {
	s := newServer(20, 1, pages, flood).runUntil(15)
	s.Observe(Request{Group: 1, Answered: true, Latency: 100 * ms, Crowd: 20, End: s.clock})
	s.Observe(Request{Group: 2, Answered: true, Latency: ms, Crowd: s.Limit() + 1, End: s.clock.Add(2 * ms)})
	if costly, scout := s.groups[1].role, s.groups[2].role; costly != delayed || scout != exempt {
		t.Errorf("a costly group has role %d, want delayed; a quick scout's has role %d, want exempt", costly, scout)
	}
}

func TestCutIsNotUndoneWhileAFullServerSlowsDown(t *testing.T) {
	x := effect{before: level{stretch: 1.5, rate: 100}, after: level{stretch: 2.4, rate: 50}, cut: 0.7}
	for _, wasFull := range []bool{false, true} {
		c := New(0)
		c.episode.helped = wasFull
		if got := c.isUseless(x); got == wasFull {
			t.Errorf("the server was full: %v; the cut is useless: %v", wasFull, got)
		}
	}
}

// Requests that have ended hold no permit. Permits kept for them would flood the server.
func TestEndedRequestsAreNotIdle(t *testing.T) {
	for _, inFlight := range []int{2, 60} {
		s := newServer(20, 1, pages, flood).runUntil(20)
		s.stall()
		end := s.now.Add(time.Second)
		s.Observe(Request{Answered: true, Latency: pages.work, Crowd: 60, InFlight: inFlight, End: end}) // A retry has the crowd of its first attempt.
		if extra := s.Limit() - inFlight; s.state != Limiting || extra < 10 || extra > 30 {
			t.Errorf("after a stall with %d in flight: %v at %d, want about 20 more", inFlight, s.state, s.Limit())
		}
		s.Tick(1, false, end.Add(time.Minute))
		if s.state != Open || s.idle > 1 {
			t.Errorf("with one request in flight: %v, and %.0f are idle", s.state, s.idle)
		}
	}
}
