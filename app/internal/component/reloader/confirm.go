package reloader

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"weir/config"
	"weir/internal/rpc"
)

// A requested reload clears its warnings about lost guards on the other gateways too. It never reloads them.

// confirmMethod carries the warnings that the operator has seen.
var confirmMethod = rpc.JSONMethod[[]string, rpc.None]("config.confirm")

// shareConfirmation passes confirmed warnings on. A gateway that misses the call keeps its warnings, so the status still shows them.
func (r *Reloader) shareConfirmation(confirmed config.Faults) {
	if len(confirmed) == 0 {
		return
	}
	var texts []string
	for _, warning := range confirmed {
		texts = append(texts, r.portableText(warning))
	}
	ctx, cancel := context.WithTimeout(r.process.Stopping, peerTimeout)
	defer cancel()
	rpc.CallAll(ctx, r.options.Peers, confirmMethod, texts)
}

// portableText returns a warning without the main file's directory, which may differ between gateways.
func (r *Reloader) portableText(warning config.Fault) string {
	dir, _ := filepath.Split(r.options.Source.Name)
	return strings.Replace(warning.Message, dir, "", 1)
}

// receiveConfirmation drops the baselines whose losses are all among the confirmed warnings.
func (r *Reloader) receiveConfirmation(_ context.Context, confirmed []string) (rpc.None, error) {
	if !r.hasStarted.Load() {
		return rpc.None{}, errStarting
	}
	r.loading.Lock()
	defer r.loading.Unlock()
	in := &r.included
	file := r.Active().Base
	isUnconfirmed := func(warning config.Fault) bool { return !slices.Contains(confirmed, r.portableText(warning)) }
	var kept []baseline
	cleared := 0
	for _, b := range in.baselines {
		lost, _ := in.lostSince(file, b.conf)
		if b.isMuted(file) || len(lost) == 0 || slices.ContainsFunc(lost, isUnconfirmed) {
			kept = append(kept, b)
			continue
		}
		cleared++
		kept = append(kept, confirm([]baseline{b}, file, file, nil)...) // It stays, muted, if maintenance pages hide more.
	}
	if cleared > 0 {
		in.baselines = kept
		in.compare(file)
		r.saveIncludedLocked()
		r.process.Log.Info("a reload on another gateway has cleared configuration warnings")
	}
	return rpc.None{}, nil
}
