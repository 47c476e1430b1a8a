package config

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/internal/customer"
)

// customerChecker checks the file's customers, which may be many.
type customerChecker struct {
	*checker
	zone            *time.Location
	plans, policies nameSet
	keys            map[string]string // the path of each key, by its id
}

func (k *checker) checkCustomers() {
	if len(k.c.Customers) == 0 {
		return
	}
	cc := &customerChecker{
		checker:  k,
		zone:     k.c.Usage.Location(),
		plans:    namesOf(k.c.Plans, func(p *Plan) string { return p.Name }),
		policies: namesOf(k.c.Policies, func(p *Policy) string { return p.Name }),
		keys:     map[string]string{},
	}
	first := map[string]string{}
	for i := range k.c.Customers {
		c := &k.c.Customers[i]
		path := fmt.Sprintf("customers[%d]", i)
		if err := customer.CheckName(c.Name); err != nil {
			k.fault(path+".name", "%v", err)
		} else if other, twice := first[c.Name]; twice {
			k.fault(path+".name", "the name %s is already used by %s on line %s: choose another name", quote(c.Name), other, k.line(other+".name"))
		} else {
			first[c.Name] = path
		}
		cc.checkHistory(c, path)
		cc.checkLimits(c, path)
		if err := customer.CheckDetails(c.Details); err != nil {
			k.fault(path+".details", "%v", err)
		}
		for j := range c.Keys {
			cc.checkKey(&c.Keys[j], fmt.Sprintf("%s.keys[%d]", path, j))
		}
	}
}

// time returns the time at path, or zero if there is none.
func (k *customerChecker) time(path, text string) time.Time {
	if text == "" {
		return time.Time{}
	}
	t, err := ParseTime(text, k.zone)
	if err != nil {
		k.fault(path, "%v", err)
	}
	return t
}

func (k *customerChecker) checkHistory(c *Customer, path string) {
	var previous time.Time
	period := func(planPath, plan, fromPath, from string) {
		if plan != "" {
			k.checkReference(planPath, "plan", plan, &k.plans)
		}
		t := k.time(fromPath, from)
		if !t.IsZero() && !t.After(previous) {
			k.fault(fromPath, "%s is not after the start of the previous plan: list former_plans oldest first, with all dates before the `since` date", quote(from))
		}
		previous = t
	}
	for i, former := range c.FormerPlans {
		at := fmt.Sprintf("%s.former_plans[%d]", path, i)
		period(at+".plan", former.Plan, at+".from", former.From)
	}
	period(path+".plan", c.Plan, path+".since", c.Since)
	if len(c.FormerPlans) > 0 && c.Since == "" {
		k.fault(path+".former_plans", "the last former plan has no end date: set `since` to the date the customer changed plans")
	}
}

func (k *customerChecker) checkLimits(c *Customer, path string) {
	for _, policy := range slices.Sorted(maps.Keys(c.Limits)) {
		at := path + ".limits." + policy
		k.time(at+".until", c.Limits[policy].Until)
		neverRenews := func(p Policy) bool { return p.Name == policy && !p.Window.Renews() }
		if c.Limits[policy].Until != "" && slices.ContainsFunc(k.c.Policies, neverRenews) {
			k.fault(at+".until", "%s never renews, so units spent under a temporary limit would count against later top-ups: remove `until`", policy)
		}
		k.checkReference(at, "policy", policy, &k.policies)
	}
}

func (k *customerChecker) checkKey(key *CustomerKey, path string) {
	k.time(path+".expires", key.Expires)
	if err := customer.CheckScopes(key.Scopes); err != nil {
		k.fault(path+".scopes", "%v", err)
	}
	hash, err := customer.ParseHash(key.SHA256)
	other, twice := k.keys[hash.ID()]
	switch {
	case err != nil:
		k.fault(path+".sha256", "%v", err)
	case hash == customer.HashOf(""):
		k.fault(path+".sha256", "this is the hash of an empty string: hash the key again")
	case hash.IsPlaceholder():
		k.fault(path+".sha256", "this is the hash of a placeholder such as NULL or ****, which anybody can guess: hash the real key")
	case twice:
		k.fault(path+".sha256", "the API key %s is listed twice: it also appears in %s on line %s", hash.ID(), other, k.line(other+".sha256"))
	default:
		k.keys[hash.ID()] = path
	}
}
