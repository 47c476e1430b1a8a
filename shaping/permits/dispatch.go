package permits

import (
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

// lookAhead is for how many round trips requests are called in advance.
const lookAhead = 4

// lead returns how long before its turn a request is called.
func (led *ledger) lead() time.Duration {
	return min(lookAhead*(led.roundTrip+batchGap), led.settings.MaxWait/4)
}

// shortWait returns the clients for which the members want the short wait.
func (led *ledger) shortWait() (s shaping.ShortWait) {
	for _, h := range led.holders {
		if h.session.link == nil {
			continue
		}
		if h.settings.LongWait == 0 { // Its requests would all fail behind a long queue.
			return shaping.ShortWait{All: true}
		}
		if h.load != nil {
			s = s.With(shaping.ShortWait{All: h.load.ShortWait, Client: h.load.ShortWaitOf})
		}
	}
	return s
}

// wait returns how long requests may wait now, unless their own client gives up.
func (led *ledger) wait() time.Duration {
	if led.shortWait().All {
		return led.settings.MaxWait
	}
	return max(led.settings.MaxWait, led.settings.LongWait)
}

// enqueue puts a request into the fleet's queue. It leaves the queue early enough for a call to be of use.
func (led *ledger) enqueue(t *ticket, now mono.Time) {
	if led.claim(t, now) {
		return
	}
	wait := t.deadline.Sub(now)

	// A request with a shorter wait than the others has a latency target or a deadline. The queue's own early rejection allows for
	// twice its speed, so it would let such a request wait in vain.
	hasOwnDeadline := wait < led.wait()*7/8
	wait -= min(led.roundTrip+2*led.lead(), wait/2)
	if hasOwnDeadline && !t.Begun && led.queue.ExpectedWait(t.class) > wait {
		t.holder.refuse(t, shaping.TooLate)
		return
	}
	fits := led.running+led.calls < led.queue.Limit()
	if fits && led.queue.Waiting() >= led.settings.queue().MaxLength { // one gate would not have queued these requests
		led.call(now)
	}
	displaced, refusal := led.queue.Add(&t.Ticket, t.class, wait, now)
	if refusal != shaping.OK {
		t.holder.refuse(t, refusal)
	}
	if displaced != nil {
		loser := displaced.Owner.(*ticket)
		loser.holder.refuse(loser, shaping.Displaced)
	}
}

// dispatch gives free permits to the oldest calls, and calls further requests. A call without a permit gets the next one that is
// released at its gateway. No call is more than a window ahead of the oldest such call, so members that overtake it run dry and
// return their permits.
func (led *ledger) dispatch(now mono.Time) {
	window := uint64(led.rate * led.lead().Seconds())
	for {
		oldest, free := led.oldestUnfunded(), led.free()
		if oldest != nil && free > 0 {
			oldest.holder.fundCall()
			continue
		}
		ahead := uint64(0)
		if oldest != nil {
			ahead = led.lastCall + 1 - oldest.call
		}
		mayCall := free > 0 || (ahead < window && !led.draining)
		if !mayCall || !led.call(now) {
			led.reportUsage(now)
			// A reserve keeps the pool contended. In a calm pool, members would give its permits to any request.
			led.short = oldest != nil || led.queue.Waiting() > 0 || led.queue.HasReserve()
			return
		}
	}
}

func (led *ledger) oldestUnfunded() (oldest *ticket) {
	for _, h := range led.holders {
		if t := h.unfunded(); t != nil && (oldest == nil || t.call < oldest.call) {
			oldest = t
		}
	}
	return oldest
}

// call calls the next request, and reports whether there was one.
func (led *ledger) call(now mono.Time) bool {
	led.reportUsage(now)
	next := led.queue.Next(led.lead(), now)
	if next == nil {
		return false
	}
	led.callTicket(next.Owner.(*ticket))
	return true
}

// callTicket calls a request that is not in the queue.
func (led *ledger) callTicket(t *ticket) {
	led.lastCall++
	t.call = led.lastCall
	h := t.holder
	h.calls = append(h.calls, t)
	led.calls++
	h.countCritical(t.class, 1)
	h.next.calls = append(h.next.calls, t.number)
	h.tell(shaping.Soon)
}

// reportUsage gives the queue what it needs to keep permits for critical requests.
func (led *ledger) reportUsage(now mono.Time) {
	led.queue.SetUsage(led.running+led.calls, led.critical(), now)
}

// critical returns how many critical requests hold a permit or are called. Older members report theirs only if flows share time.
func (led *ledger) critical() (n int) {
	for _, h := range led.holders {
		n += h.critical
	}
	return n
}
