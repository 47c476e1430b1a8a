package pool

import (
	"fmt"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

// ShortWait is a pool whose queue has the short wait.
type ShortWait struct {
	Pool    string
	Summary string // who has it, and why
}

// ShortWaits returns the pools whose queues have the short wait now.
func (s *Set) ShortWaits() (all []ShortWait) {
	now := mono.Now()
	for _, p := range s.pools {
		if state := p.gate.WaitState(now); state.Cause != shaping.NoShortWait {
			all = append(all, ShortWait{Pool: p.Name, Summary: describeShortWait(state, p.gateConf.LongWait)})
		}
	}
	return all
}

// describeShortWait says who has the short wait, and why. It returns "" if nobody has.
func describeShortWait(s shaping.WaitState, long time.Duration) string {
	who, why := "Requests", ""
	switch s.Cause {
	case shaping.NoShortWait:
		return ""
	case shaping.ClientsLeft:
		why = "clients give up in the queue"
	case shaping.TimedOut:
		why = "requests time out in the queue"
	case shaping.CallersLeft:
		why = "the clients of the calling services give up"
	case shaping.PageLeft:
		who, why = "Some calls", "the clients of the page that they are made for give up"
	case shaping.ShortAtOthers:
		why = "clients give up or time out at another gateway that shares the queue"
	}
	if s.IsOneClient {
		who, why = "One client's requests", "that client gives up"
		if s.Cause == shaping.TimedOut {
			why = "they time out in the queue"
		}
	}
	return fmt.Sprintf("%s wait for at most %v instead of %v, because %s", who, s.Wait, long, why)
}
