package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/control"
	"weir/overlay"
	"weir/telemetry"
)

// How a gateway stands to the control store.
const (
	HealthOK          = "ok"
	HealthAway        = "away"
	HealthRewound     = "rewound"
	HealthUnreachable = "unreachable" // the gateway itself did not answer
)

// ControlView is the response to GET /api/v1/control.
type ControlView struct {
	Backend string    `json:"backend"`
	Health  string    `json:"health"`
	Since   time.Time `json:"since"`
	Durable bool      `json:"durable"`
	Members []string  `json:"members,omitempty"`
	Leader  string    `json:"leader,omitempty"`
	control.Position
	Entries  int              `json:"entries"`
	Records  int              `json:"records"`
	Bytes    int              `json:"bytes"`
	Trimmed  time.Time        `json:"trimmed,omitzero"`
	Gateways []ControlGateway `json:"gateways"`
	Warnings []string         `json:"warnings"`
}

// ControlGateway is what one gateway reports about itself, to the API and to its peers.
type ControlGateway struct {
	Name     string `json:"name"`
	Self     bool   `json:"self,omitempty"`
	Store    string `json:"store,omitempty"`
	Separate bool   `json:"separate,omitempty"` // it does not share the asked gateway's store
	Health   string `json:"health"`
	Error    string `json:"error,omitempty"`
	control.Position
	Applied     uint64           `json:"applied"`
	FileError   string           `json:"file_error,omitempty"`
	MisfitCount int              `json:"misfit_count"`
	Misfits     []overlay.Misfit `json:"misfits,omitempty"` // at most maxMisfits
}

const maxMisfits = 100

// self describes this gateway, without using the network.
func (a *app) self(status control.Status) ControlGateway {
	applied, misfits := a.applied()
	g := ControlGateway{Name: a.backend.node, Store: a.backend.id(), Health: HealthOK, Position: status.Position,
		Applied: applied, MisfitCount: len(misfits), Misfits: misfits[:min(len(misfits), maxMisfits)]}
	if errors.Is(status.Err, control.ErrRewound) {
		g.Health, g.Error = HealthRewound, status.Err.Error()
	} else if status.Err != nil {
		g.Health, g.Error = HealthAway, status.Err.Error()
	}
	if status.FileErr != nil && a.backend.dir != "" { // an empty node.data_dir is a choice
		g.FileError = cmp.Or(a.backend.hung, status.FileErr).Error()
	}
	return g
}

// Control describes the store. Unless local is set, it asks the store and the other gateways first.
func (c controller) Control(ctx context.Context, local bool) any {
	a := c.a
	var peers []ControlGateway
	var failure error
	if !local {
		failure, peers = a.sync(ctx), a.peers(ctx)
	}
	status := a.store.Status()
	if status.Err == nil && failure != nil {
		status.Err, status.Since = failure, time.Now()
	}
	self := a.self(status)
	self.Self = true
	v := ControlView{Backend: a.backend.conf.Backend(), Health: self.Health, Since: status.Since.UTC(), Durable: a.store.Durable(),
		Position: status.Position, Entries: status.Entries, Records: status.Records, Bytes: status.Bytes, Trimmed: status.Trimmed,
		Gateways: append(peers, self), Warnings: []string{}}
	if a.backend.raft != nil {
		raft := a.backend.raft.Status()
		v.Leader = raft.Leader
		for _, m := range raft.Members {
			v.Members = append(v.Members, m.Name)
			if !local && !slices.ContainsFunc(v.Gateways, func(g ControlGateway) bool { return g.Name == m.Name }) {
				v.Gateways = append(v.Gateways, ControlGateway{Name: m.Name, Health: HealthUnreachable, Error: "this member is not in the cluster"})
			} else if m.Problem != "" {
				v.warn("member %s: %s", m.Name, m.Problem)
			} else if m.Role == "joining" || m.Role == "leaving" {
				v.warn("member %s is %s", m.Name, m.Role)
			}
		}
		if raft.Waiting != "" && !strings.Contains(self.Error, raft.Waiting) {
			v.warn("raft: %s", raft.Waiting)
		}
		if raft.Err != nil {
			v.warn("raft: %v", raft.Err)
		}
	}
	slices.SortFunc(v.Gateways, func(g, h ControlGateway) int { return cmp.Compare(g.Name, h.Name) })
	for _, g := range v.Gateways {
		v.warnAbout(g)
	}
	if slices.ContainsFunc(v.Gateways, rewound) {
		v.warn("run `weir control restore` if the gateways are right, or `weir control accept` if the store is")
	}
	return v
}

func rewound(g ControlGateway) bool { return g.Health == HealthRewound && !g.Separate }

func (v *ControlView) warn(format string, args ...any) {
	v.Warnings = append(v.Warnings, strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ")) // one line each
}

func (v *ControlView) warnAbout(g ControlGateway) {
	if g.Separate {
		v.warn("%s does not get this gateway's changes: give all gateways the same control: section", g.Name)
	}
	if g.Error != "" {
		v.warn("%s: %s", g.Name, g.Error)
	}
	if g.FileError != "" {
		v.warn("%s does not write control.db: %s", g.Name, g.FileError)
	}
	for _, m := range g.Misfits {
		outcome := "is not in force"
		if m.InForce {
			outcome = "stays at an earlier version"
		}
		v.warn("%s: %s %s: %s", g.Name, m.Key, outcome, m.Reason)
	}
	if more := g.MisfitCount - len(g.Misfits); more > 0 {
		v.warn("%s: %d more entries are not in force", g.Name, more)
	}
}

func (a *app) controlStats() telemetry.ControlStats {
	status := a.store.Status()
	self := a.self(status)
	stats := telemetry.ControlStats{Backend: a.backend.conf.Backend(), Up: self.Health == HealthOK, Rewound: rewound(self), FileOK: self.FileError == "",
		Leader: a.backend.raft != nil && a.backend.raft.Status().Leader == self.Name, Revision: status.Revision, Applied: self.Applied,
		Misfits: self.MisfitCount, Entries: status.Entries, Records: status.Records, Bytes: status.Bytes, Trimmed: status.Trimmed}
	for _, m := range self.Misfits {
		stats.MisfitKeys = append(stats.MisfitKeys, m.Key)
	}
	return stats
}
