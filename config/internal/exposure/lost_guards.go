package exposure

import (
	"slices"

	"weir/config/internal/routeset"
)

// findLostGuards reports the routes that have kept their names, and have lost a kind of access control.
// Other edits of a route's own access controls, such as a wider allow list, are deliberate.
func (s *comparison) findLostGuards() {
	for i := range s.was.Routes {
		was := &s.was.Routes[i]
		j, exists := s.current[was.Name]
		if !exists || s.now.Routes[j].TurnsAway() {
			continue
		}
		if lost := lostGuard(was, &s.now.Routes[j]); lost != "" {
			s.found = append(s.found, Exposure{Route: j, Guard: was.Name, Message: "the route " + was.Name + " has lost " + lost, IsLost: true})
		}
	}
}

// lostGuard names what a route no longer has, or returns "".
func lostGuard(was, now *routeset.Route) string {
	switch {
	case was.Auth.RestrictsAnonymous() && now.Auth == nil:
		return "its auth"
	case was.Match.Listeners != nil && now.Match.Listeners == nil:
		return "its listeners"
	case was.Allow != nil && now.Allow == nil:
		return "its allow list"
	case was.Deny != nil && now.Deny == nil:
		return "its deny list"
	case was.Auth == nil || now.Auth == nil:
		return ""
	case !was.Auth.Optional && now.Auth.Optional:
		return "its auth requirement, because auth.optional is now true"
	case len(was.Auth.Scopes) > 0 && len(now.Auth.Scopes) == 0:
		return "its scopes"
	case slices.Contains(now.Auth.Require, "jwt") && dropsAClaim(was.Auth.Claims, now.Auth.Claims):
		return "a required claim"
	}
	return ""
}

// dropsAClaim reports whether there are now fewer rules for some claim, or fewer that list its values.
func dropsAClaim(was, now []routeset.Claim) bool {
	strictness := func(claims []routeset.Claim, name string) (n int) {
		for _, c := range claims {
			if c.Name == name && c.HasValues {
				n += 2
			} else if c.Name == name {
				n++
			}
		}
		return n
	}
	return slices.ContainsFunc(was, func(c routeset.Claim) bool { return strictness(now, c.Name) < strictness(was, c.Name) })
}
