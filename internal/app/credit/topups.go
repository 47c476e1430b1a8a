package credit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"time"

	"weir/internal/admin/api"
	"weir/internal/app/customers"
	"weir/internal/base/mono"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

const (
	maxTopUps      = 10_000 // The store keeps at most this many for one customer.
	maxShownTopUps = 100
)

var topUpID = regexp.MustCompile(`^\w[\w.:@#/+=|-]{0,127}$`)

func (w *Wallets) createTopUp(c *api.Call, x api.TopUpCreation) (view api.TopUp, err error) {
	id := cmp.Or(string(x.Body.ID), rand.Text())
	if !topUpID.MatchString(id) {
		return view, customers.Invalid("id", errors.New("use up to 128 letters, digits and _.:@#/+=|-, beginning with a letter or digit"))
	}
	if x.Body.Units < 1 || x.Body.Units > customer.MaxLimit {
		return view, customers.Invalid("units", fmt.Errorf("a top-up must be a number from 1 to %d", int64(customer.MaxLimit)))
	}
	c.Audit("customer", x.Name, "id", id, "units", x.Body.Units)
	key := stored.TopUpKey(x.Name, id)
	w.config.LearnPolicies(x.Body.Policy)
	var postpone bool
	if q, ok := w.allowances.quotaNamed(x.Body.Policy); ok {
		if owner := w.directory.Customer(x.Name); owner != nil {
			postpone = w.recorder.postponed(c.Context(), q, owner)[x.Name]
		}
		q.Sync()
	}
	err = w.customers.Commit(c, "top up", x.Name, func(state *control.State, now time.Time) (_ values, err error) {
		if known, ok := stored.TopUpIn(state, key); ok {
			view, err = w.repeated(known, x.Body, now)
			return nil, err
		}
		t, warnings, err := w.newTopUp(c.Context(), state, x, postpone, c.Write.DryRun)
		if err != nil {
			return nil, err
		}
		t.Customer, t.ID = x.Name, id
		view = w.topUpView(t, now)
		view.Warnings = warnings
		return values{key: t.Encode()}, nil
	})
	if err == nil && !c.Write.DryRun && !view.Repeated {
		w.recorder.spread(c.Context())
	}
	return view, err
}

// repeated answers a call whose ID is taken.
func (w *Wallets) repeated(known stored.TopUp, wanted api.NewTopUp, now time.Time) (api.TopUp, error) {
	q, exists := w.allowances.quotaNamed(known.Policy)
	samePolicy := wanted.Policy == known.Policy || exists && q.Config().AnswersTo(wanted.Policy)
	if !samePolicy || wanted.Units != known.Units {
		return api.TopUp{}, fmt.Errorf("%w: this ID is already used by the top-up %s: if this is the same payment, "+
			"it is already recorded, even if the quota's name differs; use a new ID only for a different payment", api.ErrConflict, known)
	}
	view := w.topUpView(known, now)
	view.Repeated = true
	if known.Canceled {
		view.Warnings = []string{"this top-up was canceled and remains canceled: use a new ID to add the units again"}
	}
	return view, nil
}

