package shaping

import (
	"math"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func inOrder(t *testing.T) *Shedder {
	c := defaults
	c.InOrder = true
	return shedder(t, c)
}

func TestPrioritiesThatFitAreNotShed(t *testing.T) {
	for name, c := range map[string]struct {
		scene
		fits Band
	}{
		"normal beside low":      {scene{capacity: 1000, offered: 1.5, mix: [Bands]float64{Normal: 0.47, Low: 0.53}}, Normal},
		"normal beside a flood":  {scene{capacity: 1000, offered: 10, mix: [Bands]float64{Normal: 0.07, Low: 0.93}}, Normal},
		"high beside two floods": {scene{capacity: 1000, offered: 4, mix: [Bands]float64{High: 0.17, Normal: 0.4, Low: 0.43}}, High},
		"high without any low":   {scene{capacity: 1000, offered: 2, mix: [Bands]float64{High: 0.35, Normal: 0.65}}, High},
	} {
		c.priority = true
		o := c.runs(t, func() control { return inOrder(t) })
		if o.cleared > 2*time.Second {
			t.Errorf("%s: shedding ended %v after the flood, want at most 2s", name, o.cleared)
		}
		if o.passed[c.fits] < 0.999 || o.goodput < 0.97 {
			t.Errorf("%s: %.4f passed at a goodput of %.3f, want all, and 0.97", name, o.passed[c.fits], o.goodput)
		}
	}
}

func TestOrderDelaysNeitherSheddingNorRecovery(t *testing.T) {
	// mean averages floods of several sizes, because single runs differ by some ticks.
	mean := func(mix [Bands]float64, c func() control) (sum outcome) {
		floods := [...]float64{1.2, 2, 4, 10}
		for _, offered := range floods {
			o := scene{capacity: 1000, offered: offered, mix: mix, priority: true}.runs(t, c)
			sum.settled += o.settled / time.Duration(len(floods))
			sum.cleared += o.cleared / time.Duration(len(floods))
			sum.goodput += o.goodput / float64(len(floods))
		}
		return sum
	}
	for name, mix := range map[string][Bands]float64{
		"only low":   {Low: 1},
		"no low":     {Normal: 1},
		"only high":  {High: 1},
		"little low": {Normal: 0.99, Low: 0.01},
	} {
		got := mean(mix, func() control { return inOrder(t) })
		want := mean(mix, func() control { return shedder(t, defaults) })
		isSlower := got.settled > want.settled+shedEvery || got.cleared > want.cleared+shedEvery
		if isSlower || got.goodput < 0.99 {
			t.Errorf("%s: got %+v, want it within a tick of shedding with multipliers: %+v", name, got, want)
		}
	}
}

// offerTicks gives a shedder so many requests of each band in each tick, and checks the order of its odds.
func offerTicks(t *testing.T, s *Shedder, ticks int, l *Load, requests [Bands]int) [Bands]float64 {
	t.Helper()
	for range ticks {
		for b, n := range requests {
			for i := range uint32(n) {
				s.Shed(Band(b), i*2654435769)
			}
		}
		s.Tick(s.at+mono.Time(shedEvery), l)
		odds := s.Stats().Odds
		for b := Critical; b < Low; b++ {
			if odds[b] > 0 && odds[b+1] < maxOdds-1e-6 {
				t.Fatalf("the odds are %v, want band %d at the cap before band %d is shed", odds, b+1, b)
			}
		}
	}
	return s.Stats().Odds
}

func TestBandsFillFromTheLowest(t *testing.T) {
	fullCPU := level(0.5)
	fullCPU.Level = 1.1
	fullCPU.HostCPU = Part{Value: 1, Load: 1.1, Raw: 1.1, On: true, Known: true}
	even := [Bands]int{Critical: 50, High: 10, Normal: 10, Low: 10}
	for name, c := range map[string]struct {
		load     *Load
		requests [Bands]int
		want     [Bands]float64
	}{
		"a quarter":         {level(0.85), even, [Bands]float64{Low: 0.75}},
		"a half":            {level(0.9), even, [Bands]float64{Normal: 0.51, Low: 0.99}},
		"all":               {level(2), even, [Bands]float64{High: 0.99, Normal: 0.99, Low: 0.99}},
		"a quarter, no low": {level(0.85), [Bands]int{Normal: 10}, [Bands]float64{Normal: 0.25, Low: 0.99}},
		"CPU":               {fullCPU, even, [Bands]float64{High: 0.42, Normal: 0.99, Low: 0.99}},
		"CPU, only low":     {fullCPU, [Bands]int{Low: 10}, [Bands]float64{Low: 0.8}},
	} {
		got := offerTicks(t, inOrder(t), 1200, c.load, c.requests)
		for b := range got {
			if math.Abs(got[b]-c.want[b]) > 0.02 {
				t.Errorf("%s: the odds are %.2f, want %v", name, got, c.want)
				break
			}
		}
	}
}

func TestBacklogShedsOnlyTheBandsThatWaitBehindIt(t *testing.T) {
	l := &Load{Level: 2, Known: true, Waiting: [Bands]int{Normal: 1, Low: 99}}
	l.Parts[QueueDelay] = Part{Value: 5, Load: 10, Raw: 10, On: true, Known: true}
	s, requests := inOrder(t), [Bands]int{High: 1, Normal: 2, Low: 2}
	if odds := offerTicks(t, s, 50, l, requests); odds[Normal] > 0 || odds[Low] < 0.98 {
		t.Errorf("with a backlog of low, the odds are %v, want only low at the cap", odds)
	}
	if odds := offerTicks(t, s, 50, l, [Bands]int{Normal: 2}); odds[Normal] > 0 {
		t.Errorf("after the last low request, the odds are %v, want none for normal", odds)
	}
	l.Waiting = [Bands]int{Normal: 99, Low: 1}
	if odds := offerTicks(t, s, 50, l, requests); odds[High] > 0 || odds[Normal] < 0.98 {
		t.Errorf("with a backlog of normal, the odds are %v, want normal at the cap and none for high", odds)
	}
}

func TestArrivalsAreNotCountedAtLowLoad(t *testing.T) {
	s := inOrder(t)
	offerTicks(t, s, 10, level(0.7), [Bands]int{Normal: 10})
	if got := s.Offered(); got != [Bands]uint64{} {
		t.Errorf("counted %v, want none", got)
	}
}
