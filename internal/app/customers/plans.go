package customers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/internal/admin/api"
	"weir/internal/base/backoff"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

const (
	// movedAtOnce bounds the customers whose plan one commit changes, so that it fits a record.
	movedAtOnce = 100
	// scheduleEvery is how often the store is searched for new scheduled changes, if it has changed.
	scheduleEvery = 2 * time.Second
)

// withPlan applies a change's plan, at once or from its date. It creates a customer that does not exist.
func (a *allowances) withPlan(c stored.Customer, change api.CustomerChange, now time.Time) (stored.Customer, error) {
	c = c.At(now)
	if err := a.checkHasPlan(c, change); err != nil {
		return c, Invalid("plan", err)
	}
	if change.Plan == nil {
		if change.From != "" {
			return c, Invalid("from", errors.New("only plan changes can be scheduled: specify a plan as well"))
		}
		return c.WithPlan(c.Plan(), now), nil
	}
	plan := *change.Plan
	if err := a.checkPlan(plan); err != nil {
		return c, Invalid("plan", err)
	}
	from, err := a.parseStart(change.From, now)
	if err != nil {
		return c, err
	}
	changed := c.WithPlan(plan, now)
	switch {
	case len(changed.History) > max(len(c.History), stored.MaxPeriods):
		return c, fmt.Errorf("%w: the customer has reached the limit of %d plan changes in two years: check why its plan changes so often",
			api.ErrConflict, stored.MaxPeriods)
	case from.IsZero():
		changed.Next = nil
		return changed, nil
	case !c.Exists():
		return c, Invalid("from", errors.New("cannot schedule a plan for a new customer: create the customer first, then schedule the change"))
	}
	return c.WithNext(plan, from), nil
}

// checkHasPlan refuses to create a customer without a plan, or to remove a plan, if that would open routes which plans exclude.
func (a *allowances) checkHasPlan(c stored.Customer, change api.CustomerChange) error {
	createsWithout := !c.Exists() && (change.Plan == nil || *change.Plan == "")
	removes := c.Plan() != "" && change.Plan != nil && *change.Plan == ""
	if !createsWithout && !removes {
		return nil
	}
	if problem := a.conf().WithoutPlanProblem(); problem != "" {
		return errors.New(problem)
	}
	return nil
}

// parseStart reads when a plan begins. "" gives the zero time, which means now.
func (a *allowances) parseStart(text string, now time.Time) (time.Time, error) {
	from, err := a.parseEnd(text, now)
	if err == nil && from.IsZero() && text != "" {
		err = fmt.Errorf("%s is not a date: use a value such as 2027-02-01", api.Quote(text))
	}
	if err != nil {
		return from, Invalid("from", fmt.Errorf("%w; omit the date to change the plan now", err))
	}
	return from, nil
}

// missingNextPlans names the stored customers that are scheduled to get a plan which conf lacks.
func (r *Registry) missingNextPlans(conf *config.Config) (warnings []string) {
	names := map[string][]string{} // by plan
	for _, c := range r.directory.Scheduled() {
		if plan := c.Ahead[0].Plan; plan != "" && !hasPlan(conf, plan) && !r.directory.InFile(c.Name) {
			names[plan] = append(names[plan], c.Name)
		}
	}
	for _, plan := range slices.Sorted(maps.Keys(names)) {
		slices.Sort(names[plan])
		warnings = append(warnings, fmt.Sprintf("the plan %q is scheduled for %s but is not in the configuration file, "+
			"so those customers will get 403 once the plan starts: add the plan under `plans`, "+
			"or run weir customers move --plan %[1]s --to PLAN", plan, some(names[plan])))
	}
	return warnings
}

// applySchedule changes the customers' plans on time, even while the store is down. It returns when ctx ends.
func (r *Registry) applySchedule(ctx context.Context) {
	for pause := time.Duration(0); backoff.Sleep(ctx, pause); {
		pause = backoff.UntilBeat(watchEvery)
		if next := r.directory.Advance(time.Now()); !next.IsZero() {
			pause = min(pause, time.Until(next))
		}
	}
}

// commitSchedule writes the changes of plan that have come due to the store, until ctx ends. That sends their events, and
// tells the gateways of older releases. Any gateway may do so, since a repetition changes nothing.
func (r *Registry) commitSchedule(ctx context.Context) {
	edit := func(state *control.State) (values, error) {
		due, _ := stored.DueChanges(state, time.Now(), movedAtOnce)
		return due, nil
	}
	var searched *control.State
	var next time.Time
	for backoff.Beat(ctx, scheduleEvery) {
		if state := r.store.State(); state != searched {
			searched = state
			_, next = stored.DueChanges(state, time.Now(), 0)
		}
		for !next.IsZero() && next.Before(time.Now()) {
			if done, err := r.store.Change(ctx, r.ownCommit(stored.ScheduleAction), edit); done == nil || err != nil {
				break // the store reports its own failures
			}
		}
	}
}

// historyOf returns a customer's plans until now, including those that it had before it moved between the file and the store.
func (r *Registry) historyOf(ctx context.Context, c *customer.Customer) []api.PlanPeriod {
	periods, _ := r.from.History(ctx, c.Name) // the customer's bill reports an error
	if n := len(periods) - len(c.Ahead); n > len(c.History) && periods[n-1].Plan == c.Plan {
		periods = periods[:n]
	} else {
		periods = c.History
	}
	history := []api.PlanPeriod{}
	for _, p := range periods {
		if !p.From.IsZero() {
			history = append(history, api.PlanPeriod{From: r.InZone(p.From), Plan: p.Plan})
		}
	}
	return history
}
