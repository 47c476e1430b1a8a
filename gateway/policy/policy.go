// Package policy decides what a request may spend.
//
// A [Registry] holds the counts, which survive reloads. It compiles each configuration into a [Set], and a [Bill] charges one
// request against that. A request is charged by all policies that apply to it, or by none. A condition that can't be evaluated
// never lifts a limit. Charging in memory allocates nothing; only policies with scope: strict do I/O, and a shared
// limit may wait for the other gateways.
package policy

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"weir/gateway/policy/quota"
	"weir/gateway/policy/respell"
	"weir/gateway/policy/traffic"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/match/expr"
	"weir/internal/telemetry"
	"weir/limiter"
	"weir/limiter/strict"
)

// Pool is what an adaptive limit needs to know about a pool. Only [Registry.Tick] calls it.
type Pool interface {
	Pressure(now mono.Time) float64 // from 0 to 1
}

// policy is a compiled limit.
type policy struct {
	readsTokens    bool   // Its cost or settle does, so it applies only to the metered calls of model APIs.
	readsPrice     bool   // Its units are money. This implies readsTokens.
	*config.Policy        // Its overrides are only those that set a limit.
	item           uint64 // its part of usage.ID.Item
	order          int    // rises through the configuration
	parent         *policy
	off            bool          // only its children are charged
	shadow         bool          // only counts and reports, for all requests
	tag            bool          // only tells the endpoint, where it is enforced
	soft           bool          // never refuses: shadow or tag
	seats          bool          // limits concurrency
	needsPeers     bool          // refuses when the other gateways are late
	books          bool          // whether its limiter books turns
	fair           bool          // whether its queue has order: fair
	retriesFor     time.Duration // how long a refused request may keep asking; 0 if the limiter schedules the wait, or there is none
	priority       request.Priority
	wantsToken     bool   // it or an ancestor depends on a token
	window         string // in words; "" for seats
	nameAsList     []string

	dims           []int
	omittable      uint64 // a bit for each of dims that the client's address can stand in for
	hasher         limiter.Hasher
	keys           *customer.Directory // set if one of dims is the built-in key_id
	keyIDDim       int
	keyGroup       int           // equal for policies with the same dims and hasher
	when           *expr.Program // nil: always
	cost           *expr.Program // nil: fixedCost
	fixedCost      int64
	settle         *expr.Settle
	settlesBatches bool          // whether settle gives the cost of a whole batch
	resetWhen      *expr.Settle  // It is nil if no response resets a key.
	distinct       *distinctRule // It is nil if the policy counts requests.
	penalty        *penaltyRule
	used           []int        // the dimensions of its key and its expressions
	reads          []expr.Reads // of all its expressions
	parts          expr.Parts   // used and reads as one set
	charging       expr.Parts   // those of the parts that it reads whenever it applies

	modes *modes // nil unless it has both modes

	overrides  index
	conditions []*expr.Program // of the overrides
	repeats    []int           // how many earlier overrides have the same condition
	table      []*variant      // a row for no override, then one for each override
	columns    int             // 1, or if some number is a share of the parent's, one for each entry of the parent's table
	variants   []*variant      // those in table, each once

	cell *telemetry.PolicyCell        // set by Install
	tape atomic.Pointer[traffic.Tape] // set by Install

	// whether this is a quota that only requests with an API key reach, so that no client can start a count for another spelling
	keepsSentKeys bool

	departures atomic.Uint64 // clients that have left its queue

	addressRefusedAt  atomic.Int64  // when this quota last refused a request that it counted by address; a mono.Time
	addressRefusedFor atomic.Uint64 // that request's use.omitted
}

// variant is a policy with the numbers of one override, or of none. It has its own buckets.
// A count has no numbers, so variants can share it. Plans and customers get copies with their numbers; see numbers.go.
type variant struct {
	config.Numbers // as views show them
	policy         *policy
	row            int      // in the policy's table
	base           *variant // of the parent, if the numbers are a share of that
	spec           limiter.Spec

	written  config.Numbers // of its row, before an override keeps a burst
	replaces []*variant     // those without an override, if its own override names no burst

	listed    *variant       // in the policy's table: itself, or the one that it is a copy of
	declared  config.Numbers // as the configuration or the customer has them
	tier      *limiter.Tier  // nil: the numbers are the limiter's
	exempt    bool           // the limit is unlimited
	shadow    bool           // it is in shadow mode
	twin      *variant       // the same in the other mode, or nil
	soft      bool           // it never refuses: it is exempt or in shadow mode, or its policy tags
	uncounted bool           // nothing is spent: the limit is 0, or it is exempt from a rate

	identity  string
	share     uint64         // the start of identity
	count     uint64         // equal for the variants that share their counts; the share of the first
	continues string         // the identity that it had in the configuration before, or ""
	formers   []quota.Former // where older versions saved its count
	strictIDs []uint64       // under which the store may have its keys, the current one first
	savedAs   []uint64       // the same for its buckets on disk

	limiter      *limiter.Limiter
	hasAllShards bool           // whether limiter has as many shards as the cores call for
	counter      *counter       // of limiter; nil if that has buckets
	strict       *strict.Policy // if set, the store decides, and limiter only during an outage
	salt         uint64         // random; it tells v's refusals from those under other numbers
	adapts       bool           // whether an adaptive policy may change its limit
	field        string         // its member of RateLimit-Policy
	text         verdict.Limit
	penaltyText  verdict.Limit // This is text for a key under a penalty.
}

