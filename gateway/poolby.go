package gateway

import (
	"weir/gateway/cache/caching"
	"weir/gateway/pool"
	"weir/gateway/transform"
	"weir/internal/config"
)

// Target is a pool of a route or a fixed response of its split, with its share of the requests.
type Target struct {
	Pool  *pool.Pool // Pool is nil if Respond is set.
	Share float64

	Respond   *config.Respond
	Transform *transform.Route // Transform is the route's own, unless the split entry changes headers.
	Cache     *caching.Route   // Cache stores the responses for Transform, and is nil if the route has no cache.

	values *[]string // The pool_by values that select the target; nil stands for all unlisted values.
	name   string    // The name is unique in the route. A pool's first target has the pool's name.
}

// poolChoice narrows a route's pools by the value of a dimension.
type poolChoice struct {
	dimension int
	byValue   map[string][]Target
	others    []Target // for all other values; may be empty
}

// newPoolChoice groups the targets of a route with pool_by. The shares of each group add up to 1.
func newPoolChoice(dimension int, targets []Target) *poolChoice {
	choice := &poolChoice{dimension: dimension, byValue: map[string][]Target{}}
	for _, t := range targets {
		if t.values == nil {
			choice.others = append(choice.others, t)
			continue
		}
		for _, value := range *t.values {
			choice.byValue[value] = append(choice.byValue[value], t)
		}
	}
	rescale(choice.others)
	for _, group := range choice.byValue {
		rescale(group)
	}
	return choice
}

func rescale(group []Target) {
	sum := 0.0
	for _, t := range group {
		sum += t.Share
	}
	for i := range group {
		group[i].Share /= sum
	}
}

// groupOf returns the pools for a value of the dimension, or nil.
func (c *poolChoice) groupOf(value string) []Target {
	if group, ok := c.byValue[value]; ok {
		return group
	}
	return c.others
}
