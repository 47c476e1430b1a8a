package policy

import (
	"slices"
	"sync"
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/limiter"
)

// This file charges the descriptors of a call to Envoy's rate limit service. Unlike a request's policies, each has its own
// dimensions, cost and result.

// maxHitUnits bounds the cost of a hit, like the limits of the configuration.
const maxHitUnits = 1_000_000_000_000_000

// Hit is what one descriptor asks of one policy and its ancestors. It can be reused after Reset.
type Hit struct {
	Request request.Request // has the descriptor's dimensions
	Ask
	Result

	StoreDeadline mono.Time // end of the wait for Redis, or 0 to leave it to redis.timeout

	bill      Bill
	decisions []limiter.Decision // of the bill's uses, as they stand in the end
	refused   int                // the use that refused, or -1
	overdrawn bool               // it was served, and did not fit
	forced    bool               // it was charged beyond the limit
}

// Ask is the part of a Hit that the caller sets.
type Ask struct {
	Policy    string
	Hits      uint64 // each pays the policy's cost; 0 only looks
	Credit    bool   // the hits are given back
	Overdraw  bool   // the hits are charged even if the call is refused
	PaysAfter bool   // the request's cost is reported after its response, so a look needs a unit to be left
	Served    bool   // the request has had its response, so the hits are charged and billed, even if Result.Over says that they didn't fit
	HasLimit  bool   // Limit replaces the policy's numbers, and is enforced also in shadow mode
	Limit     int64
}

// Result describes the limit that refused a hit, or else its tightest one.
type Result struct {
	Applies bool // some policy does; otherwise the rest is zero
	Over    bool
	Allows  int64 // per Window; Unlimited if the key is exempt
	Window  time.Duration
	Left    int64
	ResetIn int64 // seconds; -1: unknown
}

// Reset makes h ready for another descriptor.
func (h *Hit) Reset() {
	h.bill.Reset()
	h.Request.Reset()
	h.Ask, h.Result = Ask{}, Result{}
}

// Spends reports whether the hit asks for units.
func (a *Ask) Spends() bool { return a.Hits > 0 && !a.Credit }

// PolicyForLimit returns the policy that counts a descriptor's own limit: the rule's if it has that window, so that the key
// keeps its count, or else the one that is set aside for the window. It returns "" if there is none.
func (s *Set) PolicyForLimit(ofRule string, window time.Duration) string {
	if p := s.byName[ofRule]; p != nil && !p.off && p.length() == window {
		return ofRule
	}
	return s.forLimits[window]
}

// length returns the policy's window, with a month of 30 days. It is 0 for seats, and for a quota that never renews.
func (p *policy) length() time.Duration {
	if p.seats {
		return 0
	}
	if p.Window.Calendar != "" {
		return time.Duration(periodSeconds[p.Window.Calendar]) * time.Second
	}
	return p.Window.Every
}

// ChargeHits decides the hits of one call, and returns the first refusal. If there is one, or if blocked is set, only the
// hits with Overdraw stay charged. Afterwards b stands for the whole call in header fields, the log and the usage store.
//
// Nothing queues. The hits wait for the other gateways together, until deadline or else for cluster.max_wait. Hits that share a
// bucket are decided in order.
func (b *Bill) ChargeHits(s *Set, hits []*Hit, blocked bool, deadline mono.Time) (v verdict.Verdict) {
	if i := slices.IndexFunc(hits, func(h *Hit) bool { return h.Request.Caller.Customer != nil }); i >= 0 {
		leave := s.registry.beginCharge(&hits[i].Request) // The hits of one call nearly always have one customer.
		defer leave()
	}
	if b.hits == nil {
		b.hits = new(hitBatch)
	}
	b.hits.take(s, hits, deadline)
	for _, h := range hits {
		if h.refused < 0 {
			continue
		}
		if !v.Refuses() {
			v = h.bill.refusal(h.refused, h.decisions[h.refused].Retry)
			b.refusedBy = h.bill.uses[h.refused].p
		}
		v.Retry = max(v.Retry, h.longestRetry())
	}
	b.set = s
	b.uneven = true // so that Record looks at each use
	isReport := slices.ContainsFunc(hits, func(h *Hit) bool { return h.Served })
	isRefused := v.Refuses() || blocked
	if isReport { // it is billed, whatever the other hits get
		b.refusedBy = nil
	}
	for _, h := range hits {
		h.finish(isRefused)
		b.waited = max(b.waited, h.bill.waited)
		b.priced = b.priced || h.bill.priced
		b.paysAfter = b.paysAfter || h.PaysAfter
		if h.Served {
			b.reported = max(b.reported, h.stated())
		}
		for i, u := range h.bill.uses {
			if isReport && isRefused && !h.Served {
				u.n = 0
			}
			b.decided = h.Request.Start
			b.summarize(u, h.decisions[i])
		}
	}
	return v
}

// hitBatch takes the hits of one call.
type hitBatch struct {
	batch
	set      *Set
	hits     []*Hit
	deadline mono.Time
}

