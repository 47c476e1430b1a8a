package exposure

import "slices"

// protections returns what the previous routes protected.
func (s *comparison) protections() (all []protection) {
	successors, byApplication := s.successors(), serversByApplication(s.was.Set)
	for i := range s.was.Routes {
		p, ok := s.protectionOfRoute(i, successors[i], byApplication)
		if !ok {
			continue
		}
		for _, p.path = range s.paths.endpointPatterns(p.guard) {
			all = append(all, p)
		}
	}
	return all
}

// protectionOfRoute returns the protection of the previous route i, without its path. It omits a route that has only lost its
// access controls, because that is either deliberate, or findLostGuards reports it.
func (s *comparison) protectionOfRoute(i int, successors []int, byApplication map[string][]string) (p protection, ok bool) {
	guard := &s.was.Routes[i]
	hasGuards := s.was.Protects(guard)
	if hasGuards && slices.ContainsFunc(successors, s.publishes) || !hasGuards && s.was.Limits[guard.Name] == nil {
		return p, false
	}
	p = protection{guard: guard, at: i, successor: -1, site: s.was.SiteBehind(i)}
	p.servers = withApplication(s.was.ServersBehind(i), byApplication)
	s.setSuccessor(&p, successors)
	if p.isLost && guard.OnlyRefuses() {
		p.servers = append(p.servers, judgedPlace)
	}
	if _, exists := s.current[guard.Name]; !exists && guard.LetsThrough() {
		p.limits = s.was.Limits[guard.Name]
	}
	return p, hasGuards || p.limits != nil
}

// successors returns the current routes that take the requests of each previous one.
func (s *comparison) successors() [][]int {
	all := make([][]int, len(s.was.Routes))
	for j, i := range s.predecessors {
		if i >= 0 {
			all[i] = append(all[i], j)
		}
	}
	return all
}

// publishes reports whether the current route j has kept its name, and now forwards anybody's requests.
func (s *comparison) publishes(j int) bool {
	r := &s.now.Routes[j]
	return r.Name == s.was.Routes[s.predecessors[j]].Name && r.LetsThrough() && !s.now.Protects(r)
}

func (s *comparison) setSuccessor(p *protection, candidates []int) {
	for _, j := range candidates {
		r := &s.now.Routes[j]
		hasName := r.Name == p.guard.Name
		if hasName && r.LetsThrough() {
			p.limits = s.now.Limits[r.Name]
		}
		if !s.now.Protects(r) && (!hasName || p.limits == nil) {
			continue
		}
		p.movedTo = append(p.movedTo, s.now.ServersBehind(j)...)
		if hasName {
			p.successor, p.edited = j, r
		} else if p.successor < 0 {
			p.successor = j
		}
	}
	p.isLost = p.successor < 0
	if p.successor >= 0 && !s.isKept[p.at] {
		successor := &s.now.Routes[p.successor]
		isWeakerCopy := p.edited == nil && successor.LackedGuard(p.guard) != ""
		p.isLost = isWeakerCopy || MatchKey(&successor.Match) != MatchKey(&p.guard.Match)
	}
}

// hasNewServers reports whether the application runs on servers that it didn't before.
func (p *protection) hasNewServers() bool {
	return len(without(p.movedTo, p.servers)) > 0
}
