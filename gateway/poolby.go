package gateway

import (
	"slices"

	"weir/config"
	"weir/gateway/pool"
)

// Target is a pool of a route, with its share of the requests.
type Target struct {
	Pool  *pool.Pool
	Share float64
}

// poolChoice narrows a route's pools by the value of a dimension.
type poolChoice struct {
	dimension int
	byValue   map[string][]Target
	others    []Target // for all other values; may be empty
}

// newPoolChoice groups the targets of a route with pool_by. The shares of each group add up to 1.
func newPoolChoice(dimension int, split []config.Split, targets []Target) *poolChoice {
	choice := &poolChoice{dimension: dimension, byValue: map[string][]Target{}}
	for _, t := range targets {
		part := split[slices.IndexFunc(split, func(s config.Split) bool { return s.Pool == t.Pool.Name })]
		if part.For == nil {
			choice.others = append(choice.others, t)
			continue
		}
		for _, value := range *part.For {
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
