package reloader

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"weir/config"
	"weir/fleet"
	"weir/internal/rpc"
)

// A requested reload clears the warnings about lost guards on the other gateways too. It never reloads them.

// outcome says what a requested reload has done to the warnings in the status.
type outcome struct {
	active  *Active // This is what the reload has installed.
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
func (s *sharing) shareConfirmation(o outcome) (warnings config.Faults) {
	if !s.process.Conf.Cluster.Enabled || len(o.cleared) == 0 && !o.active.Base.NeedsHistory() {
		return nil
	}
	c := confirmation{Config: o.active.FleetHash(), Cleared: s.portableTexts(o.cleared), Lasting: s.portableTexts(o.lasting)}
	ctx, cancel := context.WithTimeout(s.process.Stopping, peerTimeout)
	defer cancel()
	shown := slices.Clone(c.Cleared)
	var silent []string
	for _, reply := range rpc.CallAll(ctx, s.peers, confirmMethod, c) {
		if reply.Err != nil && !fleet.IsOlder(reply.Err) {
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
func (s *sharing) portableTexts(warnings config.Faults) (texts []string) {
	for _, w := range warnings {
		texts = append(texts, strings.Replace(w.Message, s.dir, "", 1))
	}
	return texts
}

// receiveConfirmation drops the baselines whose losses are all confirmed, and returns those losses.
func (s *sharing) receiveConfirmation(ctx context.Context, c confirmation) (cleared []string, err error) {
	if !s.hasStarted.Load() {
		return nil, errStarting
	}
	if s.included.isClean.Load() { // This spares the caller the wait for a reload in progress.
		return nil, nil
	}
	s.loading.Lock()
	defer s.loading.Unlock()
	if err := ctx.Err(); err != nil { // Nobody would see what is cleared.
		return nil, err
	}
	in := s.included
	file := s.active().Base
	isUnconfirmed := func(warning string) bool { return !c.covers(warning, s.active().FleetHash()) }
	var kept []baseline
	hasChanged := false
	for _, b := range in.baselines {
		lost, _ := in.lostSince(file, b.conf)
		texts := s.portableTexts(lost)
		isConfirmed := !slices.ContainsFunc(texts, isUnconfirmed) && (len(texts) > 0 || c.Config == s.active().FleetHash())
		if b.isMuted(file) || !isConfirmed {
			kept = append(kept, b)
			continue
		}
		hasChanged = true
		cleared = append(cleared, texts...)
		kept = append(kept, confirm([]baseline{b}, file, file, nil)...) // It stays, muted, if maintenance pages hide more.
	}
	if texts := s.portableTexts(in.gaps.warning()); len(texts) > 0 && !isUnconfirmed(texts[0]) {
		hasChanged = true
		cleared = append(cleared, texts...)
		in.gaps = gaps{}
	}
	if hasChanged {
		in.baselines = kept
		_ = in.update(file)
		s.process.Log.Info("a reload on another gateway has confirmed the configuration", "cleared_warnings", len(cleared))
	}
	return cleared, nil
}
