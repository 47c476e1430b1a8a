package credit

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"weir/gateway/policy"
	"weir/internal/cluster/rpc"
	"weir/internal/config"
	"weir/internal/fleet"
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

// inDoubt returns those of the customers whose requests a gateway could settle without knowing of a new checkpoint. It asks every
// gateway, because gossip takes seconds to notice a pause. Call it before reading the counts.
func (l *lostGateways) inDoubt(ctx context.Context, p *config.Policy, customers ...string) map[string]bool {
	if l.mayCorrect(p) {
		return setOf(customers)
	}
	if len(customers) == 0 || !sharesEstimates(p) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var settling []string
	query := reservedQuery{Policy: p.Name, FormerNames: p.FormerNames, Customers: customers}
	for _, reply := range rpc.CallAll(ctx, l.fleet, reservedMethod, query) {
		if isSilent(l.fleet, reply.Node, reply.Err) && l.awaitsSilent(time.Now()) {
			l.seenAt.Store(time.Now().UnixMilli()) // It needs rejoinTime to report its last costs.
			return setOf(customers)
		}
		settling = append(settling, reply.Value.Settling...)
	}
	isAsked := setOf(customers)
	return setOf(slices.DeleteFunc(settling, func(name string) bool { return !isAsked[name] }))
}

// stillSettling returns the customers that have requests at a stopping gateway. It adds those in seen, until the other gateways
// have had time to learn their final counts.
func stillSettling(seen *recentNames, reserved map[string]policy.Reserved, now time.Time) []string {
	for name, sum := range reserved {
		if sum.Requests > 0 {
			seen.add(name, now)
		}
	}
	return seen.since(now.Add(-rejoinTime))
}

func setOf(names []string) map[string]bool {
	set := map[string]bool{}
	for _, name := range names {
		set[name] = true
	}
	return set
}

// awaitsSilent notes a call without an answer. It reports false once calls have kept failing for awaitLostFor.
func (l *lostGateways) awaitsSilent(now time.Time) bool {
	if previous := time.UnixMilli(l.silentAt.Swap(now.UnixMilli())); now.Sub(previous) > silenceGap {
		l.silentSince.Store(now.UnixMilli())
	}
	return now.Sub(time.UnixMilli(l.silentSince.Load())) < awaitLostFor
}

func (l *lostGateways) awaitsAny(members []fleet.MemberView, now time.Time) bool {
	if len(awaited(members, now)) > 0 {
		l.seenAt.Store(now.UnixMilli())
	}
	return now.Sub(time.UnixMilli(l.seenAt.Load())) < rejoinTime
}

// awaited returns the names of the gateways that have been lost so recently that they may still correct their estimates.
func awaited(members []fleet.MemberView, now time.Time) (names []string) {
	for _, m := range members {
		if m.State == "suspect" || m.State == "dead" && now.Sub(m.Since) < awaitLostFor {
			names = append(names, m.Name)
		}
	}
	return names
}
