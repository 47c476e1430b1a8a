package customers

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"weir/internal/admin/api"
	"weir/internal/base/duration"
	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

// revokedAtOnce bounds the keys that one commit revokes, so that it fits a record whatever their scopes.
const revokedAtOnce = 1000

// inheritedKeys begins the warning for a new customer whose name still has stored keys. That lets a customer move out of the file.
const inheritedKeys = "this reactivates the API keys of a customer with the same name that was removed from the configuration file: "

// withoutPlan is the warning for a new customer without a plan, if the configuration has plans.
const withoutPlan = "the customer has no plan, so only the policies' default limits apply and no fee is billed"

// Commit makes an edit of the latest state. The directory has at least that state while edit runs, and the commit afterwards.
func (r *Registry) Commit(c *api.Call, action, detail string, edit func(*control.State, time.Time) (values, error)) error {
	if err := r.store.Missing(); err != nil { // a commit would end that state, and a sign-up must not decide to drop all other keys
		return fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	}
	err := r.from.Config.Annotate(c.Write, action, detail, func(state *control.State) (values, error) {
		r.Follow()
		return edit(state, time.Now())
	})
	r.Follow()
	return err
}

// Invalid returns the 422 for a field of the request.
func Invalid(field string, err error) error {
	return &api.Problem{
		Status: http.StatusUnprocessableEntity,
		Detail: field + ": " + err.Error(),
		Faults: config.Faults{{Path: field, Message: err.Error()}},
	}
}

// NotFound returns the 404 for a customer.
func NotFound(name string) error {
	return fmt.Errorf("%w: there is no customer %s: search with weir customers list --search TEXT", api.ErrNotFound, api.Quote(name))
}

func inFile(name string) error {
	return fmt.Errorf("%w: the customer %q is defined in the configuration file: change it there", api.ErrConflict, name)
}

func (r *Registry) createCustomer(c *api.Call, x api.CustomerCreation) (view api.Customer, err error) {
	name := x.Body.Name
	if err := customer.CheckName(name); err != nil {
		return view, Invalid("name", err)
	}
	c.Audit("customer", name)
	r.learnPolicies(x.Body.Limits)
	err = r.Commit(c, "create customer", name, func(state *control.State, now time.Time) (values, error) {
		current := stored.CustomerIn(state, name)
		if r.directory.InFile(name) {
			return nil, inFile(name)
		}
		if current.Exists() {
			return nil, fmt.Errorf("%w: the customer %q already exists: use weir customers set to change it", api.ErrConflict, name)
		}
		current, err := r.allowances.changed(current, x.Body.CustomerChange, now)
		if err != nil {
			return nil, err
		}
		view = r.customerView(current.Named(name), now)
		if current.Plan() == "" && len(r.conf().Plans) > 0 {
			view.Warnings = append(view.Warnings, withoutPlan)
		}
		if ids := r.workingKeys(state, name, now); len(ids) > 0 {
			view.Warnings = append(view.Warnings, inheritedKeys+some(ids))
		}
		return values{stored.CustomerPrefix + name: current.Encode()}, nil
	})
	if err == nil {
		c.Header().Set("Location", api.ListCustomers.Path()+"/"+url.PathEscape(name))
		view.Warnings = append(view.Warnings, r.credit.Record(c, name, nil)...)
	}
	return view, err
}

