package policy

import (
	"fmt"
	"slices"

	"weir/limiter"
	"weir/limiter/strict"
)

// This file gives each variant the state that it counts in, and keeps that through edits.

// compileState gives the variants of p their identities and limiters.
func (s *Set) compileState(p *policy, old *Set) error {
	for _, v := range p.variants {
		v.identity, v.share = s.identify(v, p.ownScope(), naming{})
		_, v.count = s.identify(v, p.ownScope(), naming{counts: p.Counts()})
		if s.variants[v.identity] != nil {
			panic("BUG: two variants of policy " + p.Name + " have the same identity")
		}
		s.variants[v.identity] = v
	}
	for _, v := range p.variants {
		v.continues = s.predecessor(v, old)
		compile := s.compileBuckets
		if p.Counts() {
			compile = s.compileCount
		}
		if err := compile(v, old); err != nil {
			return err
		}
		s.countFixed(v)
		if p.Counts() {
			s.compileFormers(v)
		}
	}
	if p.Scope == "strict" {
		if err := s.compileStrict(p, old); err != nil {
			return err
		}
	}
	for _, v := range p.variants {
		v.pair()
	}
	return nil
}

// predecessor returns the identity under which old had a variant's buckets, or "". That is another than its own if its policy or
// override has a new name, or if a condition that reads only the key was edited.
func (s *Set) predecessor(v *variant, old *Set) string {
	p := v.policy
	if old.variants[v.identity] != nil {
		return v.identity
	}
	if unnamed, _ := s.identify(v, p.ownScope(), naming{byCondition: true}); old.variants[unnamed] != nil && s.variants[unnamed] == nil {
		return unnamed
	}
	for _, n := range p.renamings(naming{}) {
		if former, _ := s.identify(v, p.ownScope(), n); old.variants[former] != nil {
			return former
		}
	}
	was := old.byName[p.Name]
	if was == nil || was.off || len(was.table) != len(p.table) {
		return ""
	}
	inPlace := was.table[slices.Index(p.table, v)]
	byKey := naming{counts: true, apart: true}
	is, _ := s.identify(v, p.ownScope(), byKey)
	had, _ := old.identify(inPlace, was.ownScope(), byKey)
	taken := slices.ContainsFunc(p.variants, func(other *variant) bool { return other.continues == inPlace.identity })
	if is != had || taken || s.variants[inPlace.identity] != nil {
		return ""
	}
	return inPlace.identity
}

// compileBuckets gives a variant a limiter with buckets of its own.
func (s *Set) compileBuckets(v *variant, old *Set) (err error) {
	v.savedAs = []uint64{v.share}
	namings := v.policy.renamings(naming{})
	if v.row > 0 {
		namings = append(namings, naming{byCondition: true})
	}
	for _, n := range namings {
		if former, id := s.identify(v, v.policy.ownScope(), n); s.variants[former] == nil {
			v.savedAs = append(v.savedAs, id)
		}
	}
	if was := old.variants[v.continues]; was != nil && was.counter == nil {
		v.limiter = was.limiter
		v.hasAllShards = was.hasAllShards
		return nil
	}
	g := s.registry
	v.hasAllShards = s.hasRoomForAllShards()
	o := limiter.Options{Budget: g.budget, MaxBytes: s.firstBytes(v), Epoch: g.epoch}
	if v.policy.gossips() {
		o.Fleet, o.Share = g.fleet, v.share
	}
	v.limiter, err = limiter.New(v.policy.Name, v.spec, o)
	return err
}

// compileStrict gives the variants of p their policies in the store. Each inherits what its keys have spent under other ids.
func (s *Set) compileStrict(p *policy, old *Set) (err error) {
	current := naming{counts: p.Counts(), zoneless: true}
	idOf := func(v *variant, n naming) uint64 {
		_, id := s.identify(v, "strict", n)
		return id
	}
	inUse := map[uint64]bool{}
	for _, v := range p.variants {
		inUse[idOf(v, current)] = true
	}
	for _, v := range p.variants {
		if v.strict, err = strict.NewPolicy(idOf(v, current), v.spec); err != nil {
			return fmt.Errorf("scope: strict: %w", err)
		}
		if p.settle != nil || p.distinct != nil {
			v.strict.TrackEstimates()
		}
		zoned := idOf(v, naming{counts: current.counts}) // where older versions count
		v.strict.Mirror(zoned)
		v.strictIDs = []uint64{idOf(v, current), zoned}
		for _, n := range slices.Concat(p.renamings(current), p.renamings(naming{counts: current.counts})) {
			v.strictIDs = append(v.strictIDs, idOf(v, n))
		}
		v.strictIDs = append(v.strictIDs, idOf(v, naming{byCondition: true}))
		for _, n := range formerNamings {
			n.counts = current.counts
			v.strictIDs = append(v.strictIDs, idOf(v, n))
		}
		if was := old.variants[v.continues]; was != nil {
			v.strictIDs = append(v.strictIDs, was.strictIDs...)
		}
		own := v.strictIDs[0]
		v.strictIDs = slices.DeleteFunc(v.strictIDs, func(id uint64) bool { return id != own && inUse[id] }) // it counts apart now
		v.strictIDs = distinct(v.strictIDs, 2*strict.MaxInherited)
	}
	for _, v := range p.variants {
		v.strict.Inherit(v.strictIDs...)
		for _, other := range p.variants[:min(len(p.variants), 2*strict.MaxInherited)] {
			if other.count == v.count {
				v.strict.Inherit(other.strictIDs...)
			}
		}
	}
	return nil
}

// distinct returns the first of the ids, each once.
func distinct(ids []uint64, most int) (first []uint64) {
	for _, id := range ids {
		if len(first) < most && !slices.Contains(first, id) {
			first = append(first, id)
		}
	}
	return first
}

// EachBucket visits the limiters of the active rates. ids are the names that their saved state may have, the current one first.
func (g *Registry) EachBucket(visit func(l *limiter.Limiter, ids []uint64)) {
	for _, v := range g.current.Load().variants {
		if v.counter == nil {
			visit(v.limiter, v.savedAs)
		}
	}
}
