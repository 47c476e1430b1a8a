package customers

import (
	"errors"
	"slices"
	"time"

	"weir/internal/admin/api"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

// move takes the customers of one plan to another.
type move struct {
	plan, to string
	from     time.Time // Zero means at once.
}

func (m move) concerns(c *customer.Customer) bool {
	return c.Plan == m.plan || slices.ContainsFunc(c.Ahead, func(p customer.Period) bool { return p.Plan == m.plan })
}

// apply returns a customer after the move. It reports false if another scheduled change is in the way.
func (m move) apply(c stored.Customer, now time.Time) (_ stored.Customer, ok bool) {
	c = c.At(now)
	switch {
	case c.Next != nil && c.Next.Plan == m.plan:
		return c.WithNext(m.to, c.Next.From), !c.Next.From.Before(m.from)
	case c.Plan() != m.plan:
		return c, true
	case !m.from.After(now):
		if c.Next != nil && c.Next.Plan == m.to {
			c.Next = nil
		}
		return c.WithPlan(m.to, now), true
	}
	return c.WithNext(m.to, m.from), c.Next == nil || c.Next.Plan == m.to
}

func (r *Registry) parseMove(x api.PlanMoveRequest) (move, error) {
	if x.Body.To == "" || x.Body.To == x.Name {
		return move{}, Invalid("to", errors.New("specify a different plan to move the customers to"))
	}
	if err := r.allowances.checkPlan(x.Body.To); err != nil {
		return move{}, Invalid("to", err)
	}
	from, err := r.allowances.parseStart(x.Body.From, time.Now())
	return move{plan: x.Name, to: x.Body.To, from: from}, err
}

// customersOf returns the sorted names of the customers that a move concerns.
func (r *Registry) customersOf(m move) (inStore, inFile []string) {
	for c := range r.directory.Billable() {
		switch {
		case !m.concerns(c):
		case r.directory.InFile(c.Name):
			inFile = append(inFile, c.Name)
		default:
			inStore = append(inStore, c.Name)
		}
	}
	slices.Sort(inStore)
	slices.Sort(inFile)
	return inStore, inFile
}

// moveCustomers takes several commits for many customers. The plan that they leave need not be in the file any more.
func (r *Registry) moveCustomers(c *api.Call, x api.PlanMoveRequest) (done api.MovedCustomers, err error) {
	c.Audit("plan", x.Name, "to", x.Body.To)
	m, err := r.parseMove(x)
	if err != nil {
		return done, err
	}
	if _, err := r.latest(c.Context()); err != nil {
		return done, err
	}
	inStore, inFile := r.customersOf(m)
	if err := r.allowances.checkPlan(m.plan); err != nil && len(inStore) == 0 {
		return done, Invalid("plan", err)
	}
	var skipped []string
	for names := range slices.Chunk(inStore, movedAtOnce) {
		var changed values
		var left []string
		err := r.Commit(c, "move customers", m.plan+" to "+m.to, func(state *control.State, now time.Time) (values, error) {
			changed, left = m.edit(state, names, now)
			return changed, nil
		})
		if err != nil {
			return done, partly(err, done.Moved, "customers were moved before the error")
		}
		done.Moved += len(changed)
		skipped = append(skipped, left...)
	}
	if skipped != nil {
		done.Warnings = append(done.Warnings, "these customers keep their previously scheduled plan change: "+some(skipped))
	}
	if names := r.allowances.withLowerLimits(inStore, m.to, m.from); names != nil {
		done.Warnings = append(done.Warnings, "these customers keep a custom limit that is lower than the plan's limit: "+some(names))
	}
	if inFile != nil {
		done.Warnings = append(done.Warnings, "these customers are defined in the configuration file, so move them there: "+some(inFile))
	}
	return done, nil
}

// edit returns the values that move some customers, and the names of those that it must leave alone.
func (m move) edit(state *control.State, names []string, now time.Time) (changed values, left []string) {
	changed = values{}
	for _, name := range names {
		current := stored.CustomerIn(state, name)
		if moved, ok := m.apply(current, now); !ok {
			left = append(left, name)
		} else if value := moved.Encode(); value != current.Encode() {
			changed[stored.CustomerPrefix+name] = value
		}
	}
	return changed, left
}