func (r *Registry) changeCustomer(c *api.Call, x api.CustomerUpdate) (view api.Customer, err error) {
	c.Audit("customer", x.Name)
	action := "change customer"
	if change := x.Body; change.Suspended != nil && change.Plan == nil && len(change.Limits)+len(change.Details) == 0 {
		action = "resume customer"
		if *change.Suspended {
			action = "suspend customer"
		}
	}
	r.learnPolicies(x.Body.Limits)
	before := r.directory.Customer(x.Name)
	err = r.Commit(c, action, x.Name, func(state *control.State, now time.Time) (values, error) {
		current := stored.CustomerIn(state, x.Name)
		if r.directory.InFile(x.Name) {
			return nil, inFile(x.Name)
		}
		if !current.Exists() && action == "suspend customer" {
			return nil, fmt.Errorf("%w: there is no customer %s: to stop a client that uses this name, "+
				"run weir block customer=NAME, or create the customer and then suspend it", api.ErrNotFound, api.Quote(x.Name))
		}
		if !current.Exists() {
			return nil, NotFound(x.Name)
		}
		current, err := r.allowances.changed(current, x.Body, now)
		if err != nil {
			return nil, err
		}
		view = r.customerView(current.Named(x.Name), now)
		view.Warnings = append(view.Warnings, r.allowances.limitWarnings(current.Named(x.Name), x.Body, now)...)
		return values{stored.CustomerPrefix + x.Name: current.Encode()}, nil
	})
	if err == nil {
		view.Warnings = append(view.Warnings, r.credit.Record(c, x.Name, before)...)
	}
	return view, err
}

// learnPolicies catches up with the control store if a limit names a policy that this gateway doesn't know yet.
func (r *Registry) learnPolicies(limits map[string]*api.LimitChange) {
	r.from.Config.LearnPolicies(slices.Collect(maps.Keys(limits))...)
}

// changed returns a customer after a change. It creates one that does not exist.
func (a *allowances) changed(c stored.Customer, change api.CustomerChange, now time.Time) (stored.Customer, error) {
	c, err := a.withPlan(c, change, now)
	if err != nil {
		return c, err
	}
	c.Details, err = withDetails(c.Details, change.Details)
	if err != nil {
		return c, Invalid("details", err)
	}
	if change.Suspended != nil {
		c.Suspended = *change.Suspended
	}
	c.Limits, err = a.withLimits(c.Limits, change.Limits, now)
	if err != nil {
		return c, Invalid("limits", err)
	}
	return c, nil
}

// withDetails returns a customer's details after a change, in which an empty value removes one.
func withDetails(details, change map[string]string) (map[string]string, error) {
	merged := map[string]string{}
	maps.Copy(merged, details)
	maps.Copy(merged, change)
	maps.DeleteFunc(merged, func(_, value string) bool { return value == "" })
	return merged, customer.CheckDetails(merged)
}

// checkPlan returns an error unless this gateway's file has the plan. "" is no plan.
func (a *allowances) checkPlan(plan string) error {
	if plan == "" || hasPlan(a.conf(), plan) {
		return nil
	}
	var names []string
	for _, p := range a.conf().Plans {
		names = append(names, p.Name)
	}
	return undefined("plan", plan, names, "define the plan under `plans` in the configuration file")
}

// undefined says that this gateway has nothing of that name, and what it has.
func undefined(what, name string, known []string, otherwise string) error {
	const most = 30
	advice := "use one of " + printable.List(known, most)
	if len(known) == 0 {
		advice = otherwise
	}
	return fmt.Errorf("this gateway has no %s %s: %s", what, api.Quote(name), advice)
}

// limitOf validates a customer's own limit. Of a nil change, it checks only the policy.
func (a *allowances) limitOf(policy string, change *api.LimitChange, now time.Time) (l customer.Limit, err error) {
	policies := a.conf().Policies
	i := slices.IndexFunc(policies, func(p config.Policy) bool { return p.AnswersTo(policy) })
	if i < 0 {
		var names []string
		for _, p := range policies {
			names = append(names, p.Name)
		}
		return l, undefined("policy", policy, names, "define a policy with `dimensions: [customer]`")
	}
	switch {
	case change == nil:
		return l, nil
	case change.Limit == nil:
		return l, fmt.Errorf(`%s has no limit: use {"limit": 5000}, or null to remove it`, policy)
	case *change.Limit < config.Unlimited || change.Burst < 0 || max(*change.Limit, change.Burst) > customer.MaxLimit:
		return l, fmt.Errorf("%s: a limit or burst must be a number from 0 to %d; a limit of -1 means unlimited", policy, int64(customer.MaxLimit))
	case change.Burst > 0 && policies[i].Replaced(config.Numbers{Limit: int64(*change.Limit), Burst: int64(change.Burst)}).Burst != int64(change.Burst):
		return l, fmt.Errorf("%s: %s does not support burst: remove the `burst` value", policy, policies[i].Algorithm)
	}
	l = customer.Limit{Policy: policy, Limit: int64(*change.Limit), Burst: int64(change.Burst)}
	if l.Until, err = a.parseEnd(change.Until, now); err != nil {
		return l, fmt.Errorf("%s: until: %w", policy, err)
	}
	return l, nil
}

