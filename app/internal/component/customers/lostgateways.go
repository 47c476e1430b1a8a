package customers

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"weir/config"
	"weir/fleet"
	"weir/internal/rpc"
)

const (
	awaitLostFor = time.Minute      // After this time, the estimates that a lost gateway has charged count as final.
	rejoinTime   = 3 * time.Second  // A gateway that returns has reported its counts by then.
	silenceGap   = 10 * time.Second // Failed calls that are further apart begin a new series.
)

// lostGateways tells whether counts may include estimates that a paused gateway is still going to correct. It is safe for
// concurrent use.
type lostGateways struct {
	fleet  *fleet.Fleet
	seenAt atomic.Int64 // This is the Unix time in milliseconds at which one was last found.

	silentSince, silentAt atomic.Int64 // These are the times of the first and the last call in a series without answers.
}

func sharesEstimates(p *config.Policy) bool { return p.Settle != "" && p.Scope != "local" }

// mayCorrect reports whether a gateway that is known to be lost may still correct the estimates in a quota.
func (l *lostGateways) mayCorrect(p *config.Policy) bool {
	return sharesEstimates(p) && l.awaitsAny(l.fleet.View(nil).Members, time.Now())
}

// mayMissCheckpoint reports whether a gateway could settle a request without knowing of a new checkpoint. It asks every gateway,
// because gossip takes seconds to notice a pause.
func (l *lostGateways) mayMissCheckpoint(ctx context.Context, p *config.Policy) bool {
	if !sharesEstimates(p) {
		return false
	}
	if l.awaitsAny(l.fleet.View(nil).Members, time.Now()) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, reply := range rpc.CallAll(ctx, l.fleet, stoppingMethod, struct{}{}) {
		isStopping := reply.Value
		if isStopping || isSilent(l.fleet, reply.Node, reply.Err) && l.awaitsSilent(time.Now()) {
			l.seenAt.Store(time.Now().UnixMilli()) // It needs rejoinTime to report its last costs.
			return true
		}
	}
	return false
}

// awaitsSilent notes a call without an answer. It reports false once calls have kept failing for awaitLostFor.
func (l *lostGateways) awaitsSilent(now time.Time) bool {
	if previous := time.UnixMilli(l.silentAt.Swap(now.UnixMilli())); now.Sub(previous) > silenceGap {
		l.silentSince.Store(now.UnixMilli())
	}
	return now.Sub(time.UnixMilli(l.silentSince.Load())) < awaitLostFor
}

func (l *lostGateways) awaitsAny(members []fleet.MemberView, now time.Time) bool {
	isAwaited := func(m fleet.MemberView) bool {
		return m.State == "suspect" || m.State == "dead" && now.Sub(m.Since) < awaitLostFor
	}
	if slices.ContainsFunc(members, isAwaited) {
		l.seenAt.Store(now.UnixMilli())
	}
	return now.Sub(time.UnixMilli(l.seenAt.Load())) < rejoinTime
}
