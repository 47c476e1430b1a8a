package invoice

import (
	"math"
	"math/big"
	"math/bits"
	"slices"
	"strings"
	"time"

	"weir/config"
	"weir/internal/billing/subscription"
	"weir/internal/customer"
	"weir/usage"
)

// plans is what a calculation knows of the customers' plans.
type plans struct {
	subscription.List
	month     subscription.Month
	known     map[string]bool                  // the plans that the prices have
	schedules map[string]subscription.Schedule // by their text; accounts share them
	changing  []string                         // the customers whose plan is not the same on all days
}

// subscribe opens an account for each customer that q selects, and charges its fees.
func (c *calculation) subscribe(list subscription.List, q usage.Query) {
	c.plans = plans{
		List:      list,
		month:     subscription.MonthOf(q.From, c.Zone),
		known:     map[string]bool{},
		schedules: map[string]subscription.Schedule{},
	}
	for i := range c.prices {
		c.known[c.prices[i].Plan] = c.prices[i].Plan != ""
	}
	wanted, filtered := q.Where[subscription.Dimension]
	for name, periods := range list.Periods {
		if filtered && name != wanted {
			continue
		}
		a := c.accountOf(usage.NewPayer(map[string]string{subscription.Dimension: name}))
		if a.tariff == nil {
			payer := map[string]string{subscription.Dimension: name}
			c.Unpriced = append(c.Unpriced, Unpriced{Payer: payer, Reason: "its fee is not billed: " + a.reason})
			continue
		}
		a.schedule = c.scheduleOf(a.tariff, periods)
		a.changing = !a.schedule.Steady()
		if a.changing {
			c.changing = append(c.changing, name)
		}
		c.chargeFees(a, q.To)
	}
}

func (c *calculation) scheduleOf(t *tariff, periods []customer.Period) subscription.Schedule {
	schedule := c.month.Schedule(periods, func(plan string, day time.Time) subscription.Cost {
		cost := subscription.Cost{Fee: new(big.Rat)}
		for i := range t.prices {
			switch p := &t.prices[i]; {
			case p.Plan != plan:
			case p.Measure == config.FeeMeasure:
				cost.Fee = decimal(c.termsAt(p, day).Price)
			default:
				cost.HasPrices = true
			}
		}
		return cost
	})
	text := strings.Join(schedule, " ")
	if c.schedules[text] == nil {
		c.schedules[text] = schedule
	}
	return c.schedules[text]
}

// chargeFees gives an account a line for each run of days with one plan and one fee, up to a time.
func (c *calculation) chargeFees(a *account, until time.Time) {
	for i := range a.tariff.prices {
		p := &a.tariff.prices[i]
		if p.Measure != config.FeeMeasure || p.Price == "" {
			continue
		}
		var l *Line
		for day, plan := range a.schedule {
			start := c.month[day]
			if plan != p.Plan || !start.Before(until) {
				continue
			}
			if amount := c.termsAt(p, start).Price; l == nil || l.Price != amount || !l.To.Equal(start) {
				l = &Line{Name: p.Name, Plan: plan, Measure: p.Measure, Tier: 1, From: start, Price: amount, Per: int64(c.month.Days())}
				a.meter(i).lines = append(a.meter(i).lines, l)
			}
			l.Quantity++
			l.To = c.month[day+1]
		}
	}
}

// planFor returns the plan that prices a sum, or "", and whether that is the route's default. A changing account's sum has its day.
func (c *calculation) planFor(a *account, s *usage.Sum) (plan string, byDefault bool) {
	if a.schedule != nil {
		plan = a.schedule[c.month.DayOf(s.Start)]
	}
	if plan == "" {
		return c.Defaults[s.Route], true
	}
	return plan, false
}

// fill prices a meter's pending quantities. A plan's price holds only on the plan's days, and its tiers shrink in proportion.
// A route's default plan also has the days on which the customer had no plan.
func (c *calculation) fill(m *meter, from, to time.Time) {
	tiers := c.tiers(m.price, from)
	if plan := m.price.Plan; plan != "" && m.schedule != nil {
		days, first, last := m.schedule.Span(plan)
		if m.byDefault {
			without, _, _ := m.schedule.Span("")
			days += without
		} else {
			from = slices.MaxFunc([]time.Time{from, c.month[first]}, time.Time.Compare)
			to = slices.MinFunc([]time.Time{to, c.month[last+1]}, time.Time.Compare)
		}
		for i := range tiers {
			tiers[i].UpTo = prorated(tiers[i].UpTo, days, c.month.Days())
		}
	}
	m.fill(tiers, from, to, c.Zone)
}

// prorated returns the part of a month's quantity that falls on some of its days, rounded up. No end stays no end.
func prorated(quantity int64, days, of int) int64 {
	if quantity == math.MaxInt64 {
		return quantity
	}
	hi, lo := bits.Mul64(uint64(quantity), uint64(days))
	part, rest := bits.Div64(hi, lo, uint64(of))
	return int64(part + min(rest, 1))
}