// use is a policy as it applies to one request.
type use struct {
	p   *policy
	v   *variant
	key limiter.Key
	n   int64 // units

	omitted uint64 // a bit for each dimension that the client's address stands in for in key

	call *request.Request // In a batch, this is the first call with this key. Otherwise it is set only if p counts distinct values.

	unreserved int64 // part of the estimate that is not in n; see boundOutput
	donated    int64 // part of the estimate that waiters have got; see donateSurplus

	recorded int64 // units that the books have
	inTotals bool  // its last count equals the request's totals, and shares their row
	probes   bool  // n is 0, but a unit must be left; see policy.probes
	objected bool  // whether its policy has counted the request as a bad one, in shadow mode
	inherits bool  // another request has booked its units
	toppedUp bool  // whether the customer has top-ups for the policy
	repriced bool  // n comes from the settle expression
	reported bool  // reportCost has passed n on
	cleared  bool  // reset_when has reset the key, so n is not charged
	taped    bool  // the policy's tape has the request, but not its end
	asked    int64 // n up front, if taped
}

// selection is the policies that may apply on one route.
type selection struct {
	set             *Set
	policies        []*policy // all of the configuration; the indexes refer to it
	everywhere, own index
}

// plan fills the empty slice uses with the policies that apply to r, and their ancestors. It leaves the costs 0. The deepest come
// first, so a client's own limit refuses before a shared one is touched.
func (s *selection) plan(uses []use, r *request.Request) []use {
	add := func(c candidate) { uses = s.policies[c.item].apply(uses, r, c.when) }
	s.everywhere.each(r, add)
	s.own.each(r, add)
	if s.set.spellings != nil {
		return s.completeLoosely(uses, r)
	}
	return s.set.complete(uses, r)
}

// completeLoosely is complete where policies depend on the path. Another spelling of it neither misses a condition nor gets a new count.
func (s *selection) completeLoosely(uses []use, r *request.Request) []use {
	dim := r.Rules.Index("path")
	sent, _ := r.Dimension(dim)
	loose, spellings := s.set.spellings.Find(r.Route, sent)
	path := r.Path()
	for _, spelling := range spellings {
		add := func(c candidate) {
			if p := s.policies[c.item]; p.Name == spelling.Policy && p.indexIn(uses) < 0 {
				uses = p.apply(uses, r, c.when)
			}
		}
		r.SetPath(spelling.Path)
		r.SetDimension(dim, spelling.Path)
		s.everywhere.each(r, add)
		s.own.each(r, add)
		r.SetPath(path)
		r.SetDimension(dim, sent)
	}
	uses = s.set.complete(uses, r)
	if loose == sent && len(spellings) == 0 {
		return uses
	}
	for i, u := range uses {
		if !respell.CountsLoosely(u.p.Policy) {
			continue
		}
		r.SetDimension(dim, loose)
		uses[i].key = u.p.apply(make([]use, 0, 1), r, nil)[0].key
		r.SetDimension(dim, sent)
		if u.p.PathSpellings != "together" && s.set.keepsCount(uses[i], u.key, r) {
			uses[i].key = u.key
		}
	}
	return uses
}

// complete adds the ancestors of the uses, sorts all of them, and gives them the caller's numbers.
func (s *Set) complete(uses []use, r *request.Request) []use {
	for i := range uses {
		for p := uses[i].p.parent; p != nil && p.indexIn(uses) < 0; p = p.parent {
			if !p.off {
				uses = p.apply(uses, r, nil)
			}
		}
	}
	for i := 1; i < len(uses); i++ {
		if p := uses[i].p; p.parent != nil || p.order < uses[i-1].p.order { // otherwise they are in order already
			slices.SortFunc(uses, func(a, b use) int { return cmp.Or(b.p.Depth-a.p.Depth, a.p.order-b.p.order) })
			break
		}
	}
	if r.Caller.Plan != "" || r.Caller.Customer != nil {
		s.entitle(uses, r)
	}
	if r.IsKeyed() {
		s.keepSentKeys(uses, r)
	}
	return uses
}

