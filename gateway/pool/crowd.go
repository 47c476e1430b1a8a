package pool

import (
	"slices"
	"sync/atomic"

	"weir/gateway/pool/load"
	"weir/internal/base/mono"
	"weir/shaping"
	"weir/shaping/work"
)

// This file counts the requests that find a pool full, so that the status can name the tenant that floods it.

// crowd is the requests that have waited for a pool, or were shed for any reason.
type crowd struct {
	shed [shaping.Bands]atomic.Uint64

	// These are by tenant, and stay empty without queue.by.
	waiting, refused work.Meter
}

func (c *crowd) setNaming(naming string) {
	c.waiting.SetNaming(naming)
	c.refused.SetNaming(naming)
}

func (c *crowd) tick(now mono.Time) {
	c.waiting.Tick(now)
	c.refused.Tick(now)
}

// tenantName returns the name of the request's tenant. It is valid until the next use of the request's scratch buffer.
func (v *Visit) tenantName() []byte {
	r := v.Request
	r.Scratch = v.Pool.appendTenant(r.Scratch[:0], r)
	return r.Scratch
}

func (v *Visit) hasTenants() bool { return v.Pool.tenants.By >= 0 || v.Request.Chain.HasTenant() }

// beginWaiting counts the request as waiting until the hold ends.
func (v *Visit) beginWaiting(class shaping.Class, now mono.Time) work.Hold {
	if !v.hasTenants() {
		return work.Hold{}
	}
	hold, isNew := v.Pool.crowd.waiting.Begin(class, now)
	if isNew {
		hold.Name(v.tenantName())
	}
	return hold
}

// CountShed counts a request that has ended without being served, because the pool or the gateway had no room for it.
func (v *Visit) CountShed(now mono.Time) {
	p := v.Pool
	if p == nil {
		return
	}
	p.crowd.shed[load.Band(v.Request.Priority)].Add(1)
	p.activity.mark()
	if v.hasTenants() {
		p.crowd.refused.Count(p.tenants.Class(v.Request), now, v.tenantName)
	}
}

// addTo adds the shed requests and the crowding tenants to a view.
func (c *crowd) addTo(v *QueueView) {
	v.ShedTotal = map[string]uint64{}
	for b := range shaping.Band(shaping.Bands) {
		v.ShedTotal[load.BandName(b)] = c.shed[b].Load()
	}
	waiting, refused := c.waiting.Summary(), c.refused.Summary()
	v.Crowd = CrowdView{Waiting: waiting.Permits, Refused: refused.Permits}
	entry := func(t work.Tenant) *TenantView {
		i := slices.IndexFunc(v.Crowd.Tenants, func(other TenantView) bool { return other.Flow == t.Flow })
		if i < 0 {
			i = len(v.Crowd.Tenants)
			v.Crowd.Tenants = append(v.Crowd.Tenants, TenantView{Name: t.Name, Flow: t.Flow})
		}
		return &v.Crowd.Tenants[i]
	}
	for _, t := range waiting.Heaviest(shownTenants).Tenants {
		entry(t).Waiting = t.Permits
	}
	for _, t := range refused.Heaviest(shownTenants).Tenants {
		entry(t).Refused = t.Permits
	}
}

// CrowdView is the requests with a tenant that have found a pool full at one gateway, over the last ten seconds.
type CrowdView struct {
	Waiting float64      // mean number in the queue
	Refused float64      // shed requests per second
	Tenants []TenantView // those with the most of either
}
