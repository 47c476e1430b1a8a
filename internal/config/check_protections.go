package config

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/config/yamltree"
)

// This file refuses protections that are written or implied, but would be off.

const httpsPort = 443

func (k *checker) checkProtections() {
	c := k.c
	if c.TLS.ClientAuth.CA != "" && !k.given("tls.client_auth.mode") {
		k.fault("tls.client_auth.mode", "is missing, so clients are not asked for a certificate; add `mode: require`, "+
			"or `mode: none` if that is intended")
	}
	if c.Redis.CA != "" && !k.given("redis.tls") {
		k.fault("redis.ca", "the certificates are not used, and the connection is in plaintext; add `tls: true`, "+
			"or `tls: false` if that is intended")
	}
	k.checkEnabled("tls.acme", "no certificates are obtained")
	k.checkEnabled("cluster", "this gateway joins no cluster, and enforces each limit alone")
	for i := range c.Pools {
		path := fmt.Sprintf("pools[%d]", i)
		k.checkPoolEncryption(&c.Pools[i], path)
		k.checkAdminIsUnpublished(&c.Pools[i], path)
	}
	for i := range c.Listeners {
		path := fmt.Sprintf("listeners[%d]", i)
		k.checkTrustingListener(&c.Listeners[i], path)
		k.checkPreflights(&c.Listeners[i], path)
	}
}

// checkEnabled refuses a section that is off only because it lacks the key enabled.
func (k *checker) checkEnabled(section, effect string) {
	if k.c.source.omissions[section] != "" {
		k.faultWithoutEnabled(section, effect)
	}
}

func (k *checker) faultWithoutEnabled(section, effect string) {
	k.fault(section, "`enabled` is missing, so %s; add `enabled: true`, or `enabled: false` if that is intended", effect)
}

func (k *checker) checkPoolEncryption(p *Pool, path string) {
	if p.TLS.Enabled || k.given(path+".tls.enabled") {
		return
	}
	if pool, _ := yamltree.Locate(k.root, path); yamltree.Lookup(yamltree.Follow(pool), "tls") != nil {
		k.faultWithoutEnabled(path+".tls", "requests to this pool are sent in plaintext")
		return
	}
	if p.Protocol == "h2c" || k.c.HasGeneratedRoutes { // Both say that the pool uses plaintext.
		return
	}
	for i, e := range p.Endpoints {
		if endpoint, _ := parseAddress(e.Address, true); endpoint.port == httpsPort {
			k.fault(fmt.Sprintf("%s.endpoints[%d].address", path, i), "port 443 is for HTTPS, but the pool %s sends plaintext; add "+
				"`tls: {enabled: true}` to the pool, or `tls: {enabled: false}` if that is intended", p.Name)
			return
		}
	}
}

// checkAdminIsUnpublished refuses an endpoint through which every client would reach an admin API without tokens.
func (k *checker) checkAdminIsUnpublished(p *Pool, path string) {
	if len(k.c.Admin.Tokens) > 0 {
		return
	}
	admin, _ := parseAddress(k.c.Admin.Address, false)
	for i, e := range p.Endpoints {
		if endpoint, problem := parseAddress(e.Address, true); problem == "" && endpoint.reachesLoopback(admin) {
			k.fault(fmt.Sprintf("%s.endpoints[%d].address", path, i), "%s is this gateway's admin address, so the pool %s would "+
				"publish the admin API; if your server uses that port, move the API with `admin: {address: \"127.0.0.1:9901\"}`. "+
				"To publish the API, add admin.tokens", e.Address, p.Name)
		}
	}
}

// reachesLoopback reports whether a connection to a can end at a socket that listens on a loopback address.
func (a address) reachesLoopback(listening address) bool {
	isAnyLoopback := a.isWildcard() || strings.EqualFold(strings.TrimSuffix(a.host, "."), "localhost")
	return a.port == listening.port && (isAnyLoopback || a.ip() == listening.ip())
}

// checkTrustingListener refuses a listener that believes its clients, if any client can connect to it.
func (k *checker) checkTrustingListener(l *Listener, path string) {
	var power string
	switch {
	case l.Decide == DecideRLS:
		power = "spend and refund any limit"
	case k.c.ServiceCalls != nil && slices.Contains(k.c.ServiceCalls.Listeners, l.Name):
		power = "choose its priority and tenant, as your services do"
	default:
		return
	}
	if listening, _ := parseAddress(l.Address, false); listening.isLoopback() || l.Allow != nil || k.c.requiresCertificates(l) {
		return
	}
	k.fault(path, "any client that can connect to %s can %s; set `allow: [CIDR]` to the addresses of its callers, or require "+
		"client certificates. If only those callers can reach it, set `allow: [0.0.0.0/0, \"::/0\"]`", l.Address, power)
}

// checkPreflights refuses a forward auth listener that lets preflights reach a protected application, unless it says so.
func (k *checker) checkPreflights(l *Listener, path string) {
	if !l.ForwardAuth() || k.given(path+".refuse_preflights") {
		return
	}
	routes := k.c.RouteSet().Routes
	for i := range k.c.Routes {
		r := &k.c.Routes[i]
		needsCredential := r.Auth != nil && !r.Auth.Optional
		if r.CORS != nil && needsCredential && routes[i].IsServedAt(l.Name) {
			k.fault(path+".refuse_preflights", "is missing, and the route %s has `cors`, so its preflights reach the application "+
				"without a credential; set `refuse_preflights: true` if the proxy answers preflights, or `refuse_preflights: false` "+
				"if the application does", r.Name)
			return
		}
	}
}
