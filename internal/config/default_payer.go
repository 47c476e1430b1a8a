package config

import (
	"slices"
	"strings"
)

// defaultPayer records usage by customer if the file has customers to bill, and doesn't set usage.by.
func (k *checker) defaultPayer() {
	c := k.c
	if len(c.Usage.By) > 0 || k.given("usage.by") {
		return
	}
	c.source.infersPayer = len(c.Plans) == 0 && c.identifiesCustomers() && c.canBillByCustomer()
	if len(c.Plans) > 0 || c.source.infersPayer {
		c.Usage.By = []string{CustomerDimension}
	}
}

// BillsUsage reports whether somebody depends on the recorded usage. API keys alone don't imply that.
func (c *Config) BillsUsage() bool {
	namesPayers := c.Usage.Enabled && len(c.Usage.By) > 0 && !c.source.infersPayer
	return namesPayers || len(c.AllPrices()) > 0
}

// identifiesCustomers reports whether a route accepts API keys, or the file has prices and a route with auth.
func (c *Config) identifiesCustomers() bool {
	if c.HasGeneratedRoutes { // One team's route must not change how everyone is billed, so only the owner's settings count.
		return len(c.Customers) > 0
	}
	return slices.ContainsFunc(c.Routes, func(r Route) bool {
		return r.Auth.Accepts("key") || (r.Auth != nil && len(c.Prices) > 0)
	})
}

// canBillByCustomer reports whether the dimension customer is the built-in one, or else one that no client can choose and
// that the usage store can record without further settings.
func (c *Config) canBillByCustomer() bool {
	i := slices.IndexFunc(c.Dimensions, func(d Dimension) bool { return d.Name == CustomerDimension })
	if i < 0 {
		return true
	}
	d := &c.Dimensions[i]
	isHashed := d.Secret && c.Usage.HashKey != ""
	if c.Secrets().Dimension(d.Name) && !isHashed {
		return false
	}
	isOverruled := !c.HasGeneratedRoutes && len(c.RoutesThatBelieve(d.Name)) == 0
	for _, source := range d.Sources() {
		switch kind, _, _ := strings.Cut(source, ":"); kind {
		case "jwt", "cert":
		case "json", "form": // Billing by the body would make every route buffer it.
			return false
		default:
			if !d.Trusted && !isOverruled {
				return false
			}
		}
	}
	return true
}
