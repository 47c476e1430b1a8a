package auth

import (
	"weir/gateway/request"
	"weir/gateway/verdict"
)

// AdmitFromProxy gives a request the customer that a trusted proxy has named, and refuses one that is suspended or deleted.
// It follows the proof, if the route asks for one. An unknown name changes nothing.
func (s *Set) AdmitFromProxy(req *request.Request) verdict.Verdict {
	name := req.NameFromProxy()
	if name == "" {
		return verdict.Verdict{}
	}
	switch c := s.registry.customers.Customer(name); {
	case c != nil:
		req.SetCustomerFromProxy(c)
		if c.Suspended {
			return suspended
		}
	case s.registry.customers.Deleted(name):
		return deleted
	}
	return verdict.Verdict{}
}
