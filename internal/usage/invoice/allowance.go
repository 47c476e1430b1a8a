package invoice

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"time"

	"weir/internal/config"
	"weir/internal/customer"
)

// This file works out what a plan's price includes, and where its tiers end, for a customer that has the plan for a part of a month.
// Each day adds its share of the amounts that the day's plan has for a price of that name.

// isDue reports whether an account's pending quantities must be priced at the end of a period. One with several plans waits
// until its own prices change, so that other customers' overrides don't affect the order of its units.
func (c *calculation) isDue(a *account, end time.Time) bool {
	if !a.shares || len(a.periods) < 2 || end.Equal(c.To) {
		return true
	}
	changes := func(o config.PriceOverride) bool { return c.times[o.From].Equal(end) || c.times[o.Until].Equal(end) }
	return slices.ContainsFunc(a.meters, func(m *meter) bool { return slices.ContainsFunc(m.price.Overrides, changes) })
}

// fill prices an account's pending quantities. Plans take their turns in the order in which the customer first had them.
func (c *calculation) fill(a *account, to time.Time) {
	from := a.pendingFrom
	periods := c.keptPeriods(a)
	turn := func(m *meter) int {
		if c.under(a, m.price.Plan).byDefault {
			return -1
		}
		if i := firstWith(periods, m.price.Plan); i >= 0 {
			return i
		}
		return len(periods)
	}
	slices.SortFunc(a.meters, func(m, other *meter) int {
		return cmp.Or(turn(m)-turn(other), m.price.position-other.price.position)
	})
	for _, m := range a.meters {
		switch {
		case len(m.pending) == 0:
		case m.price.Plan == "" || a.periods == nil:
			m.fill(c.tiers(&m.price.Price, c.reading), m.used, from, to, c.Zone)
		default:
			start, end := c.clip(a, m.price.Plan, from, to)
			m.fill(c.pooledTiers(a, m.price, c.reading), a.counted(m), start, end, c.Zone)
		}
	}
	a.pendingFrom = time.Time{}
}

func firstWith(periods []customer.Period, plan string) int {
	return slices.IndexFunc(periods, func(p customer.Period) bool { return p.Plan == plan })
}

// counted returns the units that a plan's meter has priced so far, with those of the meters that share its count.
func (a *account) counted(m *meter) (sum int64) {
	for _, other := range a.meters {
		if other == m || a.shares && other.price.sharesWith(m.price) {
			sum = cappedSum(sum, other.used)
		}
	}
	return sum
}

// daysWith returns the first and the last day on which an account can have usage under a plan.
func (c *calculation) daysWith(a *account, plan string) (first, last int) {
	last = c.month.Days() - 1
	i := firstWith(a.periods, plan)
	if i < 0 || c.under(a, plan).byDefault {
		return 0, last
	}
	if !a.shares {
		_, first, last = c.scheduleOf(a).Span(plan)
		return first, last
	}
	for _, later := range slices.Backward(a.periods) {
		if later.Plan == plan {
			break
		}
		last = c.month.DayOf(later.From.Add(-1))
	}
	return c.month.DayOf(a.periods[i].From), last
}

// clip narrows a line's period to the days of its plan.
func (c *calculation) clip(a *account, plan string, from, to time.Time) (start, end time.Time) {
	first, last := c.daysWith(a, plan)
	start = slices.MaxFunc([]time.Time{from, c.month[first]}, time.Time.Compare)
	end = slices.MinFunc([]time.Time{to, c.month[last+1]}, time.Time.Compare)
	if !start.Before(end) { // a request has outlasted its plan
		return from, to
	}
	return start, end
}

// pooledTiers returns the tiers of a plan's price at a time, with the ends that they have for this account in this month.
func (c *calculation) pooledTiers(a *account, r *rate, at time.Time) []config.Tier {
	own := c.tiers(&r.Price, at)
	sums := make([]daySum, len(own)-1) // the last tier has no end
	first, _ := c.daysWith(a, r.Plan)
	undone := firstWith(a.periods, r.Plan) >= 0 && firstWith(c.keptPeriods(a), r.Plan) < 0
	for day, plan := range c.scheduleOf(a) {
		tiers := own
		if plan != r.Plan {
			tiers = c.tiersOfDay(a, r, day, at)
			if a.shares && day >= first && (undone || c.isUpgrade(a, r.Plan, day)) {
				tiers = keepAllowance(own, tiers)
			}
		}
		for i := range sums {
			if i < len(tiers)-1 {
				sums[i].add(tiers[i].UpTo)
			} else if tiers != nil { // the day's plan has fewer tiers
				sums[i].add(own[i].UpTo)
			}
		}
	}
	for i, sum := range sums {
		own[i].UpTo = sum.mean(c.month.Days())
	}
	return own
}

// tiersOfDay returns the tiers that a day under another plan adds to the count of r, or nil.
func (c *calculation) tiersOfDay(a *account, r *rate, day int, at time.Time) []config.Tier {
	plan := c.scheduleOf(a)[day]
	candidates := []string{plan}
	if plan == "" {
		for _, m := range a.meters {
			if c.under(a, m.price.Plan).byDefault {
				candidates = append(candidates, m.price.Plan)
			}
		}
	}
	for _, name := range candidates {
		if other := c.under(a, name).counterpart(r); other != nil && (a.shares || name == r.Plan) {
			return c.tiers(&other.Price, at)
		}
	}
	for _, later := range c.keptPeriods(a) {
		other := c.under(a, later.Plan).counterpart(r)
		if other != nil && other.WholeAllowance && later.From.After(c.month[day]) {
			return c.tiers(&other.Price, at)
		}
	}
	return nil
}

// isUpgrade reports whether the plan of a day has at least the fee of an earlier plan.
func (c *calculation) isUpgrade(a *account, earlier string, day int) bool {
	plan, start := c.scheduleOf(a)[day], c.month[day]
	return plan != "" && c.feeAt(c.under(a, plan), start).Cmp(c.feeAt(c.under(a, earlier), start)) >= 0
}

// keepAllowance returns the tiers of a day after an upgrade or an undo, for the usage before it. What was included then stays included,
// even if the new plan includes less or has no such price.
func keepAllowance(before, after []config.Tier) []config.Tier {
	if after == nil {
		return before
	}
	after[0].UpTo = max(after[0].UpTo, before[0].UpTo)
	return after
}

// daySum adds up a quantity for each day, without overflow.
type daySum struct{ hi, lo uint64 }

func (s *daySum) add(quantity int64) {
	var carry uint64
	s.lo, carry = bits.Add64(s.lo, uint64(quantity), 0)
	s.hi += carry
}

// mean returns the sum divided by the days of the month, rounded up.
func (s daySum) mean(days int) int64 {
	part, rest := bits.Div64(s.hi, s.lo, uint64(days))
	return int64(min(part+min(rest, 1), math.MaxInt64))
}
