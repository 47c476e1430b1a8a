package limiter

import (
	"sync"

	"weir/internal/base/mono"
	"weir/limiter/keyowner"
)

// maxLedgerTiers bounds the tiers that a ledger keeps prepared. Adaptive limits bring new numbers all the time.
const maxLedgerTiers = 1024

// ledgerShards divides keyowner.LedgerParts.
const ledgerShards = MinMaxBytes / minShardBytes

// ownerLedger is a local limiter as a keyowner.Ledger. The node's lock guards terms.
type ownerLedger struct {
	*Limiter
	terms keyowner.Terms

	tiersMu sync.Mutex
	tiers   map[Rate]*Tier
}

// NewOwners returns the node through which a gateway's limiters share their limits exactly. See [Limiter.UseOwners]. epoch is as
// in Options, and seed must be random.
func NewOwners(budget *Budget, epoch int64, seed uint64) *keyowner.Node {
	newLedger := func(t keyowner.Terms) (keyowner.Ledger, error) {
		// The least memory gives a limiter ledgerShards shards.
		l, err := New("of another gateway", specOf(t), Options{MaxBytes: MinMaxBytes, Budget: budget, Epoch: epoch})
		if err != nil {
			return nil, err
		}
		l.SetMaxBytes(DefaultMaxBytes)
		return &ownerLedger{Limiter: l, terms: t, tiers: map[Rate]*Tier{}}, nil
	}
	return keyowner.NewNode(keyowner.Options{NewLedger: newLedger, Budget: budget.ForCounts(), Seed: seed})
}

func termsOf(s Spec) keyowner.Terms {
	return keyowner.Terms{
		Algorithm:  uint8(s.Algorithm),
		MaxWait:    s.MaxWait,
		Parts:      s.Parts,
		Limit:      s.Rate.N,
		Per:        s.Rate.Per,
		Burst:      s.units(),
		Permits:    s.Algorithm == Concurrency,
		Paced:      s.Algorithm == LeakyBucket && s.MaxWait > 0,
		AlwaysSoon: s.AlwaysSoon,
	}
}

func specOf(t keyowner.Terms) Spec {
	return Spec{Algorithm: Algorithm(t.Algorithm), Rate: rateOf(t), Parts: t.Parts, MaxWait: t.MaxWait, AlwaysSoon: t.AlwaysSoon}
}

func rateOf(t keyowner.Terms) Rate { return Rate{N: t.Limit, Per: t.Per, Burst: t.Burst} }

func withRate(t keyowner.Terms, r Rate) keyowner.Terms {
	t.Limit = r.N
	t.Per = r.Per
	t.Burst = r.Burst
	return t
}

// tier returns the tier with the numbers of a request. It is nil for the ledger's own numbers, and for invalid ones.
func (g *ownerLedger) tier(t keyowner.Terms) *Tier {
	r := rateOf(t)
	if r == rateOf(g.terms) {
		return nil
	}
	g.tiersMu.Lock()
	defer g.tiersMu.Unlock()
	tier, known := g.tiers[r]
	if known {
		return tier
	}
	if specOf(withRate(g.terms, r)).Validate() == nil {
		tier = &Tier{rate: r}
	}
	if len(g.tiers) == maxLedgerTiers {
		clear(g.tiers)
	}
	g.tiers[r] = tier
	return tier
}

// lock locks a key's shard, and puts the key under a tier. The entry is nil if there is no room for it.
func (g *ownerLedger) lock(k keyowner.Key, tier *Tier, now mono.Time) (*shard, *entry) {
	s, h := g.shard(Key(k))
	s.mu.Lock()
	e, _ := s.enterTierLocked(Key(k), h, s.prepareLocked(tier), now)
	if e == nil && tier == nil {
		e = s.enterLocked(Key(k), h, now)
	}
	return s, e
}

func (g *ownerLedger) Peek(k keyowner.Key, t keyowner.Terms, n int64, now mono.Time) keyowner.Decision {
	return keyowner.Decision(g.PeekUnder(g.tier(t), Key(k), n, now))
}

func (g *ownerLedger) Decide(k keyowner.Key, t keyowner.Terms, n int64, now mono.Time) (keyowner.Decision, bool) {
	tier := g.tier(t)
	s, e := g.lock(k, tier, now)
	defer s.mu.Unlock()
	if e == nil {
		tier = nil // The overflow bucket has the ledger's own numbers.
	}
	return keyowner.Decision(s.peekLocked(e, tier, n, now)), e != nil
}

func (g *ownerLedger) Spend(k keyowner.Key, t keyowner.Terms, units keyowner.Spend, r *keyowner.Receipt, now mono.Time) (keyowner.Decision, bool) {
	tier := g.tier(t)
	s, e := g.lock(k, tier, now)
	defer s.mu.Unlock()
	b := &s.unknown
	if e != nil {
		b = &e.bucket
	} else {
		s.overflow++
	}
	mark := spendAt(s.meterOf(e), &s.rings, b, units)
	if r != nil {
		r.Mark = &spending{mark: mark, tier: s.tierOf(e), gen: s.gen, shared: e == nil}
	}
	return keyowner.Decision(s.peekLocked(e, tier, 0, now)), e != nil
}

// spendAt is meter.spend for units that may have been spent before the bucket's last change.
func spendAt(m meter, r *rings, b *bucket, s keyowner.Spend) mark {
	switch m := m.(type) {
	case *gcra: // The units have been refilling since, if the bucket was full.
		last := b.last
		b.last = s.At
		defer func() { b.last = max(b.last, last) }()
	case *windows:
		if id := m.periods.at(s.At).id; id < b.x {
			return mark{at: id} // That window is over.
		}
	}
	return m.spend(r, b, s.Units, s.At)
}