func (p *policy) indexIn(uses []use) int {
	return slices.IndexFunc(uses, func(u use) bool { return u.p == p })
}

// apply appends p to uses if r has a key and the condition holds. An error counts as true, so it can't lift a limit.
func (p *policy) apply(uses []use, r *request.Request, when *expr.Program) []use {
	if p.readsTokens && r.LacksTokens() {
		return uses
	}
	last := len(uses) - 1
	sameKey := last >= 0 && uses[last].p.keyGroup == p.keyGroup && uses[last].omitted == 0
	var omitted uint64
	if !sameKey {
		var ok bool
		if omitted, ok = p.frame(r); !ok {
			return uses
		}
	}
	if when != nil && !holds(when, r, true) {
		return uses
	}
	u := use{p: p, v: p.table[p.pick(r)], omitted: omitted}
	if p.modes != nil {
		u.v = u.v.inMode(p.inShadowFor(r))
	}
	if p.distinct != nil {
		if _, ok := r.Dimension(p.distinct.dim); !ok {
			return uses
		}
		u.call = r
	}
	if sameKey {
		u.key = uses[last].key
	} else {
		u.key = p.hasher.Sum(r.Scratch)
	}
	if c := u.v.counter; c != nil && len(c.rehashed) > 0 {
		u.recall(r)
	}
	if p.penalty != nil {
		u.sharePenalty(r)
	}
	return append(uses, u)
}

// counted returns the value that p counts a dimension's value under. A rotated API key counts as the key that it has replaced.
func (p *policy) counted(dim int, value string) string {
	if p.keys == nil || dim != p.keyIDDim {
		return value
	}
	return p.keys.FirstID(value)
}

// missing returns the first dimension whose absence makes r skip p, or -1.
func (p *policy) missing(r *request.Request) int {
	for _, d := range p.dims {
		if p.lacks(r, d) {
			return d
		}
	}
	if p.distinct != nil {
		if _, ok := r.Dimension(p.distinct.dim); !ok {
			return p.distinct.dim
		}
	}
	return -1
}

// needed returns the dimensions that a request must have for p to apply.
func (p *policy) needed() []int {
	if p.distinct == nil {
		return p.dims
	}
	return append(slices.Clip(p.dims), p.distinct.dim)
}

// whyNot says why a policy of r's route does not apply to it.
func (p *policy) whyNot(r *request.Request) string {
	if p.readsTokens && r.LacksTokens() {
		return "the request uses no tokens"
	}
	if d := p.missing(r); d >= 0 {
		return "the request has no " + r.Rules.Dimensions[d].Name
	}
	return "the policy's condition is false"
}

func holds(when *expr.Program, r *request.Request, onError bool) bool {
	ok, err := when.Bool(r)
	if err != nil {
		r.Rules.Errors.Inc()
		return onError
	}
	return ok
}

// pick returns the entry of p.table for r. The first override whose condition holds wins; an error counts as false.
func (p *policy) pick(r *request.Request) (row int) {
	if len(p.table) == 1 {
		return 0
	}
	p.overrides.each(r, func(c candidate) {
		if (row == 0 || c.item < row) && (c.when == nil || holds(c.when, r, false)) {
			row = c.item
		}
	})
	if p.columns == 1 {
		return row
	}
	return row*p.columns + p.parent.pick(r)
}

// units returns what r costs up front. A cost that can't be evaluated is 1.
func (p *policy) units(r *request.Request) int64 {
	if p.cost == nil {
		return p.fixedCost
	}
	n, err := p.cost.Int(r)
	if err != nil {
		r.Rules.Errors.Inc()
		return 1
	}
	return n
}

// limiters returns the variants of p that have a limiter, including the one that marks distinct values.
func (p *policy) limiters() []*variant {
	if p.distinct == nil {
		return p.variants
	}
	return append(slices.Clip(p.variants), p.distinct.marks)
}

// enforces reports whether p or one of its ancestors is enforced for some requests.
func (p *policy) enforces() bool { return p != nil && (!p.off && !p.shadow || p.parent.enforces()) }

// covers reports whether p is configured for a route.
func (p *policy) covers(route string) bool {
	return !p.ByDescriptor() && (len(p.Routes) == 0 || slices.Contains(p.Routes, route))
}

// addTo plans the use as the next step of c.
func (u *use) addTo(c *limiter.Charge) {
	switch {
	case u.v.exempt && u.v.uncounted:
		c.AddSoft(u.v.limiter, u.key, 0)
	case u.v.soft:
		c.AddSoft(u.v.limiter, u.key, u.needs())
	default:
		c.Add(u.v.limiter, u.key, u.needs())
	}
	c.Under(u.v.tier)
	if u.isStrict() {
		c.Strict()
	}
	if u.p.settle != nil || u.p.distinct != nil {
		c.Estimate()
	}
}
