package pool

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/request/servicecall"
	"weir/internal/base/mono"
	"weir/shaping"
)

func chainRig(t *testing.T) *rig {
	return newRig(t, plainPool(1, "")+`
service_calls: {}
dimensions: [{name: tenant, from: "header:x-tenant"}]
backpressure: {queue: {by: tenant, weights: [{value: acme, weight: 4}]}}
`)
}

// chained returns a visit that has entered the pool with that context.
func (r *rig) chained(chain servicecall.Context, fields ...string) *Visit {
	v := r.visit(fields...)
	v.Request.Chain = chain
	v.Enter(v.Pool, true)
	return v
}

func (v *Visit) described() (ask shaping.Ask) {
	ask.Due = mono.Never
	v.describeCall(&ask, mono.Now())
	return ask
}

func TestCallInheritsItsTenant(t *testing.T) {
	r := chainRig(t)
	page := r.chained(servicecall.New(servicecall.Client, time.Now()), "x-tenant: acme")
	page.PassOn(1)
	chain := page.Request.Chain
	chain.Source = servicecall.Inherited
	call := r.chained(chain, "x-tenant: the-service").Request
	if got, want := r.pool.tenants.Class(call), r.pool.tenants.Class(page.Request); got != want || got.Weight != 4 {
		t.Errorf("the call has the class %+v, want %+v with the weight 4", got, want)
	}
	if got := string(r.pool.appendTenant(nil, call)); got != "acme" {
		t.Errorf("the call's tenant is called %q, want acme", got)
	}
	if chain.Class.Flow == call.ClusterHash("acme").Lo {
		t.Error("anyone can compute the tenant's hash")
	}
}

func TestEightFurtherCallsAreFavored(t *testing.T) {
	r := chainRig(t)
	chain := servicecall.New(servicecall.Inherited, time.Now())
	for i := range 12 {
		unentered := r.visit()
		unentered.Request.Chain = chain
		spared := unentered.followsAdmittedCall()
		v := r.chained(chain)
		if want := 1 <= i && i <= 8; v.described().Begun != want || spared != want {
			t.Errorf("call %d goes first: %v, is spared from shedding: %v; want %v", i, v.described().Begun, spared, want)
		}
		if v.sheddingRolls() != chain.ID {
			t.Errorf("call %d has dice of its own", i)
		}
		v.PassOn(1)
	}
}

func TestCallsLearnThatClientsGiveUp(t *testing.T) {
	const slowPage, otherPage = 1, 2
	for _, test := range []struct {
		othersServed int
		slow, other  servicecall.Impatience
	}{{0, servicecall.OfPool, servicecall.Patient}, {100, servicecall.OfPath, servicecall.Patient}} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(max(0, -mono.Now().Sub(0))) // The bubble's clock may begin before the process did.
			r := chainRig(t)
			page := func() *Visit { return r.chained(servicecall.New(servicecall.Client, time.Now())) }
			for range 4 {
				time.Sleep(time.Second)
				page().NoteGaveUp(slowPage, mono.Now())
				for range test.othersServed {
					v := page()
					v.HeadAt = mono.Now()
					v.NoteServed(otherPage)
				}
			}
			for group, want := range map[uint32]servicecall.Impatience{slowPage: test.slow, otherPage: test.other} {
				v := page()
				v.PassOn(group)
				if got := v.Request.Chain.Impatient; got != want {
					t.Errorf("beside %d served requests, group %d is impatient: got %v, want %v", test.othersServed, group, got, want)
				}
				chain := v.Request.Chain
				chain.Source = servicecall.Inherited
				ask := r.chained(chain).described()
				if ask.Impatient != (want == servicecall.OfPool) || (ask.Due != mono.Never) != (want == servicecall.OfPath) {
					t.Errorf("a call with the impatience %v asks the queue %+v", want, ask)
				}
			}
			if got := r.chained(servicecall.New(servicecall.Missing, time.Now())).described().Impatient; got != (test.slow == servicecall.OfPool) {
				t.Errorf("beside %d served requests, a call without a member is impatient: %v", test.othersServed, got)
			}
		})
	}
}
