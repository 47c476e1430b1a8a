package reloader

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/cluster"
	"weir/config"
	"weir/fleet"
	"weir/internal/backoff"
	"weir/internal/rpc"
)

// A gateway that starts gets the copy of the configuration files from older gateways, so that a rolling update detects lost guards
// even on empty disks. It only compares those copies with its own files, and never runs them.

const (
	peerTimeout  = 3 * time.Second
	fetchTimeout = 15 * time.Second // This is for all peers together. One may be in the middle of a reload.
	inheritEvery = 5 * time.Second
	inheritFor   = 10 * time.Minute
)

// Peers calls the cluster's other gateways, as a [fleet.Fleet] does.
type Peers interface {
	rpc.Server
	rpc.Caller
	rpc.Broadcaster[fleet.Reply]
	Strangers() []cluster.Stranger
}

// peerSummary is what a new gateway needs to choose whose copies to fetch.
type peerSummary struct {
	Uptime  time.Duration `json:"uptime"`
	Config  string        `json:"config"` // This is [Active.FleetHash].
	HasCopy bool          `json:"has_copy"`
}

// inheritance records where a gateway has got copies from. Activate, Start and Run use it in turn.
type inheritance struct {
	hadOwnCopy bool            // The disk had one at startup.
	hasFailed  bool            // The status has reported a copy that could not be fetched.
	peers      map[string]bool // These gateways need not be asked again.
	configs    map[string]bool // A gateway with each of these configurations has supplied its copy.
}

var (
	summaryMethod = rpc.JSONMethod[rpc.None, peerSummary]("config.summary")
	copyMethod    = rpc.JSONMethod[rpc.None, []json.RawMessage]("config.copy")

	errStarting = errors.New("the gateway is still starting")
)

// sharesCopy reports whether the gateway is in a cluster with a key. The files may contain secrets, and without a key any
// program on the machine can join.
func (r *Reloader) sharesCopy() bool {
	c := &r.process.Conf.Cluster
	return c.Enabled && len(c.ClusterKeys()) > 0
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
			Uptime:  time.Since(r.began),
			Config:  active.FleetHash(),
			HasCopy: active.Base.NeedsHistory() || r.HasLostGuards(),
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

// inheritAtStart gets the copies before the gateway is ready, because a rolling update may then stop the last old gateway.
func (r *Reloader) inheritAtStart(ctx context.Context) {
	if !r.sharesCopy() {
		return
	}
	r.inherit(ctx)
	if ctx.Err() == nil {
		r.loading.Lock()
		defer r.loading.Unlock()
		r.saveIncludedLocked()
	}
}

// inheritLate keeps looking for older gateways, because some may join or answer only after this one has started.
func (r *Reloader) inheritLate(ctx context.Context) {
	for r.sharesCopy() && time.Since(r.began) < inheritFor && backoff.Sleep(ctx, inheritEvery) {
		r.inherit(ctx)
	}
}

// inherit fetches one copy for each configuration that older gateways run, because any of them may be the one that a rollout
// replaces. The status says so if a copy exists, but can't be had.
func (r *Reloader) inherit(ctx context.Context) {
	older := r.olderPeers(ctx)
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	from := &r.inherited
	failures := map[string]error{} // The keys are configurations.
	for _, peer := range older {
		hash := peer.Value.Config
		isKnown := from.configs[hash] || from.hadOwnCopy && hash == r.Active().FleetHash()
		if peer.Value.HasCopy && !isKnown && !from.peers[peer.Node] {
			versions, err := rpc.Call(ctx, r.options.Peers, copyMethod, peer.Node, rpc.None{})
			if err != nil {
				failures[hash] = fmt.Errorf("%s: %w", peer.Node, err)
				continue
			}
			r.adopt(versions, peer)
			from.configs[hash] = true
			delete(failures, hash)
		}
		from.peers[peer.Node] = true
	}
	err := errors.Join(slices.Collect(maps.Values(failures))...)
	if len(r.options.Peers.Strangers()) > 0 && !r.hasStarted.Load() && !from.hadOwnCopy && r.Active().Base.NeedsHistory() {
		err = errors.Join(err, errors.New("some gateways have a different cluster.key or cluster.name"))
	}
	r.noteFetch(err)
}

// noteFetch shows in the status that a fetch has failed, unless it does so already or an operator has confirmed that.
func (r *Reloader) noteFetch(err error) {
	if err == nil || r.inherited.hasFailed {
		return
	}
	r.inherited.hasFailed = true
	r.loading.Lock()
	defer r.loading.Unlock()
	r.copyFailedLocked(cmp.Or(r.included.copyErr, errCopyUnfetched), err)
	r.included.compare(r.Active().Base)
}

// olderPeers returns the gateways that started before this one, oldest first.
func (r *Reloader) olderPeers(ctx context.Context) []rpc.Reply[peerSummary] {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	uptime := time.Since(r.began)
	peers := rpc.CallAll(ctx, r.options.Peers, summaryMethod, rpc.None{})
	peers = slices.DeleteFunc(peers, func(p rpc.Reply[peerSummary]) bool { return p.Err != nil || p.Value.Uptime <= uptime })
	slices.SortStableFunc(peers, func(a, b rpc.Reply[peerSummary]) int { return cmp.Compare(b.Value.Uptime, a.Value.Uptime) })
	return peers
}

// adopt makes a peer's versions the oldest baselines, and reports the guards that the active configuration has lost since.
func (r *Reloader) adopt(versions []json.RawMessage, peer rpc.Reply[peerSummary]) {
	r.loading.Lock()
	defer r.loading.Unlock()
	if errors.Is(r.included.copyErr, errCopyUnfetched) {
		r.included.copyErr = nil
		r.inherited.hasFailed = false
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
		if err == nil && version.conf != file && !r.included.has(version.baseline) {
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
		return savedVersion{data: data}, err
	}
	v.conf, err = file.FromSaved(v.data)
	return v, err
}
