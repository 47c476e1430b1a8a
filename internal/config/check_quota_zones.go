package config

import (
	"fmt"
	"slices"
)

// checkQuotaZones refuses a customer's monthly quota that renews at another time than its invoices by omission. The customer
// could spend two months' quotas on one invoice. The zone can't default to that of usage, because a quota that changes its zone
// between the two zones' boundaries loses its counts and top-ups.
func (k *checker) checkQuotaZones() {
	c := k.c
	if !c.BillsPlans() {
		return
	}
	for i := range c.Policies {
		p := &c.Policies[i]
		isMonthly := p.Algorithm == "quota" && p.Window.Calendar == "month" && slices.Contains(p.Dimensions, CustomerDimension)
		if !isMonthly || p.Timezone == c.Usage.Timezone || k.namesZone(i) {
			continue
		}
		k.fault(fmt.Sprintf("policies[%d].timezone", i), "is missing, so the quota %s renews in UTC, but invoices use %s; "+
			"set `timezone: %[2]s` while both zones are in the same month, or `timezone: UTC` if that is intended", p.Name, c.Usage.Timezone)
	}
}

// namesZone reports whether a policy or one of its ancestors gives a time zone.
func (k *checker) namesZone(i int) bool {
	for i >= 0 && !k.given(fmt.Sprintf("policies[%d].timezone", i)) {
		parent := k.c.Policies[i].Parent
		i = slices.IndexFunc(k.c.Policies, func(p Policy) bool { return p.Name == parent })
	}
	return i >= 0
}
