package customers

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"weir/config"
	"weir/control"
	"weir/events"
	"weir/fleet"
	"weir/gateway/policy"
	"weir/internal/customer"
	"weir/internal/customer/stored"
	"weir/internal/event"
	"weir/internal/mono"
	"weir/internal/rpc"
)

// This file finds the events that no commit causes. It derives them from the customers and their counts, so every gateway finds
// the same ones under the same IDs, also after a restart.

const (
	// announceEndsFor is how long after the end of a limit or a key its event is still sent.
	announceEndsFor = 7 * 24 * time.Hour
	// readAtOnce bounds the balances that are read together.
	readAtOnce = 100
)

// notice is an event that the fleet sends once.
type notice struct {
	event event.Event
	data  events.Data
	until time.Time // It can't come due after this time. Zero means that it always can.
	local bool      // Only this gateway can find it.
	muted bool      // Another gateway sends it, so this one only records it.

	formerKeys []string // A gateway that lacks a rename records the same event under one of these.

	tentative bool // A late cost may be about to raise the limit, so the notice is due only if the next search finds it too.
}

// newNotice returns a notice whose ID depends only on the arguments.
func newNotice(eventType, name string, identity ...any) notice {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %q %v", eventType, name, identity))
	return notice{event: event.Event{Type: eventType, ID: hex.EncodeToString(sum[:16]), Source: "/weir", Subject: name}}
}

func (n notice) key() string { return stored.SentPrefix + n.event.ID }

// keys returns all keys under which the store may say that the notice was sent.
func (n notice) keys() []string { return append([]string{n.key()}, n.formerKeys...) }

func (n notice) isSentIn(state *control.State) bool {
	return slices.ContainsFunc(n.keys(), func(key string) bool { return state.Get(key).Value != "" })
}

// noticeFinder finds the notices that are due.
type noticeFinder struct {
	store      *control.Store
	shared     func() bool // It reports whether other gateways have the same store.
	directory  *customer.Directory
	fleet      *fleet.Fleet
	allowances *allowances
	lost       lostGateways

	unconfirmed map[string]bool // These are the IDs of the tentative notices that the last search found.
}

func (f *noticeFinder) wasSent(n notice) bool { return n.isSentIn(f.store.State()) }

// dueNotices returns the events that are due and that no gateway has sent.
func (f *noticeFinder) dueNotices(ctx context.Context, now time.Time) []notice {
	customers := slices.DeleteFunc(slices.Collect(f.directory.Billable()), func(c *customer.Customer) bool { return c.Deleted })
	due := slices.DeleteFunc(append(endedLimits(customers, now), f.expiredKeys(now)...), f.wasSent)
	if len(f.allowances.conf().Events.QuotaThresholds) == 0 {
		return due
	}
	quotas := f.allowances.quotas()
	for _, name := range slices.Sorted(maps.Keys(quotas)) {
		if q := quotas[name]; q.Config().Mode == "enforce" && !f.lost.mayCorrect(q.Config()) {
			due = append(due, f.crossedThresholds(ctx, q, customers)...)
		}
	}
	return f.confirmed(due)
}

// confirmed leaves out the tentative notices that are found for the first time.
func (f *noticeFinder) confirmed(due []notice) []notice {
	earlier := f.unconfirmed
	f.unconfirmed = map[string]bool{}
	for _, n := range due {
		if n.tentative {
			f.unconfirmed[n.event.ID] = true
		}
	}
	return slices.DeleteFunc(due, func(n notice) bool { return n.tentative && !earlier[n.event.ID] })
}

func endedLimits(customers []*customer.Customer, now time.Time) (all []notice) {
	for _, c := range customers {
		for _, l := range c.Limits {
			if !hasEnded(l.Until, now) || now.Sub(l.Until) >= announceEndsFor {
				continue
			}
			n := newNotice(event.LimitEnded, c.Name, l.Policy, l.Until.Unix())
			n.event.Time = l.Until
			n.until = l.Until.Add(announceEndsFor)
			n.data = events.Data{"customer": c.Name, "plan": c.Plan, "policy": l.Policy, "limit": l.Limit, "until": l.Until.UTC()}
			all = append(all, n)
		}
	}
	return all
}

func (f *noticeFinder) expiredKeys(now time.Time) (all []notice) {
	for _, k := range f.directory.ExpiredKeys(now.Add(-announceEndsFor), now) {
		n := newNotice(event.KeyExpired, k.Customer, k.ID, k.Expires.Unix())
		n.event.Time = k.Expires
		n.until = k.Expires.Add(announceEndsFor)
		n.data = events.Data{"customer": k.Customer, "key_id": k.ID, "expires": k.Expires.UTC()}
		if entry, _ := stored.KeyIn(f.store.State(), k.ID); entry.ReplacedBy != "" {
			n.data["replaced_by"] = entry.ReplacedBy
		}
		all = append(all, n)
	}
	return all
}

