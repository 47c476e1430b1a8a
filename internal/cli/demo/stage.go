package demo

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"
)

// patience bounds each wait for a change in the gateways.
const patience = 15 * time.Second

// stage is what a script works with. Only the script's goroutine may call its methods.
type stage struct {
	env []string // additional variables for the gateways

	hasInnerListener bool // whether the gateways also have a listener for services

	Options
	ctx     context.Context // its end stops all servers and gateways
	tasks   sync.WaitGroup
	sandbox *sandbox
	began   time.Time

	gateways []*gateway
	chart    chart
	lastLoad load
	outcome  Outcome
	err      error
}

// must ends the script on an error or an interruption.
func (s *stage) must(err error) {
	if s.ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	if err != nil {
		s.err = err
		runtime.Goexit()
	}
}

// say prints a paragraph of commentary.
func (s *stage) say(format string, a ...any) { fmt.Fprintf(s.Out, "\n"+format+"\n", a...) }

// check prints a claim and records whether it is true.
func (s *stage) check(ok bool, format string, a ...any) {
	mark, count := "ok  ", &s.outcome.Passed
	if !ok {
		mark, count = "FAIL", &s.outcome.Failed
	}
	*count++
	fmt.Fprintf(s.Out, "  %s %s\n", mark, fmt.Sprintf(format, a...))
}

func (s *stage) checkRange(what string, got, low, high float64) {
	s.check(low <= got && got <= high, "%s: %.0f (expected %.0f to %.0f)", what, got, low, high)
}

// checkLimit checks that clients that asked for too much got no more than a bucket allows, and at least 70% of its rate.
func (s *stage) checkLimit(what string, got int, r seen, rate, burst float64) {
	asking := r.SendingSeconds * float64(r.Sent) / float64(max(1, r.Sent+r.Unsent)) // the clients may have stalled
	s.checkRange(fmt.Sprintf("%s in %.0f s", what, r.SendingSeconds), float64(got), 0.7*rate*asking, rate*r.elapsed+burst)
}

// checkServed checks that at least 90% of the requests were admitted.
func (s *stage) checkServed(what string, c counts) {
	s.check(c.Sent > 0 && c.Admitted*10 >= c.Sent*9, "%s: %d of %d served (expected 90%% or more)", what, c.Admitted, c.Sent)
}

// await reports whether the condition came true in time.
func (s *stage) await(limit time.Duration, condition func() bool) bool {
	for end := time.Now().Add(limit); !condition(); time.Sleep(100 * time.Millisecond) {
		if s.must(nil); time.Now().After(end) {
			return false
		}
	}
	return true
}
