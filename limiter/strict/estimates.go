package strict

import (
	"cmp"
	"slices"
	"time"

	"weir/limiter"
)

// TrackEstimates makes p tell estimates from final costs. A request that would fit without the estimates of running requests
// is rejected with limiter.Soon. See [Ask.Estimate]. Call it before p is first used. It does nothing for concurrency limits.
func (p *Policy) TrackEstimates() {
	if p.kind != 'c' {
		spec := limiter.Spec{Algorithm: limiter.Concurrency, Rate: limiter.Rate{N: maxUnits}}
		p.estimates = &Policy{id: p.id, spec: spec, kind: 'c'}
	}
}

// seatPolicy returns the policy in which a successful ask holds seats, or nil if it holds none.
func (a *Ask) seatPolicy() *Policy {
	switch {
	case a.Policy.kind == 'c':
		return a.Policy
	case a.Estimate:
		return a.Policy.estimates
	}
	return nil
}

// seatStep returns the step that gives back the seats of a mark. The ask must have a seatPolicy.
func (s *Store) seatStep(a Ask, m Mark) step {
	a.Policy = a.seatPolicy()
	a.N = m.n
	return step{Ask: a, key: a.Policy.key(s.config.Prefix, a.Key, a.Group), mark: m}
}

// holder returns the seats that the step has taken at now. An estimate ends after reset, when its units leave the count.
func (s *step) holder(now int64, reset time.Duration) holder {
	h := holder{seat: s.mark.seat, key: cmp.Or(s.estimatesKey, s.key), n: s.N, ends: exact - 1}
	if s.estimatesKey != "" && reset != limiter.Never {
		h.ends = now + reset.Microseconds()
	}
	return h
}

// readsEstimates reports whether the script gets the key of the step's estimates. Like former keys, that key is often missing,
// so it is left out while a cluster moves the slot.
func (s *step) readsEstimates() bool { return s.estimatesKey != "" && !s.alone }

// fitsWithoutEstimates reports whether n units, which the script has rejected with raw, would fit beside the final costs alone.
func (p *Policy) fitsWithoutEstimates(raw *[stride]int64, n, now int64) bool {
	estimated := raw[4]
	switch p.kind {
	case 't':
		tat := p.sub(span{raw[0], uint64(raw[1])}, p.cost(estimated))
		if tat.us < now {
			tat = span{us: now}
		}
		return p.decideBucket(tat, n, now).OK
	case 's':
		return n <= p.spec.Rate.N-max(raw[1]-estimated, 0)
	}
	return n <= p.spec.Rate.N-max(raw[2]-estimated, 0)
}

// keepingEstimates turns a quota's forgetCommand into a call of the script, which leaves the estimates of running requests in the count.
// That includes the requests at gateways that still use a former id.
func (s *Store) keepingEstimates(forget []any, p *Policy, k, group limiter.Key) []any {
	deleted := forget[1:]
	estimates := p.estimates.appendKeys(nil, p.estimates.key(s.config.Prefix, k, group), p.former)
	call := []any{"evalsha", scriptSHA, len(deleted) + len(estimates)}
	return slices.Concat(call, deleted, estimates, []any{modeForget, s.at(), len(estimates)})
}
