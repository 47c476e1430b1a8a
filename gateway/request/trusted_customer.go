package request

import (
	"cmp"
	"math/bits"

	"weir/internal/config"
	"weir/internal/customer"
)

// This file is about a configuration's own dimension customer, if it is trusted. A proxy then names the customer whose plan and
// limits apply. That name is no proof: it changes neither the caller's Name nor its Proof.
//
// If the caller has a Customer, the dimension has that customer's name. So one customer's limits and top-ups never apply to
// another's count.

// findTrustedCustomer notes that dimension, and those that depend on the plan. No proxy vouches for a value in the body.
func (s *Rules) findTrustedCustomer() {
	for i := range s.Dimensions {
		d := &s.Dimensions[i]
		if d.Name == config.CustomerDimension && d.trusted && !s.ReadsBody(d) {
			d.namesCustomer = true
			s.trustedCustomer = 1 << i
		}
		if d.from == fromPlan || (d.prog != nil && d.prog.Parts().Dimensions&s.ofPlan != 0) {
			s.ofPlan |= 1 << i
		}
	}
}

// TrustsCustomer reports whether a trusted proxy can name a request's customer.
func (s *Rules) TrustsCustomer() bool { return s.trustedCustomer != 0 }

// NameFromProxy returns the customer that a trusted proxy has named, or "". A customer that auth has verified takes precedence.
// The dimension's default names nobody, because any client can get it.
func (r *Request) NameFromProxy() string {
	if !r.Rules.TrustsCustomer() || r.Caller.ProvenCustomer() != nil {
		return ""
	}
	i := bits.TrailingZeros64(r.Rules.trustedCustomer)
	if name, _ := r.Dimension(i); name != r.Rules.Dimensions[i].def {
		return name
	}
	return ""
}

// SetCustomerFromProxy gives the caller the customer of NameFromProxy. A customer without a plan gets the one from the route's auth.
func (r *Request) SetCustomerFromProxy(c *customer.Customer) {
	caller := &r.Caller
	if caller.Proof == NotAsked { // A stream that is checked again still has its earlier plan.
		caller.Plan = ""
	}
	caller.Customer = c
	caller.Plan = cmp.Or(c.Plan, caller.Plan)
	caller.IsFromProxy = true
	r.forget(r.Rules.ofPlan &^ r.assumed)
}

// ProvenCustomer returns the customer that auth has verified, or nil.
func (c *Caller) ProvenCustomer() *customer.Customer {
	if c.IsFromProxy {
		return nil
	}
	return c.Customer
}

// CustomerName returns the name of the customer whose limits apply, or else Name.
func (c *Caller) CustomerName() string {
	if c.IsFromProxy {
		return c.Customer.Name
	}
	return c.Name
}
