package lint

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/net/vhost"
)

// This file finds the hosts of routes whose clients fail in the TLS handshake.

// maxUncoveredHosts bounds the hosts that are reported.
const maxUncoveredHosts = 10

// UncoveredHostWarnings describes the hosts that need a certificate, and that neither names nor the ACME domains cover.
func UncoveredHostWarnings(conf *config.Config, names []string) (all []string) {
	c := linter{conf}
	c.findUncoveredHosts(names, func(_, format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) })
	return all
}

func (c linter) warnOfUncoveredHosts(warn warnFunc) {
	var names []string
	for _, f := range c.TLSFiles() {
		if f.IsServed() {
			names = append(names, f.Content.Pair.Leaf.DNSNames...)
		}
	}
	c.findUncoveredHosts(names, warn)
}

func (c linter) findUncoveredHosts(names []string, warn warnFunc) {
	if c.TLS.ACME.Enabled {
		names = slices.Concat(names, c.TLS.ACME.Domains)
	}
	topLevel := coverageOf(names)
	coverage := map[*config.Listener]func(string) bool{}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		coverage[l] = topLevel
		if l.VirtualHosts != nil {
			coverage[l] = virtualHostCoverage(l)
		}
	}
	var reported []string
	for i := range c.Routes {
		r := &c.Routes[i]
		if len(r.Match.Hosts) == 0 {
			continue
		}
		listeners := c.NeededTLSListeners(r)
		if len(listeners) == 0 {
			continue
		}
		remedy := "add the host to tls.acme.domains or a certificate"
		if l := listeners[0]; l.VirtualHosts != nil {
			remedy = "add the host to the virtual_hosts of the listener " + l.Name
		}
		for j, host := range r.Match.Hosts {
			covers := func(l *config.Listener) bool { return coverage[l](host) }
			if slices.ContainsFunc(listeners, covers) || slices.Contains(reported, host) {
				continue
			}
			warn(fmt.Sprintf("routes[%d].match.hosts[%d]", i, j), "no certificate covers the host %s of the route %s, so TLS handshakes for that host fail: "+
				"%s, or list only listeners without TLS in match.listeners", host, r.Name, remedy)
			reported = append(reported, host)
			if len(reported) == maxUncoveredHosts {
				return
			}
		}
	}
}

// coverageOf returns a function that reports whether certificates with these names serve a host pattern.
// A wildcard pattern needs only one name below it. An IP address needs none, because its clients send no name.
func coverageOf(names []string) func(host string) bool {
	named, parents := map[string]bool{}, map[string]bool{}
	for _, name := range names {
		name = strings.ToLower(name)
		named[name] = true
		for _, parent, ok := strings.Cut(name, "."); ok; _, parent, ok = strings.Cut(parent, ".") {
			parents[parent] = true
		}
	}
	return func(host string) bool {
		host = strings.ToLower(host)
		label, parent, _ := strings.Cut(host, ".")
		if label == "*" {
			return parents[parent]
		}
		_, err := netip.ParseAddr(strings.Trim(host, "[]"))
		return err == nil || named[host] || named["*."+parent]
	}
}

// virtualHostCoverage is coverageOf for a listener with virtual hosts.
func virtualHostCoverage(l *config.Listener) func(host string) bool {
	var patterns []string
	for _, h := range *l.VirtualHosts {
		patterns = append(patterns, h.Host)
	}
	index := vhost.NewIndex(patterns)
	covers := coverageOf(patterns)
	return func(host string) bool {
		return index.Find(host) != vhost.None || strings.HasPrefix(host, "*") && covers(host)
	}
}

// warnOfACME finds fleets whose gateways can't share their certificates.
func (c linter) warnOfACME(warn warnFunc) {
	const outcome = "so each gateway orders its own certificates and can't answer challenges for other gateways"
	shared := c.Control.Backend() != "file"
	switch {
	case !c.TLS.ACME.Enabled:
	case !shared && c.Cluster.Enabled:
		warn("tls.acme.enabled", "the cluster has no control store, %s: set control.members, control.etcd or control.postgres", outcome)
	case shared && len(c.Control.Keys()) == 0 && len(c.Cluster.ClusterKeys()) == 0:
		warn("tls.acme.enabled", "there is no key to encrypt certificates in the control store, %s: set control.seal_keys to a key from weir keygen", outcome)
	}
}
