package pace

import (
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
	"weir/shaping/bandwidth"
)

const (
	pollEvery = 50 * time.Millisecond // how often a waiting body checks that it is still wanted

	// A waiting piece is booked anew once its flow's rate has fallen by this factor, or it would put the flow in debt for seconds.
	steepFall = 4
)

// Body paces one body, or one direction of a tunnel. The zero value never waits. It belongs to one goroutine at a time.
type Body struct {
	Waited time.Duration // in Next, so far

	flow *shaping.Flow
	turn shaping.Turn

	pacers     *pacers
	key        shaping.Key     // of the rule's dimension
	class      classID         // the override that the request has matched
	lanes      *[]lane         // those in which the flows are held
	meter      *meter          // may be nil
	sharedRule *bandwidth.Rule // nil unless the gateways share the rule, like sharedFlow
	sharedFlow *bandwidth.Flow
}

// Paced reports whether a rule limits b.
func (b *Body) Paced() bool { return b.flow != nil }

// Next waits until some of n bytes may go, and returns how many. If it has to wait, it first calls before, which may be nil, and
// then polls gone. It gives up and returns 0 if before returns false or gone returns true.
func (b *Body) Next(n int, before, gone func() bool) int {
	if b.flow == nil {
		return n
	}
	w := waiter{now: mono.Now(), pacers: b.pacers, waited: &b.Waited, before: before, gone: gone}
	defer w.end()
	b.follow(w.now)
	chunk := b.flow.Chunk(w.now)
	n = min(n, chunk)
	if b.sharedFlow != nil {
		if n = b.nextShared(n, &w); n == 0 {
			return 0
		}
	}
	for wait := b.flow.Reserve(&b.turn, n, w.now); wait > 0; {
		if !w.sleep(wait) {
			b.turn.Cancel(n, w.now)
			return 0
		}
		waitsForShare := wait > pollEvery && b.sharedFlow == nil
		if waitsForShare && b.flow.Chunk(w.now) <= chunk/steepFall {
			b.turn.Cancel(n, w.now)
			chunk = b.flow.Chunk(w.now)
			n = min(n, chunk)
			wait = b.flow.Reserve(&b.turn, n, w.now)
		} else {
			wait = b.turn.Wait(w.now)
		}
	}
	if b.meter != nil {
		b.meter.add(n, w.now)
	}
	return n
}

// follow makes b hold its flows under the latest configuration. If its override is gone, it joins the rule's own flows.
func (b *Body) follow(now mono.Time) {
	lanes := b.pacers.lanes.Load()
	if lanes == b.lanes {
		return
	}
	b.lanes = lanes
	tier := b.class.findIn(*lanes)
	own := (*lanes)[tier]
	flow := b.pacers.local.Hold(shaping.Key{Hi: b.key.Hi ^ own.condition, Lo: b.key.Lo}, tier, now)
	if b.flow != nil {
		b.turn.Cancel(0, now)
		b.flow.Release(now)
	}
	b.flow = flow
	b.class = own.classID
	b.meter = own.meter
	b.share(own.shared, now)
}

// nextShared waits until the fleet's rates allow some of n bytes. It returns how many, or 0 if it gave up.
func (b *Body) nextShared(n int, w *waiter) int {
	turn, wait := b.sharedFlow.Reserve(n, w.now)
	for ; wait > 0; wait = b.sharedFlow.Wait(turn, w.now) {
		if !w.sleep(wait) {
			b.sharedFlow.Cancel(turn, w.now)
			return 0
		}
	}
	for due := w.now.Add(b.sharedRule.Admit(turn.Bytes(), w.now)); w.now < due; {
		if !w.sleep(due.Sub(w.now)) {
			return 0
		}
	}
	return turn.Bytes()
}

// share makes b hold its flow in rule, which may be nil.
func (b *Body) share(rule *bandwidth.Rule, now mono.Time) {
	if rule == b.sharedRule {
		return
	}
	if b.sharedFlow != nil {
		b.sharedFlow.Release(now)
		b.sharedFlow = nil
	}
	if rule != nil {
		b.sharedFlow = rule.Hold(b.key.Lo, now)
	}
	b.sharedRule = rule
}

// End releases the flow and resets b.
func (b *Body) End(now mono.Time) {
	if b.flow != nil {
		b.share(nil, now)
		b.turn.Cancel(0, now)
		b.flow.Release(now)
		*b = Body{}
	}
}

// waiter does the sleeping for one call of Next.
type waiter struct {
	now          mono.Time
	pacers       *pacers
	waited       *time.Duration
	before, gone func() bool
	began        bool
}

// sleep sleeps for wait, or until it is time to poll. It returns false if the caller should give up.
func (w *waiter) sleep(wait time.Duration) bool {
	if !w.began {
		w.began = true
		w.pacers.waits.Add(1)
		w.pacers.waiting.Add(1)
		if w.before != nil && !w.before() {
			w.now = mono.Now()
			return false
		}
	}
	since := w.now
	time.Sleep(min(wait, pollEvery)) //nolint:forbidigo // pacing waits for time itself
	w.now = mono.Now()
	*w.waited += w.now.Sub(since)
	return wait <= pollEvery || !w.gone()
}

// end notes that the piece no longer waits.
func (w *waiter) end() {
	if w.began {
		w.pacers.waiting.Add(-1)
	}
}
