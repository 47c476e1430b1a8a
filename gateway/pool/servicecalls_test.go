package pool

import (
	"net/netip"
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
		leavers, othersServed int
		own, others           shaping.Impatience // of the slow page, for the first leaver and for other clients
	}{
		{4, 0, shaping.OfPool, shaping.OfPool},
		{4, 100, shaping.OfPath, shaping.OfPath},
		{1, 0, shaping.OfClient, shaping.Patient},
		{1, 100, shaping.OfPath, shaping.Patient},
	} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(max(0, -mono.Now().Sub(0))) // The bubble's clock may begin before the process did.
			r := newRig(t, plainPool(1, "")+"\nservice_calls: {}\n")
			page := func(client int) *Visit {
				v := r.chained(servicecall.New(servicecall.Client, time.Now()))
				v.Request.Client = netip.AddrFrom4([4]byte{10, 0, 0, byte(client)})
				return v
			}
			for i := range 4 {
				time.Sleep(time.Second)
				page(i%test.leavers).NoteGaveUp(slowPage, mono.Now())
				for range test.othersServed {
					v := page(9)
					v.HeadAt = mono.Now()
					v.NoteServed(otherPage)
				}
			}
			expect := func(client int, group uint32, want shaping.Impatience) {
				v := page(client)
				v.PassOn(group)
				chain := v.Request.Chain
				chain.Source = servicecall.Inherited
				call := r.chained(chain)
				if got := call.described().Impatience; got != want {
					t.Errorf("%+v: a call for client %d and group %d has impatience %v, want %v", test, client, group, got, want)
				}
				if tenants := v.Pool.tenants; tenants.ClientID(call.Request) != tenants.ClientID(v.Request) {
					t.Errorf("%+v: a call does not belong to client %d", test, client)
				}
			}
			expect(0, slowPage, test.own)
			expect(9, slowPage, test.others)
			expect(0, otherPage, shaping.Patient)
			got := r.chained(servicecall.New(servicecall.Missing, time.Now())).described().Impatience
			if (got == shaping.OfPool) != (test.others == shaping.OfPool) {
				t.Errorf("%+v: a call without a member has impatience %v", test, got)
			}
		})
	}
}
