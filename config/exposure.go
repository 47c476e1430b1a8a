package config

import (
	"net/netip"
	"slices"
	"strings"

	"weir/internal/acmepath"
)

// This file works out which clients can reach a route through the listeners.

// mayBeBehindProxy reports whether another HTTP proxy may end the TLS connections of a listener's clients.
func (c *Config) mayBeBehindProxy(l *Listener) bool {
	return len(c.TrustedProxies) > 0 && !l.ProxyProtocol
}

// onlyRedirects reports whether a listener serves nothing but redirects and ACME challenges.
func (c *Config) onlyRedirects(l *Listener) bool { return l.RedirectHTTPS && !c.mayBeBehindProxy(l) }

// isOpenToAll reports whether a listener serves any client, at all of the machine's addresses.
func (c *Config) isOpenToAll(l *Listener) bool {
	address, _ := netip.ParseAddrPort(l.Address)
	isEverywhere := strings.HasPrefix(l.Address, ":") || address.Addr().IsUnspecified()
	isGuarded := l.Allow != nil || l.TLS && c.TLS.ClientAuth.Mode == "require"
	return isEverywhere && !isGuarded && l.Decide == "" && !l.RedirectHTTPS
}

// isLocal reports whether only programs on this machine can use a listener, and none of them is known as a proxy.
func (c *Config) isLocal(l *Listener) bool {
	address, _ := netip.ParseAddrPort(l.Address)
	return address.Addr().IsLoopback() && l.Decide == "" && len(c.TrustedProxies) == 0
}

// isMoreExposed reports whether the listeners of r may let in clients that those of another route keep out.
func (c *Config) isMoreExposed(r, other *Route) bool {
	isPublic := c.isPublic(other)
	return slices.ContainsFunc(c.Listeners, func(l Listener) bool {
		addsNobody := l.Decide == DecideRLS || c.onlyRedirects(&l) || isPublic && c.isLocal(&l)
		return r.isServedAt(l.Name) && !other.isServedAt(l.Name) && !addsNobody
	})
}

// isPublic reports whether a listener that is open to all serves r.
func (c *Config) isPublic(r *Route) bool {
	return slices.ContainsFunc(c.Listeners, func(l Listener) bool { return r.isServedAt(l.Name) && c.isOpenToAll(&l) })
}

// isInternalBeside reports whether the listeners of r keep out clients that can reach another route.
// They then take the place of that route's access controls.
func (c *Config) isInternalBeside(r, other *Route) bool {
	if r.Match.Listeners == nil || c.isPublic(r) || !c.isMoreExposed(other, r) {
		return false
	}
	var isRemote, otherAddsRemote bool
	for i := range c.Listeners {
		if l := &c.Listeners[i]; !c.isLocal(l) {
			isRemote = isRemote || r.isServedAt(l.Name)
			otherAddsRemote = otherAddsRemote || other.isServedAt(l.Name) && !r.isServedAt(l.Name)
		}
	}
	return !isRemote || otherAddsRemote
}

// isForChallenges reports whether a route's path matches only ACME's HTTP-01 challenges.
func (r *Route) isForChallenges() bool {
	return strings.HasPrefix(r.Match.Path, acmepath.Prefix)
}

// TakesChallenges reports whether a route gets HTTP-01 challenges in clear text, in spite of redirect_https.
// A route that is not written for them must neither ask for credentials, nor answer with its other content.
func (c *Config) TakesChallenges(r *Route) bool {
	passesOn := (r.Pool != "" || len(r.Split) > 0) && !r.Rewrite.ChangesPath()
	isOpen := r.Auth == nil && c.TLS.ClientAuth.Mode != "require"
	return r.isForChallenges() || passesOn && isOpen
}
