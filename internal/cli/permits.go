package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"weir/gateway/pool"
	"weir/internal/base/printable"
)

// printPermits writes the state of adaptive limits, the permits of the pools that share them, and the heaviest tenants of all pools.
func (r *statusReport) printPermits(w *table) {
	var adaptive, shared, tenants [][]any
	for _, p := range r.Pools {
		if o := p.Queue.Overload; o != nil {
			adaptive = append(adaptive, []any{p.Name, o.Text})
		}
		if f := p.Queue.Fleet; f != nil {
			shared = append(shared, []any{p.Name, f.Limit, f.InFlight, f.Waiting, f.Gateways, cmp.Or(f.Coordinator, "none")})
		}
		tenants = append(tenants, tenantRows(p.Name, r.Tenants[p.Name])...)
	}
	w.block(adaptive, "POOL", "OVERLOAD PROTECTION")
	w.block(shared, "POOL", "SHARED PERMITS", "IN USE", "WAITING", "GATEWAYS", "COORDINATOR")
	w.block(tenants, "POOL", "TENANT", "SHARE OF WORK", "PERMITS", "MEAN QUEUE", "SHED/S")
	if len(adaptive)+len(shared)+len(tenants) > 0 {
		w.linef("")
	}
}

// tenantRows lists a pool's tenants by their share of the work or of the refusals, whichever is larger.
func tenantRows(name string, tenants []pool.TenantView) (rows [][]any) {
	refused := 0.0
	for _, t := range tenants {
		refused += t.Refused
	}
	weight := func(t pool.TenantView) float64 { return max(t.Share, t.Refused/max(1, refused)) }
	byWeight := func(a, b pool.TenantView) int { return cmp.Compare(weight(b), weight(a)) }
	isMeasured := slices.ContainsFunc(tenants, func(t pool.TenantView) bool { return t.Permits > 0 })
	for _, t := range slices.SortedStableFunc(slices.Values(tenants), byWeight) {
		share, permits := "-", "-"
		if isMeasured {
			share, permits = workShare(t), fmt.Sprintf("%.1f", t.Permits)
		}
		rows = append(rows, []any{name, tenantName(t.Name), share, permits, decimal(t.Waiting), decimal(t.Refused)})
	}
	return rows
}

// tenantName shows a value of queue.by, which a client has chosen.
func tenantName(name string) string { return cmp.Or(printable.Cut(name, 60), "(no value)") }

func workShare(t pool.TenantView) string {
	if t.Share < 0.005 {
		return "<1%"
	}
	return fmt.Sprintf("%.0f%%", 100*t.Share)
}

// permitsInUse says how full a pool is. With shared permits, it gives the fleet's numbers.
func permitsInUse(p *pool.Explained) string {
	if f := p.Queue.Fleet; f != nil {
		return fmt.Sprintf("%d of the fleet's %d permits in use, %d waiting", f.InFlight, f.Limit, f.Waiting)
	}
	return fmt.Sprintf("%d of %d permits in use, %d waiting", p.InUse, p.Seats, p.Waiting)
}

// explainSharing writes who shares a pool's permits: the gateways, and the tenants.
func explainSharing(w *table, p *pool.Explained) {
	where := "on this gateway"
	if f := p.Queue.Fleet; f != nil {
		where = "in the fleet"
		w.row("permits", fmt.Sprintf("gateways: %d; coordinator: %s; this gateway holds %d and uses %d",
			f.Gateways, cmp.Or(f.Coordinator, "none"), p.Seats, p.InUse))
		for _, problem := range f.Problems {
			w.row("warning", problem)
		}
	}
	work := p.Queue.Work
	if work == nil || len(work.Tenants) == 0 {
		return
	}
	own := "is not among the heaviest tenants"
	var others []string
	for _, t := range work.Tenants {
		if t.Name == work.Tenant {
			own = "has " + workShare(t) + " of the work"
		} else {
			others = append(others, tenantName(t.Name)+" "+workShare(t))
		}
	}
	line := fmt.Sprintf("%s %s %s", tenantName(work.Tenant), own, where)
	if len(others) > 0 {
		line += "; others: " + strings.Join(others, ", ")
	}
	w.row("work", line)
}
