package invoice

import (
	"math/big"
	"strings"
	"time"

	"weir/internal/customer"
	"weir/internal/usage"
	"weir/internal/usage/subscription"
)

// plans is what a calculation knows of the customers' plans.
type plans struct {
	subscription.List
	month     subscription.Month
	schedules map[string]subscription.Schedule // by their text; accounts share them
}

// subscribe opens an account for each customer that q selects.
func (c *calculation) subscribe(list subscription.List, q usage.Query) {
	c.plans = plans{List: list, month: subscription.MonthOf(q.From, c.Zone), schedules: map[string]subscription.Schedule{}}
	wanted, filtered := q.Where[subscription.Dimension]
	for name, periods := range list.Periods {
		if !filtered || name == wanted {
			a := c.accountOf(usage.NewPayer(map[string]string{subscription.Dimension: name}))
			a.periods = periods
			a.shares = list.Changed[name]
		}
	}
}

// keptPeriods returns an account's periods without the changes that were taken back.
func (c *calculation) keptPeriods(a *account) []customer.Period {
	return c.month.Kept(a.periods, func(plan string) bool { return c.under(a, plan).used })
}

// scheduleOf returns the plans whose fees an account pays on each day, or nil if it has no plan in this month.
func (c *calculation) scheduleOf(a *account) subscription.Schedule {
	if a.schedule != nil || a.periods == nil {
		return a.schedule
	}
	schedule := c.month.Schedule(c.keptPeriods(a), func(plan string, day time.Time) subscription.Cost {
		p := c.under(a, plan)
		return subscription.Cost{Fee: c.feeAt(p, day), HasPrices: p.priced}
	})
	text := strings.Join(schedule, " ")
	if c.schedules[text] == nil {
		c.schedules[text] = schedule
	}
	a.schedule = c.schedules[text]
	return a.schedule
}

func (c *calculation) feeAt(p *accountPlan, day time.Time) *big.Rat {
	if p.fee == nil {
		return new(big.Rat)
	}
	return decimal(c.termsAt(&p.fee.Price, day).Price)
}

// chargeFees gives an account a line for each run of days with one plan and one fee. It says why some fee is not billed, or returns "".
func (c *calculation) chargeFees(a *account) (failure string) {
	var l *Line
	for day, plan := range c.scheduleOf(a) {
		start := c.month[day]
		if plan == "" || !start.Before(c.To) {
			continue
		}
		p := c.under(a, plan)
		if p.failure != "" {
			failure = p.failure
		}
		if p.fee == nil || p.fee.Price.Price == "" {
			continue
		}
		amount := c.termsAt(&p.fee.Price, start).Price
		continues := l != nil && l.Plan == plan && l.Price == amount && l.To.Equal(start)
		if !continues {
			l = &Line{Name: p.fee.Name, Plan: plan, Measure: p.fee.Measure, Tier: 1, From: start, Price: amount, Per: int64(c.month.Days())}
			m := a.meter(p.fee)
			m.lines = append(m.lines, l)
		}
		l.Quantity++
		l.To = c.month[day+1]
	}
	return failure
}

// needsDay reports whether some usage can be priced only if its day is known.
func (c *calculation) needsDay(a *account, recorded usage.Plan) bool {
	changes := len(a.periods) > 1 || len(a.periods) == 1 && a.periods[0].From.After(c.month[0])
	return changes && recorded == usage.Plan{}
}

// planFor returns the plan that prices a sum: the one that it has recorded, or else that of its day, or else the route's default.
func (c *calculation) planFor(a *account, recorded usage.Plan, s *usage.Sum) *accountPlan {
	plan := recorded
	switch {
	case recorded != usage.Plan{}:
		a.shares = true
	case a.periods != nil:
		plan.Name = c.scheduleOf(a)[c.month.DayOf(s.Start)]
	}
	if plan == (usage.Plan{}) {
		plan = usage.Plan{Name: c.Defaults[s.Route], Default: true}
	}
	p := c.under(a, plan.Name)
	if plan.Default {
		p.byDefault = true
	} else if plan == recorded && s.Requests > 0 && !p.used {
		p.used = true
		a.schedule = nil // a plan that was set back now counts
	}
	return p
}

// coversTheRest reports whether the usage that no price takes is free under a plan. That is so if the plan has no prices at all.
func (c *calculation) coversTheRest(p *accountPlan) bool {
	return p.fee != nil && (len(c.groups[p.name].positions) == 1 || !c.Pooled)
}
