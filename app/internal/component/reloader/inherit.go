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
	fetchTimeout = 15 * time.Second // The peer may be in the middle of a reload.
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
	Uptime  time.Duration `json:"uptime"`
	Config  string        `json:"config"` // This is [Active.FleetHash].
	HasCopy bool          `json:"has_copy"`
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
		hasCopy := active.Base.NeedsHistory() || r.HasLostProtection()
		return peerSummary{Uptime: time.Since(r.began), Config: active.FleetHash(), HasCopy: hasCopy}, nil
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

// inheritLate keeps asking for the copy, because the gateway may join its cluster after it has started.
func (r *Reloader) inheritLate(ctx context.Context) {
	r.inherit(ctx)
	for r.needsCopy() && time.Since(r.began) < inheritFor && backoff.Sleep(ctx, inheritEvery) {
		r.inherit(ctx)
	}
}

func (r *Reloader) needsCopy() bool { return !r.hadCopy && r.sharesCopy() }

// inherit fetches an older gateway's copy, unless this gateway has one already.
func (r *Reloader) inherit(ctx context.Context) {
	if !r.needsCopy() {
		return
	}
	elders := r.olderPeers(ctx)
	sources := slices.DeleteFunc(slices.Clone(elders), func(p rpc.Reply[peerSummary]) bool { return !p.Value.HasCopy })
	r.hadCopy = len(elders) > 0 && len(sources) == 0 // There is nothing to inherit.
	for _, peer := range sources {
		versions, err := r.fetchCopy(ctx, peer.Node)
		if err != nil {
			r.process.Log.Warn("cannot get the configuration files of another gateway", "peer", peer.Node, "error", err)
			continue
		}
		r.adopt(versions, peer)
		r.hadCopy = true
		return
	}
}

// olderPeers returns the gateways that started before this one, oldest first. Those with the same configuration come before the
// others, because they know which of its warnings are confirmed.
func (r *Reloader) olderPeers(ctx context.Context) []rpc.Reply[peerSummary] {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	uptime := time.Since(r.began)
	peers := rpc.CallAll(ctx, r.options.Peers, summaryMethod, rpc.None{})
	peers = slices.DeleteFunc(peers, func(p rpc.Reply[peerSummary]) bool { return p.Err != nil || p.Value.Uptime <= uptime })
	rank := func(p rpc.Reply[peerSummary]) int {
		if p.Value.Config == r.Active().FleetHash() {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(peers, func(a, b rpc.Reply[peerSummary]) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Value.Uptime, a.Value.Uptime))
	})
	return peers
}

func (r *Reloader) fetchCopy(ctx context.Context, peer string) ([]json.RawMessage, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	return rpc.Call(ctx, r.options.Peers, copyMethod, peer, rpc.None{})
}

// adopt makes a peer's versions the oldest baselines, and reports the guards that the active configuration has lost since.
func (r *Reloader) adopt(versions []json.RawMessage, peer rpc.Reply[peerSummary]) {
	r.loading.Lock()
	defer r.loading.Unlock()
	file := r.Active().Base
	var inherited []baseline
	for i, data := range versions {
		isActive := i == len(versions)-1
		version, err := peerVersion(file, data)
		if err != nil {
			r.process.Log.Warn("cannot load the configuration files of another gateway", "peer", peer.Node, "error", err)
		}
		isUnedited := isActive && peer.Value.Config == r.Active().FleetHash()
		if err != nil && !isUnedited {
			r.included.peerErr = fmt.Errorf("cannot compare the configuration files with those of %s, because %w", peer.Node, errCopyOutdated)
		}
		if err == nil && version.conf != file {
			inherited = append(inherited, version.baseline)
		}
		if isActive {
			version.passRetiredServers(file)
		}
	}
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
		return v, err
	}
	v.conf, err = file.FromSaved(v.data)
	return v, err
}
