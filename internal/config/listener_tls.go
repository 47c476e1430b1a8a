package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"weir/internal/files/pemfile"
	"weir/internal/match/route"
	"weir/internal/net/vhost"
)

// This file has a listener's own TLS settings: its virtual hosts, and its client certificates.

const (
	maxVirtualHosts     = 10_000 // per listener
	maxHostCertificates = 64     // per virtual host
)

// listOrNil returns the items of an optional list.
func listOrNil[T any](list *[]T) []T {
	if list == nil {
		return nil
	}
	return *list
}

// ClientAuthOf returns the client certificate settings of a TLS listener: its own, or else the top-level ones.
func (t *TLS) ClientAuthOf(l *Listener) ClientAuth {
	if l.ClientAuth != nil {
		return *l.ClientAuth
	}
	return t.ClientAuth
}

func (a ClientAuth) requires() bool { return a.Mode == "require" }

// Verifies reports whether a client's certificate can become its identity.
func (a ClientAuth) Verifies() bool {
	return a.Mode != "none" && (a.Mode != "unverified" || a.CA != "")
}

// hasClientAuth reports whether the top-level client certificate settings, or those of any listener, pass a test.
func (c *Config) hasClientAuth(test func(ClientAuth) bool) bool {
	passes := func(l Listener) bool { return l.ClientAuth != nil && test(*l.ClientAuth) }
	return test(c.TLS.ClientAuth) || slices.ContainsFunc(c.Listeners, passes)
}

func (c *Config) requiresCertificates(l *Listener) bool {
	return l.TLS && c.TLS.ClientAuthOf(l).requires()
}

func (l *Listener) findFiles(find fileFinder, index int) {
	if l.ClientAuth != nil {
		find(&l.ClientAuth.CA, "listeners[%d].client_auth.ca", index)
	}
	for i, h := range listOrNil(l.VirtualHosts) {
		for j := range h.Certificates {
			find(&h.Certificates[j].Cert, "listeners[%d].virtual_hosts[%d].certificates[%d].cert", index, i, j)
			find(&h.Certificates[j].Key, "listeners[%d].virtual_hosts[%d].certificates[%d].key", index, i, j)
		}
	}
}

func (k *checker) checkListenerTLS(l *Listener, path string) {
	switch {
	case l.VirtualHosts != nil && !l.TLS:
		k.fault(path+".virtual_hosts", "virtual hosts require TLS; set `tls: true` on this listener")
	case l.VirtualHosts != nil:
		k.checkVirtualHosts(*l.VirtualHosts, path+".virtual_hosts")
	case l.TLS && len(k.c.TLS.Certificates) == 0 && !k.c.TLS.ACME.Enabled:
		k.fault(path+".tls", "no certificate is configured; add `tls: {certificates: [{cert: …, key: …}]}` or `tls: {acme: {enabled: true, domains: […]}}` at the top level")
	}
	path += ".client_auth"
	switch a := l.ClientAuth; {
	case a == nil:
		return
	case !k.given(path + ".mode"): // The default would silently turn off what the top level requires.
		k.fault(path+".mode", "is missing; a listener's client_auth replaces tls.client_auth, so set none, unverified, request or require")
	case a.Mode != "none" && !l.TLS:
		k.fault(path, "client certificates require TLS; set `tls: true` on this listener")
	}
	k.checkClientAuth(*l.ClientAuth, path)
}

func (k *checker) checkClientAuth(a ClientAuth, path string) {
	k.checkRoots(path+".ca", a.CA)
	if a.Verifies() && a.CA == "" {
		k.fault(path+".ca", "is missing; `mode: %s` requires a PEM file with the CAs that sign client certificates", a.Mode)
	}
}

func (k *checker) checkVirtualHosts(hosts []VirtualHost, path string) {
	if len(hosts) > maxVirtualHosts {
		k.fault(path, "there are %d virtual hosts, but a listener can have at most %d: use wildcards, or a second listener", len(hosts), maxVirtualHosts)
		return
	}
	first := map[string]int{}
	usable := map[Certificate]bool{}
	for i, h := range hosts {
		at := fmt.Sprintf("%s[%d]", path, i)
		k.checkHostCertificates(h.Certificates, at+".certificates", usable)
		if h.Host == "" {
			continue // recorded as missing
		}
		name := strings.ToLower(h.Host)
		if j, isTaken := first[name]; isTaken {
			k.fault(at+".host", "the host %s is already used by virtual_hosts[%d]%s: list all its certificates there",
				quote(h.Host), j, onLine(k.line(fmt.Sprintf("%s[%d].host", path, j))))
			continue
		}
		first[name] = i
		k.report(at+".host", virtualHostProblem(h.Host))
	}
}

func virtualHostProblem(host string) string {
	if host == vhost.Any {
		return ""
	}
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return fmt.Sprintf(`%s is an IP address, which clients don't send as SNI: use "*" to serve them`, quote(host))
	}
	if err := route.ParseHost(host); err != nil {
		return err.Error()
	}
	return ""
}

// checkHostCertificates skips the certificates in usable, which another virtual host has loaded already, and adds the new ones.
func (k *checker) checkHostCertificates(all []Certificate, path string, usable map[Certificate]bool) {
	if len(all) == 0 {
		k.fault(path, "a virtual host needs a certificate%s", inFile("; add `{cert: …, key: …}`"))
	}
	if len(all) > maxHostCertificates {
		k.fault(path, "there are %d certificates, but a virtual host can have at most %d: remove some", len(all), maxHostCertificates)
		return
	}
	for i, c := range all {
		if c.Cert == "" || c.Key == "" || usable[c] {
			continue
		}
		at := fmt.Sprintf("%s[%d]", path, i)
		before := len(k.c.source.tlsFiles)
		k.checkPairFiles(TLSFile{Key: at + ".cert", Source: pemfile.Source{Cert: c.Cert, Key: c.Key}}, at+".key")
		usable[c] = len(k.c.source.tlsFiles) > before
	}
}

// NeededTLSListeners returns a route's TLS listeners if its clients are redirected to them, or have no other way in.
func (c *Config) NeededTLSListeners(r *Route) (all []*Listener) {
	if r.OnlyRefuses() || r.isForChallenges() {
		return nil
	}
	var isRedirected, hasOtherWay bool
	for i := range c.Listeners {
		switch l := &c.Listeners[i]; {
		case len(r.Match.Listeners) > 0 && !slices.Contains(r.Match.Listeners, l.Name), l.Decide == DecideRLS:
		case c.onlyRedirects(l):
			isRedirected = true
		case l.TLS && l.Decide == "" && !c.mayBeBehindProxy(l):
			all = append(all, l)
		default:
			hasOtherWay = true
		}
	}
	if hasOtherWay && !isRedirected {
		return nil
	}
	return all
}
