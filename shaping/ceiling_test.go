package shaping

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
)

// refusingServer works on a number of requests at once, and refuses any more.
type refusingServer struct {
	workers, busy atomic.Int64
	service       time.Duration // mean; each takes from half to one and a half times that
	refusal       time.Duration // until the gateway has it
	broken        float64       // the share of requests that it refuses in any case
}

func (s *refusingServer) serve(luck, length float64) (ok bool) {
	ok = s.busy.Add(1) <= s.workers.Load() && luck >= s.broken
	if ok {
		time.Sleep(time.Duration((0.5 + length) * float64(s.service)))
	}
	s.busy.Add(-1)
	if !ok {
		time.Sleep(s.refusal)
	}
	return ok
}

// offered counts requests by band.
type offered struct{ sent, served, refusedByGate [Bands]atomic.Int64 }

func (o *offered) share(b Band) float64 {
	return float64(o.served[b].Load()) / float64(o.sent[b].Load())
}

// offer sends random arrivals through the gates for d. One in ten is critical.
func (s *refusingServer) offer(gates []*Gate, epoch time.Time, perSecond float64, d time.Duration) *offered {
	now := func() mono.Time { return mono.Time(time.Hour + time.Since(epoch)) }
	random, counts := rand.New(rand.NewPCG(1, 2)), new(offered)
	var requests sync.WaitGroup
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(time.Duration(random.ExpFloat64() / perSecond * float64(time.Second)))
		band, g := Normal, gates[random.IntN(len(gates))]
		if random.IntN(10) == 0 {
			band = Critical
		}
		luck, length := random.Float64(), random.Float64()
		counts.sent[band].Add(1)
		requests.Go(func() {
			seat, refusal := g.Enter(Ask{Class: Class{Band: band}, Due: mono.Never}, now())
			begun := now()
			switch {
			case refusal != OK:
				counts.refusedByGate[band].Add(1)
			case s.serve(luck, length):
				counts.served[band].Add(1)
				seat.Leave(Success, now().Sub(begun), now())
			default:
				rtt := now().Sub(begun)
				seat.LeaveWith(Observation{Sample: Ignore, RTT: rtt, Now: now(), Refused: true}, rtt)
			}
		})
	}
	requests.Wait()
	return counts
}

func adaptiveGates(t *testing.T, n int, c EstimatorConfig) (gates []*Gate) {
	for range n {
		e, err := NewEstimator(c)
		if err != nil {
			t.Fatal(err)
		}
		gates = append(gates, NewGate(GateConfig{Estimator: e, MaxLength: 1024, MaxWait: time.Second}))
	}
	return gates
}

func TestCeilingServesCriticalRequests(t *testing.T) {
	f := func(a Algorithm, gateways, workers int, service, refusal time.Duration, demand, broken float64) {
		t.Run(fmt.Sprint(a, gateways, workers, service, refusal, demand, broken), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &refusingServer{service: service, refusal: refusal, broken: broken}
				s.workers.Store(int64(workers))
				gates, epoch := adaptiveGates(t, gateways, EstimatorConfig{Algorithm: a}), time.Now()
				capacity, d := float64(workers)/service.Seconds(), 75*service
				s.offer(gates, epoch, demand*capacity, d/2)
				got := s.offer(gates, epoch, demand*capacity, d)
				used := float64(got.served[Critical].Load()+got.served[Normal].Load()) / d.Seconds() / capacity
				t.Logf("critical %.2f, capacity %.2f", got.share(Critical), used)
				if got.share(Critical) < 0.85*(1-broken) || used < 0.8 {
					t.Errorf("%.2f of the critical requests were served, with %.2f of the capacity", got.share(Critical), used)
				}
			})
		})
	}
	const ms = time.Millisecond
	f(Gradient, 1, 10, 400*ms, ms, 3, 0)
	f(Gradient, 1, 4, 400*ms, ms, 3, 0)
	f(Gradient, 1, 4, 400*ms, ms, 6, 0)
	f(Gradient, 1, 1, 400*ms, ms, 3, 0)
	f(Gradient, 1, 4, 100*ms, 20*ms, 3, 0)
	f(Gradient, 1, 10, 400*ms, ms, 1.2, 0)
	f(Gradient, 1, 16, 100*ms, 10*ms, 3, 0)
	f(Gradient, 1, 10, 400*ms, ms, 3, 0.05)
	f(Gradient, 2, 10, 400*ms, ms, 3, 0)
	f(Vegas, 1, 4, 400*ms, ms, 3, 0)
	f(AIMD, 1, 30, 400*ms, ms, 3, 0)
}

// Refusals that are about the request must not cost other requests their seats.
func TestCeilingSparesABrokenPath(t *testing.T) {
	for _, broken := range []float64{0.03, 0.3, 0.9} {
		for _, perSecond := range []float64{10, 100} {
			synctest.Test(t, func(t *testing.T) {
				s := &refusingServer{service: 200 * time.Millisecond, refusal: time.Millisecond, broken: broken}
				s.workers.Store(1000)
				got := s.offer(adaptiveGates(t, 1, EstimatorConfig{Initial: 100}), time.Now(), perSecond, time.Minute)
				if n := got.refusedByGate[Normal].Load(); n > 0 {
					t.Errorf("%v broken of %v a second: the gate refused %d of %d", broken, perSecond, n, got.sent[Normal].Load())
				}
			})
		}
	}
}

func TestCeilingFollowsTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &refusingServer{service: 200 * time.Millisecond, refusal: time.Millisecond}
		gates, epoch := adaptiveGates(t, 1, EstimatorConfig{}), time.Now()
		f := func(workers int64, perSecond float64, d time.Duration, least, most int) {
			t.Helper()
			s.workers.Store(workers)
			s.offer(gates, epoch, perSecond, d)
			if limit := gates[0].Stats().Limit; limit < least || limit > most {
				t.Errorf("%d workers: the limit is %d, want %d to %d", workers, limit, least, most)
			}
		}
		f(0, 100, 5*time.Second, DefaultMax, DefaultMax) // an outage
		f(4, 100, 10*time.Second, 4, 5)
		f(12, 100, 25*time.Second, 8, 16)
		f(3, 100, 10*time.Second, 3, 4)
		f(100, 2, 70*time.Second, DefaultMin, DefaultMax)
	})
}

func TestCeilingKeepsTheFloor(t *testing.T) {
	c := ceiling{seats: 4}
	if got := [...]int{c.limit(20, 0), c.limit(20, 6), c.limit(3, 0)}; got != [...]int{4, 6, 3} {
		t.Error(got)
	}
}
