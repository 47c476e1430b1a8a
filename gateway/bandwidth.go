package gateway

import "weir/shaping/bandwidth"

// Bandwidth returns this gateway's end of the protocol that shares the shaping rules with scope: cluster. Package fleet drives it.
func (g *Gateway) Bandwidth() *bandwidth.Node { return g.shaping.Shared() }
