package controlstore

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/control"
	"weir/internal/api"
	"weir/internal/base/printable"
	"weir/telemetry"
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
	if s.backend.raft != nil {
		s.addRaft(&v, self, q.Local)
	}
	slices.SortFunc(v.Gateways, func(g, h api.ControlGateway) int { return cmp.Compare(g.Name, h.Name) })
	for _, g := range v.Gateways {
		warnAbout(&v, g)
	}
	for _, w := range s.applier.DrainWarnings() {
		warn(&v, "%s: %s", self.Name, w.Message)
	}
	if err := s.store.Missing(); err != nil {
		warn(&v, "%v", err)
	}
	for _, w := range s.tableWarnings() {
		warn(&v, "control.postgres: %s", w)
	}
	if slices.ContainsFunc(v.Gateways, rewound) && s.store.Lost() == nil { // that error has its own advice
		warn(&v, "run `weir control restore` to keep the gateways' state, or `weir control accept` to keep the store's")
	}
	return v, nil
}

func rewound(g api.ControlGateway) bool { return g.Health == api.HealthRewound && !g.Separate }

// warn adds a warning of one line.
func warn(v *api.ControlView, format string, args ...any) {
	v.Warnings = append(v.Warnings, strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " "))
}

func warnAbout(v *api.ControlView, g api.ControlGateway) {
	if g.Separate {
		warn(v, "%s does not receive this gateway's changes: give all gateways the same `control` section", g.Name)
	}
	if g.Error != "" {
		warn(v, "%s: %s", g.Name, g.Error)
	}
	if g.FileError != "" && !strings.Contains(g.Error, strings.TrimPrefix(g.FileError, "open log: ")) {
		warn(v, "%s is not saving control.db: %s", g.Name, g.FileError)
	}
	for _, m := range g.Misfits {
		outcome := "is not active"
		if m.InForce {
			outcome = "is still at an earlier version"
		}
		warn(v, "%s: %s %s: %s", g.Name, m.Key, outcome, m.Reason)
	}
	if more := g.MisfitCount - len(g.Misfits); more > 0 {
		warn(v, "%s: %s not active", g.Name, printable.Count(more, "more entry"))
	}
}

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
