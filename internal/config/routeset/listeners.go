package routeset

import "slices"

// This file works out which clients can reach a route through the listeners.

// Listener says which clients a listener serves.
type Listener struct {
	Name          string
	Decides       bool // It only decides, and another program sends the request on.
	IsForwardAuth bool // That program is a proxy, which forwards the request after a 2xx response.
	UsesRoutes    bool // It is false if the listener only serves Envoy's rate limit calls, or only redirects.
	IsOpenToAll   bool // It serves any client, at all of the machine's addresses.
	IsLocal       bool // Only programs on this machine can use it, and none of them is known as a proxy.
}

// IsServedAt reports whether a listener may use r.
func (r *Route) IsServedAt(listener string) bool {
	return len(r.Match.Listeners) == 0 || slices.Contains(r.Match.Listeners, listener)
}

// ForwardsAt reports whether r's requests on a listener go on to endpoints, through a pool or through another proxy.
func (r *Route) ForwardsAt(l *Listener) bool {
	if l.Decides {
		return !r.TurnsAway()
	}
	return r.HasPool()
}

// Bypasses reports whether r forwards requests on a listener without one of another route's guards.
func (r *Route) Bypasses(guard *Route, l *Listener) bool {
	return l.UsesRoutes && r.IsServedAt(l.Name) && r.ForwardsAt(l) && r.LackedGuard(guard) != ""
}

// KeepsListenersOf reports whether r is served only where another route is, or that route is not internal.
func (r *Route) KeepsListenersOf(other *Route) bool {
	if !other.Match.IsInternal() {
		return true
	}
	if len(r.Match.Listeners) == 0 {
		return false
	}
	return !slices.ContainsFunc(r.Match.Listeners, func(name string) bool { return !other.IsServedAt(name) })
}

// Skips reports whether r admits clients on a listener that guard keeps out.
func (s *Set) Skips(r, guard *Route, l *Listener) bool {
	isInternal := !l.Decides && s.IsInternalBeside(r, guard)
	if guard.IsServedAt(l.Name) || !guard.Match.IsInternal() {
		return r.LackedGuard(guard) != "" && !isInternal
	}
	addsNobody := s.IsPublic(guard) && (l.IsLocal || isInternal)
	return guard.LetsThrough() && !addsNobody
}

// IsInternalBeside reports whether the listeners of r keep out clients that can reach another route.
// They then take the place of that route's access controls.
func (s *Set) IsInternalBeside(r, other *Route) bool {
	if r.Match.Listeners == nil || s.IsPublic(r) || !s.isMoreExposed(other, r) {
		return false
	}
	var isRemote, otherAddsRemote bool
	for _, l := range s.Listeners {
		if !l.IsLocal {
			isRemote = isRemote || r.IsServedAt(l.Name)
			otherAddsRemote = otherAddsRemote || other.IsServedAt(l.Name) && !r.IsServedAt(l.Name)
		}
	}
	return !isRemote || otherAddsRemote
}

// isMoreExposed reports whether the listeners of r may let in clients that those of another route keep out.
func (s *Set) isMoreExposed(r, other *Route) bool {
	isPublic := s.IsPublic(other)
	return slices.ContainsFunc(s.Listeners, func(l Listener) bool {
		addsNobody := !l.UsesRoutes || isPublic && l.IsLocal
		return r.IsServedAt(l.Name) && !other.IsServedAt(l.Name) && !addsNobody
	})
}

// IsPublic reports whether a listener that is open to all serves r.
func (s *Set) IsPublic(r *Route) bool {
	return slices.ContainsFunc(s.Listeners, func(l Listener) bool { return l.IsOpenToAll && r.IsServedAt(l.Name) })
}
