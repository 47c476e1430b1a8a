package overload

import (
	"slices"
	"testing"
	"time"
)

// One path can be both quick and slow, as with GraphQL. Its slow requests then look like a queue.
func TestIdleServerIsNotHeldDown(t *testing.T) {
	quick := flow{rate: 3, work: ms}
	for name, slow := range map[string]flow{
		"slow calls":      {rate: 20, work: 2 * time.Second, spread: 0.5},
		"very slow calls": {rate: 5, work: 8 * time.Second, spread: 0.5},
		"many pages":      {rate: 300, work: 200 * ms, spread: 0.5},
		"a heavy tail":    {rate: 50, work: time.Second, spread: 1},
		"equal requests":  {rate: 100, work: 500 * ms, spread: 0.01},
		"a crowd":         {clients: 100, work: time.Second},
		"some time out":   {rate: 20, work: 2 * time.Second, spread: 0.5, timeout: 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			slow.from = 30
			var waits []float64 // in response times
			for seed := range uint64(4 * seeds) {
				s := newServer(1000, seed, quick, slow).runUntil(30 + 100*slow.work.Seconds())
				waits = append(waits, s.heldFor.Seconds()/slow.work.Seconds())
			}
			slices.Sort(waits)
			if waits[len(waits)/2] > 6 || slices.Max(waits) > 16 {
				t.Errorf("requests waited for %.0f response times; want a median of at most 6, and at most 16", waits)
			}
		})
	}
}

// The crowd that raised the alarm was slow because of its queue. A server that later gets as slow by itself is still full.
func TestGuardKeepsALimitThatHasHelped(t *testing.T) {
	for seed := range uint64(seeds) {
		s := newServer(20, seed, pages, flood).runUntil(20)
		s.slower = 8
		wantOnly(t, s.runUntil(60), Limiting)
	}
}

func TestGuardKeepsTheLimitOfAServerThatShrinks(t *testing.T) {
	for seed := range uint64(seeds) {
		s := newServer(20, seed, pages, flow{from: 10, rate: 180, work: 100 * ms}).runUntil(30)
		s.workers = 10
		wantOnly(t, s.runUntil(60), Limiting)
	}
}

func TestTestThatRunsOutOfTimeIsLifted(t *testing.T) {
	s := newServer(5000, 1, flow{rate: 100, work: time.Hour}).runUntil(34)
	if want := []string{"swamped", "out_of_time"}; !slices.Equal(s.rules, want) {
		t.Errorf("without any response, the rules were %v, want %v", s.rules, want)
	}
}
