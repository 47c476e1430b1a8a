package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// This file finds the hosts of routes whose clients fail in the TLS handshake.

// maxUncoveredHosts bounds the hosts that are reported.
const maxUncoveredHosts = 10

// UncoveredHostWarnings describes the hosts that need a certificate, and that neither names nor the ACME domains cover.
func (c *Config) UncoveredHostWarnings(names []string) (all []string) {
	c.findUncoveredHosts(names, func(_, format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) })
	return all
}

func (c *Config) warnOfUncoveredHosts(warn warnFunc) {
	var names []string
	for _, f := range c.source.tlsFiles {
		if f.served {
			names = append(names, f.Content.Pair.Leaf.DNSNames...)
		}
	}
	c.findUncoveredHosts(names, warn)
}

func (c *Config) findUncoveredHosts(names []string, warn warnFunc) {
	if c.TLS.ACME.Enabled {
		names = slices.Concat(names, c.TLS.ACME.Domains)
	}
	covers := coverageOf(names)
	var reported []string
	for i := range c.Routes {
		r := &c.Routes[i]
		if len(r.Match.Hosts) == 0 || !c.needsCertificate(r) {
			continue
		}
		for j, host := range r.Match.Hosts {
			if covers(host) || slices.Contains(reported, host) {
				continue
			}
			warn(fmt.Sprintf("routes[%d].match.hosts[%d]", i, j), "no certificate covers the host %s of the route %s, so TLS handshakes for that host fail: "+
				"add the host to tls.acme.domains or a certificate, or list only listeners without TLS in match.listeners", host, r.Name)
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

// needsCertificate reports whether a route's clients are redirected to a TLS listener, or have no other way in.
func (c *Config) needsCertificate(r *Route) bool {
	if r.OnlyRefuses() || r.isForChallenges() {
		return false
	}
	var hasTLS, isRedirected, hasOtherWay bool
	for i := range c.Listeners {
		switch l := &c.Listeners[i]; {
		case len(r.Match.Listeners) > 0 && !slices.Contains(r.Match.Listeners, l.Name), l.Decide == DecideRLS:
		case c.onlyRedirects(l):
			isRedirected = true
		case l.TLS && l.Decide == "" && !c.mayBeBehindProxy(l):
			hasTLS = true
		default:
			hasOtherWay = true
		}
	}
	return hasTLS && (isRedirected || !hasOtherWay)
}
