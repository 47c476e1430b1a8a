package pool

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/shaping"
)

// observer notes what a gate is told.
type observer struct{ samples []shaping.Sample }

func (o *observer) Limit() int { return 2 }
func (o *observer) Observe(s shaping.Observation) int {
	o.samples = append(o.samples, s.Sample)
	return 2
}

// standing is a pool of two seats, and a call whose first answer asks for half a second before the next attempt.
type standing struct {
	*Pool
	visit *Visit
	seen  observer
	over  chan struct{} // closed when the call has ended
	// leaving orders the samples of two requests. A gate wakes the next request before it observes the one that left.
	leaving sync.Mutex
}

// standBy runs f in fake time, when the call waits for its second attempt.
func standBy(t *testing.T, timeout time.Duration, f func(t *testing.T, s *standing)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Hour - time.Duration(mono.Now())) // fake time begins before the process did
		g := newRig(t, poolYAML("    retry: {attempts: 2, budget: 100%, on: [grpc-unavailable]}\n    connections: {max: 1, queue: 1}\n", "127.0.0.1:1", "127.0.0.1:2"))
		s := &standing{Pool: g.pool, visit: g.visit(), over: make(chan struct{})}
		s.gate.Reshape(shaping.GateConfig{Limit: 2, Estimator: &s.seen, MaxLength: 1, MaxWait: time.Second}, mono.Now())
		s.visit.SetDeadline(timeout)
		go func() {
			defer close(s.over)
			v := s.visit
			defer func() {
				s.leaving.Lock()
				defer s.leaving.Unlock()
				v.Leave(mono.Now())
			}()
			v.TakeSeat()
			for code, again := grpc.Unavailable, true; again; code, again = grpc.OK, v.RetryWithin(nil, "POST") {
				v.Lease(false)
				v.Report(Result{Status: 200, Sent: true, Code: code}, response("grpc-retry-pushback-ms", "500"))
				v.Result.rests = code == grpc.Unavailable // as if it had been failing, so that its sample stands out
			}
		}()
		synctest.Wait()
		holds(t, s.Pool, 0, 1, 0)
		f(t, s)
		<-s.over
		holds(t, s.Pool, 0, 0, 0)
	})
}

// ends checks the call's attempts and retries, and the gate's samples.
func (s *standing) ends(t *testing.T, tries, retries int, samples ...shaping.Sample) {
	t.Helper()
	<-s.over
	if s.visit.Tries != tries || s.retries.Value() != uint64(retries) || !slices.Equal(s.seen.samples, samples) {
		t.Errorf("%d attempts, %d retries, samples %v; want %d, %d, %v", s.visit.Tries, s.retries.Value(), s.seen.samples, tries, retries, samples)
	}
}

// TestStandByWithoutASeat: others have the seat while an exchange waits for its next attempt, and it takes one again.
func TestStandByWithoutASeat(t *testing.T) {
	standBy(t, 0, func(t *testing.T, s *standing) {
		began := time.Now()
		s.ends(t, 2, 1, shaping.Drop, shaping.Success)
		if took := time.Since(began); took != 500*time.Millisecond {
			t.Errorf("it took %v", took)
		}
	})
	standBy(t, 0, func(t *testing.T, s *standing) { // in the queue, for it finds both taken
		var seats [2]shaping.Seat
		for i := range seats {
			seats[i], _ = s.gate.TryEnter()
		}
		began := time.Now()
		time.Sleep(700 * time.Millisecond)
		s.leaving.Lock()
		seats[0].Leave(shaping.Ignore, 0, mono.Now())
		s.leaving.Unlock()
		s.ends(t, 2, 1, shaping.Drop, shaping.Ignore, shaping.Success)
		if took := time.Since(began); took != 700*time.Millisecond {
			t.Errorf("it took %v", took)
		}
		seats[1].Leave(shaping.Ignore, 0, mono.Now())
	})
}

// TestStandByInVain: without a seat, an endpoint or time afterwards, the client gets the last response.
func TestStandByInVain(t *testing.T) {
	standBy(t, 0, func(t *testing.T, s *standing) { // no seat in the second that it may queue
		var seats [2]shaping.Seat
		for i := range seats {
			seats[i], _ = s.gate.TryEnter()
		}
		s.ends(t, 1, 0, shaping.Drop)
		for i := range seats {
			seats[i].Leave(shaping.Ignore, 0, mono.Now())
		}
	})
	standBy(t, 0, func(t *testing.T, s *standing) { // no endpoint
		s.balancer.SetDrains(map[string]bool{"127.0.0.1:1": true, "127.0.0.1:2": true})
		s.ends(t, 1, 0, shaping.Drop, shaping.Ignore)
	})
	standBy(t, 800*ms, func(t *testing.T, s *standing) { // no time: its queue would end with the route's
		var seats [2]shaping.Seat
		for i := range seats {
			seats[i], _ = s.gate.TryEnter()
		}
		began := time.Now()
		s.ends(t, 1, 0, shaping.Drop)
		if took := time.Since(began); took != 800*time.Millisecond {
			t.Errorf("it took %v", took)
		}
		for i := range seats {
			seats[i].Leave(shaping.Ignore, 0, mono.Now())
		}
	})
}
