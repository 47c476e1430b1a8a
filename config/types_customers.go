package config

import (
	"maps"
	"slices"
	"time"

	"weir/internal/customer"
)

// Customer is a customer that the file defines.
type Customer struct {
	Name        string                   `yaml:"name" required:"true" doc:"unique; up to 128 bytes, such as acme, an email address or the subject of a token"`
	Plan        string                   `yaml:"plan" opens:"no plan restricts the customer" empty:"warn if written" doc:"one of plans"`
	Since       string                   `yaml:"since" doc:"when that plan begins, in usage.timezone, such as 2026-12-15; it may lie ahead. Without it, a new customer pays for the whole month, and a change counts from the reload"`
	FormerPlans []FormerPlan             `yaml:"former_plans" doc:"the plans before since, oldest first; the last one applies until then"`
	Suspended   bool                     `yaml:"suspended" opens:"the customer is not suspended" doc:"true refuses its requests with 403"`
	Limits      map[string]CustomerLimit `yaml:"limits" doc:"by the name of a policy: its own limits, which come before the plan's"`
	Keys        []CustomerKey            `yaml:"keys" doc:"its API keys"`
	Details     map[string]string        `yaml:"details" sparse:"view" doc:"free-form text for its invoices, such as address or tax_number; up to 16 entries and 2 KiB"`
}

// FormerPlan is a plan that a customer had, until the next one began.
type FormerPlan struct {
	Plan string `yaml:"plan" doc:"one of plans; without it, the customer had none"`
	From string `yaml:"from" required:"true" doc:"when it began, in usage.timezone"`
}

// CustomerLimit is a customer's own limit for one policy.
type CustomerLimit struct {
	Limit int64  `yaml:"limit" required:"true" min:"0" max:"70368744177664" doc:"instead of the plan's or the policy's limit; 0 refuses every request"`
	Burst int64  `yaml:"burst" min:"0" max:"70368744177664" doc:"instead of the plan's or the policy's burst; default: as limit"`
	Until string `yaml:"until" doc:"when it ends, in usage.timezone; default: never"`
}

// CustomerKey is an API key that the file defines.
type CustomerKey struct {
	SHA256  string   `yaml:"sha256" required:"true" doc:"the key's SHA-256 hash, in hexadecimal; weir api-keys generate prints a key and its hash"`
	Scopes  []string `yaml:"scopes" doc:"what the key may do; routes can require scopes"`
	Expires string   `yaml:"expires" opens:"the key never expires" empty:"warn if written" doc:"when it stops working, in usage.timezone; default: never"`
}

// FileCustomers returns the file's customers and keys as a directory takes them.
func (c *Config) FileCustomers() (customers []*customer.Customer, keys []customer.KeySpec) {
	zone := c.Usage.Location()
	at := func(text string) time.Time {
		if text == "" {
			return time.Time{}
		}
		t, _ := ParseTime(text, zone) // checked at loading
		return t
	}
	for _, listed := range c.Customers {
		one := &customer.Customer{Name: listed.Name, Plan: listed.Plan, Suspended: listed.Suspended, Details: listed.Details}
		for _, former := range listed.FormerPlans {
			one.History = append(one.History, customer.Period{From: at(former.From), Plan: former.Plan})
		}
		if listed.Since != "" {
			one.History = append(one.History, customer.Period{From: at(listed.Since), Plan: listed.Plan})
		}
		for _, policy := range slices.Sorted(maps.Keys(listed.Limits)) {
			l := listed.Limits[policy]
			one.Limits = append(one.Limits, customer.Limit{Policy: policy, Limit: l.Limit, Burst: l.Burst, Until: at(l.Until)})
		}
		for _, key := range listed.Keys {
			hash, _ := customer.ParseHash(key.SHA256) // checked at loading
			keys = append(keys, customer.KeySpec{Hash: hash, Customer: listed.Name, Scopes: key.Scopes, Expires: at(key.Expires)})
		}
		if len(one.History) > 1 { // At finds the plan that applies now
			one.Plan = one.History[0].Plan
			one.History, one.Ahead = one.History[:1], one.History[1:]
		}
		customers = append(customers, one.At(time.Now()))
	}
	return customers, keys
}
