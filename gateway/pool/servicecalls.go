package pool

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"weir/gateway/request"
	"weir/gateway/request/servicecall"
	"weir/gateway/request/tenant"
	"weir/internal/base/mono"
	"weir/shaping"
)

// This file applies service_calls: what a request passes on to its calls, and how a pool treats those calls.

// serviceCalls is what all pools know about the requests that calls are made for. It outlives reloads.
type serviceCalls struct {
	progress   servicecall.Progress
	departures servicecall.Departures
	names      servicecall.Names
	held       heldCalls
	anyPool    atomic.Pointer[shaping.Impatient] // the last verdict that several clients of some pool are giving up, or nil
}

// chainedCall is a visit's place among the calls of its request. It is zero unless the call has inherited a context.
type chainedCall struct {
	record    servicecall.Record
	isFavored bool // whether it is the request's first call to the pool, or one of the next servicecall.FurtherCalls
}

func (v *Visit) isChained() bool { return v.Request.Chain.Source == servicecall.Inherited }

// sheddingRolls returns the random numbers for the gateway's shedder and the pool's. A request and all its calls get the same
// ones, so that shedding takes whole requests.
func (v *Visit) sheddingRolls() uint64 {
	if v.Request.Chain.Source != servicecall.Off {
		return v.Request.Chain.ID
	}
	return rand.Uint64()
}

// followsAdmittedCall reports whether the pool has let in an earlier call of the request, and still favors it.
func (v *Visit) followsAdmittedCall() bool {
	if !v.isChained() {
		return false
	}
	earlier := v.Pool.calls.progress.Of(v.Request.Chain.ID, v.Pool.nameHash).Calls()
	return 0 < earlier && earlier <= servicecall.FurtherCalls
}

// countCall counts a chained call that the pool lets in.
func (v *Visit) countCall() {
	v.call.record = v.Pool.calls.progress.Of(v.Request.Chain.ID, v.Pool.nameHash)
	v.call.isFavored = v.call.record.CountCall() <= servicecall.FurtherCalls
}

// describeCall tells the queue about the request that a call is made for.
func (v *Visit) describeCall(ask *shaping.Ask, now mono.Time) {
	chain := &v.Request.Chain
	if !v.isChained() {
		if verdict := v.Pool.calls.anyPool.Load(); verdict != nil && verdict.HasAll(now) {
			ask.Impatience = shaping.OfPool
		}
		return
	}
	ask.Impatience = chain.Impatient
	if v.call.isFavored {
		ask.Request = chain.ID
		ask.Begun = v.call.record.HasBegun()
	}
}

// PassOn completes the context that the endpoint gets, once the request has its permit. group is the ID of its path group.
func (v *Visit) PassOn(group uint32) {
	p, r := v.Pool, v.Request
	chain, calls := &r.Chain, p.calls
	if calls.departures.AreAny(servicecall.Kind(group), v.Begun) { // Those who leave another page say nothing about this one's clients.
		chain.Impatient = v.impatience(servicecall.Kind(group))
	}
	chain.Class.Band = tenant.Band(r.Priority)
	if v.isChained() {
		v.call.record.Begin()
	} else {
		chain.Began = uint32(time.Now().Unix())
	}
	if p.tenants.By < 0 || chain.HasTenant() {
		chain.Class.Flow = p.tenants.ClientID(r)
		return
	}
	own := p.tenants.Class(r)
	chain.Class = own
	if !calls.names.Has(own.Flow) {
		r.Scratch = p.tenants.AppendName(r.Scratch[:0], r)
		calls.names.Set(own.Flow, r.Scratch)
	}
}

// impatience returns what the request's calls learn about its client. If the request is a call itself, it passes on what it has inherited.
func (v *Visit) impatience(page servicecall.Kind) shaping.Impatience {
	p, inherited := v.Pool, v.Request.Chain.Impatient
	client := p.tenants.ClientID(v.Request)
	switch ofPool := p.calls.departures.Impatient(p.kind()); {
	case ofPool.HasAll(v.Begun), inherited == shaping.OfPool:
		return shaping.OfPool
	case ofPool.Has(client, v.Begun), inherited == shaping.OfClient:
		return shaping.OfClient
	case p.calls.departures.Impatient(page).Has(client, v.Begun):
		return shaping.OfPath
	}
	return inherited
}

// kind returns the kind of all the pool's requests. Those of path groups have only 32 bits.
func (p *Pool) kind() servicecall.Kind { return servicecall.Kind(p.nameHash | 1<<63) }

// NoteServed counts a request that has got its response, for the clients of its pool and of its path group.
func (v *Visit) NoteServed(group uint32) {
	v.findCallee(v.HeadAt)
	departures := &v.Pool.calls.departures
	departures.Served(v.Pool.kind(), v.HeadAt)
	departures.Served(servicecall.Kind(group), v.HeadAt)
}

// NoteGaveUp counts a client that has left or has run out of time, for its pool and for its path group.
func (v *Visit) NoteGaveUp(group uint32, now mono.Time) {
	v.findCallee(now)
	calls, client := v.Pool.calls, v.Pool.tenants.ClientID(v.Request)
	calls.departures.Left(servicecall.Kind(group), client, now)
	if verdict := calls.departures.Left(v.Pool.kind(), client, now); verdict.HasAll(now) {
		calls.anyPool.Store(&verdict)
	}
}

// RanOutOfTime reports whether the client's deadline or the route's timeout has ended the request before its response.
func (v *Visit) RanOutOfTime(now mono.Time) bool {
	if v.Tries == 0 {
		return now >= v.latest()
	}
	return v.wasAbandoned()
}

// appendTenant appends the name under which the request's tenant is shown.
func (p *Pool) appendTenant(b []byte, r *request.Request) []byte {
	if r.Chain.HasTenant() {
		return p.calls.names.Append(b, r.Chain.Class.Flow)
	}
	return p.tenants.AppendName(b, r)
}

// ExplainedInheritance is what a call between services inherits.
type ExplainedInheritance struct {
	Member    string `json:"member" doc:"The state of the weir member in the baggage header: inherited, missing, malformed or expired. It is client on a listener that service_calls does not list, where weir replaces the member."`
	Priority  string `json:"priority,omitempty" doc:"The inherited priority, which applies if the route sets none."`
	Tenant    string `json:"tenant,omitempty" doc:"The inherited tenant: its name if this gateway knows it, or else a hash."`
	Weight    int    `json:"weight,omitempty" doc:"The inherited weight."`
	Impatient bool   `json:"impatient,omitempty" doc:"Whether the clients of such requests are giving up. The call then gets the short wait in a queue that stands, unless its pool has a written wait."`
}

// ExplainInheritance describes a request's context, or returns nil without service_calls.
func (s *Set) ExplainInheritance(r *request.Request) *ExplainedInheritance {
	chain := &r.Chain
	if chain.Source == servicecall.Off {
		return nil
	}
	e := &ExplainedInheritance{Member: chain.Source.String(), Impatient: chain.Impatient != shaping.Patient}
	if chain.Source == servicecall.Inherited {
		e.Priority = tenant.Priority(chain.Class.Band).String()
	}
	if chain.HasTenant() {
		e.Tenant = string(s.calls.names.Append(nil, chain.Class.Flow))
		e.Weight = int(chain.Class.Weight)
	}
	return e
}