// crossedThresholds returns the unsent events of one quota.
func (f *noticeFinder) crossedThresholds(ctx context.Context, q policy.CustomerQuota, customers []*customer.Customer) (all []notice) {
	p := q.Config()
	shares := slices.Compact(slices.Sorted(slices.Values(f.allowances.conf().Events.QuotaThresholds)))
	for batch := range slices.Chunk(customers, readAtOnce) {
		now := mono.Now()
		end := q.End(now.Wall())
		resets := resetLog{state: f.store.State(), policy: p, end: end} // It must not be newer than the balances.
		balances := q.Balances(now, batch...)
		if !slices.ContainsFunc(balances, func(b policy.Balance) bool { return b.Spent >= 0 }) || ctx.Err() != nil {
			break // Redis is down, and each further batch would wait for it.
		}
		find := func(reserved map[string]policy.Reserved) (found []notice) {
			for i, c := range batch {
				found = append(found, f.thresholdsOf(c, balances[i], reserved[c.Name], resets, shares)...)
			}
			return found
		}
		found := find(nil)
		if len(found) > 0 && p.Scope == "strict" && p.Settle != "" {
			reserved, isComplete := f.reservedInFleet(ctx, p, batch)
			if !isComplete {
				break
			}
			found = find(reserved)
		}
		all = append(all, found...)
	}
	var tentative []string
	for _, n := range all {
		if n.tentative {
			tentative = append(tentative, n.event.Subject)
		}
	}
	inDoubt := f.lost.inDoubt(ctx, p, tentative...)
	return slices.DeleteFunc(all, func(n notice) bool { return inDoubt[n.event.Subject] })
}

// thresholdsOf returns the unsent events of one balance. A threshold must be reached even without the estimates of requests that
// have just ended. The event's numbers don't subtract those, because Redis has almost always replaced them with the final costs.
func (f *noticeFinder) thresholdsOf(c *customer.Customer, b policy.Balance, reserved policy.Reserved, resets resetLog,
	shares []config.Percent,
) (all []notice) {
	p, end := resets.policy, resets.end
	b.Spent -= reserved.Running
	atLeast := b
	atLeast.Spent -= reserved.Ended
	limit := b.Limit
	if b.Credit.Covered > b.Credit.Base { // Late costs still change what is covered.
		limit = b.Credit.Base + b.Credit.Added()
	}
	for _, share := range shares {
		if !hasUsed(atLeast, share) {
			break
		}
		resetCount := resets.total(c.Name)
		under := func(name string) notice {
			return newNotice(event.QuotaThreshold, c.Name, name, end.Unix(), limit, b.Credit.LoweredAt, b.Credit.Canceled, resetCount, share)
		}
		n := under(p.Name)
		for _, name := range p.FormerNames {
			n.formerKeys = append(n.formerKeys, under(name).key())
		}
		if f.wasSent(n) {
			continue
		}
		n.until = end
		n.tentative = p.Settle != "" && b.Credit.LoweredAt > 0
		n.local = p.Scope == "local"
		n.data = events.Data{
			"customer":  c.Name,
			"plan":      c.Plan,
			"policy":    p.Name,
			"percent":   math.Round(float64(share)*1e11) / 1e9,
			"limit":     b.Limit,
			"used":      b.Spent,
			"remaining": max(0, b.Limit-b.Spent),
		}
		if !end.IsZero() {
			n.data["resets"] = end
		}
		all = append(all, n)
	}
	return all
}

// hasUsed reports whether a customer has used a share of its quota. With top-ups, that is a share of what it had left at the checkpoint.
// A share of all that it ever bought would soon be reached right after each payment.
func hasUsed(b policy.Balance, share config.Percent) bool {
	const rounding = 1e-15
	if b.Limit <= 0 {
		return false
	}
	before := min(b.Credit.Spent, b.Limit-1)
	return float64(b.Spent-before)/float64(b.Limit-before) >= float64(share)-rounding
}

// reserved returns this gateway's reservations by customer.
func (f *noticeFinder) reserved(query reservedQuery) map[string]policy.Reserved {
	sums := map[string]policy.Reserved{}
	q, exists := f.allowances.quotaNamed(query.names()...) // This gateway may lack a rename.
	if !exists {
		return sums
	}
	for _, name := range query.Customers {
		if sum := q.Reserved(name); sum != (policy.Reserved{}) {
			sums[name] = sum
		}
	}
	return sums
}

// reservedInFleet adds up the reservations of all gateways by customer. It reports false if a running gateway is silent.
func (f *noticeFinder) reservedInFleet(ctx context.Context, p *config.Policy, customers []*customer.Customer) (map[string]policy.Reserved, bool) {
	query := reservedQuery{Policy: p.Name, FormerNames: p.FormerNames, Customers: namesOf(customers)}
	sums := f.reserved(query)
	isComplete := true
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, reply := range rpc.CallAll(ctx, f.fleet, reservedMethod, query) {
		isComplete = isComplete && !isSilent(f.fleet, reply.Node, reply.Err)
		for name, reserved := range reply.Value.Customers {
			sums[name] = sums[name].Plus(reserved)
		}
	}
	return sums, isComplete
}
