package reloader

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"weir/config"
	"weir/fleet"
	"weir/internal/rpc"
)

// A requested reload clears the warnings about lost guards on the other gateways too. It never reloads them.

// outcome says what a requested reload has done to the warnings in the status.
type outcome struct {
	cleared config.Faults
	lasting config.Faults // The reload has caused these itself.
}

// confirmation is an outcome for other gateways.
type confirmation struct {
	Config  string   `json:"config"` // This is the sender's [Active.FleetHash].
	Cleared []string `json:"cleared"`
	Lasting []string `json:"lasting"`
}

// covers reports whether c confirms a warning of a gateway with the given configuration. A gateway with the sender's configuration
// may have warnings that the sender lacks, for example because it reloaded later.
func (c confirmation) covers(warning, fleetHash string) bool {
	return slices.Contains(c.Cleared, warning) || fleetHash == c.Config && !slices.Contains(c.Lasting, warning)
}

// confirmMethod returns the warnings that the other gateway has cleared.
var confirmMethod = rpc.JSONMethod[confirmation, []string]("config.confirm")

// shareConfirmation passes an outcome on. It returns the further warnings that this has cleared, and names the gateways that
// may have missed it.
func (r *Reloader) shareConfirmation(o outcome) (warnings config.Faults) {
	if !r.process.Conf.Cluster.Enabled || len(o.cleared) == 0 && !r.Active().Base.NeedsHistory() {
		return nil
	}
	c := confirmation{Config: r.Active().FleetHash(), Cleared: r.portableTexts(o.cleared), Lasting: r.portableTexts(o.lasting)}
	ctx, cancel := context.WithTimeout(r.process.Stopping, peerTimeout)
	defer cancel()
	shown := slices.Clone(c.Cleared)
	var silent []string
	for _, reply := range rpc.CallAll(ctx, r.options.Peers, confirmMethod, c) {
		hasNoWarnings := errors.Is(reply.Err, rpc.ErrNoHandler) || errors.Is(reply.Err, fleet.ErrOld) || errors.Is(reply.Err, fleet.ErrLost)
		if reply.Err != nil && !hasNoWarnings {
			silent = append(silent, reply.Node)
		}
		for _, text := range reply.Value {
			if !slices.Contains(shown, text) {
				shown = append(shown, text)
				warnings = append(warnings, config.Fault{Message: "on the gateway " + reply.Node + ", " + text + clearedNote})
			}
		}
	}
	if len(silent) > 0 && len(shown) > 0 {
		const format = "gateways that did not answer (%s) may still show the cleared warnings: run weir reload again when they are back"
		warnings = append(warnings, config.Fault{Message: fmt.Sprintf(format, strings.Join(silent, ", "))})
	}
	return warnings
}

// portableTexts returns warnings without the main file's directory, which may differ between gateways.
func (r *Reloader) portableTexts(warnings config.Faults) (texts []string) {
	dir, _ := filepath.Split(r.options.Source.Name)
	for _, w := range warnings {
		texts = append(texts, strings.Replace(w.Message, dir, "", 1))
	}
	return texts
}

// receiveConfirmation drops the baselines whose losses are all confirmed, and returns those losses.
func (r *Reloader) receiveConfirmation(ctx context.Context, c confirmation) (cleared []string, err error) {
	if !r.hasStarted.Load() {
		return nil, errStarting
	}
	if len(*r.included.opened.Load()) == 0 { // This spares the caller the wait for a reload in progress.
		return nil, nil
	}
	r.loading.Lock()
	defer r.loading.Unlock()
	if err := ctx.Err(); err != nil { // Nobody would see what is cleared.
		return nil, err
	}
	in := &r.included
	file := r.Active().Base
	isUnconfirmed := func(warning string) bool { return !c.covers(warning, r.Active().FleetHash()) }
	var kept []baseline
	for _, b := range in.baselines {
		lost, _ := in.lostSince(file, b.conf)
		texts := r.portableTexts(lost)
		if b.isMuted(file) || len(texts) == 0 || slices.ContainsFunc(texts, isUnconfirmed) {
			kept = append(kept, b)
			continue
		}
		cleared = append(cleared, texts...)
		kept = append(kept, confirm([]baseline{b}, file, file, nil)...) // It stays, muted, if maintenance pages hide more.
	}
	if texts := r.portableTexts(in.copyWarning()); len(texts) > 0 && !isUnconfirmed(texts[0]) {
		cleared = append(cleared, texts...)
		in.forgetUnusableCopy()
	}
	if len(cleared) > 0 {
		in.baselines = kept
		in.compare(file)
		r.saveIncludedLocked()
		r.process.Log.Info("a reload on another gateway has cleared configuration warnings")
	}
	return cleared, nil
}