// newTopUp checks that a top-up can take effect, and describes it.
func (w *Wallets) newTopUp(ctx context.Context, state *control.State, x api.TopUpCreation, postpone, isDryRun bool,
) (t stored.TopUp, warnings []string, err error) {
	owner := w.directory.Customer(x.Name)
	if owner == nil {
		return t, nil, customers.NotFound(x.Name)
	}
	now := mono.Now()
	q, ok := w.allowances.quotaNamed(x.Body.Policy)
	if !ok {
		unknown := w.customers.CheckPolicy(x.Body.Policy)
		return t, nil, customers.Invalid("policy", cmp.Or(unknown, fmt.Errorf("%s is not an active quota with `dimensions: [customer]`, "+
			"so it can't be topped up; set the total limit instead with --limit %[1]s=NUMBER", x.Body.Policy)))
	}
	p := q.Config()
	b := w.recorder.balances(ctx, q, now, owner)[0]
	earlier := stored.TopUpsOf(state, x.Name)
	switch {
	case b.Overridden:
		return t, nil, fmt.Errorf("%w: an override in %s sets this customer's limit, so a top-up would have no effect: "+
			"move that limit to a plan or to the customer", api.ErrConflict, p.Name)
	case b.Spent < 0, postpone && b.Credit.Number == 0:
		return t, nil, errCountUnknown
	case b.Credit.Covered+b.Credit.Units+x.Body.Units >= customer.MaxLimit:
		return t, nil, customers.Invalid("units", fmt.Errorf("the limit would exceed %d", int64(customer.MaxLimit)))
	case len(earlier) >= maxTopUps:
		return t, nil, fmt.Errorf("%w: the customer has reached the limit of %d top-ups: set a higher custom limit instead",
			api.ErrConflict, maxTopUps)
	}
	t = stored.TopUp{
		Policy:     w.health.storedName(ctx, q, x.Name),
		Window:     p.Window.Calendar,
		Units:      x.Body.Units,
		Created:    now.Wall().UTC(),
		Until:      q.End(now.Wall()),
		Checkpoint: nextCheckpoint(q, owner, b.Spent, now),
	}
	isLowered := t.Base < b.Credit.Base
	switch {
	case postpone, isLowered, b.Credit.AwaitsLateCosts(): // The count is not final. A changed limit gets its own checkpoint later.
		t.Checkpoint = b.Credit.Next(b.Credit.Spent, b.Credit.Base)
	case isDryRun: // A preview doesn't pause the customer's requests.
	case b.Credit.Number == 0 && p.Settle != "": // Requests from before a downgrade may still be running.
		t.Checkpoint = w.recorder.nextCheckpoints(ctx, q, now, []*customer.Customer{owner})[x.Name]
	}
	if t.Number == 0 {
		return t, nil, errCountUnknown
	}
	return t, w.allowances.scopeWarnings(p), nil
}

func (w *Wallets) cancelTopUp(c *api.Call, x api.TopUpPath) (view api.TopUp, err error) {
	c.Audit("customer", x.Name, "id", x.ID)
	key := stored.TopUpKey(x.Name, x.ID)
	err = w.customers.Commit(c, "cancel top-up", x.Name, func(state *control.State, now time.Time) (values, error) {
		t, ok := stored.TopUpIn(state, key)
		if !ok {
			return nil, fmt.Errorf("%w: the customer %s has no top-up %s: run weir customers show to list recent top-ups",
				api.ErrNotFound, api.Quote(x.Name), api.Quote(x.ID))
		}
		t = t.WithCanceled(true)
		view = w.topUpView(t, now)
		return values{key: t.Encode()}, nil
	})
	if err != nil {
		return view, err
	}
	owner := w.directory.Customer(x.Name)
	if q, exists := w.allowances.quotaNamed(view.Policy); exists && owner != nil {
		view.Warnings = debtWarnings(w.recorder.balances(c.Context(), q, mono.Now(), owner)[0]) // Running requests don't count.
	}
	return view, nil
}

func (w *Wallets) topUpView(t stored.TopUp, now time.Time) api.TopUp {
	currency := ""
	if q, exists := w.allowances.quotaNamed(t.Policy); exists {
		t.Policy = q.Config().Name
		t.Until = q.EndOf(t.Credit())
		currency = q.Currency(w.directory.Customer(t.Customer))
	}
	view := api.TopUp{
		ID:       t.ID,
		Policy:   t.Policy,
		Units:    t.Units,
		Currency: currency,
		State:    "active",
		Created:  w.customers.InZone(t.Created),
		Until:    w.customers.InZone(t.Until),
	}
	if t.Canceled {
		view.State = "canceled"
	} else if t.Credit().EndedBy(now) {
		view.State = "ended"
	}
	return view
}

// topUpViews describes a customer's latest top-ups.
func (w *Wallets) topUpViews(state *control.State, name string, now time.Time) (views []api.TopUp) {
	all := stored.TopUpsOf(state, name)
	for _, t := range all[:min(len(all), maxShownTopUps)] {
		views = append(views, w.topUpView(t, now))
	}
	return views
}
