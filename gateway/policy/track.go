package policy

import (
	"cmp"
	"slices"
	"strings"

	"weir/gateway/policy/busiest"
	"weir/gateway/policy/quota"
	"weir/gateway/request"
	"weir/limiter"
)

// This file describes requests and variants to the trackers of package busiest.

const maxValueBytes = 1024 // of a secret key that is kept for a reset

type callers = busiest.Callers[*variant]

// tracked returns v as the tracker of callers knows it.
func (v *variant) tracked() busiest.Limit[*variant] {
	return busiest.Limit[*variant]{Variant: v.listed, Count: v.count, Limiter: v.listed.limiter}
}

func senderOf(r *request.Request) quota.Caller {
	return quota.Caller{Customer: r.Caller.CustomerName(), Plan: r.Caller.Plan}
}

// sampleCaller counts a request that policies were charged for, if the tracker picks it.
func sampleCaller(c *callers, r *request.Request, uses []use) {
	if n := c.Sample(r.Start); n > 0 {
		noteCaller(c, r, uses, n)
	}
}

// noteCaller counts n requests from r's sender. Unless the caller is named by the dimension `key`, its name is the bucket's too.
func noteCaller(c *callers, r *request.Request, uses []use, n uint64) {
	var room [8]busiest.Use[*variant]
	noted := room[:0]
	names := r.Scratch[:0]
	for _, u := range uses {
		start := len(names)
		names = appendCallerName(names, cmp.Or(u.call, r), u.p)
		if len(names) > start || len(u.p.dims) == 0 {
			noted = append(noted, busiest.Use[*variant]{Caller: names[start:], Limit: u.v.tracked(), Key: u.key, Units: u.n})
		}
	}
	c.Note(busiest.Request{From: senderOf(r), Start: r.Start, Weight: n}, noted)

	for _, u := range noted {
		if !u.First {
			continue
		}
		p := u.Limit.Variant.policy
		call := r
		if i := slices.IndexFunc(uses, func(of use) bool { return of.call != nil && of.key == u.Key }); i >= 0 {
			call = uses[i].call
		}
		if values := secretValues(call, p.dims); values != nil || isNamedByKey(call, p) {
			start := len(names)
			names = appendValues(names, call, p.dims)
			c.Describe(u, names[start:], values)
		}
	}
	r.Scratch = names
}

// secretValues returns a copy of r's values of dims if one of them is secret, and they are short enough to keep.
func secretValues(r *request.Request, dims []int) (values []string) {
	if !slices.ContainsFunc(dims, func(d int) bool { return r.Rules.Dimensions[d].Secret }) {
		return nil
	}
	size := 0
	for _, d := range dims {
		v, ok := r.Dimension(d)
		if strings.HasPrefix(v, addressMark) { // It would be read as an address, so a reset would hit that.
			return nil
		}
		if !ok {
			address, _ := r.FallbackAddress()
			v = addressMark + address
		}
		if size += len(v); size > maxValueBytes {
			return nil
		}
		values = append(values, strings.Clone(v))
	}
	return values
}

// knownValues returns the values of a bucket's dimensions, or nil. caller is the name that it is watched under.
func knownValues(b *busiest.Bucket[*variant], caller string) []string {
	if b.Values != nil {
		return b.Values
	}
	return b.Variant.policy.valuesOf(cmp.Or(b.Name, caller), b.Key)
}

// retainCallers moves the watched buckets to the variants of a new configuration, and forgets those whose counts are gone.
func retainCallers(c *callers, variants map[string]*variant) {
	byCount := make(map[uint64]*variant, len(variants))
	for _, v := range variants {
		if byCount[v.count] == nil || v.row == 0 {
			byCount[v.count] = v
		}
	}
	c.Retain(func(old *variant) (busiest.Limit[*variant], bool) {
		if v := cmp.Or(variants[old.identity], byCount[old.count]); v != nil {
			return v.tracked(), true
		}
		return busiest.Limit[*variant]{}, false
	})
}

// noteSpender remembers who is behind a use of a quota.
func (s *Set) noteSpender(r *request.Request, u *use, d *limiter.Decision) {
	sp := &s.registry.spenders
	if sp.Knows(u.key.Hi, u.v.share) || d.Left == notAsked {
		return
	}
	used := max(0, u.v.Limit-d.Left)
	if !sp.Admits(used, u.v.Limit) {
		return
	}
	spending := busiest.Spending{
		Bucket:  s.bucketOf(u.v, u.key),
		Variant: u.v.share,
		Caller:  senderOf(r),
		At:      r.Start,
		Units:   u.n,
		Used:    used,
		Limit:   u.v.Limit,
	}
	if !sp.Update(&spending) {
		sp.Add(&spending, u.p.Name, s.spenderName(r, u.p))
	}
}
