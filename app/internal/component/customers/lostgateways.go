package customers

import (
	"slices"
	"sync/atomic"
	"time"

	"weir/config"
	"weir/fleet"
)

const (
	awaitLostFor = time.Minute     // After this time, the estimates that a lost gateway has charged count as final.
	rejoinTime   = 3 * time.Second // A gateway that returns has reported its counts by then.
)

// lostGateways tells whether counts may include estimates that a paused gateway is still going to correct. It is safe for
// concurrent use.
type lostGateways struct {
	fleet  *fleet.Fleet
	seenAt atomic.Int64 // This is the Unix time in milliseconds at which one was last found.
}

// mayCorrect reports whether that holds for a quota.
func (l *lostGateways) mayCorrect(p *config.Policy) bool {
	return p.Settle != "" && p.Scope != "local" && l.awaitsAny(l.fleet.View(nil).Members, time.Now())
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
