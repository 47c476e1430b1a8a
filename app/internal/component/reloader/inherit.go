package reloader

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"weir/config"
	"weir/fleet"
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
func (s *sharing) inheritAtStart(ctx context.Context) {
	if !s.sharesCopy() {
		return
	}
	replies := s.askForSummaries(ctx)
	s.inheritLineage(replies)
	s.inherit(ctx, replies)
	hasSavedCopy := s.inherited.hadOwnCopy || len(s.inherited.supplied) > 0
	if hasSavedCopy || ctx.Err() != nil {
		return
	}
	s.loading.Lock()
	defer s.loading.Unlock()
	file := s.active().Base
	if file.NeedsHistory() {
		s.noteUnreachedLocked(replies)
	}
	s.included.save(file)
}

// noteUnreachedLocked reports the gateways that may have the only copy.
func (s *sharing) noteUnreachedLocked(replies []rpc.Reply[peerSummary]) {
	for _, peer := range replies {
		if peer.Err != nil && !fleet.IsOlder(peer.Err) {
			s.noteSilentLocked(peer.Node, peer.Err)
		}
	}
	if s.peers.HasForeignPeers() {
		s.noteSilentLocked("", errors.New("some gateways have a different cluster.key or cluster.name"))
	}
}

func (s *sharing) noteSilentLocked(peer string, err error) {
	s.process.Log.Warn(copyProblem, "peer", peer, "error", err)
	s.included.gaps.addSilent(peer)
	_ = s.included.update(s.active().Base)
}

// inheritLate keeps following the older gateways. Some may answer only after this one has started, and their files
// may be edited during a rollout.
func (s *sharing) inheritLate(ctx context.Context) {
	for s.sharesCopy() && backoff.Sleep(ctx, inheritEvery) {
		if s.summary().HasCopy {
			s.inherit(ctx, s.askForSummaries(ctx))
		}
	}
}

// inherit fetches one copy for each configuration that older gateways run, because a rollout may replace any of them. It also
// fetches the copies of silent peers, and of a peer that has the same files but knows of losses.
func (s *sharing) inherit(ctx context.Context, replies []rpc.Reply[peerSummary]) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	h := &s.inherited
	h.note(replies)
	own := *s.lineage.Load()
	silent := s.silentPeers()
	for _, peer := range replies {
		record := h.peers[peer.Node]
		if !peer.Value.hasStarted() || record.isDone {
			continue
		}
		isEarlier := peer.Value.isOlder || slices.Contains(silent, peer.Node)
		hasOtherFiles := isEarlier && !h.supplied[record.version] && !h.isCompared(own, peer)
		knowsMore := record.version == own.Version && !record.isEdited && peer.Value.HasLostGuards && !s.included.hasLostGuards.Load()
		isNeeded := peer.Value.HasCopy && (hasOtherFiles || knowsMore)
		record.isDone = !isNeeded || s.fetch(ctx, peer)
	}
	if slices.ContainsFunc(s.silentPeers(), h.needsNothingFrom) {
		s.forgetSilentPeers()
	}
}

// inheritLineage takes over the versions that the oldest gateway with the same files has replaced. Otherwise a gateway that lags
// behind would bring back confirmed warnings on each one that starts. The peers must be oldest first.
func (s *sharing) inheritLineage(peers []rpc.Reply[peerSummary]) {
	s.loading.Lock()
	defer s.loading.Unlock()
	own := s.lineage.Load()
	if i := slices.IndexFunc(peers, func(p rpc.Reply[peerSummary]) bool { return p.Value.Version == own.Version }); i >= 0 {
		s.lineage.Store(new(own.replacing(peers[i].Value.Replaced...)))
	}
}

// askForSummaries returns the replies of the other gateways, oldest first.
func (s *sharing) askForSummaries(ctx context.Context) []rpc.Reply[peerSummary] {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	uptime := time.Since(s.began)
	peers := rpc.CallAll(ctx, s.peers, summaryMethod, rpc.None{})
	for i := range peers {
		peers[i].Value.isOlder = peers[i].Value.Uptime > uptime
	}
	slices.SortStableFunc(peers, func(a, b rpc.Reply[peerSummary]) int { return cmp.Compare(b.Value.Uptime, a.Value.Uptime) })
	return peers
}

// fetch reports whether it has adopted a peer's copy.
func (s *sharing) fetch(ctx context.Context, peer rpc.Reply[peerSummary]) bool {
	record := s.inherited.peers[peer.Node]
	record.fetches++
	if record.fetches > maxFetches {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	versions, err := rpc.Call(ctx, s.peers, copyMethod, peer.Node, rpc.None{})
	s.loading.Lock()
	defer s.loading.Unlock()
	if err != nil {
		if record.fetches == 1 { // A later failure must not bring back a warning that is confirmed.
			s.noteSilentLocked(peer.Node, err)
		}
		return false
	}
	s.adoptLocked(versions, peer)
	s.lineage.Store(new(s.lineage.Load().replacing(peer.Value.Version)))
	s.inherited.supplied[record.version] = true
	return true
}

func (s *sharing) silentPeers() []string {
	if !s.included.hasLostGuards.Load() { // This spares the lock on an ordinary day.
		return nil
	}
	s.loading.Lock()
	defer s.loading.Unlock()
	return slices.Clone(s.included.gaps.silent)
}

// forgetSilentPeers ends the warning about the peers whose copies are now fetched or unnecessary.
func (s *sharing) forgetSilentPeers() {
	s.loading.Lock()
	defer s.loading.Unlock()
	s.included.gaps.silent = slices.DeleteFunc(s.included.gaps.silent, s.inherited.needsNothingFrom)
	_ = s.included.update(s.active().Base)
}

// adoptLocked makes a peer's versions the oldest baselines, and reports the guards that the active configuration has lost since.
func (s *sharing) adoptLocked(versions []json.RawMessage, peer rpc.Reply[peerSummary]) {
	file := s.active().Base
	versions = s.included.gaps.takePlaceholders(versions, file.Node.Name)
	var inherited []baseline
	for i, data := range versions {
		isActive := i == len(versions)-1
		isUnedited := isActive && peer.Value.Version == s.lineage.Load().Version
		loaded, err := peerVersion(file, data)
		if err != nil && !isUnedited {
			s.process.Log.Warn(copyProblem, "peer", peer.Node, "error", err)
			s.included.gaps.add(errCopyOutdated, loaded.data)
		}
		if err == nil && loaded.conf != file {
			inherited = append(inherited, loaded.baseline)
		}
		if isActive {
			loaded.passRetiredServers(file)
		}
	}
	s.included.baselines = append(withoutKnown(inherited, s.included.baselines), s.included.baselines...)
	s.process.Log.Info("compared the configuration files with those of another gateway", "peer", peer.Node)
	logFaults(s.process.Log, s.included.update(file))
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
