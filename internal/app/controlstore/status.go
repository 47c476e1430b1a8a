package controlstore

import (
	"cmp"
	"errors"
	"time"

	"weir/internal/admin/api"
	"weir/internal/control"
	"weir/internal/telemetry"
)

// maxMisfits bounds the rejected entries that a gateway lists.
const maxMisfits = 100

// Self describes this gateway, without using the network.
func (s *Store) Self() api.ControlGateway { return s.self(s.store.Status()) }

func (s *Store) self(status control.Status) api.ControlGateway {
	applied, misfits := s.applier.Applied()
	g := api.ControlGateway{
		Name:        s.backend.node,
		Rules:       rulesVersion,
		Store:       s.backend.id(),
		Health:      api.HealthOK,
		Position:    status.Position,
		Applied:     applied,
		MisfitCount: len(misfits),
		Misfits:     misfits[:min(len(misfits), maxMisfits)],
	}
	if status.Err != nil {
		g.Health = api.HealthAway
		g.Error = status.Err.Error()
	}
	if errors.Is(status.Err, control.ErrRefused) {
		g.Health = api.HealthRefusing
	}
	if errors.Is(status.Err, control.ErrRewound) {
		g.Health = api.HealthRewound
	}
	if status.FileErr != nil && s.backend.dir != "" { // an empty node.data_dir is a choice
		g.FileError = cmp.Or(s.hung, status.FileErr).Error()
	}
	if s.backend.raft != nil && g.Error == "" {
		if err := s.backend.raft.Status().Err; err != nil {
			g.Error = "this Raft member does not vote: " + err.Error()
		}
	}
	return g
}

// view describes the store. Unless the query is local, it asks the store and the other gateways first.
func (s *Store) view(c *api.Call, q api.ControlQuery) (api.ControlView, error) {
	var peers []api.ControlGateway
	var failure error
	if !q.Local {
		failure = s.sync(c.Context())
		peers = s.peers(c.Context())
	}
	status := s.store.Status()
	if status.Err == nil && failure != nil {
		status.Err = failure
		status.Since = time.Now()
	}
	self := s.self(status)
	self.Self = true
	v := api.ControlView{
		Backend:  s.backend.conf.Backend(),
		Health:   self.Health,
		Since:    status.Since.UTC(),
		Durable:  s.store.Durable(),
		Position: status.Position,
		Entries:  status.Entries,
		Records:  status.Records,
		Bytes:    status.Bytes,
		Trimmed:  status.Trimmed,
		Gateways: append(peers, self),
		Warnings: []string{},
	}
	s.addWarnings(&v, self, q.Local)
	return v, nil
}

func rewound(g api.ControlGateway) bool { return g.Health == api.HealthRewound && !g.Separate }

func (s *Store) stats() telemetry.ControlStats {
	status := s.store.Status()
	self := s.self(status)
	stats := telemetry.ControlStats{
		Backend:  s.backend.conf.Backend(),
		Up:       self.Health == api.HealthOK,
		Rewound:  rewound(self),
		FileOK:   self.FileError == "",
		Leader:   s.backend.raft != nil && s.backend.raft.Status().Leader == self.Name,
		Revision: status.Revision,
		Applied:  self.Applied,
		Misfits:  self.MisfitCount,
		Entries:  status.Entries,
		Records:  status.Records,
		Bytes:    status.Bytes,
		Trimmed:  status.Trimmed,
	}
	for _, m := range self.Misfits {
		stats.MisfitKeys = append(stats.MisfitKeys, m.Key)
	}
	return stats
}
