package gateway

import (
	"math"
	"runtime/debug"

	"weir/gateway/pool"
	"weir/gateway/relay"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/budget"
)

// This file decides whose account a request's memory counts in. See package budget.

// accountOf returns the account of a route's pool, or the route's own for nil.
func (g *Gateway) accountOf(r *Route, p *pool.Pool) *budget.Account {
	if p == nil {
		return g.memory.Account(budget.Owner{Route: r.Conf.Name})
	}
	return g.memory.Account(budget.Owner{Pool: p.Name})
}

// firstAccount returns the account that a route's requests begin in. If another pool could serve them, that is the
// route's own, because a full account would refuse them before they get there.
func (g *Gateway) firstAccount(r *Route) *budget.Account {
	if len(r.Targets) == 1 && !r.FallsBack[verdict.QueueFull] {
		return g.accountOf(r, r.Targets[0].Pool)
	}
	return g.accountOf(r, nil)
}

// installMemory applies a snapshot's limits.
func (g *Gateway) installMemory(s *Snapshot) {
	used := []*budget.Account{g.unrouted}
	for _, r := range s.Routes {
		used = append(used, r.account)
		for _, c := range r.cells[1:] {
			used = append(used, c.account)
		}
		for _, m := range r.mirrors {
			used = append(used, m.account)
		}
	}
	all, json := s.Conf.RequestMemory()
	g.recoding.Limit.Store(int64(json))
	limits := budget.Limits{All: int64(all), Documents: int64(json), Shared: len(s.Conf.Pools) > 1}
	if process := debug.SetMemoryLimit(-1); process != math.MaxInt64 {
		limits.Process = process
	}
	g.memory.Configure(limits, used)
}

// openClaim counts what an HTTP/2 or HTTP/3 client sends before the gateway reads it.
func (g *Gateway) openClaim(x *exchange) {
	c := x.client
	x.countsStream = c.HTTP2 && (x.relay.MayBufferUpload() || c.MayUpgrade())
	if x.countsStream {
		x.claim.Open(g.unrouted, budget.Forced)
		c.CountBuffer(x.relay.Memory, false)
	}
}

// closeClaim gives back the request's memory.
func (x *exchange) closeClaim() {
	if x.countsStream { // The stream may outlive the request.
		x.client.CountBuffer(nil, false)
	}
	x.claim.Close()
}

// claimUpload counts the memory for the body of a request that has found its route.
func (x *exchange) claimUpload() verdict.Verdict {
	if x.Route.Targets == nil || x.forwardAuth {
		return verdict.Verdict{}
	}
	return x.relay.HoldUpload(x.Route.priority > request.Normal)
}

// claimAtTarget is claimAtPool before the waits for a pause and at the limits. Otherwise the bodies that wait for one pool
// of a split would fill the account that all its pools begin in.
func (x *exchange) claimAtTarget() verdict.Verdict {
	if x.request.Bodiless || x.Route.FallsBack[verdict.QueueFull] {
		return verdict.Verdict{}
	}
	return x.claimAtPool(x.target().Pool)
}

// claimAtPool moves the request's memory to the account of the pool that it is about to wait for.
func (x *exchange) claimAtPool(p *pool.Pool) verdict.Verdict {
	need := budget.Normal
	if length := x.request.Head.Length; (0 <= length && length <= relay.SmallBody) || x.request.Priority > request.Normal {
		need = budget.Urgent
	}
	for _, c := range x.Route.cells[1:] {
		if c.pool == p && !x.claim.Open(c.account, need) {
			return verdict.NoMemory
		}
	}
	return verdict.Verdict{}
}

// nameShortage corrects a refusal that names node.json_memory, if the whole budget was short instead.
func (x *exchange) nameShortage(v *verdict.Verdict) {
	if v.Cause == verdict.ShortOfJSONMemory && x.claim.HitOverallLimit() {
		v.Cause = verdict.ShortOfMemory
		v.Detail = verdict.NoMemory.Detail
	}
}

// holdForMirror counts a copy of a large body in the mirror pool's account, so that a hung mirror refuses no client.
func (g *Gateway) holdForMirror(m mirror, size int) (release func(), ok bool) {
	if size <= relay.SmallBody {
		return nil, true
	}
	claim := new(budget.Claim)
	claim.Open(m.account, budget.Forced)
	if !claim.Hold(size, budget.Spare|budget.Document) || !g.recoding.Hold(int64(size)) {
		claim.Close()
		return nil, false
	}
	claim.Hold(size, budget.Forced) // It is copied once more to be sent.
	return func() {
		g.recoding.Hold(-int64(size))
		claim.Close()
	}, true
}
