package routeset

import (
	"maps"
	"slices"
	"sync"

	"weir/internal/match/route"
)

// Set is the routes of one configuration. It is safe for concurrent use, and computes each fact when it is first needed.
// Callers must not change its fields or results.
type Set struct {
	Routes    []Route
	Listeners []Listener
	Pools     map[string][]string // These are the servers of each pool, as texts to compare.

	// Table returns the table of [Match.Rule]. It is nil if the routes don't compile, which the gateway reports.
	Table func() *route.Table

	// Hidden maps each route that earlier ones hide at all of its listeners to one of those. It prefers one that
	// bypasses the route's guards.
	Hidden func() map[int]int

	// Applications maps each pool that runs the same application as another to one pool of its group.
	Applications func() map[string]string

	// Servers returns texts for each route's pools and servers. Routes that share a text may reach the same application.
	Servers func() [][]string

	placeholders func() map[string]bool
	sites        func() map[int]int
}

// New returns a set, which keeps its arguments.
func New(routes []Route, listeners []Listener, pools map[string][]string) *Set {
	lists := new(listComparisons)
	for i := range routes {
		routes[i].lists = lists
	}
	s := &Set{Routes: routes, Listeners: listeners, Pools: pools}
	s.Table = sync.OnceValue(s.compileTable)
	s.Hidden = sync.OnceValue(s.findHidden)
	s.Applications = sync.OnceValue(s.findApplications)
	s.Servers = sync.OnceValue(s.findServers)
	s.placeholders = sync.OnceValue(s.placeholdersBeforeGuards)
	s.sites = sync.OnceValue(s.findSites)
	return s
}

// ByName returns the index of each route.
func (s *Set) ByName() map[string]int {
	indexes := make(map[string]int, len(s.Routes))
	for i := range s.Routes {
		indexes[s.Routes[i].Name] = i
	}
	return indexes
}

func (s *Set) compileTable() *route.Table {
	rules := make([]route.Rule, len(s.Routes))
	for i := range s.Routes {
		rules[i] = s.Routes[i].Match.Rule()
	}
	table, err := route.Compile(rules)
	if err != nil {
		return nil
	}
	return table
}

func (s *Set) findHidden() map[int]int {
	if s.Table() == nil {
		return nil
	}
	if !slices.ContainsFunc(s.Routes, func(r Route) bool { return len(r.Match.Listeners) > 0 }) {
		return s.Table().Unreachable()
	}
	hidden, reached := map[int]int{}, map[int]bool{}
	for _, l := range s.Listeners {
		var rules []route.Rule
		var served []int
		for i := range s.Routes {
			if match := s.Routes[i].Match; s.Routes[i].IsServedAt(l.Name) {
				match.Listeners = nil
				rules = append(rules, match.Rule())
				served = append(served, i)
			}
		}
		table, _ := route.Compile(rules) // The same rules have compiled before.
		unreachable := table.Unreachable()
		for n, i := range served {
			by, isHidden := unreachable[n]
			_, hasHider := hidden[i]
			switch {
			case !isHidden:
				reached[i] = true
			case !hasHider || s.Routes[served[by]].Bypasses(&s.Routes[i], &l):
				hidden[i] = served[by]
			}
		}
	}
	maps.DeleteFunc(hidden, func(i, _ int) bool { return reached[i] })
	return hidden
}

// IsMaintenancePage reports whether r only answers with a 5xx status, for a whole site or for the path of another route.
// With any other path, it keeps that path from a broader route. A placeholder counts if it hides a protected route.
// A maintenance page is temporary, so it protects nothing.
func (s *Set) IsMaintenancePage(r *Route) bool {
	if r.IsPlaceholder() {
		return s.placeholders()[r.Name]
	}
	if !r.ReportsAnOutage() {
		return false
	}
	servesPath := func(other Route) bool { return other.LetsThrough() && other.Match.HasPathOf(&r.Match) }
	return !r.Match.HasPath() || slices.ContainsFunc(s.Routes, servesPath)
}

// IsPlaceholder reports whether r answers all paths itself for anybody, with a redirect or a page that is no error.
func (r *Route) IsPlaceholder() bool {
	answersItself := r.Redirects || r.Status != 0
	return answersItself && !r.IsGuarded() && !r.Match.HasPath() && !r.Match.IsInternal()
}

// placeholdersBeforeGuards returns the names of the placeholders that take all requests of a protected or internal route.
func (s *Set) placeholdersBeforeGuards() map[string]bool {
	names := map[string]bool{}
	for i, by := range s.Hidden() {
		if r := &s.Routes[i]; s.Routes[by].IsPlaceholder() && r.LetsThrough() && (r.IsGuarded() || r.Match.IsInternal()) {
			names[s.Routes[by].Name] = true
		}
	}
	return names
}

// ClosesItsPaths reports whether r is guarded or internal, and is not a maintenance page.
func (s *Set) ClosesItsPaths(r *Route) bool {
	return (r.IsGuarded() || r.Match.IsInternal()) && !s.IsMaintenancePage(r)
}

// Protects reports whether r keeps some clients from its paths.
func (s *Set) Protects(r *Route) bool {
	return s.ClosesItsPaths(r) && (!r.AdmitsAnyone() || r.Match.IsInternal() || r.Auth.RestrictsAnonymous())
}