func (b *hitBatch) take(s *Set, hits []*Hit, deadline mono.Time) {
	if deadline == 0 {
		deadline = mono.Now().Add(s.conf.Cluster.MaxWait)
	}
	b.set, b.hits = s, hits
	b.deadline = deadline
	b.run(len(hits), b)
	b.set, b.hits = nil, nil
}

func (b *hitBatch) decide(i int, t *turn) {
	h := b.hits[i]
	h.bill.turn = t
	h.take(b.set, b.deadline)
	h.bill.turn = nil
}

// summarize adds a hit's use to the bill of its call. A policy stands there once, with all its units and its tightest key.
func (b *Bill) summarize(u use, d limiter.Decision) {
	u.taped = false    // the hit's own bill ends the recording
	u.reported = false // the call's bill has no request, and refunds nothing
	i := u.p.indexIn(b.uses)
	if i < 0 {
		b.uses = append(b.uses, u)
		b.summary = append(b.summary, d)
		return
	}
	b.uses[i].n += u.n
	was := b.summary[i]
	isTighter := was.OK && (!d.OK || d.Left < was.Left)
	refusesLonger := !d.OK && d.Retry > was.Retry
	if isTighter || refusesLonger {
		b.uses[i].v = u.v
		b.summary[i] = d
	}
}

// plan finds the uses of h, with their costs.
func (h *Hit) plan(s *Set) {
	b, r := &h.bill, &h.Request
	p := s.byName[h.Policy]
	if p == nil || p.off {
		return
	}
	b.set = s
	b.uses = s.complete(p.apply(b.uses[:0], r, p.when), r)
	for i := range b.uses {
		u := &b.uses[i]
		if u.p == p && h.HasLimit {
			u.v = s.withLimit(u.v, h.Limit)
		}
		if h.Spends() {
			u.n = h.cost(u.p)
		}
		b.add(u)
	}
}

// cost returns the units of the hits at a policy.
func (h *Hit) cost(p *policy) int64 {
	if h.Served { // the policy's cost is only an estimate
		return h.stated()
	}
	each := p.units(&h.Request)
	if each > 0 && h.Hits > uint64(maxHitUnits/each) {
		return maxHitUnits
	}
	return each * int64(h.Hits)
}

func (h *Hit) stated() int64 { return int64(min(h.Hits, maxHitUnits)) }

// withLimit returns a copy of v that enforces another limit.
func (s *Set) withLimit(v *variant, limit int64) *variant {
	if limit == 0 {
		limit = config.ZeroLimit
	}
	v = s.copies.get(v.listed, config.Numbers{Limit: limit, Burst: limit}).inMode(v.shadow)
	if v.soft {
		v = new(*v)
		v.soft = false
	}
	return v
}

// take charges h if it fits, and sets its decisions and refused.
func (h *Hit) take(s *Set, deadline mono.Time) {
	b, now := &h.bill, h.Request.Start
	h.decisions = h.decisions[:0]
	h.refused = -1
	h.forced = false
	h.overdrawn = false
	if h.plan(s); len(b.uses) == 0 {
		return
	}
	b.turn.follow(b.turn.claim(b.uses))
	b.deadline = deadline
	b.storeDeadline = h.StoreDeadline
	if h.Credit || h.Served { // These report on a request that was admitted earlier.
		b.penalties.apply = false
	}
	h.refused = b.take(now)
	h.decisions = append(h.decisions, b.decisions()...)
	switch {
	case h.Credit:
		h.credit(now)
	case b.penalties.refused:
	case h.Hits == 0:
		h.findOverdraft(now)
	case h.Served:
		wait, _ := b.longestWait(h.decisions)
		h.overdrawn = h.refused >= 0 || wait > 0
		h.force()
	case h.refused < 0:
		h.refuseWaiting(now)
	}
	if h.Spends() || h.PaysAfter {
		b.imposePenalties(&h.Request, h.decisions, h.refused)
	}
}

// force charges what take did not, and lets the hit pass.
func (h *Hit) force() {
	if h.refused >= 0 && h.bill.waited > 0 {
		h.bill.local.Again()
	}
	h.overdraw(mono.Now())
	if h.refused >= 0 {
		h.decisions[h.refused].OK = true
	}
	h.refused = -1
	h.forced = true
}

// refuseWaiting refuses a hit that a bucket has admitted ahead of its turn.
func (h *Hit) refuseWaiting(now mono.Time) {
	if wait, by := h.bill.longestWait(h.decisions); wait > 0 {
		h.refund(now)
		h.refused = by.indexIn(h.bill.uses)
		d := &h.decisions[h.refused]
		d.OK, d.Left = false, 0
		d.Retry = wait
	}
}

