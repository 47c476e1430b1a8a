package proof

import (
	"context"
	"fmt"
	"slices"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/usage/report"
)

const (
	auditEvery = 30 * time.Second
	// After a change in the fleet, audits follow each other more closely while it settles.
	settleFor   = 20 * time.Second
	settleEvery = 5 * time.Second
	lookEvery   = time.Second

	maxWarnings = 5
)

// Watch calls survey, which audits, whenever the gaps may have changed, until ctx ends. It does nothing while nobody bills.
func (k *Keeper) Watch(ctx context.Context, survey func(context.Context)) {
	var state string
	var changed, audited time.Time
	for ok := true; ok; ok = backoff.Beat(ctx, lookEvery) {
		_, news := k.ledger.progress()
		settings := k.own.current()
		now := fmt.Sprint(news, settings, k.Peers.Running(), len(k.Peers.Strangers()))
		pause := auditEvery
		switch {
		case now != state:
			state = now
			changed = time.Now()
			pause = 0
		case time.Since(changed) < settleFor:
			pause = settleEvery
		}
		if settings.Billed && time.Since(audited) >= pause {
			survey(ctx)
			audited = time.Now()
		}
	}
}

// Billed reports whether somebody depends on the counts.
func (k *Keeper) Billed() bool { return k.own.current().Billed }

// Recent returns the open gaps that concern this month or the last, if somebody bills. A sink's status has the undelivered ones.
func (k *Keeper) Recent(zone *time.Location) []report.Gap {
	if !k.Billed() {
		return nil
	}
	now := time.Now().In(zone)
	lastMonth := time.Date(now.Year(), now.Month()-1, 1, 0, 0, 0, 0, zone)
	return slices.DeleteFunc(k.Open(), func(g report.Gap) bool {
		return g.Kind == kindUndelivered || !g.Touches(lastMonth, now.Add(clockSkew))
	})
}

// GapWarnings says what is wrong with the usage of this month and the last. It leaves a gateway that is down to the alert rules,
// which allow for a restart.
func (k *Keeper) GapWarnings(zone *time.Location) (warnings []string) {
	gaps := slices.DeleteFunc(k.Recent(zone), func(g report.Gap) bool { return g.Kind == kindUnreached })
	for _, g := range gaps[:min(len(gaps), maxWarnings)] {
		warnings = append(warnings, g.String())
	}
	if len(gaps) > maxWarnings {
		warnings = append(warnings, fmt.Sprintf("usage has %d more gaps: see weir usage gaps", len(gaps)-maxWarnings))
	}
	return warnings
}

// Warnings says why later gaps may go unnoticed.
func (k *Keeper) Warnings() (warnings []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.unsaved != nil && k.Billed() {
		warnings = append(warnings, fmt.Sprintf("cannot save the request count used to verify that usage is complete: "+
			"%v: check node.data_dir", k.unsaved))
	}
	return warnings
}
