package strict

import (
	"errors"
	"sync"
	"time"
)

// lateReplyWait is how long a connection waits for replies after their timeout, so that their charges can be corrected.
const lateReplyWait = 30 * time.Second

// lateCall is the error of a call that Redis may still charge. It joins the late reply with what became of the request.
type lateCall struct {
	unavailableError

	mu      sync.Mutex
	charged map[int]step // by index in the chain; nil until the reply
	costs   []int64      // by index in the chain; nil until SettleLate
}

// SettleLate says what each step has cost in the end, after Take has failed with err. The steps of a refused request cost 0.
// If a late reply shows another charge, the store corrects it. SettleLate never blocks, and keeps costs.
func (s *Store) SettleLate(err error, costs []int64) {
	if l, ok := errors.AsType[*lateCall](err); ok {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.costs = costs
		l.correctLocked(s)
	}
}

// noteLateCharge takes the reply to a call whose caller has left. Seats and estimates are released at once.
func (s *Store) noteLateCharge(c *call) {
	s.stats.late.Add(1)
	undo := s.undoing(c)
	defer releaseCall(undo)
	l := c.late
	l.mu.Lock()
	defer l.mu.Unlock()
	l.charged = map[int]step{}
	for i, st := range undo.steps {
		st.isOwed = true
		if st.Policy.kind == 'c' {
			s.later(modeGive, st)
		} else {
			l.charged[undo.index[i]] = st
		}
	}
	l.correctLocked(s)
}

func (l *lateCall) correctLocked(s *Store) {
	if l.costs == nil {
		return
	}
	for i, st := range l.charged {
		s.correct(st, l.costs[i]-st.N)
	}
	l.charged = nil
}

// refundLater queues the steps of a call from undoing.
func (s *Store) refundLater(undo *call) {
	for _, st := range undo.steps {
		st.isOwed = true
		s.later(modeGive, st)
	}
}
