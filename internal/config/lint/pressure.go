package lint

import "fmt"

// warnOfPressure finds overload settings that do less than they seem to.
func (c linter) warnOfPressure(warn func(path, format string, args ...any)) {
	c.warnOfPermitScopes(warn)
	if b := c.Backpressure; b != nil && b.Queue.Share == "time" && c.QueueBy() == "" {
		warn("backpressure.queue.share", "all requests are in one queue, so there is nothing to share; add queue.by, for example `by: customer`")
	}
	if c.DefaultScope == "cluster" && !c.Cluster.Enabled {
		warn("default_scope", "clustering is not enabled, so the limits apply to this gateway only; set `cluster: {enabled: true}` to share them")
		return
	}
	for i := range c.Shaping {
		if c.Shaping[i].Scope == "cluster" && !c.Cluster.Enabled {
			warn(fmt.Sprintf("shaping[%d].scope", i), "clustering is not enabled, so the rates apply to this gateway only; set `cluster: {enabled: true}` to share them")
		}
	}
}

func (c linter) warnOfPermitScopes(warn func(path, format string, args ...any)) {
	const noCluster = "clustering is not enabled, so the concurrency limit applies to this gateway only; set `cluster: {enabled: true}` to share the limit"
	b := c.Backpressure
	if b != nil && b.Concurrency.Scope == "cluster" && !c.Cluster.Enabled {
		warn("backpressure.concurrency.scope", noCluster)
	}
	for i := range c.Pools {
		p := &c.Pools[i]
		switch {
		case p.Connections.Scope == "cluster" && !c.Cluster.Enabled:
			warn(fmt.Sprintf("pools[%d].connections.scope", i), noCluster)
		case p.Connections.Scope == "" && c.SharesPermits(p) && c.IsSidecar(p):
			warn(fmt.Sprintf("pools[%d]", i), "the pool %s is on loopback, so each gateway probably has its own server, "+
				"but all gateways share one concurrency limit; set `connections: {scope: local}`, or set `scope` to `cluster` "+
				"if the gateways share one server", p.Name)
		}
	}
}

// warnOfPriorities finds routes that take their priority from another weir, but trust none.
func (c linter) warnOfPriorities(warn warnFunc) {
	if len(c.TrustedProxies) > 0 {
		return
	}
	for i := range c.Routes {
		if c.Routes[i].Priority.IsFromGateway() {
			warn(fmt.Sprintf("routes[%d].priority.from", i),
				"Weir-Priority is accepted only from trusted proxies; add `trusted_proxies: [the CIDR of your first tier]`")
		}
	}
}
