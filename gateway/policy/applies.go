package policy

import (
	"iter"
	"slices"
	"strings"
	"time"

	"weir/gateway/policy/quota"
	"weir/gateway/request"
	"weir/internal/match/expr"
	"weir/limiter"
)

// This file finds the variant that applies to a key while no request is at hand, for the views of the admin API.

// variantOf returns the policy's variant with that share, or else its first with that count, or nil.
func (s *Set) variantOf(policy string, share, count uint64) (found *variant) {
	p := s.byName[policy]
	if p == nil {
		return nil
	}
	for _, v := range p.variants {
		if v.share == share {
			return v
		}
		if found == nil && v.count == count {
			found = v
		}
	}
	return found
}

// current returns what has become in s of a variant of any set, or nil.
func (s *Set) current(v *variant) *variant {
	if same := s.variants[v.identity]; same != nil {
		return same
	}
	return s.variantOf(v.policy.Name, v.share, v.count)
}

// hash returns the key of those values of p's dimensions.
func (p *policy) hash(values []string) limiter.Key {
	var parts []byte
	for i, v := range values {
		if i < len(p.dims) { // a peer may know the policy with more dimensions
			v = p.counted(p.dims[i], v)
		}
		parts = appendValue(parts, v)
	}
	return p.hasher.Sum(parts)
}

func framed(values []string) (parts []byte) {
	for _, v := range values {
		parts = appendValue(parts, v)
	}
	return parts
}

// valuesOf returns the values of p's dimensions that a display name stands for, or nil if the name hides them.
func (p *policy) valuesOf(name string, k limiter.Key) []string {
	for _, values := range p.readings(name) {
		if p.hash(values) == k {
			return values
		}
	}
	return nil
}

// resolver finds the variants of many keys. It belongs to one goroutine.
type resolver struct {
	set      *Set
	literals map[*policy]map[limiter.Key][]string
}

// applying returns the variant that applies now to a key that was last seen under another, or the same. It has the caller's numbers.
func (rs *resolver) applying(last *variant, name string, k limiter.Key, caller quota.Caller) *variant {
	p := last.policy
	if len(p.table) == 1 && p.modes == nil && !slices.Contains(p.dims, rs.set.customerDim) {
		return rs.set.forCaller(last, caller)
	}
	values := p.valuesOf(name, k)
	if values == nil {
		values = rs.literalsOf(p)[k]
	}
	v := rs.set.inModeOfKey(rs.set.applying(last, values), values)
	return rs.set.forCaller(v, rs.set.callerOf(p, values, caller))
}

// literalsOf returns the values that p's overrides look for, by their hash. So a key is recognized even if its name is hashed.
func (rs *resolver) literalsOf(p *policy) map[limiter.Key][]string {
	if known, ok := rs.literals[p]; ok || len(p.dims) != 1 {
		return known
	}
	all := map[limiter.Key][]string{}
	indexed := p.overrides.by
	if p.modes != nil {
		indexed = slices.Concat(indexed, p.modes.index.by)
	}
	for _, by := range indexed {
		for literal := range by.values {
			all[p.hash([]string{literal})] = []string{literal}
		}
	}
	if rs.literals == nil {
		rs.literals = map[*policy]map[limiter.Key][]string{}
	}
	rs.literals[p] = all
	return all
}

// applying evaluates the overrides that read only the key's values, which may be unknown. The others are taken to hold as they did
// for the last variant.
func (s *Set) applying(last *variant, values []string) *variant {
	p := last.policy
	if len(p.table) == 1 || len(values) != len(p.dims) {
		return last
	}
	return p.table[s.pickByKey(p, s.requestOfKey(p, values), p.dims, slices.Index(p.table, last))]
}

// requestOfKey returns a request that has only those values of p's dimensions.
func (s *Set) requestOfKey(p *policy, values []string) *request.Request {
	r := request.Blank(s.rules, "GET", 0)
	for i, d := range p.dims {
		if !strings.HasPrefix(values[i], addressMark) {
			r.SetDimension(d, values[i])
		}
	}
	return r
}

// pickByKey is pick for a request of which only dims are known. last is the entry of the table that applied before.
func (s *Set) pickByKey(p *policy, r *request.Request, dims []int, last int) int {
	known := func(when *expr.Program) bool { return readsOnly(when, dims) }
	row := last / p.columns
	if when := p.condition(row); when != nil && known(when) {
		row = 0
	}
	consider := func(candidates iter.Seq[candidate]) {
		for c := range candidates {
			holds := c.when == nil
			if !holds && known(c.when) {
				holds, _ = c.when.Bool(r)
			}
			if holds && (row == 0 || c.item < row) {
				row = c.item
			}
		}
	}
	consider(slices.Values(p.overrides.always))
	for _, by := range p.overrides.by {
		if !slices.Contains(dims, by.dim) {
			continue
		}
		if at, ok := by.values[by.valueOf(r)]; ok {
			consider(at.all)
		}
	}
	if p.columns == 1 {
		return row
	}
	return row*p.columns + s.pickByKey(p.parent, r, dims, last%p.columns)
}

// condition returns the program of a row of p's table, or nil for row 0.
func (p *policy) condition(row int) *expr.Program {
	if row == 0 {
		return nil
	}
	return p.conditions[row-1]
}

// overrideText returns the condition of a variant's override as it may be shown, or "".
func (s *Set) overrideText(v *variant) string {
	if v.row > 0 {
		return s.rules.Secrets.Expression(v.policy.Overrides[v.row-1].When)
	}
	return ""
}

// perRequest reports whether a dimension differs between the requests of one caller.
func (s *Set) perRequest(dim int) bool {
	return s.rules.FromBody(dim) != 0 || slices.Contains([]string{"route", "path", "method"}, s.rules.Dimensions[dim].Name)
}

// sighting is when requests used a bucket.
type sighting struct {
	v           *variant
	key         limiter.Key
	first, last time.Time
}

// movedOn reports for each sighting whether its key has left the bucket for another of the same policy. Overrides that depend on
// the request may apply by turns, so there a bucket is left only if it was not used since the other one first was.
func (s *Set) movedOn(all []sighting) []bool {
	type owner struct {
		p   *policy
		key limiter.Key
	}
	latest := map[owner]sighting{}
	for _, x := range all {
		if o := (owner{x.v.policy, x.key}); x.last.After(latest[o].last) {
			latest[o] = x
		}
	}
	byCaller := func(v *variant) bool {
		when := v.policy.condition(v.row)
		return when == nil || !when.ReadsRequest() && !slices.ContainsFunc(when.Uses(), s.perRequest)
	}
	moved := make([]bool, len(all))
	for i, x := range all {
		other := latest[owner{x.v.policy, x.key}]
		if other.last.After(x.last) && other.v.count != x.v.count {
			moved[i] = other.first.After(x.last) || byCaller(x.v) && byCaller(other.v)
		}
	}
	return moved
}
