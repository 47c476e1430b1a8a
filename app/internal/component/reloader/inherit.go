package reloader

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/cluster"
	"weir/config"
	"weir/internal/backoff"
	"weir/internal/rpc"
)

// A gateway that starts gets the copy of the configuration files from older gateways, so that a rolling update detects lost guards
// even on empty disks. It only compares those copies with its own files, and never runs them.

const (
	fetchTimeout = 7 * time.Second // The peer may be in the middle of a reload.
	roundTimeout = 15 * time.Second
	maxFetches   = 5 // A peer is tried this often.
	inheritEvery = 5 * time.Second
)

// inheritance records which peers have supplied a copy. It is never used concurrently.
type inheritance struct {
	hadOwnCopy bool                   // The disk had one at startup.
	peers      map[string]*peerRecord // It has the members of the cluster that have answered.
	supplied   map[version]bool
}

// peerRecord says how far a gateway has got with a peer's current files.
type peerRecord struct {
	version  version
	isEdited bool // The peer had other files when it first answered.
	fetches  int
	isDone   bool // Its copy is fetched or unnecessary.
}

func newInheritance() inheritance {
	return inheritance{peers: map[string]*peerRecord{}, supplied: map[version]bool{}}
}

// note updates the records from the replies of all peers.
func (h *inheritance) note(replies []rpc.Reply[peerSummary]) {
	members := map[string]*peerRecord{}
	for _, peer := range replies {
		record := h.peers[peer.Node]
		if peer.Value.hasStarted() && (record == nil || record.version != peer.Value.Version) {
			record = &peerRecord{version: peer.Value.Version, isEdited: record != nil}
		}
		members[peer.Node] = record
	}
	h.peers = members
}

// needsNothingFrom reports whether a peer's copy is fetched or unnecessary.
func (h *inheritance) needsNothingFrom(peer string) bool {
	record := h.peers[peer]
	return record != nil && (record.isDone || h.supplied[record.version])
}

// isCompared reports whether files with the lineage own have been compared with a peer's, or will be by a reload.
func (h *inheritance) isCompared(own lineage, peer rpc.Reply[peerSummary]) bool {
	theirs := peer.Value.lineage
	if h.peers[peer.Node].isEdited { // An edit that replaces this gateway's files is about to arrive here too.
		return own.covers(theirs) || theirs.covers(own)
	}
	return h.hadOwnCopy && theirs.Version.Shared == own.Version.Shared || slices.Contains(own.Replaced, theirs.Version)
}

// inheritAtStart gets the copies before the gateway is ready, because a rolling update may then stop the last old gateway.
func (r *Reloader) inheritAtStart(ctx context.Context) {
	if !r.sharesCopy() {
		return
	}
	replies := r.askForSummaries(ctx)
	r.inheritLineage(replies)
	r.inherit(ctx, replies)
	if ctx.Err() != nil {
		return
	}
	r.loading.Lock()
	defer r.loading.Unlock()
	if !r.inherited.hadOwnCopy && len(r.inherited.supplied) == 0 && r.Active().Base.NeedsHistory() {
		r.noteUnreachedLocked(replies)
	}
	r.historyChangedLocked()
}

// noteUnreachedLocked reports the gateways that may have the only copy.
func (r *Reloader) noteUnreachedLocked(replies []rpc.Reply[peerSummary]) {
	for _, peer := range replies {
		if peer.Err != nil && !isUnsupported(peer.Err) {
			r.noteSilentLocked(peer.Node, peer.Err)
		}
	}
	if slices.ContainsFunc(r.options.Peers.Strangers(), cluster.Stranger.IsForeign) {
		r.noteSilentLocked("", errors.New("some gateways have a different cluster.key or cluster.name"))
	}
}

func (r *Reloader) noteSilentLocked(peer string, err error) {
	r.process.Log.Warn(copyProblem, "peer", peer, "error", err)
	r.included.gaps.addSilent(peer)
	r.historyChangedLocked()
}

// inheritLate keeps following the older gateways. Some may answer only after this one has started, and their files
// may be edited during a rollout.
func (r *Reloader) inheritLate(ctx context.Context) {
	for r.sharesCopy() && backoff.Sleep(ctx, inheritEvery) {
		if r.summary().HasCopy {
			r.inherit(ctx, r.askForSummaries(ctx))
		}
	}
}

