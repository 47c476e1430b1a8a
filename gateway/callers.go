package gateway

import (
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/customer"
)

// prove finds the customer of a request's API key.
func (g *Gateway) prove(req *request.Request) verdict.Verdict {
	secret, _ := req.Header("x-api-key")
	key, result := g.Customers.Verify(secret, time.Now())
	if result != customer.Valid {
		return verdict.Verdict{Reason: verdict.Unauthenticated, Detail: "the request has no valid API key"}
	}
	req.Caller = request.Caller{Name: key.Customer.Name, Customer: key.Customer, Plan: key.Customer.Plan, KeyID: key.ID}
	return verdict.Verdict{}
}
