package turns

import (
	"math"
	"time"

	"weir/internal/base/mono"
)

// This file lets the waiters of a window or a concurrency limit ask their limiter in order.

const maxWidth = 1024

// asking is the part of a line whose limiter can't book turns.
type asking struct {
	isAsked bool
	askers  int       // waiters that are called, and have not passed yet
	width   int       // most askers
	opensAt mono.Time // when the limiter has units again, as far as that is known
	sleeper *Waiter   // the asker that waits until then, or nil
}

// IsAsked reports whether requests wait to ask k's limiter, so that a newcomer must join them.
func (ls *Lines) IsAsked(k Key) (is bool) {
	ls.visit(k, func(l *line, _ mono.Time) { is = l.askers > 0 })
	return is
}

// JoinToAsk adds w to the line of a window or a concurrency limit. Once it is called, it must end with Passed, Yield or Leave.
// If the requests ahead of it use up the window until due, it doesn't join, and wait says for how long they do.
func (ls *Lines) JoinToAsk(k Key, w *Waiter, terms Terms, due mono.Time) (joined bool, wait time.Duration) {
	ls.open(k, terms, func(l *line, now mono.Time) {
		l.isAsked = true
		l.wakeFor(w)
		wait = l.leastWait(w, now)
		if joined = now.Add(wait) < due; joined {
			l.admit(w)
			l.callAskers(now)
			l.dismissLate(now)
		}
	})
	return joined, wait
}

// wakeFor ends the sleep of a refused request, if w goes before it and may fit.
func (l *line) wakeFor(w *Waiter) {
	if s := l.sleeper; s != nil && w.Class.Band < s.Class.Band && w.Units < s.Units {
		l.opensAt = 0
		s.become(Called)
	}
}

// leastWait returns how long a newcomer waits at least.
func (l *line) leastWait(w *Waiter, now mono.Time) time.Duration {
	mayShrink := l.terms.Lends > 0
	if l.askers == 0 || mayShrink {
		return 0
	}
	closed := max(0, l.opensAt.Sub(now))
	if l.terms.Rate.Per <= 0 {
		return closed
	}
	limit := float64(max(1, l.terms.Rate.N))
	windows := math.Floor(l.order.ahead(w, &l.terms, now) / limit)
	return closed + l.terms.refill(windows*limit)
}

func (l *line) callAskers(now mono.Time) {
	for l.askers < l.width {
		w := l.order.next(&l.terms, now)
		if w == nil {
			return
		}
		w.asks = true
		l.askers++
		l.call(w, now)
	}
}

func (l *line) stopAsking(w *Waiter) {
	w.asks = false
	l.askers--
	if l.sleeper == w {
		l.sleeper = nil
	}
}

// Passed says that the limiter has admitted w. tookARoundTrip says that asking waits for the network.
func (w *Waiter) Passed(tookARoundTrip bool) {
	w.line.run(func(l *line, now mono.Time) {
		l.stopAsking(w)
		w.calledAt = now
		l.opensAt = 0
		if tookARoundTrip && l.order.length > 0 {
			l.width = min(l.width+1, maxWidth)
		}
	})
}

// Refused says that the limiter has refused w until opensAt, which is 0 if that is unknown. It reports whether w is to wait for the
// limiter, or for its Signal. Otherwise enough others do.
func (w *Waiter) Refused(opensAt mono.Time) (waits bool) {
	w.line.run(func(l *line, _ mono.Time) {
		l.opensAt = opensAt
		l.width = max(1, l.width/2)
		if waits = l.askers <= l.width; waits {
			l.sleeper = w
			select {
			case <-w.Signal: // from its call
			default:
			}
		}
	})
	return waits
}

// Yield returns w to its place in the line. It is called again at once, unless a better request has come meanwhile.
func (w *Waiter) Yield() {
	w.line.run(func(l *line, _ mono.Time) {
		l.stopAsking(w)
		l.order.uncharge(w)
		w.state = Waiting
		l.order.add(w)
	})
}

// Expire is Leave for a waiter whose limiter has no units before its client's deadline. It counts as giving up at that time.
func (w *Waiter) Expire(deadline mono.Time) {
	w.line.run(func(l *line, now mono.Time) {
		w.tenant.noteLeaver(deadline.Sub(w.Arrived), now)
		l.withdraw(w, now)
	})
}

// OpensIn returns how long w's limiter is known to refuse.
func (w *Waiter) OpensIn() (wait time.Duration) {
	w.line.run(func(l *line, now mono.Time) { wait = max(0, l.opensAt.Sub(now)) })
	return wait
}
