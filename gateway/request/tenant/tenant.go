// Package tenant gives a request its place among those that share a queue: its priority, its tenant and its weight.
package tenant

import (
	"cmp"

	"weir/gateway/request"
	"weir/gateway/request/servicecall"
	"weir/internal/base/identity"
	"weir/internal/config"
	"weir/limiter"
	"weir/shaping"
)

// Classifier holds the settings of backpressure.queue that tell tenants apart. It is immutable.
type Classifier struct {
	By     int    // dimension that tells tenants apart, or -1 for a single tenant
	Naming string // identity of the way in which tenants are named

	weights       map[string]uint16
	defaultWeight uint16
	hasher        limiter.Hasher
}

// Compile returns the classifier of a configuration. secret is the gateway's own.
func Compile(conf *config.Config, rules *request.Rules, secret string) *Classifier {
	c := &Classifier{By: rules.Index(conf.QueueBy()), defaultWeight: 1, hasher: request.ClusterHasher(conf.Cluster.Name)}
	if b := conf.Backpressure; b != nil {
		c.defaultWeight = uint16(b.Queue.DefaultWeight)
		c.weights = make(map[string]uint16, len(b.Queue.Weights))
		for _, w := range b.Queue.Weights {
			c.weights[w.Value] = uint16(w.Weight)
		}
	}
	if c.By >= 0 {
		d := &rules.Dimensions[c.By]
		c.Naming = identity.Of(d.Name, d.Secret, d.Hashed)
	}

	// The hashes then reach third parties, who must not be able to try out all addresses.
	// They change with Naming, so that no remembered name outlives its becoming secret.
	if conf.ServiceCalls != nil {
		c.hasher = limiter.NewHasher([16]byte([]byte(identity.Of("weir tenants", conf.NamesKey(secret), c.Naming))))
	}
	return c
}

// Band returns a priority as queues and shedders number it.
func Band(p request.Priority) shaping.Band { return shaping.Band(request.Critical - p) }

// Priority is the inverse of Band.
func Priority(b shaping.Band) request.Priority { return request.Critical - request.Priority(b) }

// Class returns the request's band, flow and weight.
func (c *Classifier) Class(r *request.Request) shaping.Class {
	class := shaping.Class{Band: Band(r.Priority), Weight: cmp.Or(r.Weight, c.defaultWeight)}
	if r.Chain.HasTenant() {
		class.Flow, class.Weight = r.Chain.Class.Flow, r.Chain.Class.Weight
		return class
	}
	if c.By < 0 {
		return class
	}
	if v, ok := r.PayerValue(c.By); ok {
		class.Flow = c.hash(r, v)
		if w, ok := c.weights[v]; ok {
			class.Weight = w
		}
	} else if r.Weight > 0 { // Anonymous callers share one flow for each plan, or many addresses would outweigh the customers.
		class.Flow = ^c.hash(r, r.Caller.Plan)
	}
	return class
}

// ClientID identifies the client that may give up on a request: its tenant, or its address if tenants aren't told apart.
// A call belongs to the client of the request that it is made for.
func (c *Classifier) ClientID(r *request.Request) uint64 {
	switch {
	case c.By >= 0:
		return c.Class(r).Flow
	case r.Chain.Source == servicecall.Inherited:
		return r.Chain.Class.Flow
	}
	address := r.Client.As16()
	r.Scratch = append(r.Scratch[:0], address[:]...)
	return c.hasher.Sum(r.Scratch).Lo
}

func (c *Classifier) hash(r *request.Request, value string) uint64 {
	r.Scratch = limiter.AppendPart(r.Scratch[:0], value)
	return c.hasher.Sum(r.Scratch).Lo
}

// AppendName appends the name under which the request's own tenant is shown. By must not be -1.
func (c *Classifier) AppendName(b []byte, r *request.Request) []byte {
	v, ok := r.PayerValue(c.By)
	switch d := &r.Rules.Dimensions[c.By]; {
	case !ok:
		return b
	case d.Secret || d.Hashed:
		return r.Rules.AppendHash(b, v)
	}
	return append(b, v...)
}
