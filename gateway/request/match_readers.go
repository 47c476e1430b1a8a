package request

import (
	"slices"
	"sync"

	"weir/internal/config"
	"weir/internal/match/route"
)

// matchReader is a route whose conditions read parts of a request that can be ambiguous.
type matchReader struct {
	params     []string       // as in Rules.params
	dimensions uint64         // a bit for each one
	paths      func() PathSet // its hosts and path
	isInternal bool
}

// addMatchReader guards what a route's conditions read, in the requests that the route could take.
func (s *Rules) addMatchReader(m *config.Match, params []string, dimensions uint64) {
	if len(params) == 0 && dimensions == 0 {
		return
	}
	for _, name := range params {
		s.params = appendNew(s.params, name)
	}
	rule := route.Rule{Hosts: m.Hosts, Path: m.Path}
	if m.IsInternal() { // It also closes its paths on other hosts.
		rule.Hosts = nil
	}
	paths := sync.OnceValue(func() PathSet {
		table, _ := route.Compile([]route.Rule{rule}) // The router has compiled the same.
		return PathSet{Table: table, Spellings: table.Spellings(func(int) bool { return true })}
	})
	s.matchReaders = append(s.matchReaders, matchReader{params: params, dimensions: dimensions, paths: paths, isInternal: m.IsInternal()})
}

func (s *Rules) noteRewrites(routes []config.Route) {
	s.rewrites = map[string]*config.Rewrite{}
	for i := range routes {
		if r := &routes[i]; r.Rewrite.ChangesPath() {
			s.rewrites[r.Name] = &r.Rewrite
			s.hasInternalRewrites = s.hasInternalRewrites || r.Match.IsInternal()
		}
	}
}

// isRoutedByParam reports whether the choice of r's route may depend on a parameter.
func (s *Rules) isRoutedByParam(r *Request, param string) bool {
	return slices.ContainsFunc(s.matchReaders, func(m matchReader) bool { return slices.Contains(m.params, param) && s.mayTake(&m, r) })
}

// isRoutedByDimensions is the same for a set of dimensions.
func (s *Rules) isRoutedByDimensions(r *Request, dimensions uint64) bool {
	return slices.ContainsFunc(s.matchReaders, func(m matchReader) bool { return m.dimensions&dimensions != 0 && s.mayTake(&m, r) })
}

// mayTake reports whether a route could take or close r. That is assumed if other paths than r's own are judged too.
func (s *Rules) mayTake(m *matchReader, r *Request) bool {
	rewrite := s.rewrites[r.Route]
	if r.Irregular != nil || (rewrite != nil && rewrite.Judge == "new_path") {
		return true
	}
	if m.isInternal && (rewrite != nil || s.hasInternalRewrites) {
		return true
	}
	found := m.paths().Match(r, r.NormalPath, "")
	return found.Rule >= 0 || found.Lookalikes != nil
}
