package config

import (
	"maps"
	"slices"
	"time"

	"weir/internal/customer"
)

// Customer is a customer that the file defines.
type Customer struct {
	Name        string                   `yaml:"name" required:"true" doc:"unique name of up to 128 bytes, such as acme, an email address or the subject of a token"`
	Plan        string                   `yaml:"plan" opens:"no plan restricts the customer" empty:"warn if written" doc:"name of the customer's plan"`
	Since       string                   `yaml:"since" doc:"start date of the plan in usage.timezone, such as 2026-12-15; can be in the future. If omitted, a new customer pays for the whole month, and a plan change takes effect on reload"`
	FormerPlans []FormerPlan             `yaml:"former_plans" doc:"the customer's previous plans, oldest first; the last one applies until the 'since' date"`
	Suspended   bool                     `yaml:"suspended" opens:"the customer is not suspended" doc:"if true, the customer's requests are rejected with 403"`
	Limits      map[string]CustomerLimit `yaml:"limits" doc:"custom limits, keyed by policy name; they override the plan's limits"`
	Keys        []CustomerKey            `yaml:"keys" doc:"the customer's API keys"`
	Details     map[string]string        `yaml:"details" sparse:"view" doc:"free-form text for the customer's invoices, such as address or tax_number; up to 16 entries and 2 KiB"`
}

// FormerPlan is a plan that a customer had, until the next one began.
type FormerPlan struct {
	Plan string `yaml:"plan" doc:"name of the plan; omit it for a period without a plan"`
	From string `yaml:"from" required:"true" doc:"start date of the plan, in usage.timezone"`
}

// CustomerLimit is a customer's own limit for one policy.
type CustomerLimit struct {
	Limit int64  `yaml:"limit" required:"true" min:"0" max:"70368744177664" sized:"true" doc:"overrides the plan's or the policy's limit; 0 refuses every request"`
	Burst int64  `yaml:"burst" min:"0" max:"70368744177664" sized:"true" doc:"overrides the plan's or the policy's burst; defaults to 'limit', or to the customer's larger burst if this doesn't lower its limit"`
	Until string `yaml:"until" doc:"when the custom limit expires, in usage.timezone; default: never"`
}

// CustomerKey is an API key that the file defines.
type CustomerKey struct {
	SHA256  string   `yaml:"sha256" required:"true" doc:"the key's SHA-256 hash, in hexadecimal; weir api-keys generate prints a key and its hash"`
	Scopes  []string `yaml:"scopes" doc:"scopes granted to the API key, which routes can require"`
	Expires string   `yaml:"expires" opens:"the key never expires" empty:"warn if written" doc:"when the API key expires, in usage.timezone; default: never"`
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
