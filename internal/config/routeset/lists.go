package routeset

import (
	"slices"
	"sync"

	"weir/internal/net/iprange"
)

// longList is the length from which comparing two address lists costs more than remembering the result.
const longList = 100

// relation is what one address list can be to another.
type relation uint8

const (
	equal  relation = iota
	within          // Each of its ranges lies within one of the other's.
)

// listComparisons remembers how long address lists relate, because a search compares the same routes many times. It is safe for
// concurrent use. A nil value remembers nothing.
type listComparisons struct{ results sync.Map }

type listComparison struct {
	list, other *[]string
	relation    relation
}

// compare reports whether list, which may be nil, has a relation to other.
func (c *listComparisons) compare(list, other *[]string, r relation) bool {
	switch {
	case list == nil || list == other:
		return list != nil
	case c == nil || max(len(*list), len(*other)) < longList:
		return r.holds(*list, *other)
	}
	key := listComparison{list, other, r}
	result, known := c.results.Load(key)
	if !known {
		result = r.holds(*list, *other)
		c.results.Store(key, result)
	}
	return result.(bool)
}

func (r relation) holds(ranges, others []string) bool {
	if isEqual := slices.Equal(ranges, others); isEqual || r == equal {
		return isEqual
	}
	outer, _ := iprange.ParseSet(others) // Both lists are validated.
	return !slices.ContainsFunc(ranges, func(text string) bool {
		inner, err := iprange.Parse(text)
		return err != nil || !outer.Covers(inner)
	})
}
