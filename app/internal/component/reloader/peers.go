package reloader

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"weir/cluster"
	"weir/fleet"
	"weir/internal/rpc"
)

// This file answers the calls of gateways that want the copy of the configuration files.

const peerTimeout = 3 * time.Second

// Peers calls the cluster's other gateways, as a [fleet.Fleet] does.
type Peers interface {
	rpc.Server
	rpc.Caller
	rpc.Broadcaster[fleet.Reply]
	Strangers() []cluster.Stranger
}

// peerSummary is what a new gateway needs to choose whose copies to fetch. It is zero while the peer is starting.
type peerSummary struct {
	lineage
	Uptime        time.Duration `json:"uptime"`
	HasCopy       bool          `json:"has_copy"`
	HasLostGuards bool          `json:"has_lost_guards"`

	isOlder bool // The caller sets it if the peer started first.
}

func (s peerSummary) hasStarted() bool { return s.Uptime > 0 }

var (
	summaryMethod = rpc.JSONMethod[rpc.None, peerSummary]("config.summary")
	copyMethod    = rpc.JSONMethod[rpc.None, []json.RawMessage]("config.copy")

	errStarting = errors.New("the gateway is still starting")
)

// isUnsupported reports whether a call has failed because the peer runs an older release.
func isUnsupported(err error) bool {
	return errors.Is(err, rpc.ErrNoHandler) || errors.Is(err, fleet.ErrOld)
}

// sharesCopy reports whether the gateway is in a cluster with a key. The files may contain secrets, and without a key any
// program on the machine can join.
func (r *Reloader) sharesCopy() bool {
	c := &r.process.Conf.Cluster
	return c.Enabled && len(c.ClusterKeys()) > 0
}

func (r *Reloader) serveCopy() {
	if !r.sharesCopy() {
		return
	}
	rpc.Serve(r.options.Peers, summaryMethod, func(context.Context, rpc.None) (peerSummary, error) {
		if !r.hasStarted.Load() {
			return peerSummary{}, nil
		}
		return r.summary(), nil
	})
	rpc.Serve(r.options.Peers, copyMethod, func(context.Context, rpc.None) ([]json.RawMessage, error) {
		if !r.hasStarted.Load() {
			return nil, errStarting
		}
		r.loading.Lock()
		defer r.loading.Unlock()
		return r.versionsLocked(), nil
	})
}

func (r *Reloader) summary() peerSummary {
	hasCopy := r.Active().Base.NeedsHistory() || !r.included.isClean.Load()
	return peerSummary{lineage: *r.lineage.Load(), Uptime: time.Since(r.began), HasCopy: hasCopy, HasLostGuards: r.HasLostGuards()}
}
