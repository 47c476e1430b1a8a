package policy

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"weir/gateway/request"
	"weir/gateway/request/cost"
	"weir/internal/base/mono"
	"weir/internal/match/expr"
	"weir/limiter"
	"weir/limiter/strict"
	"weir/shaping"
)

// This file has one policy's account of a stream's messages.

const (
	longestPause = time.Minute            // unless the policy has a max_wait
	turnTime     = 100 * time.Millisecond // part of a rate that one stream may take at once while the rate is used up
)

// messageLimit is a policy that counts the messages of a stream. The stream's mutex guards it.
type messageLimit struct {
	use           // with the current numbers
	at      int   // index of the use in the bill
	upFront int64 // units that the request has paid

	settle  *expr.Settle // expression that the stream began with
	request frozenRequest
	counts  [2]bool       // whether settle reads the messages of each cost.Direction
	keyName string        // for the store of refusals
	class   shaping.Class // place in the policy's queue

	cost        int64 // of the messages that have passed
	certainCost int64 // part of cost that the stream's end can't lower
	spent       int64 // units that the stream has paid beyond upFront
	left        int64 // units that the key had after the last take

	resetsAt mono.Time // when the key's count is empty again, as of the last take; 0 before the first
	expired  int64     // part of spent that an earlier period has counted

	mark             strict.Mark // of the last take in Redis
	isInOutage       bool        // whether the last take was decided without Redis
	isLifted         bool        // whether a reload has removed the limit
	wouldHaveRefused bool        // whether the stream has exceeded the limit in shadow mode
}

// frozenRequest has its own copy of some dimensions. A request computes them on first use, which only one goroutine may do.
type frozenRequest struct {
	*request.Request
	dims   []int
	values []string
}

func freeze(r *request.Request, dims []int) frozenRequest {
	frozen := frozenRequest{Request: r, dims: dims}
	for _, dim := range dims {
		value, _ := r.Dimension(dim)
		frozen.values = append(frozen.values, strings.Clone(value))
	}
	return frozen
}

// Dimension implements expr.Request.
func (r *frozenRequest) Dimension(dim int) (string, bool) {
	value := r.values[slices.Index(r.dims, dim)]
	return value, value != ""
}

func (b *Bill) newMessageLimit(at int) messageLimit {
	u := &b.uses[at]
	l := messageLimit{
		use:        use{p: u.p, v: u.v, key: u.key, toppedUp: u.toppedUp},
		upFront:    u.n,
		at:         at,
		settle:     u.p.settle,
		request:    freeze(b.req, u.p.settle.Uses()),
		keyName:    offenderName(b.req, u.p),
		class:      b.classAt(u),
		isInOutage: u.v.inStore() && b.remote.chargedBy != byStore,
	}
	l.counts[cost.FromClient], l.counts[cost.ToClient] = u.p.settle.CountsMessages()
	return l
}

func (l *messageLimit) paid() int64 { return l.upFront + l.spent }

func (l *messageLimit) isEnforced() bool { return !l.v.soft && !l.isLifted }

// costWith returns what the stream costs with more messages in one direction. While settle fails, each message that it counts
// costs one unit, and the result is not ok.
func (l *messageLimit) costWith(progress *cost.Progress, d cost.Direction, more int64) (n int64, ok bool) {
	n, err := progress.Cost(l.settle, &l.request, d, more)
	if err == nil {
		return min(n, maxHitUnits), true
	}
	in, out, _ := progress.Messages()
	n = 0
	if l.counts[cost.FromClient] {
		n += in
	}
	if l.counts[cost.ToClient] {
		n += out
	}
	return n, false
}

// updateCost follows messages or bytes that have passed.
func (l *messageLimit) updateCost(progress *cost.Progress) {
	n, ok := l.costWith(progress, cost.FromClient, 0)
	l.cost = max(l.cost, n)
	if ok && progress.HasBegun() && !l.settle.Needs().Trailers {
		l.certainCost = n
	}
}

// noteDecision takes the result of a take.
func (l *messageLimit) noteDecision(d limiter.Decision, now mono.Time) {
	l.expire(now)
	l.left = d.Left
	l.resetsAt = now.Add(d.Reset)
}

// expire notes if the count has begun again. A refund of earlier units would then erase those of other requests.
func (l *messageLimit) expire(now mono.Time) {
	if l.resetsAt != 0 && now >= l.resetsAt {
		l.expired = l.spent
	}
}

// follow switches to the policy's successor in a new configuration. If that counts in other buckets, the old limit stays.
func (l *messageLimit) follow(current *Set) {
	p := current.answeringTo(l.p.Name)
	l.isLifted = p == nil || p.off || !p.countsMessages()
	if l.isLifted {
		return
	}
	i := slices.IndexFunc(p.variants, func(v *variant) bool { return v.limiter == l.v.limiter })
	if i < 0 {
		l.isLifted = p.soft
		return
	}
	l.p = p
	l.v = p.variants[i].inMode(l.v.shadow)
}

// inRedis reports whether debits and credits go to Redis.
func (l *messageLimit) inRedis(s *Set) bool { return l.v.inStore() && s.store != nil && !l.isInOutage }

// debit spends n units, even beyond the limit.
func (l *messageLimit) debit(s *Set, n int64, now mono.Time) {
	switch {
	case l.v.uncounted, l.isLifted:
	case l.inRedis(s):
		s.store.Correct(&strict.Ask{Policy: l.v.strict, Key: l.key}, &l.mark, n)
		if spending, applies := l.asUsedUp(n); applies {
			s.registry.usedUp.Spend(&spending, now)
		}
	default:
		var c limiter.Charge
		c.AddSoft(l.v.limiter, l.key, 0)
		c.Under(l.v.tier)
		c.Take(now)
		c.Correct(0, n, now)
		c.Settle(now)
	}
}

// credit gives n units back.
func (l *messageLimit) credit(s *Set, n int64, now mono.Time) {
	switch {
	case l.v.uncounted, l.isLifted:
	case l.inRedis(s):
		s.store.Correct(&strict.Ask{Policy: l.v.strict, Key: l.key}, new(l.mark.Covering(n)), -n)
		s.registry.usedUp.Refund(l.usedUpKey(), n)
	default:
		l.v.limiter.Credit(l.key, n, now)
	}
}

// isBucket reports whether the limit refills steadily, and so carries a debt forward.
func (u *use) isBucket() bool {
	a := u.v.spec.Algorithm
	return a == limiter.TokenBucket || a == limiter.LeakyBucket || a == limiter.Adaptive
}

// timeFor returns the share of the window that n units stand for. A window that no pause can outlast counts as longestPause.
func (u *use) timeFor(n int64) time.Duration {
	rate := u.rate()
	window := rate.Per
	if !u.isBucket() {
		window = min(cmp.Or(window, longestPause), longestPause)
	}
	return time.Duration(min(float64(window)*float64(n)/float64(max(1, rate.N)), float64(limiter.Never/2)))
}

// turnUnits returns how many units one stream may take at once while others may be waiting.
func (u *use) turnUnits() int64 {
	units := int64(turnTime / max(1, u.timeFor(1)))
	return max(1, min(units, u.v.Burst))
}

// longestWait returns how long a message may wait for u.
func (u *use) longestWait() time.Duration {
	if u.p.MaxWait > 0 {
		return u.p.MaxWait + turnGrace
	}
	wait := longestPause + turnGrace
	if spec := &u.v.spec; spec.Algorithm == limiter.SlidingWindow { // Its units come back up to one sub-window late.
		wait += min(spec.Rate.Per, longestPause) / time.Duration(spec.Parts)
	}
	return wait
}