func (g *ownerLedger) Refund(k keyowner.Key, _ keyowner.Terms, n int64, r keyowner.Receipt, now mono.Time) {
	s, h := g.shard(Key(k))
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.findLocked(Key(k), h)
	sp, _ := r.Mark.(*spending)
	var b *bucket
	switch {
	case sp != nil && sp.shared:
		e, b = nil, &s.unknown
	case e == nil:
		return
	default:
		b = &e.bucket
	}
	m := s.meterOf(e)
	of := markOf(m, b, r, n)
	if sp != nil && sp.gen == s.gen && sp.tier.numbers() == s.tierOf(e).numbers() {
		of = sp.mark
	}
	if m.give(&s.rings, b, n, &of, now) {
		s.gen++
	}
}

// markOf makes up the mark of a charge from its times.
func markOf(m meter, b *bucket, r keyowner.Receipt, n int64) mark {
	switch m := m.(type) {
	case *gcra:
		// Network delay shifts the time, so a charge that ends within half a unit of the newest one is treated as the newest.
		end := span{ns: int64(r.Until)}
		if tat := m.tat(b); end.ns+m.unit.ns/2 >= tat.ns {
			end = tat
		}
		return mark{at: end.ns, frac: end.frac, given: b.y >> m.bits, from: r.At, left: n}
	case *windows:
		return mark{at: m.periods.at(r.At).id}
	case *sliding:
		return mark{at: m.part(r.At)}
	}
	return mark{}
}

func (g *ownerLedger) Credit(k keyowner.Key, n int64, now mono.Time) {
	g.Limiter.Credit(Key(k), n, now)
}

func (g *ownerLedger) Export(list []keyowner.Spend, k keyowner.Key, now mono.Time) []keyowner.Spend {
	s, h := g.shard(Key(k))
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.findLocked(Key(k), h)
	if e == nil || s.meterOf(e).idle(&e.bucket, now) {
		return list
	}
	return exportBucket(list, s.meterOf(e), &s.rings, &e.bucket, now)
}

// exportBucket appends the charges that leave a full bucket like b, which must owe units. Those of a window count as made in its
// middle, so that a delay or another clock does not move them to the next one.
func exportBucket(list []keyowner.Spend, m meter, r *rings, b *bucket, now mono.Time) []keyowner.Spend {
	switch m := m.(type) {
	case *gcra:
		list = append(list, exportDebt(m, b, now))
	case *windows:
		p, used := m.at(b, now)
		list = append(list, keyowner.Spend{At: p.start + (p.end-p.start)/2, Units: min(used, maxLimit)})
	case *sliding:
		for part := max(m.part(now), int64(b.last)) - m.parts; part <= int64(b.last); part++ {
			if units := m.count(r, b, part); units > 0 {
				list = append(list, keyowner.Spend{At: m.begin(part) + mono.Time(m.per/uint64(2*m.parts)), Units: units})
			}
		}
	}
	return list
}

// exportDebt returns the one charge that leaves a full bucket with the debt of b.
func exportDebt(m *gcra, b *bucket, now mono.Time) keyowner.Spend {
	at, tat := m.at(b, now)
	most := min(m.most, maxLimit)
	units, ticks := m.divide(least(m.sub(tat, span{ns: int64(at)}), m.cost(most)))
	if ticks > 0 || units == 0 {
		units++
	}
	return keyowner.Spend{At: min(at, mono.Time(m.sub(tat, m.cost(int64(units))).ns)), Units: int64(units)}
}

func (g *ownerLedger) Import(k keyowner.Key, t keyowner.Terms, list []keyowner.Spend, replace bool, now mono.Time) {
	if _, _, known := g.Counts(Key(k)); !known && len(list) == 0 {
		return
	}
	tier := g.tier(t)
	s, e := g.lock(k, tier, now)
	defer s.mu.Unlock()
	if e == nil && len(list) > 0 {
		e = s.displaceLocked(Key(k), mix(Key(k)), now)
	}
	if e == nil {
		return
	}
	under := s.prepareLocked(tier)
	m := s.meterUnder(under)
	b := m.fresh()
	for _, units := range list {
		spendAt(m, &s.rings, &b, units)
	}
	ours, theirs := s.peekLocked(e, tier, 0, now), m.decide(&s.rings, &b, 0, now)
	hasLessLeft := theirs.Left < ours.Left || theirs.Left == ours.Left && theirs.Reset > ours.Reset
	if replace || hasLessLeft {
		e.bucket, b = b, e.bucket
		s.setTierLocked(e, under)
	}
	m.drop(&s.rings, &b)
}

func (g *ownerLedger) Each(part int, now mono.Time, visit func(keyowner.Key, keyowner.Terms)) {
	type owing struct {
		key  Key
		tier *tierMeter
	}
	var list []owing
	s := &g.shards[part%ledgerShards]
	s.mu.Lock()
	for slot := part / ledgerShards; slot < s.used; slot += keyowner.LedgerParts / ledgerShards {
		if e := s.at(slot); !s.meterOf(e).idle(&e.bucket, now) {
			list = append(list, owing{e.key, s.tierOf(e)})
		}
	}
	s.mu.Unlock()
	own := termsOf(g.Spec())
	for _, o := range list {
		terms := own
		if o.tier != nil {
			terms = withRate(own, o.tier.rate)
		}
		visit(keyowner.Key(o.key), terms)
	}
}

// Len tells package keyowner how long a scan takes.
func (g *ownerLedger) Len() int { return int(g.Stats().Keys) }

func (g *ownerLedger) SetTerms(t keyowner.Terms, now mono.Time) {
	if g.SetSpec(specOf(t), now) == nil { // Only a table that a faulty peer has made has another algorithm.
		g.terms = t
	}
}

func (g *ownerLedger) Close() { g.Retire() }
