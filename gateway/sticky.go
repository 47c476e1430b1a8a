package gateway

import (
	"math"

	"weir/gateway/request"
)

// stick narrows targets to the one for the request's value of the sticky dimension. Without a value, it returns them all.
//
// This is weighted rendezvous hashing (Schindelhauer and Schomaker, 2005): each pool draws an exponential time from the value
// and its own name, and the earliest wins. So order doesn't matter, and raising a weight moves values only to that pool.
// Gateways of different versions must agree on the result.
func (r *Route) stick(req *request.Request, targets []Target) []Target {
	value, ok := req.SentDimension(r.stickyBy)
	if !ok || len(targets) < 2 {
		return targets
	}
	winner, earliest := 0, math.Inf(1)
	for i, t := range targets {
		req.Scratch = append(append(append(req.Scratch[:0], t.name...), 0), value...)
		uniform := float64(stickyHasher.Sum(req.Scratch).Lo>>11+1) / (1 << 53)
		if drawn := -math.Log(uniform) / t.Share; drawn < earliest {
			winner, earliest = i, drawn
		}
	}
	return targets[winner : winner+1]
}

// stickyHasher is the same everywhere, also at gateways that form no cluster.
var stickyHasher = request.ClusterHasher("sticky splits")

// certainPool returns the name of the only target that may get a request, or "".
func (r *Route) certainPool(req *request.Request) string {
	if targets := r.TargetsFor(req); len(targets) == 1 {
		return targets[0].name
	}
	return ""
}
