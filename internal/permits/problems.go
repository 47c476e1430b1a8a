package permits

import (
	"fmt"
	"slices"
)

// Problem is a reason why a gateway doesn't share permits.
type Problem struct {
	Text  string
	Older bool // the gateway is of an older version, which is usual during an upgrade
}

// Problems says which gateways don't share the pool's permits with this one, why, and what to do. The sentences don't name the
// pool, so that those of many pools can be merged.
func (p *Pool) Problems() (problems []Problem) {
	n := p.node
	n.mu.Lock()
	defer n.mu.Unlock()
	say := func(format string, args ...any) {
		problems = append(problems, Problem{Text: fmt.Sprintf(format, args...)})
	}
	var lost []string
	for _, peer := range n.peers {
		switch {
		case peer.Lost:
			lost = append(lost, peer.Name)
			say("%s has crashed or is cut off. If it still serves requests, it has permits of its own: check that it runs and can be reached", peer.Name)
		case peer.Older:
			say("%s runs an older version of weir, which has permits of its own: upgrade it", peer.Name)
			problems[len(problems)-1].Older = true
		}
	}
	s := p.Summary()
	if s == nil {
		return problems
	}
	for _, name := range s.Absent {
		if !slices.Contains(lost, name) {
			say("%s is not connected to the coordinator %s. If it still serves requests, it has permits of its own: "+
				"check that it runs, and that the gateways reach each other's cluster.bind by TCP", name, s.Coordinator)
		}
	}
	for _, name := range s.Local {
		say("%s has the pool with scope: local, so it has permits of its own: give all gateways the same scope", name)
	}
	for _, name := range s.Renamed {
		say("%s has the pool's servers under another name, so it has permits of its own: give the pool one name at all gateways", name)
	}
	for _, name := range s.Differing {
		say("%s has other limits, endpoints or queue settings for the pool, which are not used: give all gateways the same configuration", name)
	}
	return problems
}
