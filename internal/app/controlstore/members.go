package controlstore

import (
	"context"
	"slices"
	"time"

	"weir/internal/admin/api"
	"weir/internal/base/backoff"
	"weir/internal/control/raftlog"
	"weir/internal/fleet"
)

// watchMembers notes how long the Raft group has been waiting for a member.
func (s *Store) watchMembers(ctx context.Context, status func() raftlog.Status) {
	settled := time.Now()
	for backoff.Beat(ctx, time.Second) {
		if isSettled(status()) {
			settled = time.Now()
		}
		s.overdue.Store(time.Since(settled) > fleet.RestartTakes)
	}
}

func isSettled(raft raftlog.Status) bool {
	return raft.Waiting == "" && !slices.ContainsFunc(raft.Members, isAwaited)
}

func isAwaited(m raftlog.Member) bool {
	return m.Problem != "" || m.Role == "joining" || m.Role == "leaving"
}

// addRaft describes the members. A local view feeds the gateway's status, so it leaves out what a restart explains.
func (s *Store) addRaft(v *api.ControlView, self api.ControlGateway, local bool) {
	raft := s.backend.raft.Status()
	quiet := local && !s.overdue.Load()
	v.Leader = raft.Leader
	for _, m := range raft.Members {
		v.Members = append(v.Members, m.Name)
		switch {
		case !local && !slices.ContainsFunc(v.Gateways, func(g api.ControlGateway) bool { return g.Name == m.Name }):
			absent := api.ControlGateway{Name: m.Name, Health: api.HealthUnreachable, Error: "this Raft member is not in the cluster"}
			v.Gateways = append(v.Gateways, absent)
		case quiet && isAwaited(m):
		case m.Problem != "":
			warn(v, "member %s: %s", m.Name, m.Problem)
		case isAwaited(m):
			warn(v, "member %s is %s", m.Name, m.Role)
		}
	}
	// An unavailable store's error already names the missing members. A healthy store's error already includes the Raft error.
	isAway := self.Health == api.HealthAway
	if raft.Waiting != "" && !quiet && !isAway {
		warn(v, "raft: %s", raft.Waiting)
	}
	if raft.Err != nil && self.Health != api.HealthOK {
		warn(v, "raft: %v", raft.Err)
	}
}
