package permits

import (
	"slices"
	"time"

	"weir/internal/base/mono"
)

// Problem is a reason why a gateway doesn't share permits.
type Problem struct {
	Text string
	Peer string // name of that gateway
}

// Problems says which gateways don't share the pool's permits with this one, why, and what to do. The sentences don't name the
// pool, so that those of many pools can be merged.
func (p *Pool) Problems() (problems []Problem) {
	n := p.node
	n.mu.Lock()
	defer n.mu.Unlock()
	say := func(peer, text string) { problems = append(problems, Problem{Text: peer + " " + text, Peer: peer}) }
	var lost []string
	for _, peer := range n.peers {
		if peer.Lost {
			lost = append(lost, peer.Name)
			say(peer.Name, "has crashed or is unreachable. If it is still serving requests, "+
				"it does not share the concurrency limit: check that it is running and reachable")
		}
	}
	s := p.Summary()
	if s == nil {
		return problems
	}
	for _, name := range s.Absent {
		if !slices.Contains(lost, name) {
			say(name, "is not connected to the coordinator "+s.Coordinator+". If it is still serving requests, it does not share the concurrency limit: "+
				"check that it is running, and that the gateways can reach each other's cluster.bind over TCP")
		}
	}
	if !p.differencesLast(n.now) {
		return problems
	}
	for _, name := range s.Local {
		say(name, "uses local scope for this pool, so that gateway does not share the concurrency limit: use the same scope on all gateways")
	}
	for _, name := range s.Renamed {
		say(name, "uses a different pool name for the same endpoints, so that gateway does not share the concurrency limit: use the same name on all gateways")
	}
	for _, name := range s.Differing {
		say(name, "has different limits, endpoints or queue settings for this pool, "+
			"and that gateway's settings are ignored: use the same configuration on all gateways")
	}
	return problems
}

// changeTakes is how long a change of the configuration may take to reach all gateways.
const changeTakes = 5 * time.Second

func (p *Pool) noteDifferences(s *Summary, now mono.Time) {
	switch {
	case len(s.Local)+len(s.Renamed)+len(s.Differing) == 0:
		p.differsAt = 0
	case p.differsAt == 0:
		p.differsAt = now
	}
}

// differencesLast reports whether the gateways' settings have differed for longer than a change takes.
func (p *Pool) differencesLast(now mono.Time) bool {
	return p.differsAt != 0 && now.Sub(p.differsAt) >= changeTakes
}
