package config

import (
	"fmt"
	"net"
	"slices"

	"weir/internal/net/socket"
)

// This file decides which limits a cluster shares although they name no scope.

// defaultScope makes a cluster share its limits, unless the file says otherwise.
func (k *checker) defaultScope() {
	if k.c.DefaultScope == "" && k.c.Cluster.Enabled {
		k.c.DefaultScope = "cluster"
	}
	k.known.sharesByDefault = k.c.DefaultScope == "cluster"
}

// sharesPermitsByDefault reports whether the gateways share the permits of a pool for which no other key gives a scope.
func (c *Config) sharesPermitsByDefault(p *Pool) bool {
	// The default connections.max says nothing about the servers' size, so sharing it would only cost round trips.
	isAdaptive := c.Backpressure != nil && c.Backpressure.Concurrency.Algorithm != "fixed"
	hasLimit := !p.IsDefault("connections.max") || isAdaptive
	return hasLimit && c.DefaultScope == "cluster" && (c.given["default_scope"] || !c.IsSidecar(p))
}

// IsSidecar reports whether each gateway probably has its own server for a pool.
func (c *Config) IsSidecar(p *Pool) bool { return p.onLoopback() && !isLoopbackAddress(c.Cluster.Bind) }

// NewlyShared names the limits that the cluster shares by default, and that releases before 0.10.0 kept on each gateway.
func (c *Config) NewlyShared() (limits []string) {
	if !c.Cluster.Enabled || c.DefaultScope != "cluster" {
		return nil
	}
	isWritten := c.given["default_scope"] // It has always applied to the file's own limits.
	for i := range c.Policies {
		if p := &c.Policies[i]; p.hasDefaultScope && p.Mode != "off" && (p.api || !isWritten) {
			limits = append(limits, "policy "+p.Name)
		}
	}
	if isWritten {
		return limits
	}
	for i := range c.Shaping {
		if _, hasScope := c.source.locate(fmt.Sprintf("shaping[%d].scope", i)); !hasScope {
			limits = append(limits, "shaping rule "+c.Shaping[i].Name)
		}
	}
	for i := range c.Pools {
		if p := &c.Pools[i]; c.writtenPermitScope(p) == "" && c.sharesPermitsByDefault(p) {
			limits = append(limits, "permits of the pool "+p.Name)
		}
	}
	return limits
}

// onLoopback reports whether p lists endpoints, and all of them are on the gateway's own machine.
func (p *Pool) onLoopback() bool {
	remote := slices.ContainsFunc(p.Endpoints, func(e Endpoint) bool { return !isLoopbackAddress(e.Address) })
	return len(p.Endpoints) > 0 && !remote
}

func isLoopbackAddress(text string) bool {
	if _, ok := socket.UnixPath(text); ok {
		return true
	}
	host, _, _ := net.SplitHostPort(text)
	return address{host: host}.isLoopback()
}
