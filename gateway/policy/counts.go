package policy

import (
	"slices"
	"time"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/limiter"
	"weir/limiter/escrow"
)

// maxRetention bounds how long the counts of a past period stay on disk.
const maxRetention = 60 * 24 * time.Hour

// counter is one count per key, which the variants of a policy share unless an override counts apart.
type counter struct {
	*limiter.CountTable
	family   string
	variants []*variant
	formers  []uint64 // tables whose counts belong to this one

	isInstalled bool
	rehashed    []rehashed // set by the first Install
}

// rehashed is a table of the same count whose keys have other hashes. A key's units can only follow when it has a request.
type rehashed struct {
	table  *escrow.Table
	hasher limiter.Hasher
}

func (g *Registry) time(now mono.Time) escrow.Time { return escrow.Time(g.epoch + int64(now)) }

// compileCount gives a variant its counter, and a limiter that applies the variant's limit to it.
func (s *Set) compileCount(v *variant, old *Set) (err error) {
	g, hashing := s.registry, hashedByName(s.conf.Cluster.Name)
	id := s.tableOf(v, naming{}, hashing)
	c := s.counters[id]
	if c == nil {
		c = &counter{family: s.family(v, naming{})}
		if was := old.counters[id]; was != nil {
			c.CountTable = was.CountTable
		} else {
			c.CountTable = limiter.NewCountTable(g.Counts.Table(id, g.time(mono.Now())), g.epoch)
		}
		s.counters[id] = c
	}
	v.counter = c
	c.variants = append(c.variants, v)
	namings := v.policy.renamings(naming{})
	if len(v.policy.table) > 1 {
		namings = append(namings, formerNamings...)
	}
	for _, n := range namings {
		if former := s.tableOf(v, n, hashing); former != id && !slices.Contains(c.formers, former) {
			c.formers = append(c.formers, former)
		}
	}
	if was := old.variants[v.identity]; was != nil && was.counter != nil && was.counter.CountTable == c.CountTable {
		v.limiter = was.limiter
		return nil
	}
	v.limiter, err = c.Limiter(v.policy.Name, v.spec)
	return err
}

// installCounts puts the counters of s to use, with what their keys have spent under other identities.
func (g *Registry) installCounts(s *Set) {
	g.installModes(s)
	now := mono.Now()
	clusterNames := g.Quotas.UseClusterName(s.conf.Cluster.Name)
	byReserve := map[int64]int64{} // number of counters that stop growing at the same point
	for _, c := range s.counters {
		byReserve[s.reserveFor(c.variants[0].policy)]++
	}
	for id, c := range s.counters {
		v := c.variants[0]
		p, isQuota := v.policy, v.spec.Algorithm == limiter.Quota
		use := escrow.Use{
			Shared:      g.fleet != nil && p.gossips(),
			Volatile:    !p.SavesCounts() && p.Scope != "cluster",
			SavedAtStop: !p.SavesCounts(),
			Lenient:     !p.WaitsForLostGateway(),
			Limit:       s.lowestLimit(v, now), // keys with a lower limit must ask the peers first
			MaxBytes:    s.countBytes(),
			Reserve:     s.reserveFor(p) + s.floorsOfOthers(),
			Siblings:    byReserve[s.reserveFor(p)] - 1,
			MinBytes:    max((s.reserve-s.reserveFor(p))/int64(len(s.counters)), int64(len(c.variants))*s.floorOfVariant(p)),
			Formers:     c.formers,
		}
		if isQuota {
			g.Quotas.Retain(id, min(2*p.length(), maxRetention))
		}
		c.Install(v.spec, use, now)
		if !c.isInstalled {
			c.rehashed = s.findRehashed(v, clusterNames)
			c.isInstalled = true
		}
	}
}

// findRehashed returns the tables that have a variant's count under other hashes.
func (s *Set) findRehashed(v *variant, clusterNames []string) (found []rehashed) {
	add := func(id uint64, hasher limiter.Hasher) {
		if t := s.registry.Counts.Lookup(id); t != nil {
			found = append(found, rehashed{table: t, hasher: hasher})
		}
	}
	for _, n := range append(v.policy.renamings(naming{}), naming{}) {
		add(s.tableOf(v, n, hashedBySecret), s.rules.Hasher)
		for _, name := range clusterNames {
			add(s.tableOf(v, n, hashedByName(name)), request.ClusterHasher(name))
		}
	}
	return found
}

// recall adds what r's key has spent under other hashes to its count.
func (u *use) recall(r *request.Request) {
	u.p.frame(r)
	u.v.recall(r.Scratch, u.key, r.Start)
}

// recall is use.recall for a key with the framed values of its dimensions.
func (v *variant) recall(values []byte, k limiter.Key, now mono.Time) {
	c := v.counter
	if c == nil {
		return
	}
	for _, was := range c.rehashed {
		if !was.table.Empty() {
			c.InheritKey(was.table, escrow.Key(was.hasher.Sum(values)), escrow.Key(k), c.Time(now))
		}
	}
}

// retireCounts releases the counters of old that s does not use. Their counts stay until their period ends.
func (s *Set) retireCounts(old *Set) {
	for id, c := range old.counters {
		if s.counters[id] == nil {
			c.Retire()
		}
	}
}

// StepCounts does the work of the counts that is due. See escrow.Node.Step.
func (g *Registry) StepCounts(now mono.Time) (calls []escrow.Call, wait time.Duration) {
	calls, next := g.Counts.Step(g.time(now))
	return calls, next.Sub(g.time(now))
}

// CountsNow returns the time for the calls of g.Counts.
func (g *Registry) CountsNow() escrow.Time { return g.time(mono.Now()) }

// syncCounts waits until the gateways that answer have exchanged all counts, for at most cluster.max_wait.
func (s *Set) syncCounts() {
	if s.registry.fleet == nil || len(s.counters) == 0 {
		return
	}
	select {
	case <-s.registry.Counts.Sync():
	case <-time.After(s.conf.Cluster.MaxWait):
	}
}
