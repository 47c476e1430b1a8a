package telemetry

import (
	"context"
	"encoding/hex"
	"maps"
	"strings"
	"sync"
	"time"

	"weir/internal/base/printable"
)

// PermitStats describes what a pool shares with other gateways, and which tenants hold its permits.
type PermitStats struct {
	Pool    string
	Fleet   *FleetPermits // nil unless the gateways share the pool's permits
	Tenants []TenantWork  // the heaviest first; of all gateways if Fleet is set

	// HashName returns what a scrape under [WithoutNames] shows for a tenant's name. If it is nil, such a scrape has no tenants.
	HashName func(name string) string
}

// FleetPermits are the permits and the queue that the gateways share for a pool.
type FleetPermits struct {
	Gateways int
	Limit    int
	InFlight int
	Depth    map[string]int // waiting requests, by priority
	Delay    time.Duration
	Unshared bool // some gateways don't take part
}

// TenantWork is the recent work of one value of queue.by.
type TenantWork struct {
	Name    string
	Share   float64 // of the pool's work, from 0 to 1
	Permits float64 // held on average
}

type withoutNamesKey struct{}

// WithoutNames returns a context for scrapes that need no token. [Hub.Handler] shows them hashes in place of tenants' names.
func WithoutNames(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutNamesKey{}, true)
}

// Clients choose the names of tenants, so these bound the series that they can create.
const (
	maxTenantNames  = 256       // in use at a time, over all pools
	tenantNameKept  = time.Hour // after its last use
	maxTenantLength = 100       // characters

	// A new name needs both of these, so that made-up names don't use up the room, even in a quiet pool.
	minTenantShare   = 0.01
	minTenantPermits = 0.1

	reserved     = "weir:"
	otherTenants = reserved + "other"
	noTenant     = reserved + "none"
)

// tenantNames are the names that the label tenant has had recently. It is safe for concurrent use.
type tenantNames struct {
	mu       sync.Mutex
	lastUsed map[string]time.Time
}

// expire makes room for new names.
func (n *tenantNames) expire(now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.lastUsed, func(_ string, used time.Time) bool { return now.Sub(used) > tenantNameKept })
}

// label returns the value of the label tenant for t. show turns a name into a label.
func (n *tenantNames) label(t TenantWork, show func(string) string, now time.Time) string {
	if t.Name == "" {
		return noTenant
	}
	name := printable.Cut(t.Name, maxTenantLength)
	n.mu.Lock()
	defer n.mu.Unlock()
	_, known := n.lastUsed[name]
	heavy := t.Share >= minTenantShare && t.Permits >= minTenantPermits
	admitted := heavy && len(n.lastUsed) < maxTenantNames
	if !known && !admitted {
		return otherTenants
	}
	if n.lastUsed == nil {
		n.lastUsed = map[string]time.Time{}
	}
	n.lastUsed[name] = now
	return show(t.Name)
}

// plainName returns a tenant's name as a label. It escapes a name that could pass for one of weir's own labels.
func plainName(name string) string {
	if strings.HasPrefix(name, reserved) {
		name = reserved + "hex:" + hex.EncodeToString([]byte(name))
	}
	return printable.Cut(name, maxTenantLength)
}

// group returns a pool's work by label. The work of the tenants that are not listed is under otherTenants.
func (n *tenantNames) group(tenants []TenantWork, show func(string) string, now time.Time) map[string]TenantWork {
	if len(tenants) == 0 || tenants[0].Share <= 0 {
		return nil
	}
	groups := map[string]TenantWork{}
	add := func(label string, share, permits float64) {
		sum := groups[label]
		groups[label] = TenantWork{Share: sum.Share + share, Permits: sum.Permits + permits}
	}
	unlisted := 1.0
	for _, t := range tenants {
		add(n.label(t, show, now), t.Share, t.Permits)
		unlisted -= t.Share
	}
	if unlisted >= minTenantShare {
		add(otherTenants, unlisted, unlisted*tenants[0].Permits/tenants[0].Share)
	}
	return groups
}

func (s sink) permits(all []PermitStats, names *tenantNames, hashed bool, now time.Time) {
	names.expire(now)
	for _, p := range all {
		scope := "local"
		if f := p.Fleet; f != nil {
			scope = "cluster"
			s.gauge(fleetGateways, float64(f.Gateways), p.Pool)
			s.gauge(fleetLimit, float64(f.Limit), p.Pool)
			s.gauge(fleetInflight, float64(f.InFlight), p.Pool)
			s.gauge(fleetDelay, f.Delay.Seconds(), p.Pool)
			s.gauge(permitsUnshared, oneIf(f.Unshared), p.Pool)
			for _, priority := range bandNames {
				s.gauge(fleetDepth, float64(f.Depth[priority]), p.Pool, priority)
			}
		}
		show := plainName
		if hashed {
			show = p.HashName
		}
		if show == nil {
			continue
		}
		for tenant, work := range names.group(p.Tenants, show, now) {
			s.gauge(tenantShare, work.Share, p.Pool, scope, tenant)
			s.gauge(tenantPermits, work.Permits, p.Pool, scope, tenant)
		}
	}
}