// parseEnd reads a future time in usage.timezone, or a duration from now. "" and never give the zero time.
func (a *allowances) parseEnd(text string, now time.Time) (time.Time, error) {
	if text == "" || strings.EqualFold(text, "never") {
		return time.Time{}, nil
	}
	end, err := config.ParseTime(text, a.zone)
	if d, ok := parseSpan(text); ok {
		end = stored.Time(stored.Unix(now.Add(d)))
		if d <= 0 {
			return end, errors.New("the duration must be greater than 0")
		}
	} else if err != nil {
		return end, fmt.Errorf("%s is not a valid time or duration: use a value such as 2027-02-01, 2027-02-01T09:00, 30d or 12h", api.Quote(text))
	}
	if !end.After(now) {
		return end, fmt.Errorf("%s is in the past: a date means the start of that day in %s", end.In(a.zone).Format(time.DateTime), a.zone)
	}
	if end.UTC().Year() > 9999 { // JSON has no such time
		return time.Time{}, nil
	}
	return end.UTC(), nil
}

// parseSpan reads a duration such as 90m or 30d, in any letter case.
func parseSpan(text string) (time.Duration, bool) {
	d, err := duration.Parse(strings.ToLower(text))
	return d, err == nil
}

// workingKeys returns the ids of a customer's stored keys that have not ended.
func (r *Registry) workingKeys(state *control.State, name string, now time.Time) []string {
	return slices.DeleteFunc(r.directory.KeysOf(name), func(id string) bool {
		k, ok := stored.KeyIn(state, id)
		return !ok || k.Customer != name || k.EndedBy(now)
	})
}

// deleteCustomer revokes the keys first. Very many take several commits, of which the last deletes the customer.
func (r *Registry) deleteCustomer(c *api.Call, x api.CustomerPath) (done api.DeletedCustomer, err error) {
	c.Audit("customer", x.Name)
	done.Name = x.Name
	var ids []string
	edit := func(state *control.State, now time.Time) (values, error) {
		current := stored.CustomerIn(state, x.Name)
		switch listed := r.directory.InFile(x.Name); {
		case listed && !current.Exists():
			return nil, inFile(x.Name)
		case !current.Exists():
			return nil, NotFound(x.Name)
		case listed:
			done.Warnings = []string{"the configuration file also defines a customer with this name; that customer remains and keeps the API keys"}
		default:
			ids = r.workingKeys(state, x.Name, now)
		}
		changed := values{}
		for _, id := range ids[:min(len(ids), revokedAtOnce)] {
			k, _ := stored.KeyIn(state, id)
			k.Revoked = now.Unix()
			changed[stored.KeyPrefix+id] = k.Encode()
		}
		if len(ids) <= revokedAtOnce {
			changed[stored.CustomerPrefix+x.Name] = current.Delete(now).Encode()
		}
		return changed, nil
	}
	for {
		if err := r.Commit(c, "delete customer", x.Name, edit); err != nil {
			return done, partly(err, done.RevokedKeys, "keys were revoked before the error")
		}
		done.RevokedKeys += min(len(ids), revokedAtOnce)
		if len(ids) <= revokedAtOnce {
			return done, nil
		}
	}
}

// partly returns the error of a write of several commits, which says how far it came.
func partly(err error, n int, what string) error {
	if n == 0 {
		return err
	}
	p := api.ProblemOf(err)
	p.Faults = nil
	p.Detail = fmt.Sprintf("%v; %d %s: retry the request to finish", err, n, what)
	return p
}

// CheckPolicy returns an error unless this gateway has a policy with that present or former name.
func (r *Registry) CheckPolicy(name string) error {
	_, err := r.allowances.limitOf(name, nil, time.Time{})
	return err
}
