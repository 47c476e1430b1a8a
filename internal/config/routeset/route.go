// Package routeset works out what a list of routes does as a whole: which routes are hidden, which pools run one application,
// and which paths reach which servers. It takes plain values, and handles no requests.
package routeset

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"weir/internal/match/route"
)

// Route is a validated route.
type Route struct {
	Name    string
	Match   Match
	Rewrite Rewrite

	Auth        *Auth
	Allow, Deny *[]string
	GuardsOf    []string
	JSONEdits   any // It is nil if the route doesn't change request bodies. Equal changes are deeply equal.

	Pools        []string // These are the route's pool, or those of its split.
	FallbackPool string
	Status       int  // This is the status of a fixed response, or 0.
	HasPage      bool // The fixed response has a body.
	Redirects    bool
	OnlyDecides  bool // The route has no target, so only deciding listeners can use it.

	lists *listComparisons // The routes of a Set share it.
}

// Match has the conditions of a route.
type Match struct {
	Hosts          []string
	Path           string
	Methods        []string
	Headers, Query []route.FieldMatch
	When           string
	Listeners      []string
	SharesPaths    bool // Listeners is an ordinary condition, so other listeners may serve the same paths.
	ExactSpelling  bool
}

// Rule returns m for a route table. A condition stands in it as one that may hold or not.
func (m *Match) Rule() route.Rule {
	rule := route.Rule{Hosts: m.Hosts, Path: m.Path, Methods: m.Methods, Headers: m.Headers, Query: m.Query}
	if m.When != "" || len(m.Listeners) > 0 {
		rule.When = func(route.Head) bool { return false }
	}
	return rule
}

// IsInternal reports whether m's paths are closed on the listeners that don't serve it.
func (m *Match) IsInternal() bool { return len(m.Listeners) > 0 && !m.SharesPaths }

// HasPath reports whether m matches only some paths.
func (m *Match) HasPath() bool { return m.Path != "" && m.Path != "/*" }

// HasPathOf reports whether both matches have the same pattern.
func (m *Match) HasPathOf(other *Match) bool { return cmp.Or(m.Path, "/*") == cmp.Or(other.Path, "/*") }

// IsConditional reports whether m depends on a header, a query parameter or an expression.
func (m *Match) IsConditional() bool { return len(m.Headers) > 0 || len(m.Query) > 0 || m.When != "" }

// Sample returns a request for a path, with the first host, the first method and the fields that m asks for.
func (m *Match) Sample(path string) route.Head { return &sampleRequest{match: m, path: path} }

type sampleRequest struct {
	match *Match
	path  string
}

func (s *sampleRequest) Method() string                    { return cmp.Or(cmp.Or(s.match.Methods...), http.MethodGet) }
func (s *sampleRequest) Host() string                      { return strings.ToLower(cmp.Or(s.match.Hosts...)) }
func (s *sampleRequest) Path() string                      { return s.path }
func (s *sampleRequest) SetPath(path string)               { s.path = path }
func (s *sampleRequest) Header(name string) (string, bool) { return WantedValue(s.match.Headers, name) }
func (s *sampleRequest) Query(name string) (string, bool)  { return WantedValue(s.match.Query, name) }

// WantedValue returns the value that the field with a name must have.
func WantedValue(fields []route.FieldMatch, name string) (_ string, isWanted bool) {
	for _, f := range fields {
		if strings.EqualFold(f.Name, name) {
			return f.Value, true
		}
	}
	return "", false
}

// HasPool reports whether r sends requests to endpoints itself.
func (r *Route) HasPool() bool { return len(r.Pools) > 0 }

// LetsThrough reports whether requests go on from r to endpoints, through a pool or through another proxy.
func (r *Route) LetsThrough() bool { return r.HasPool() || r.OnlyDecides }

// OnlyRefuses reports whether r answers every request with an error.
func (r *Route) OnlyRefuses() bool { return r.Status >= http.StatusBadRequest }

// TurnsAway reports whether r answers every request with a redirect or an error. Otherwise forward auth lets its requests pass.
func (r *Route) TurnsAway() bool { return r.Redirects || r.Status >= http.StatusMultipleChoices }

// ReportsAnOutage reports whether r answers every request with a 5xx status.
func (r *Route) ReportsAnOutage() bool { return r.Status >= http.StatusInternalServerError }

// TakesOnlyPreflights reports whether r is for CORS preflights, which carry no credential.
func (r *Route) TakesOnlyPreflights() bool {
	return slices.Equal(r.Match.Methods, []string{http.MethodOptions})
}

// Intersect reports whether two lists have an item in common.
func Intersect(a, b []string) bool {
	return slices.ContainsFunc(a, func(item string) bool { return slices.Contains(b, item) })
}
