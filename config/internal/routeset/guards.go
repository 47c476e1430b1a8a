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
	Optional      bool
	AnonymousPlan string
	DefaultPlan   string
	DeniesUnknown bool // It refuses callers who are no customers.
	Details       any  // These are the other settings that decide who gets in. Equal settings are deeply equal.
}

// Claim is a claim that a token must have.
type Claim struct {
	Name      string
	HasValues bool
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
	return reflect.DeepEqual(a.Details, other.Details)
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

// LackedGuard names the first guard by which another route keeps out a client that r admits, or returns "".
func (r *Route) LackedGuard(other *Route) string {
	switch {
	case other.OnlyRefuses():
		return "refusal"
	case !r.Auth.demandsAllOf(other.Auth):
		return "auth"
	case other.Allow != nil && !r.lists.compare(r.Allow, other.Allow, within):
		return "allow list"
	case other.Deny != nil && !r.lists.compare(r.Deny, other.Deny, equal):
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
