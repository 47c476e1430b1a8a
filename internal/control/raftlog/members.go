package raftlog

import (
	"slices"

	"github.com/hashicorp/raft"
)

// promoteLag is how many entries a learner may lack when it becomes a voter.
const promoteLag = 64

// holdup says why the voters cannot be changed to the configured members. It is empty if they can, or need no change.
func (s *survey) holdup() string {
	if slices.Equal(s.voters, s.members) {
		return ""
	}
	enough := majority(s.members, s.joined)
	return explain("membership will change once all members have the same control.members", union(s.members, s.voters), func(name string) string {
		// A voter that is down has no say, as long as the new members have a majority without it.
		if !s.usable(name) && slices.Contains(s.voters, name) && (enough || !slices.Contains(s.members, name)) {
			return ""
		}
		return s.dissent(name)
	})
}

// changeMembers takes one step towards the configured members. It adds before it removes, so that no step loses the majority.
func (l *Log) changeMembers(n *node, s *survey) {
	add, remove := without(s.members, s.voters), without(union(s.voters, s.learners), s.members)
	if len(add)+len(remove) == 0 || s.pending() || s.holdup() != "" {
		return
	}
	defer l.refresh.fire()
	var step raft.Future
	switch remove = without(remove, []string{s.self}); {
	case len(add) > 0:
		name, p := add[0], s.peers[add[0]]
		if !slices.Contains(s.learners, name) {
			step = n.raft.AddNonvoter(raft.ServerID(name), raft.ServerAddress(name), 0, tick)
		} else if slices.Contains(p.Learners, name) && p.Last.Index+promoteLag >= s.peers[s.self].Last.Index {
			step = n.raft.AddVoter(raft.ServerID(name), raft.ServerAddress(name), 0, tick)
		}
	case len(remove) > 0:
		down := without(remove, filter(remove, s.joined))
		step = n.raft.RemoveServer(raft.ServerID(append(down, remove...)[0]), 0, tick)
	default:
		n.handOver(s.successor(s.members)) // the next leader removes this one
	}
	if step != nil {
		_ = n.await(l.life, step) // the next survey shows what is left to do
	}
}
