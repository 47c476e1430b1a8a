package customers

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
	"weir/internal/monitor/events"
	"weir/internal/telemetry/event"
)

// This file finds the events that no commit causes. It derives them from the customers, so every gateway finds the same ones under
// the same IDs, also after a restart.

// announceEndsFor is how long after the end of a limit or a key its event is still sent.
const announceEndsFor = 7 * 24 * time.Hour

// Notice is an event that the fleet sends once.
type Notice struct {
	Event event.Event
	Data  events.Data
	Until time.Time // It can't come due after this time. Zero means that it always can.
	Local bool      // Only this gateway can find it.

	FormerKeys []string // A gateway that lacks a rename records the same event under one of these.

	muted bool // Another gateway sends it, so this one only records it.
}

// NewNotice returns a notice whose ID depends only on the arguments.
func NewNotice(eventType, name string, identity ...any) Notice {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %q %v", eventType, name, identity))
	return Notice{Event: event.Event{Type: eventType, ID: hex.EncodeToString(sum[:16]), Source: "/weir", Subject: name}}
}

// Key is where the store says that the notice was sent.
func (n Notice) Key() string { return stored.SentPrefix + n.Event.ID }

// keys returns all keys under which the store may say that the notice was sent.
func (n Notice) keys() []string { return append([]string{n.Key()}, n.FormerKeys...) }

// IsSentIn reports whether a state says that some gateway has sent the notice.
func (n Notice) IsSentIn(state *control.State) bool {
	return slices.ContainsFunc(n.keys(), func(key string) bool { return state.Get(key).Value != "" })
}

// dueNotices returns the events that are due and that no gateway has sent.
func (a *announcer) dueNotices(ctx context.Context, now time.Time) []Notice {
	ended := append(endedLimits(a.directory.WithTemporaryLimits(), now), a.expiredKeys(now)...)
	due := slices.DeleteFunc(ended, func(n Notice) bool { return n.IsSentIn(a.store.State()) })
	return append(due, a.thresholds(ctx, a.listCustomers)...)
}

func (a *announcer) listCustomers() []*customer.Customer {
	return slices.DeleteFunc(slices.Collect(a.directory.Billable()), func(c *customer.Customer) bool { return c.Deleted })
}

func endedLimits(customers []*customer.Customer, now time.Time) (all []Notice) {
	for _, c := range customers {
		for _, l := range c.Limits {
			if !hasEnded(l.Until, now) || now.Sub(l.Until) >= announceEndsFor {
				continue
			}
			n := NewNotice(event.LimitEnded, c.Name, l.Policy, l.Until.Unix())
			n.Event.Time = l.Until
			n.Until = l.Until.Add(announceEndsFor)
			n.Data = events.Data{"customer": c.Name, "plan": c.Plan, "policy": l.Policy, "limit": l.Limit, "until": l.Until.UTC()}
			all = append(all, n)
		}
	}
	return all
}

func (a *announcer) expiredKeys(now time.Time) (all []Notice) {
	for _, k := range a.directory.ExpiredKeys(now.Add(-announceEndsFor), now) {
		n := NewNotice(event.KeyExpired, k.Customer, k.ID, k.Expires.Unix())
		n.Event.Time = k.Expires
		n.Until = k.Expires.Add(announceEndsFor)
		n.Data = events.Data{"customer": k.Customer, "key_id": k.ID, "expires": k.Expires.UTC()}
		if entry, _ := stored.KeyIn(a.store.State(), k.ID); entry.ReplacedBy != "" {
			n.Data["replaced_by"] = entry.ReplacedBy
		}
		all = append(all, n)
	}
	return all
}
