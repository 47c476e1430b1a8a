package limiter

import "weir/internal/base/mono"

// shardHome is the home of a key whose bucket is in this node's memory.
type shardHome struct{ shard *shard }

func (h shardHome) try(p *step, now mono.Time, d *Decision) (decided bool) {
	h.shard.take(p.key, p.hash, p.tier, p.n, now, d, &p.spending)
	p.seats = h.shard.seats
	if p.estimate && d.OK && p.n > 0 {
		p.reserves = true
		h.shard.reserve(p.key, p.n)
	}
	return true
}

func (h shardHome) stands(k Key, t *Tier, n int64, now mono.Time) Decision {
	return h.shard.stands(k, mix(k), t, n, now)
}

func (h shardHome) give(p *step, n int64, undo bool, now mono.Time) {
	if m := min(n, p.more); m > 0 {
		h.shard.give(p.key, p.hash, m, &p.later, false, now)
		p.more -= m
		n -= m
	}
	if n = min(n, p.own); n > 0 {
		h.shard.give(p.key, p.hash, n, &p.spending, undo, now)
		p.own -= n
	}
	h.close(p, now)
}

func (h shardHome) charge(p *step, n int64, now mono.Time) {
	sp := h.shard.debit(p.key, p.hash, p.tier, n, p.shared && p.spent, now)
	switch {
	case !p.spent:
		p.spending = sp
		p.own, p.more = n, 0
	case p.more > 0 && sp.shared == p.later.shared && sp.gen == p.later.gen && sp.tier == p.later.tier:
		p.more += n // under the older mark, which gives back less
	default:
		p.later, p.more = sp, n
	}
}

func (h shardHome) close(p *step, _ mono.Time) {
	if p.reserves {
		p.reserves = false
		h.shard.reserve(p.key, -p.n)
	}
}

func (h shardHome) wake(p *step) {
	l := p.limiter
	if !p.shared {
		l.waiters.wake(p.key)
		return
	}
	l.waiters.wakeSharing(func(k Key) bool {
		other, _ := l.shard(k)
		return other == h.shard
	})
}

func (h shardHome) noteDecision(_ *step, allowed bool, _ mono.Time) { h.shard.count(allowed) }

func (h shardHome) noteRefund(*step) { h.shard.refunded.Add(1) }

func (h shardHome) noteRetry(p *step) {
	h.shard.refused.Add(^uint64(0))
	h.shard.uncount(p.key, p.hash)
}
