package tunnel

import (
	"testing"
	"time"

	"weir/gateway/request"
	"weir/internal/customer"
)

// TestRecheckNamedCallers covers the callers that a token, certificate, user or service has named.
func TestRecheckNamedCallers(t *testing.T) {
	active, suspended := &customer.Customer{Name: "acme"}, &customer.Customer{Name: "acme", Suspended: true}
	f := func(before, after *customer.Customer, want bool) {
		t.Helper()
		var (
			registry  Registry
			directory customer.Directory
			permit    Permit
			r         request.Request
		)
		r.Caller = request.Caller{Name: "acme", Customer: before}
		permit.Hold(&registry, &r, nil)
		if after != nil {
			directory.PutCustomer(after)
		}
		registry.Recheck(&directory, time.Time{})
		if revoked := permit.Release(); revoked != want || permit.Revoked() || len(registry.permits) != 0 {
			t.Errorf("from %+v to %+v: revoked is %v, with %d permits left", before, after, revoked, len(registry.permits))
		}
	}
	f(active, active, false)
	f(active, suspended, true)
	f(active, nil, true)
	f(nil, nil, false)
	f(nil, suspended, true)
}
