package reloader

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"weir/app/internal/component"
	"weir/config"
	"weir/fleet"
	"weir/internal/rpc"
)

const peerTimeout = 3 * time.Second

// Peers calls the cluster's other gateways, as a [fleet.Fleet] does.
type Peers interface {
	rpc.Server
	rpc.Caller
	rpc.Broadcaster[fleet.Reply]
	HasForeignPeers() bool
}

// sharing exchanges the history of the configuration files with the cluster's other gateways. This file answers their calls,
// inherit.go fetches their copies, and confirm.go spreads confirmations.
type sharing struct {
	process component.Process
	peers   Peers
	dir     string // This is the main file's directory.
	began   time.Time

	loading  sync.Locker // It guards included.
	included *included
	active   func() *Active

	inherited  inheritance
	lineage    atomic.Pointer[lineage] // It changes only while loading is held.
	hasStarted atomic.Bool             // Reloader.Start has returned.
}

func newSharing(p component.Process, o Options, in *included, loading sync.Locker, active func() *Active) *sharing {
	s := &sharing{process: p, peers: o.Peers, began: time.Now(), loading: loading, included: in, active: active, inherited: newInheritance()}
	if s.peers == nil {
		s.peers = o.Fleet
	}
	s.dir, _ = filepath.Split(o.Source.Name)
	s.lineage.Store(new(lineage))
	s.serveCopy()
	rpc.Serve(s.peers, confirmMethod, s.receiveConfirmation)
	return s
}

// installedLocked notes that a file has become active.
func (s *sharing) installedLocked(file *config.Config) {
	if s.sharesCopy() {
		s.lineage.Store(new(s.lineage.Load().next(file)))
	}
}

// peerSummary is what a new gateway needs to choose whose copies to fetch. It is zero while the peer is starting.
type peerSummary struct {
	lineage
	Uptime        time.Duration `json:"uptime"`
	HasCopy       bool          `json:"has_copy"`
	HasLostGuards bool          `json:"has_lost_guards"`

	isOlder bool // The caller sets it if the peer started first.
}

func (p peerSummary) hasStarted() bool { return p.Uptime > 0 }

var (
	summaryMethod = rpc.JSONMethod[rpc.None, peerSummary]("config.summary")
	copyMethod    = rpc.JSONMethod[rpc.None, []json.RawMessage]("config.copy")

	errStarting = errors.New("the gateway is still starting")
)

// sharesCopy reports whether the gateway is in a cluster with a key. The files may contain secrets, and without a key any
// program on the machine can join.
func (s *sharing) sharesCopy() bool {
	c := &s.process.Conf.Cluster
	return c.Enabled && len(c.ClusterKeys()) > 0
}

func (s *sharing) serveCopy() {
	if !s.sharesCopy() {
		return
	}
	rpc.Serve(s.peers, summaryMethod, func(context.Context, rpc.None) (peerSummary, error) {
		if !s.hasStarted.Load() {
			return peerSummary{}, nil
		}
		return s.summary(), nil
	})
	rpc.Serve(s.peers, copyMethod, func(context.Context, rpc.None) ([]json.RawMessage, error) {
		if !s.hasStarted.Load() {
			return nil, errStarting
		}
		s.loading.Lock()
		defer s.loading.Unlock()
		return s.included.versions(s.active().Base), nil
	})
}

func (s *sharing) summary() peerSummary {
	hasCopy := s.active().Base.NeedsHistory() || !s.included.isClean.Load()
	return peerSummary{lineage: *s.lineage.Load(), Uptime: time.Since(s.began), HasCopy: hasCopy, HasLostGuards: s.included.hasLostGuards.Load()}
}
