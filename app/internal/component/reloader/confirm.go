package reloader

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"weir/config"
	"weir/fleet"
	"weir/internal/rpc"
)

// A requested reload clears its warnings about lost guards on the other gateways too. It never reloads them.

// confirmMethod carries the cleared warnings.
var confirmMethod = rpc.JSONMethod[[]string, rpc.None]("config.confirm")

// shareConfirmation passes cleared warnings on. It returns a warning if some running gateways don't answer.
func (r *Reloader) shareConfirmation(cleared config.Faults) config.Faults {
	var texts []string
	for _, warning := range cleared {
		texts = append(texts, r.portableText(warning))
	}
	ctx, cancel := context.WithTimeout(r.process.Stopping, peerTimeout)
	defer cancel()
	var silent []string
	for _, reply := range rpc.CallAll(ctx, r.options.Peers, confirmMethod, texts) {
		hasNoWarnings := errors.Is(reply.Err, rpc.ErrNoHandler) || errors.Is(reply.Err, fleet.ErrOld) || errors.Is(reply.Err, fleet.ErrLost)
		if reply.Err != nil && !hasNoWarnings {
			silent = append(silent, reply.Node)
		}
	}
	if silent == nil {
		return nil
	}
	message := "gateways that did not answer (" + strings.Join(silent, ", ") + ") may still show the cleared warnings: run weir reload on them"
	return config.Faults{{Message: message}}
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
	hasCleared := false
	for _, b := range in.baselines {
		lost, _ := in.lostSince(file, b.conf)
		if b.isMuted(file) || len(lost) == 0 || slices.ContainsFunc(lost, isUnconfirmed) {
			kept = append(kept, b)
			continue
		}
		hasCleared = true
		kept = append(kept, confirm([]baseline{b}, file, file, nil)...) // It stays, muted, if maintenance pages hide more.
	}
	if warning := in.copyWarning(); warning != nil && !isUnconfirmed(warning[0]) {
		in.forgetUnusableCopy()
		hasCleared = true
	}
	if hasCleared {
		in.baselines = kept
		in.compare(file)
		r.saveIncludedLocked()
		r.process.Log.Info("a reload on another gateway has cleared configuration warnings")
	}
	return rpc.None{}, nil
}
