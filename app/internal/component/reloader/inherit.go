package reloader

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/config"
	"weir/fleet"
	"weir/internal/backoff"
	"weir/internal/rpc"
)

// A gateway with an empty disk gets the copy of the configuration files from an older gateway, so that a rolling update detects
// lost guards as a restart does. It only compares that copy with its own files, and never runs it.

const (
	peerTimeout  = 3 * time.Second
	fetchTimeout = 15 * time.Second // This is for all peers together. One may be in the middle of a reload.
	inheritEvery = 5 * time.Second
	inheritFor   = 10 * time.Minute // The first gateway of a cluster never finds an older one.
)

// Peers calls the cluster's other gateways, as a [fleet.Fleet] does.
type Peers interface {
	rpc.Server
	rpc.Caller
	rpc.Broadcaster[fleet.Reply]
}

// peerSummary is what a new gateway needs to choose the source of its copy.
type peerSummary struct {
	Uptime       time.Duration `json:"uptime"`
	Config       string        `json:"config"` // This is [Active.FleetHash].
	HasCopy      bool          `json:"has_copy"`
	KnowsHistory bool          `json:"knows_history"` // Its copy goes back before its own start.
}

var (
	summaryMethod = rpc.JSONMethod[rpc.None, peerSummary]("config.summary")
	copyMethod    = rpc.JSONMethod[rpc.None, []json.RawMessage]("config.copy")

	errStarting = errors.New("the gateway is still starting")
)

// sharesCopy reports whether the gateway is in a cluster with a key. The files may contain secrets, and without a key any
// program on the machine can join.
func (r *Reloader) sharesCopy() bool {
	cluster := &r.process.Conf.Cluster
	return cluster.Enabled && len(cluster.ClusterKeys()) > 0
}

// serveCopy answers the calls of new gateways.
func (r *Reloader) serveCopy() {
	if !r.sharesCopy() {
		return
	}
	rpc.Serve(r.options.Peers, summaryMethod, func(context.Context, rpc.None) (peerSummary, error) {
		if !r.hasStarted.Load() {
			return peerSummary{}, errStarting
		}
		active := r.Active()
		return peerSummary{
			Uptime:       time.Since(r.began),
			Config:       active.FleetHash(),
			HasCopy:      active.Base.NeedsHistory() || r.HasLostGuards(),
			KnowsHistory: r.knowsHistory.Load(),
		}, nil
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

// inheritAtStart gets the copy before the gateway is ready, because a rolling update may then stop the last old gateway.
func (r *Reloader) inheritAtStart(ctx context.Context) {
	if !r.needsCopy() {
		return
	}
	r.inherit(ctx)
	if ctx.Err() == nil {
		r.loading.Lock()
		defer r.loading.Unlock()
		r.saveIncludedLocked()
	}
}

// inheritLate keeps asking for the copy, because the gateway may join its cluster after it has started.
func (r *Reloader) inheritLate(ctx context.Context) {
	for r.needsCopy() && time.Since(r.began) < inheritFor && backoff.Sleep(ctx, inheritEvery) {
		r.inherit(ctx)
	}
}

func (r *Reloader) needsCopy() bool { return !r.knowsHistory.Load() && r.sharesCopy() }

// inherit fetches an older gateway's copy. The status says so if they have one, but none supplies it.
func (r *Reloader) inherit(ctx context.Context) {
	older := r.olderPeers(ctx)
	if len(older) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	var failures []error
	for _, peer := range older {
		if !peer.Value.HasCopy {
			continue
		}
		versions, err := rpc.Call(ctx, r.options.Peers, copyMethod, peer.Node, rpc.None{})
		if err == nil {
			r.adopt(versions, peer)
			return
		}
		failures = append(failures, fmt.Errorf("%s: %w", peer.Node, err))
	}
	r.knowsHistory.Store(failures == nil)
	if failures != nil {
		r.loading.Lock()
		defer r.loading.Unlock()
		r.copyFailedLocked(cmp.Or(r.included.copyErr, errCopyUnfetched), errors.Join(failures...))
		r.included.compare(r.Active().Base)
	}
}

// olderPeers returns the gateways that started before this one, oldest first. Those that have the same configuration and
// its history come before the others, because they know which of its warnings are confirmed.
func (r *Reloader) olderPeers(ctx context.Context) []rpc.Reply[peerSummary] {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	uptime := time.Since(r.began)
	peers := rpc.CallAll(ctx, r.options.Peers, summaryMethod, rpc.None{})
	peers = slices.DeleteFunc(peers, func(p rpc.Reply[peerSummary]) bool { return p.Err != nil || p.Value.Uptime <= uptime })
	rank := func(p rpc.Reply[peerSummary]) int {
		if p.Value.KnowsHistory && p.Value.Config == r.Active().FleetHash() {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(peers, func(a, b rpc.Reply[peerSummary]) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Value.Uptime, a.Value.Uptime))
	})
	return peers
}

// adopt makes a peer's versions the oldest baselines, and reports the guards that the active configuration has lost since.
func (r *Reloader) adopt(versions []json.RawMessage, peer rpc.Reply[peerSummary]) {
	r.loading.Lock()
	defer r.loading.Unlock()
	if errors.Is(r.included.copyErr, errCopyUnfetched) {
		r.included.copyErr = nil
	}
	file := r.Active().Base
	var inherited []baseline
	for i, data := range versions {
		isActive := i == len(versions)-1
		isUnedited := isActive && peer.Value.Config == r.Active().FleetHash()
		version, err := peerVersion(file, data)
		if err != nil && !isUnedited {
			r.copyFailedLocked(cmp.Or(r.included.copyErr, errCopyOutdated), fmt.Errorf("the copy from %s: %w", peer.Node, err))
			r.included.keepUnusable(version.data)
		}
		if err == nil && version.conf != file {
			inherited = append(inherited, version.baseline)
		}
		if isActive {
			version.passRetiredServers(file)
		}
	}
	r.knowsHistory.Store(true)
	r.included.baselines = append(inherited, r.included.baselines...)
	r.process.Log.Info("compared the configuration files with those of another gateway", "peer", peer.Node)
	r.logEach(r.included.compare(file))
	r.saveIncludedLocked()
}

// peerVersion loads a version from a peer's copy as if it had been one of file.
func peerVersion(file *config.Config, data json.RawMessage) (v savedVersion, err error) {
	if string(data) == "null" { // The peer has no files to compare with.
		return savedVersion{baseline: baseline{conf: file}}, nil
	}
	v.pages = savedPages(data)
	if v.data, err = file.AdoptSaved(data); err != nil {
		return savedVersion{data: data}, err
	}
	v.conf, err = file.FromSaved(v.data)
	return v, err
}
