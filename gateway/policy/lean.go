package policy

import (
	"weir/gateway/request"
	"weir/internal/config"
)

// Lean returns a set with only what a bill needs after Charge: for retries, response headers, settling and usage. It has no
// policies, and is only for [Bill.Use]. rules is the lean copy of the set's rules. Call Lean once, before Install.
func (s *Set) Lean(rules *request.Rules) *Set {
	c := s.conf
	s.lean = &Set{
		Payers:       s.Payers,
		meter:        s.meter,
		billedPolicy: s.billedPolicy,
		payerDims:    s.payerDims,
		plannedDim:   s.plannedDim,
		payerGroup:   s.payerGroup,
		payerSalt:    s.payerSalt,
		customerDim:  s.customerDim,
		tenants:      s.tenants,
		memory:       s.memory,
		aging:        s.aging,
		registry:     s.registry,
		rules:        rules,
		conf:         &config.Config{Node: c.Node, Admin: c.Admin, Cluster: c.Cluster, Usage: c.Usage, Headers: c.Headers},
	}
	s.lean.redis.Timeout = s.redis.Timeout
	return s.lean
}

// Use switches a bill between its set and that set's lean copy. With the copy, it keeps only its own policies in memory.
func (b *Bill) Use(s *Set) { b.set = s }
