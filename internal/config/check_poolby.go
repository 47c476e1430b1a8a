package config

import (
	"fmt"
	"slices"
)

// checkPoolBy checks a split that goes by a dimension. An entry that shares its requests with no other needs no weight.
func (k *checker) checkPoolBy(r *Route, path string) {
	if r.PoolBy == "" {
		if i := slices.IndexFunc(r.Split, func(s Split) bool { return s.For != nil }); i >= 0 {
			k.fault(fmt.Sprintf("%s.split[%d].for", path, i), "the route does not specify a dimension to match these values against%s",
				inFile("; set `pool_by: NAME`"))
		}
		return
	}
	k.checkReference(path+".pool_by", "dimension", r.PoolBy, &k.known.dimensions)
	if !slices.ContainsFunc(r.Split, func(s Split) bool { return s.For != nil }) && !k.faultyBelow(path+".split") {
		k.fault(path+".pool_by", "no pool in `split` specifies which values of %s it serves%s", r.PoolBy,
			inFile("; set `split: [{pool: a, for: [VALUE]}, {pool: b}]`"))
	}
	if r.Auth == nil && k.c.NeedsAuth(r.PoolBy) {
		k.fault(path+".pool_by", "the route has no authentication, so its requests have no %s%s", r.PoolBy,
			inFile(": add `auth`, with `optional: true` if the route is public"))
	}

	entries := map[string]int{}
	for i, s := range r.Split {
		if s.For != nil {
			k.checkPoolValues(fmt.Sprintf("%s.split[%d].for", path, i), r.PoolBy, *s.For)
		}
		for _, value := range s.Values() {
			entries[value]++
		}
	}
	for i := range r.Split {
		s, at := &r.Split[i], fmt.Sprintf("%s.split[%d].weight", path, i)
		if s.Weight > 0 || k.given(at) {
			continue
		}
		s.Weight = 1
		if slices.ContainsFunc(s.Values(), func(value string) bool { return entries[value] > 1 }) {
			k.fault(at, "is missing: another pool serves the same requests, so give each pool a weight")
		}
	}
}

// Values returns For, where "" stands for all other values.
func (s *Split) Values() []string {
	if s.For == nil {
		return []string{""}
	}
	return *s.For
}

func (k *checker) checkPoolValues(path, dimension string, values []string) {
	k.checkValueList(path, values)
	for _, d := range k.c.Dimensions {
		if d.Name != dimension || d.Values == nil {
			continue
		}
		for i, value := range values {
			if value != d.Default && !slices.Contains(*d.Values, value) {
				k.fault(fmt.Sprintf("%s[%d]", path, i), "the dimension %s can never be %s%s", d.Name, quote(value),
					inFile(": add this value to the dimension's `values` list"))
			}
		}
	}
}
