package raftlog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// survey is what one gateway concludes from the latest reports.
type survey struct {
	self    string
	members []string        // as configured here
	peers   map[string]peer // including self

	group            string // empty if no gateway has a log
	leader           string
	source           string   // the leader, or else the gateway with the newest log
	voters, learners []string // according to source
	term             uint64   // the highest
}

func (l *Log) survey() *survey {
	own := l.report()
	s := &survey{self: l.options.Name, members: own.Members, peers: map[string]peer{l.options.Name: {report: own}}, group: own.Group}
	l.mu.Lock()
	for name, p := range l.peers {
		s.peers[name] = *p
	}
	l.mu.Unlock()
	names := slices.Sorted(maps.Keys(s.peers))

	// If there are several groups, the one with the most configured members counts.
	size := map[string]int{}
	for _, name := range s.members {
		size[s.peers[name].Group]++
	}
	for _, name := range names {
		if g := s.peers[name].Group; g != "" && (s.group == "" || size[g] > size[s.group]) {
			s.group = g
		}
	}
	for _, name := range filter(names, s.joined) {
		p := s.peers[name]
		if s.term = max(s.term, p.Term); s.source == "" || s.peers[s.source].Last.before(p.Last) {
			s.source = name
		}
	}
	for _, name := range filter(names, s.joined) {
		if p := s.peers[name]; p.Leading && (s.leader == "" || p.Term > s.peers[s.leader].Term) {
			s.leader, s.source = name, name
		}
	}
	s.voters, s.learners = s.peers[s.source].Voters, s.peers[s.source].Learners
	for _, name := range s.involved() {
		if _, ok := s.peers[name]; !ok {
			s.peers[name] = peer{err: errPending}
		}
	}
	return s
}

// involved returns the gateways that are members, or are configured to be.
func (s *survey) involved() []string { return union(s.members, s.voters, s.learners) }

func (s *survey) joined(name string) bool { return s.group != "" && s.peers[name].Group == s.group }
func (s *survey) usable(name string) bool { return s.problem(name) == "" }

// pending reports whether this gateway has yet to read its directory, or to poll a member for the first time.
func (s *survey) pending() bool {
	return s.peers[s.self].Opening || slices.ContainsFunc(s.involved(), func(name string) bool { return errors.Is(s.peers[name].err, errPending) })
}

// problem says why a gateway cannot be a member now, if so.
func (s *survey) problem(name string) string {
	switch p := s.peers[name]; {
	case p.err != nil:
		return p.err.Error()
	case p.Opening:
		return "the gateway is opening its raft directory"
	case p.Group != "" && p.Group != s.group:
		return "the gateway has the log of another Raft group: stop it and move its raft directory aside"
	default:
		return p.DiskErr
	}
}

// dissent is like problem, but also requires the same configuration.
func (s *survey) dissent(name string) string {
	if theirs := s.peers[name].Members; s.usable(name) && !slices.Equal(theirs, s.members) {
		return "its control.members is [" + strings.Join(theirs, ", ") + "]"
	}
	return s.problem(name)
}

// obstacle says why no leader can be elected. It is empty if there is one, or will be soon.
func (s *survey) obstacle() string {
	switch {
	case s.leader != "" && majority(s.voters, s.usable):
		return ""
	case s.group == "":
		const rule = "no reachable gateway has the Raft log; each name in control.members must be a gateway's node.name, " +
			"and all members must be up for the first start"
		return explain(rule, slices.Sorted(maps.Keys(s.peers)), func(name string) string {
			if slices.Contains(s.members, name) {
				return s.dissent(name)
			}
			if p := s.peers[name]; p.Opening || p.err != nil && !errors.Is(p.err, errUnconfigured) {
				return "the gateway may have a Raft log, and " + s.problem(name)
			}
			return ""
		})
	case len(s.voters) == 0:
		return "no reachable member has the Raft log"
	case !majority(s.voters, s.usable):
		return explain(fmt.Sprintf("a majority needs %d of the %d members", len(s.voters)/2+1, len(s.voters)), s.voters, s.problem)
	case !majority(s.voters, s.joined):
		return explain("a member with an empty raft directory must reach all other members before it can vote", s.voters, s.problem)
	}
	return ""
}

// successor returns the best next leader among candidates, or "".
func (s *survey) successor(candidates []string) (best string) {
	for _, name := range filter(candidates, s.joined) {
		if name != s.self && (best == "" || s.peers[best].Last.before(s.peers[name].Last)) {
			best = name
		}
	}
	return best
}

// explain adds the gateways that have a reason to a rule. It returns "" if none has.
func explain(rule string, names []string, reason func(string) string) string {
	var parts []string
	for _, name := range names {
		if why := reason(name); why != "" {
			parts = append(parts, name+" ("+why+")")
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return rule + ": waiting for " + strings.Join(parts, ", ")
}

func filter(names []string, keep func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !keep(name) })
}

func without(names, others []string) []string {
	return filter(names, func(name string) bool { return !slices.Contains(others, name) })
}

func majority(names []string, ok func(string) bool) bool {
	return len(filter(names, ok)) > len(names)/2
}