// inherit fetches one copy for each configuration that older gateways run, because a rollout may replace any of them. It also
// fetches the copies of silent peers, and of a peer that has the same files but knows of losses.
func (r *Reloader) inherit(ctx context.Context, replies []rpc.Reply[peerSummary]) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	h := &r.inherited
	h.note(replies)
	own := *r.lineage.Load()
	silent := r.silentPeers()
	for _, peer := range replies {
		record := h.peers[peer.Node]
		if !peer.Value.hasStarted() || record.isDone {
			continue
		}
		isEarlier := peer.Value.isOlder || slices.Contains(silent, peer.Node)
		hasOtherFiles := isEarlier && !h.supplied[record.version] && !h.isCompared(own, peer)
		knowsMore := record.version == own.Version && !record.isEdited && peer.Value.HasLostGuards && !r.HasLostGuards()
		isNeeded := peer.Value.HasCopy && (hasOtherFiles || knowsMore)
		record.isDone = !isNeeded || r.fetch(ctx, peer)
	}
	if slices.ContainsFunc(r.silentPeers(), h.needsNothingFrom) {
		r.forgetSilentPeers()
	}
}

// inheritLineage takes over the versions that the oldest gateway with the same files has replaced. Otherwise a gateway that lags
// behind would bring back confirmed warnings on each one that starts. The peers must be oldest first.
func (r *Reloader) inheritLineage(peers []rpc.Reply[peerSummary]) {
	r.loading.Lock()
	defer r.loading.Unlock()
	own := r.lineage.Load()
	if i := slices.IndexFunc(peers, func(p rpc.Reply[peerSummary]) bool { return p.Value.Version == own.Version }); i >= 0 {
		r.lineage.Store(new(own.replacing(peers[i].Value.Replaced...)))
	}
}

// askForSummaries returns the replies of the other gateways, oldest first.
func (r *Reloader) askForSummaries(ctx context.Context) []rpc.Reply[peerSummary] {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	uptime := time.Since(r.began)
	peers := rpc.CallAll(ctx, r.options.Peers, summaryMethod, rpc.None{})
	for i := range peers {
		peers[i].Value.isOlder = peers[i].Value.Uptime > uptime
	}
	slices.SortStableFunc(peers, func(a, b rpc.Reply[peerSummary]) int { return cmp.Compare(b.Value.Uptime, a.Value.Uptime) })
	return peers
}

// fetch reports whether it has adopted a peer's copy.
func (r *Reloader) fetch(ctx context.Context, peer rpc.Reply[peerSummary]) bool {
	record := r.inherited.peers[peer.Node]
	record.fetches++
	if record.fetches > maxFetches {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	versions, err := rpc.Call(ctx, r.options.Peers, copyMethod, peer.Node, rpc.None{})
	r.loading.Lock()
	defer r.loading.Unlock()
	if err != nil {
		if record.fetches == 1 { // A later failure must not bring back a warning that is confirmed.
			r.noteSilentLocked(peer.Node, err)
		}
		return false
	}
	r.adoptLocked(versions, peer)
	r.lineage.Store(new(r.lineage.Load().replacing(peer.Value.Version)))
	r.inherited.supplied[record.version] = true
	return true
}

func (r *Reloader) silentPeers() []string {
	if !r.HasLostGuards() { // This spares the lock on an ordinary day.
		return nil
	}
	r.loading.Lock()
	defer r.loading.Unlock()
	return slices.Clone(r.included.gaps.silent)
}

// forgetSilentPeers ends the warning about the peers whose copies are now fetched or unnecessary.
func (r *Reloader) forgetSilentPeers() {
	r.loading.Lock()
	defer r.loading.Unlock()
	r.included.gaps.silent = slices.DeleteFunc(r.included.gaps.silent, r.inherited.needsNothingFrom)
	r.historyChangedLocked()
}

// adoptLocked makes a peer's versions the oldest baselines, and reports the guards that the active configuration has lost since.
func (r *Reloader) adoptLocked(versions []json.RawMessage, peer rpc.Reply[peerSummary]) {
	file := r.Active().Base
	versions = r.included.gaps.takePlaceholders(versions, file.Node.Name)
	var inherited []baseline
	for i, data := range versions {
		isActive := i == len(versions)-1
		isUnedited := isActive && peer.Value.Version == r.lineage.Load().Version
		loaded, err := peerVersion(file, data)
		if err != nil && !isUnedited {
			r.copyFailedLocked(errCopyOutdated, loaded.data, fmt.Errorf("the copy from %s: %w", peer.Node, err))
		}
		if err == nil && loaded.conf != file {
			inherited = append(inherited, loaded.baseline)
		}
		if isActive {
			loaded.passRetiredServers(file)
		}
	}
	r.included.baselines = append(withoutKnown(inherited, r.included.baselines), r.included.baselines...)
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
