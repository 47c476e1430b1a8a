package permits

import (
	"fmt"
	"testing"
	"time"
)

func TestCriticalRequestsPassLongOnes(t *testing.T) {
	for _, settings := range []Settings{fixed(8), byTime(fixed(8)), {Limit: 8}} {
		t.Run(fmt.Sprintf("queue %d, by time %v", settings.MaxLength, settings.ShareTime), func(t *testing.T) {
			simulate(t, 1, settings, ms, func(w *world) {
				w.launch(3)
				s := w.offer(queues, 8,
					flow{band: low, load: 3, work: 10 * time.Second, at: []int{1, 2}},
					flow{band: critical, load: 0.02, work: 50 * ms})
				w.run(20 * time.Second)
				s.measure(time.Minute)
				if s.served(1) < 97 || s.goodput() < 60 || s.peak > 8 {
					t.Errorf("%.1f %% of critical requests are served, goodput is %.1f %%, and the peak is %d", s.served(1), s.goodput(), s.peak)
				}
			})
		})
	}
}

func TestReserveEndsInAFloodOfShortRequests(t *testing.T) {
	simulate(t, 1, fixed(4), ms, func(w *world) {
		w.launch(3)
		s := w.offer(queues, 4, flow{band: low, load: 2, work: usual}, flow{band: critical, load: 0.1, work: usual})
		w.run(time.Second)
		s.advance()
		s.workers = 1
		for _, j := range s.jobs {
			j.left += float64(time.Second)
		}
		s.plan()
		w.run(3 * time.Second)
		s.advance()
		s.workers = 4
		s.plan()
		w.run(7 * time.Second)
		s.measure(5 * time.Second)
		if s.goodput() < 95 {
			t.Errorf("goodput is %.1f %% after the server has recovered", s.goodput())
		}
	})
}

func TestSummarySaysWhetherCriticalRequestsRun(t *testing.T) {
	simulate(t, 1, fixed(2), ms, func(w *world) {
		w.launch(3)
		w.offer(queues, 2, flow{band: low, load: 3, work: time.Second, at: []int{1}})
		w.run(2 * time.Second)
		if !w.gateways[0].pool.Summary().NoCritical {
			t.Error("the summary counts critical requests before any has come")
		}
		w.offer(queues, 2, flow{band: critical, load: 5, work: time.Second, at: []int{2}})
		w.run(3 * time.Second)
		if w.gateways[0].pool.Summary().NoCritical {
			t.Error("the summary misses a flood of critical requests at another gateway")
		}
	})
}
