package tunnel

import (
	"time"

	"weir/gateway/conn"
	"weir/gateway/request"
	"weir/internal/customer"
	"weir/internal/match/blocklist"
)

// Hold is HoldAt without a listener.
//
// Deprecated: Use [Permit.HoldAt].
func (p *Permit) Hold(r *Registry, req *request.Request, endpoint *conn.Conn) {
	p.HoldAt(r, "", req, endpoint)
}

// Recheck ends the tunnels and streams that are blocked, whose key is no longer valid, or whose customer is suspended or deleted.
//
// Deprecated: Use [Registry.Review].
func (r *Registry) Recheck(customers *customer.Directory, blocks *blocklist.List, rules *request.Rules, now time.Time) {
	r.Review(rules, func(req *request.Request, _ string) Ending {
		switch {
		case !hasValidCaller(req, customers, now):
			return Revoked
		case blocks.OfAddress(req) != nil, blocks.OfValues(req) != nil:
			return Blocked
		}
		return NotEnded
	})
}

func hasValidCaller(r *request.Request, d *customer.Directory, now time.Time) bool {
	if r.Caller.Name == "" {
		return true
	}
	if r.Credentials.Key != "" {
		key, result := d.Verify(r.Credentials.Key, now)
		return result == customer.Valid && !key.Customer.Suspended
	}
	if c := d.Customer(r.Caller.Name); c != nil {
		return !c.Suspended
	}
	return r.Caller.Customer == nil // a token may name a customer that never existed
}
