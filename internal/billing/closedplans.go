package billing

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/usage"
	"weir/internal/usage/subscription"
)

// billedPlans is the plans by which a closed month has been billed.
//
// A month that is closed early has days to come, on which customers may come, go or change their plans. Each later closing bills
// those changes and stores the month's plans again, until one is made after the month's end. From then on they never change.
type billedPlans struct {
	Customers *subscription.List `json:"customers"`
	Added     []config.Price     `json:"added,omitempty"` // of the plans that came after the month was closed
}

// storePlans packs a month's plans into h. They are large, and few readers of a header need them.
func (h *header) storePlans(ctx context.Context, month string, plans billedPlans) (err error) {
	if h.Plans == nil {
		h.Plans = map[string][]byte{}
	}
	h.Plans[month], err = encode(ctx, plans, nil)
	return err
}

// plansOf returns the plans that h has of a month. They are zero if it has none.
func (h *header) plansOf(ctx context.Context, month string) (plans billedPlans, err error) {
	if h.Plans[month] == nil {
		return plans, nil
	}
	if err := decode(ctx, h.Plans[month], &plans, nil); err != nil {
		return plans, fmt.Errorf("reading the plans of %s: %w", month, err)
	}
	return plans, nil
}

// hadDaysToCome reports whether a closed month has plans, and was not over at the latest closing.
func (h *header) hadDaysToCome(latest *header) bool {
	return h.Plans[h.Statement.Month] != nil && latest.Statement.Closing.At.Before(h.Statement.To)
}

// plans returns the plans by which the closed month of h is to be billed now.
func (s *lateSearch) plans(ctx context.Context, h, latest *header) (billedPlans, error) {
	month := h.Statement.Month
	last := h
	for _, e := range s.catalog.closings {
		if e.month <= month {
			continue
		}
		later, err := s.header(ctx, e)
		if err != nil {
			return billedPlans{}, err
		}
		if later.Plans[month] != nil {
			last = later
		}
	}
	plans, err := last.plansOf(ctx, month)
	if err != nil || !h.hadDaysToCome(latest) {
		return plans, err
	}
	q := usage.Query{From: h.Statement.From, To: h.Statement.To, Where: s.where}
	closed := last.Statement.Closing.At.In(s.schema().Zone)
	customers, err := s.customersOf(ctx, s.catalog, q)
	if err != nil {
		return plans, err
	}
	now := customers.during(q)
	plans.follow(now, closed, q, onlyKnownCustomers(s.Config()))
	defined := plans.addPrices(h.Statement.Closing.Prices, s.draft.prices)
	s.findings = append(s.findings, missingPlans(now, defined)...)
	if s.closing {
		err = s.draft.header.storePlans(ctx, month, plans)
	}
	return plans, err
}

// follow takes the customers' periods from a closing on. If usage is priced by its day's plan, they count from the next day, so
// that no usage that was billed moves to another plan.
// With onlyKnown, a customer that came after the closing has no such usage, and counts from its first day.
func (p *billedPlans) follow(now map[string][]customer.Period, closed time.Time, q usage.Query, onlyKnown bool) {
	start := closed
	if !p.Customers.Pooled {
		start = subscription.DayStart(subscription.DayStart(closed).Add(36 * time.Hour))
	}
	for name, periods := range now {
		switch isNew := p.Customers.Periods[name] == nil; {
		case isNew && periods[0].From.IsZero(): // the file doesn't say when it came
			continue
		case isNew && onlyKnown && periods[0].From.After(closed):
			p.Customers.Periods[name] = periods
			continue
		}
		merged := slices.Clone(customer.During(p.Customers.Periods[name], q.From, start))
		for _, period := range customer.During(periods, start, q.To) {
			if period.From.Before(start) {
				period.From = start
			}
			merged = append(merged, period)
		}
		p.Customers.Periods[name] = merged
	}
}

// addPrices adds the current prices of the plans that the month lacks, and returns the plans that it has then.
func (p *billedPlans) addPrices(closed, current []config.Price) map[string]bool {
	had := map[string]bool{"": true}
	for _, price := range slices.Concat(closed, p.Added) {
		had[price.Plan] = true
	}
	has := maps.Clone(had)
	for _, price := range current {
		if !had[price.Plan] {
			p.Added = append(p.Added, price)
			has[price.Plan] = true
		}
	}
	return has
}