// findOverdraft refuses a look at a key that has spent more than its limit. Under a limit of one more, such a key has nothing left.
func (h *Hit) findOverdraft(now mono.Time) {
	s := h.bill.set
	for i, u := range h.bill.uses {
		d := &h.decisions[i]
		if d.Left != 0 || u.v.exempt {
			continue
		}
		if !u.v.uncounted && !h.PaysAfter {
			u.v = s.copies.get(u.v.listed, config.Numbers{Limit: u.v.Limit + 1, Burst: u.v.Burst + 1})
			if h.bill.leftAfterLook(u, now) > 0 {
				continue
			}
		}
		d.OK, d.Retry = false, d.Reset
		if h.refused < 0 && !h.bill.uses[i].v.soft {
			h.refused = i
		}
	}
}

// leftAfterLook returns what a key has left. Its owner has just answered a look, and asking again could miss the deadline.
func (b *Bill) leftAfterLook(u use, now mono.Time) int64 {
	if u.v.limiter.HasOwners() && !u.v.inStore() {
		return u.v.peek(u.key, 0, now).Left
	}
	return b.peek(u, 0, now).Left
}

// credit gives the hits back. It follows a take of 0 units.
func (h *Hit) credit(now mono.Time) {
	b := &h.bill
	h.refused = -1
	for i, u := range b.uses {
		d, n := &h.decisions[i], h.cost(u.p)
		if c := h.Request.Caller.Customer; c != nil && u.v.row == 0 {
			n = entitlement{credits: c.Credits}.credit(u.p, now).Refundable(n, d.Left)
		}
		switch {
		case u.v.uncounted, u.p.distinct != nil: // The value stays marked, so it must stay paid for.
		case u.v.inStore() && b.remote.chargedBy == byStore:
			b.remote.credit(i, n)
			d.Left = min(d.Left+n, u.v.Burst)
		default:
			u.v.limiter.Credit(u.key, n, now)
			*d = u.v.peek(u.key, 0, now)
		}
	}
}

// refund gives back what take has charged.
func (h *Hit) refund(now mono.Time) {
	for i, u := range h.bill.uses {
		if d := &h.decisions[i]; d.OK && d.Left != notAsked {
			d.Left = min(d.Left+u.n, u.v.Burst)
		}
	}
	h.bill.Refund(now)
}

var bills = sync.Pool{New: func() any { return new(Bill) }}

// overdraw charges what take did not: all uses after a refusal, or else the soft ones that did not fit.
func (h *Hit) overdraw(now mono.Time) {
	if h.refused < 0 && !slices.ContainsFunc(h.decisions, func(d limiter.Decision) bool { return !d.OK }) {
		return
	}
	// A charge of 0 units always succeeds, and can be corrected beyond the limit.
	rest := bills.Get().(*Bill)
	defer bills.Put(rest)
	defer rest.Reset()
	rest.set = h.bill.set
	rest.deadline = h.bill.deadline
	rest.storeDeadline = h.StoreDeadline
	for _, u := range h.bill.uses {
		u.n = 0
		rest.uses = append(rest.uses, u)
		rest.add(&u)
	}
	rest.takeSteps(now)
	for i, u := range h.bill.uses {
		// A refused value is not marked, so each of its retries would count as another.
		if d := &h.decisions[i]; (h.refused >= 0 || !d.OK) && u.p.distinct == nil {
			rest.correctStep(i, u.n, now)
			d.Left = max(0, rest.decisions()[i].Left-u.n)
		}
	}
	rest.Settle(now)
}

// finish settles a hit once the call's outcome is known, counts it, and sets its Result.
func (h *Hit) finish(callRefused bool) {
	b, r := &h.bill, &h.Request
	if len(b.uses) == 0 {
		return
	}
	kept := !callRefused || h.Overdraw || h.forced
	switch {
	case !h.Spends(), h.forced, h.refused >= 0 && b.penalties.refused:
	case h.Overdraw:
		h.overdraw(r.Start)
	case !kept && h.refused < 0:
		h.refund(r.Start)
	}
	if h.Spends() && kept {
		b.reportCharges(r, r.Start)
	}
	if h.Spends() && (kept || h.refused >= 0) {
		b.count(r, h.decisions, h.refused)
		if !h.Served {
			b.noteRefusals(r, h.decisions, h.refused)
		}
		sampleCaller(b.set.registry.callers, r, b.uses)
	}
	b.Settle(r.Start)

	shown := h.refused
	if shown < 0 {
		shown = max(0, b.tightest(h.decisions))
	}
	v, d := b.uses[shown].v, &h.decisions[shown]
	h.Result = Result{
		Applies: true,
		Over:    h.refused >= 0 || h.overdrawn,
		Allows:  v.Limit,
		Window:  v.policy.length(),
		Left:    v.shown(max(0, d.Left)),
		ResetIn: resetSeconds(d),
	}
	if v.spec.Algorithm == limiter.FixedWindow { // it ends whether or not the key has spent anything
		elapsed := time.Duration(b.set.registry.epoch+int64(r.Start)) % h.Window
		h.ResetIn = verdict.RoundUp(h.Window-elapsed, time.Second)
	}
}
