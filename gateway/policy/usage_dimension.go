package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/internal/base/mono"
)

// This file finds a key such as user:12345 by one dimension. Only reads do that: a reset must not hit buckets that it doesn't name.

// maxMatches bounds the buckets that one such key finds.
const maxMatches = 64

// dimensionValue is a value of one dimension.
type dimensionValue struct {
	dim   int
	value string
}

// parseDimensionValue reads DIMENSION:VALUE. The name may omit an _id at its end.
func (s *Set) parseDimensionValue(key string) (dv dimensionValue, ok bool) {
	name, value, _ := strings.Cut(key, ":")
	if dv.dim, ok = s.rules.Lookup(name); !ok {
		dv.dim, ok = s.rules.Lookup(name + "_id")
	}
	if !ok || value == "" {
		return dv, false
	}
	dv.value = s.canonical(dv.dim, value)
	return dv, true
}

// canonical returns a value as requests have it.
func (s *Set) canonical(dim int, value string) string {
	if address, ok := strings.CutPrefix(value, addressMark); ok {
		return addressMark + s.canonical(request.IPDimension, address)
	}
	value = s.rules.Dimensions[dim].Normalize(value)
	if !s.isAddress(dim) {
		return value
	}
	network, _ := s.rules.Canonical(dim, value)
	return cmp.Or(network, value)
}

// shown returns the value, or its hash if it is secret.
func (s *Set) shown(dv dimensionValue) string {
	return string(appendName(nil, 0, s.rules, dv.dim, dv.value))
}

// match returns this gateway's buckets that have the value which a key gives for a dimension. If a policy has further
// dimensions, its buckets can be found only among the watched ones.
func (s *Set) match(key string, now mono.Time) (refs []KeyRef) {
	dv, ok := s.parseDimensionValue(key)
	if !ok {
		return nil
	}
	s.eachReading(dv.value, func(v *variant, values []string, ref KeyRef) {
		if !slices.Equal(v.policy.dims, []int{dv.dim}) || len(refs) == maxMatches {
			return
		}
		if _, _, exists := v.limiter.Counts(ref.Hash); exists {
			b := s.registry.callers.Follow(ref.Name, v.tracked(), ref.Hash, now)
			ref.Caller = b.Caller
			refs = s.appendRef(refs, cmp.Or(s.current(b.Variant), v), values, ref)
		}
	})
	for _, b := range s.registry.callers.WithValue(s.shown(dv)) {
		v := s.current(b.Variant)
		if v == nil || len(v.policy.dims) < 2 || len(refs) == maxMatches {
			continue
		}
		values := knownValues(&b, "")
		if at := slices.Index(v.policy.dims, dv.dim); at >= 0 && at < len(values) && values[at] == dv.value {
			refs = s.appendRef(refs, v, values, KeyRef{Hash: b.Key, Name: b.Name, Seen: wallOrZero(b.Seen), Caller: b.Caller})
		}
	}
	return refs
}

// matchInFleet returns the buckets that any gateway finds by one dimension, each once and in the order of the configuration.
func (l *keyLookup) matchInFleet(key string) (refs []KeyRef) {
	s := l.set
	found := s.match(key, mono.Now())
	for _, reply := range l.askPeers(KeyCall{Match: key}) {
		found = append(found, reply.Found...)
	}
	for _, ref := range found {
		isSame := func(other KeyRef) bool { return s.isSameBucket(ref, other) }
		if len(refs) < maxMatches && s.variantOfRef(ref) != nil && !slices.ContainsFunc(refs, isSame) {
			refs = append(refs, ref)
		}
	}
	slices.SortStableFunc(refs, func(a, b KeyRef) int {
		return cmp.Or(s.byName[a.Policy].order-s.byName[b.Policy].order, cmp.Compare(a.Name, b.Name))
	})
	return refs
}

// isSameBucket reports whether two known refs are about the same key of a policy, at whichever gateways.
func (s *Set) isSameBucket(a, b KeyRef) bool {
	if a.Policy != b.Policy || a.Count != b.Count {
		return false
	}
	_, ofA := s.resolve(a)
	_, ofB := s.resolve(b)
	return ofA == ofB
}

// addMatches adds the buckets that a key finds by one dimension. exact has those that u lists already.
func (l *keyLookup) addMatches(u *Usage, key string, exact []KeyRef) {
	s := l.set
	dv, ok := s.parseDimensionValue(key)
	if !ok {
		return
	}
	name, _, _ := strings.Cut(key, ":")
	u.Key = cmp.Or(u.Key, name+":"+s.shown(dv))
	u.Hint = s.hintFor(dv)
	refs := l.matchInFleet(key)
	if len(refs) == 0 {
		return
	}
	if len(refs) == maxMatches {
		u.Hint = fmt.Sprintf("only the first %d buckets are listed: for any other, ask with its policy's values, joined by colons", maxMatches)
	}
	for i, parts := range l.readEverywhere(refs) {
		ref := refs[i]
		isListed := slices.ContainsFunc(exact, func(other KeyRef) bool { return s.isSameBucket(ref, other) })
		if ref.Node != "" {
			maps.DeleteFunc(parts, func(node string, part KeyPart) bool {
				return part.Allowed+part.Refused == 0 || (isListed && node == s.conf.Node.Name)
			})
		}
		if len(parts) > 0 && (ref.Node != "" || !isListed) {
			u.Policies = append(u.Policies, s.addUpMatch(ref, parts))
		}
	}
}

// addUpMatch is addUp for a bucket that each gateway may keep for itself. It then shows the least that one has left.
func (s *Set) addUpMatch(ref KeyRef, parts map[string]KeyPart) PolicyUsage {
	u := s.addUp(ref, parts)
	u.Key = ref.Name
	for _, part := range parts {
		if part.HasLeft && part.Left < u.Remaining {
			u.Remaining, u.ResetAfterMS = part.Left, Millis(part.Reset)
		}
	}
	return u
}

// hintFor says how to ask for the buckets that a search by one dimension can miss, or returns "" if there are none.
func (s *Set) hintFor(dv dimensionValue) string {
	i := slices.IndexFunc(s.policies, func(p *policy) bool { return len(p.dims) > 1 && slices.Contains(p.dims, dv.dim) })
	if i < 0 {
		return ""
	}
	p := s.policies[i]
	var parts []string
	for at, dim := range p.dims {
		if dim == dv.dim && !s.rules.Dimensions[dim].Secret {
			parts = append(parts, dv.value)
		} else {
			parts = append(parts, strings.ToUpper(p.Dimensions[at]))
		}
	}
	return fmt.Sprintf("policy %s counts by %s, so only each gateway's busiest keys were searched: for any other, ask with key=%s",
		p.Name, strings.Join(p.Dimensions, " and "), strings.Join(parts, ":"))
}
