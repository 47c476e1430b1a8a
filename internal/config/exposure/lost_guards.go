package exposure

import (
	"cmp"
	"slices"
	"strings"

	"weir/internal/config/routeset"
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
		now := &s.now.Routes[j]
		if lost := cmp.Or(lostGuard(was, now), s.lostListeners(was, now)); lost != "" {
			s.found = append(s.found, Exposure{Route: j, Guard: was.Name, Message: "the route " + was.Name + " has lost " + lost, IsLost: true})
		}
	}
}

// lostListeners says that a route which was tied to listeners now serves other clients too, or returns "".
func (s *comparison) lostListeners(was, now *routeset.Route) string {
	if !was.Match.IsInternal() {
		return ""
	}
	if now.Match.Listeners == nil {
		return "its listeners"
	}
	if !now.Match.IsInternal() {
		return "the protection of its paths on other listeners, because it has `internal: false`"
	}
	if s.was.IsPublic(was) {
		return ""
	}
	for _, l := range s.was.Listeners { // New listeners don't count, because they may be old ones with other names.
		if l.UsesRoutes && now.IsServedAt(l.Name) && !was.IsServedAt(l.Name) {
			return "its restriction to the listeners " + strings.Join(was.Match.Listeners, ", ") + ", because " + l.Name + " now serves it"
		}
	}
	return ""
}

// lostGuard names an access control that a route no longer has, or returns "".
func lostGuard(was, now *routeset.Route) string {
	isPermanentRefusal := was.OnlyRefuses() && !was.ReportsAnOutage()
	switch {
	case isPermanentRefusal && now.LetsThrough() && now.AdmitsAnyone():
		return "its refusal, and forwards anybody's requests"
	case was.Auth.RestrictsAnonymous() && now.Auth == nil:
		return "its auth"
	case was.Allow != nil && now.Allow == nil:
		return "its allow list"
	case was.Deny != nil && now.Deny == nil:
		return "its deny list"
	case len(now.GuardsOf) < len(was.GuardsOf):
		return "a route in its guards_of"
	case was.Auth == nil || now.Auth == nil:
		return ""
	}
	return lostPartOfAuth(was.Auth, now.Auth)
}

func lostPartOfAuth(was, now *routeset.Auth) string {
	switch {
	case !was.Optional && now.Optional:
		return "its auth requirement, because auth.optional is now true"
	case was.RestrictsAnonymous() && !now.RestrictsAnonymous():
		return "its plan for anonymous clients"
	case len(was.Scopes) > 0 && len(now.Scopes) == 0:
		return "its scopes"
	case slices.Contains(now.Require, "jwt") && dropsAClaim(was.Claims, now.Claims):
		return "a required claim"
	case was.DeniesUnknown && !now.DeniesUnknown:
		return "its refusal of unknown customers"
	case was.DefaultPlan != "" && now.DefaultPlan == "" && !now.DeniesUnknown:
		return "its default plan"
	}
	return ""
}

// dropsAClaim reports whether there are now fewer rules for some claim, or fewer that list its values.
func dropsAClaim(was, now []routeset.Claim) bool {
	strictness := func(claims []routeset.Claim, name string) (n int) {
		for _, c := range claims {
			if c.Name == name && len(c.Values) > 0 {
				n += 2
			} else if c.Name == name {
				n++
			}
		}
		return n
	}
	return slices.ContainsFunc(was, func(c routeset.Claim) bool { return strictness(now, c.Name) < strictness(was, c.Name) })
}
