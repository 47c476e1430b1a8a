package routeset

import (
	"reflect"
	"slices"
)

// Auth says which credentials a route demands.
type Auth struct {
	Require       []string
	Scopes        []string
	Claims        []Claim
	Issuers       []string // accepted issuers; empty for all
	Optional      bool
	AnonymousPlan string
	DefaultPlan   string
	DeniesUnknown bool // It refuses callers who are no customers.

	DeniesUnscoped bool           // refusal of the credentials that can't have scopes
	Details        map[string]any // other settings that decide who gets in, by the kind of credential
}

// Claim is a claim that a token must have.
type Claim struct {
	Name   string
	Values []string // accepted values; empty for all
}

// RestrictsAnonymous reports whether clients without a credential are refused, or get a plan. a may be nil.
func (a *Auth) RestrictsAnonymous() bool { return a != nil && (!a.Optional || a.AnonymousPlan != "") }

// demandsAllOf reports whether a admits nobody whom other refuses. Both may be nil.
func (a *Auth) demandsAllOf(other *Auth) bool {
	if a == nil || other == nil {
		return other == nil
	}
	treatsAnonymousAlike := a.Optional == other.Optional && a.AnonymousPlan == other.AnonymousPlan
	switch {
	case !hasAll(a.Scopes, other.Scopes), !hasAll(other.Require, a.Require):
		return false
	case !treatsAnonymousAlike && (a.Optional || !other.Optional):
		return false
	case other.DefaultPlan != "" && a.DefaultPlan != other.DefaultPlan:
		return false
	case other.DeniesUnknown && !a.DeniesUnknown:
		return false
	}
	return !slices.ContainsFunc(a.Require, func(credential string) bool { return !a.checksLike(other, credential) })
}

// checksLike reports whether a refuses each credential of one kind that other refuses.
func (a *Auth) checksLike(other *Auth, credential string) bool {
	if !reflect.DeepEqual(a.Details[credential], other.Details[credential]) {
		return false
	}
	switch credential {
	case "key":
		return true
	case "jwt":
		lacksClaim := slices.ContainsFunc(other.Claims, func(c Claim) bool { return !a.demandsClaim(c) })
		return !lacksClaim && narrows(a.Issuers, other.Issuers)
	}
	return a.DeniesUnscoped || !other.DeniesUnscoped
}

func (a *Auth) demandsClaim(wanted Claim) bool {
	return slices.ContainsFunc(a.Claims, func(c Claim) bool { return c.Name == wanted.Name && narrows(c.Values, wanted.Values) })
}

// narrows reports whether a list accepts no more than another. An empty list accepts everything.
func narrows(list, other []string) bool {
	return len(other) == 0 || (len(list) > 0 && hasAll(other, list))
}

func hasAll(list, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(item string) bool { return !slices.Contains(list, item) })
}

// IsGuarded reports whether r has an access control, or refuses all requests.
func (r *Route) IsGuarded() bool {
	return r.Auth != nil || r.Allow != nil || r.Deny != nil || r.OnlyRefuses()
}

// IsProtected reports whether r admits some clients and keeps others out.
func (r *Route) IsProtected() bool { return r.IsGuarded() && !r.OnlyRefuses() }

// AdmitsAnyone reports whether a client gets in from any address, and without a credential.
func (r *Route) AdmitsAnyone() bool {
	hasRanges := r.Allow != nil || r.Deny != nil
	return (r.Auth == nil || r.Auth.Optional) && !hasRanges && !r.OnlyRefuses()
}

// AdmitsAllAlike reports whether r's auth, if it has any, keeps no client out and gives anonymous clients no plan.
func (r *Route) AdmitsAllAlike() bool {
	return r.AdmitsAnyone() && !r.Auth.RestrictsAnonymous() && len(r.GuardsOf) == 0
}

// LackedGuard names the first guard by which another route keeps out a client that r admits, or returns "".
func (r *Route) LackedGuard(other *Route) string {
	switch {
	case other.OnlyRefuses():
		return "refusal"
	case !r.Auth.demandsAllOf(other.Auth):
		return "auth"
	case other.Allow != nil && !r.lists.compare(r.Allow, other.Allow, within):
		return "allow list"
	case other.Deny != nil && (r.Deny == nil || !r.lists.compare(other.Deny, r.Deny, within)):
		return "deny list"
	case !r.BorrowsGuardsLike(other):
		return "guards_of"
	}
	return ""
}

// BorrowsGuardsLike reports whether r's guards_of has every name that another route's has.
func (r *Route) BorrowsGuardsLike(other *Route) bool { return hasAll(r.GuardsOf, other.GuardsOf) }

// Lacks is LackedGuard, but also names changes of JSON bodies and limits.
func (r *Route) Lacks(other *Route, limits Limits) string {
	if guard := r.LackedGuard(other); guard != "" {
		return guard
	}
	if other.JSONEdits != nil && !reflect.DeepEqual(r.JSONEdits, other.JSONEdits) {
		return "JSON changes"
	}
	for _, limit := range limits[other.Name] {
		if !slices.Contains(limits[r.Name], limit) {
			return limit
		}
	}
	return ""
}

// Limits has, by the name of a route, the policies and prices that list it and the plans that exclude it. Each is a text such as
// "policy logins".
type Limits map[string][]string

// PlanLimit begins the text of a plan in [Limits].
const PlanLimit = "plan "

// HasGuardsOf reports whether r has each guard of another route, unchanged.
func (r *Route) HasGuardsOf(other *Route) bool {
	return (other.Auth == nil || reflect.DeepEqual(r.Auth, other.Auth)) &&
		r.KeepsListenersOf(other) &&
		r.BorrowsGuardsLike(other) &&
		(other.Allow == nil || r.lists.compare(r.Allow, other.Allow, equal)) &&
		(other.Deny == nil || r.lists.compare(r.Deny, other.Deny, equal))
}
