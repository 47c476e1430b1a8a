package main

import (
	"errors"
	"fmt"
	"math"

	"weir/internal/base/mono"
	"weir/limiter"
	"weir/limiter/escrow"
)

// countsAt is the time of every decision of a count. The clock stands still, so a gateway never misses its peers' reports.
const countsAt = mono.Time(start)

// countGateway has one count, set up as gateway/policy does it.
type countGateway struct {
	node    *escrow.Node
	limiter *limiter.Limiter
}

// countFleet is a fleet whose calls are carried in memory. It has the gateways by name.
type countFleet map[string]countGateway

// gatewayNames are the gateways of the largest fleet. The first one is measured.
var gatewayNames = []string{"a", "b", "c"}

func newCountFleet(spec limiter.Spec, gateways int) (countFleet, error) {
	f, names := countFleet{}, gatewayNames[:gateways]
	now := escrow.Time(epoch + start)
	shared, isQuota := gateways > 1, spec.Algorithm == limiter.Quota
	for i, name := range names {
		node := escrow.NewNode(uint64(i), limiter.NewBudget(1<<40).ForCounts())
		node.SetSaving(true)
		table := limiter.NewCountTable(node.Table(1<<escrow.PeriodBits, now), epoch)
		table.Install(spec, escrow.Use{Shared: shared, Volatile: !isQuota && !shared, Limit: spec.Rate.N}, countsAt)
		l, err := table.Limiter("bench", spec)
		if err != nil {
			return nil, err
		}
		if shared {
			node.Join(name, names, now)
		}
		f[name] = countGateway{node, l}
	}
	return f, f.exchange()
}

// exchange has all gateways report and save what they have spent.
func (f countFleet) exchange() error {
	now := escrow.Time(epoch + start)
	for _, g := range f {
		g.node.Sync()
	}
	for quiet := 0; quiet < 2; quiet++ {
		for _, g := range f {
			calls, _ := g.node.Step(now)
			for _, call := range calls {
				quiet = -1
				reply, err := f[call.To].node.Answer(call.Message, now)
				if err != nil {
					return err
				}
				if err := g.node.Replied(call.To, reply, now); err != nil {
					return err
				}
			}
			g.node.UnsavedInBatches(math.MaxInt, nil)
		}
	}
	return nil
}

// prime spends units of every key through l, which is one of f's limiters.
func (f countFleet) prime(s *scene, l *limiter.Limiter) (err error) {
	units := int64(primed)
	if s.refuse {
		units = 1
	}
	var c limiter.Charge
	s.fill(1, func(i int, _ int64) {
		c = limiter.Charge{} // the last one is never settled, so its permits stay in use
		c.Add(l, s.hashed[i], units)
		refusedBy := c.Take(countsAt)
		if c.Waiting() != nil {
			err = errors.Join(err, f.exchange())
			refusedBy = c.Resume(countsAt)
		}
		if refusedBy >= 0 && err == nil {
			err = fmt.Errorf("key %d is refused its first %d units", i, units)
		}
	})
	if err != nil {
		return err
	}
	return f.exchange()
}

// takeCount is a Charge of one count that is settled, at one of so many gateways. The other gateways are dropped once they know every
// key, so the figures are those of one gateway's request path and memory.
func takeCount(spec func(s *scene) limiter.Spec, gateways int) func(s *scene) (func() decide, error) {
	return func(s *scene) (func() decide, error) {
		f, err := newCountFleet(spec(s), gateways)
		if err != nil {
			return nil, err
		}
		l := f[gatewayNames[0]].limiter
		if err := f.prime(s, l); err != nil {
			return nil, err
		}
		if st := l.Stats(); st.Keys != int64(s.keys) || st.Overflow > 0 {
			return nil, fmt.Errorf("%d of %d keys have a count", st.Keys, s.keys)
		}
		return func() decide {
			c := new(limiter.Charge)
			return func(i int, _ int64) outcome {
				c.Add(l, s.hashed[i], 1)
				result := outcomeOf(c.Take(countsAt) < 0)
				if c.Waiting() != nil {
					result = failed
					c.Resume(countsAt)
				}
				c.Settle(countsAt)
				c.Reset()
				return result
			}
		}, nil
	}
}
