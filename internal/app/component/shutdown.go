package component

import (
	"context"
	"errors"
	"sync"
	"time"
)

// Phase is a stage of the shutdown. Package app has their order.
type Phase string

// The phases of a shutdown.
const (
	Drain      Phase = "drain"       // turn unready, stop accepting, and let requests finish
	CloseAdmin Phase = "close admin" // what the API granted from now on would be forgotten
	HandOver   Phase = "hand over"   // give the last counts to the other gateways
	Save       Phase = "save"        // write to disk, and finish what needs the fleet
	Leave      Phase = "leave"       // leave the cluster
	Quiesce    Phase = "quiesce"     // wait for a reload that is being committed
	Release    Phase = "release"     // close the sockets that such a reload has opened
	Disconnect Phase = "disconnect"  // close the connections to endpoints and stores
	Flush      Phase = "flush"       // deliver the last events, spans and log lines
)

// Time that a step gets even if shutdown_timeout is used up.
const (
	DiskGrace  = 500 * time.Millisecond // for the last write
	FleetGrace = 500 * time.Millisecond // to say goodbye to the other gateways
)

// Step is a part of a component's shutdown. The steps of a phase run at the same time.
type Step struct {
	In      Phase
	Through Phase // a later phase that it may still run in; empty: the next phase waits for it
	// Do must return by the deadline, or within a short grace after it, even if a disk or a peer hangs.
	Do func(Deadline) error
}

// ErrStuck ends a shutdown after the current phase, because the later steps would hang.
var ErrStuck = errors.New("did not finish within shutdown_timeout")

// Deadline is the end of shutdown_timeout.
type Deadline struct {
	time.Time
	ClientsWait bool // New connections are queued until the next process has started.
}

// briefTime is what a step that can be cut short gets while clients wait.
const briefTime = 200 * time.Millisecond

// Brief returns the deadline for a step that loses no counts if it is cut short. It is close if clients are waiting.
func (d Deadline) Brief() Deadline {
	if d.ClientsWait {
		d.Time = time.Now().Add(d.Left(0, briefTime))
	}
	return d
}

// Left returns the time until the deadline, but no less than least and no more than most.
func (d Deadline) Left(least, most time.Duration) time.Duration {
	return max(min(time.Until(d.Time), most), least)
}

// Context returns a context that ends after Left.
func (d Deadline) Context(least, most time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), d.Left(least, most))
}

// Shutdown runs the components' steps in the order of phases, and returns their errors.
func (l List) Shutdown(phases []Phase, deadline Deadline) error {
	var steps []Step
	for _, c := range l {
		steps = append(steps, c.Shutdown()...)
	}
	ending := map[Phase]*sync.WaitGroup{}
	for _, phase := range phases {
		ending[phase] = new(sync.WaitGroup)
	}
	var mu sync.Mutex
	var failed error
	for _, phase := range phases {
		for _, step := range steps {
			if step.In != phase {
				continue
			}
			ending[step.last()].Go(func() {
				err := step.Do(deadline)
				mu.Lock()
				defer mu.Unlock()
				failed = errors.Join(failed, err)
			})
		}
		ending[phase].Wait()
		mu.Lock()
		err := failed
		mu.Unlock()
		if errors.Is(err, ErrStuck) {
			return err
		}
	}
	return failed
}

func (s Step) last() Phase {
	if s.Through == "" {
		return s.In
	}
	return s.Through
}

// Within runs work and reports whether it returned within timeout. If not, work is abandoned: a disk that hangs ignores
// every context.
func Within(timeout time.Duration, work func()) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	select {
	case <-done:
		return true
	case <-time.After(timeout):
		return false
	}
}
