package alerts

import (
	"slices"
	"time"
)

// Held is a condition that holds at this gateway, whether or not it has lasted long enough for an alert.
type Held struct {
	Condition
	Key   string // equal for the same condition at any gateway
	Since time.Time

	Position string // file:line:col that the summary is about, or ""; it may differ between gateways
}

// WithRecent returns held, followed by the conditions that it lacks because they began after the last poll.
func WithRecent(held []Held, conditions []Condition, now time.Time) []Held {
	recent := slices.DeleteFunc(hold(nil, conditions, nil, now), func(c Held) bool {
		return slices.ContainsFunc(held, func(h Held) bool { return h.Key == c.Key })
	})
	return slices.Concat(held, recent)
}

// Holding returns the conditions of the last poll, or of a new one if the configuration has changed since. Don't change the result.
func (n *Notifier) Holding() []Held {
	if n.reconfigured.Swap(false) {
		n.poll()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.holding
}

// poll reads the conditions and the silences, and returns the time of the poll.
func (n *Notifier) poll() time.Time {
	n.polling.Lock()
	defer n.polling.Unlock()
	conditions, silences, now := n.options.Conditions(), n.options.Silences(), time.Now()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.observeLocked(conditions, silences, now)
	n.holding = hold(n.holding, conditions, n.conditions, now)
	return now
}

// hold returns the conditions with their beginnings, at most maxPerKind of a kind. A faint one holds only if it is among
// those that keep an alert firing. One that is among those is no longer transient.
func hold(before []Held, conditions, alerting []Condition, now time.Time) (all []Held) {
	began, count := map[string]time.Time{}, map[string]int{}
	for _, h := range before {
		began[h.Key] = h.Since
	}
	isAlerting := map[string]bool{}
	for _, c := range alerting {
		isAlerting[c.key()] = true
	}
	for _, c := range conditions {
		if count[c.Kind]++; c.Faint && !isAlerting[c.cleaned().key()] || count[c.Kind] > maxPerKind {
			continue
		}
		h := Held{Condition: c.cleaned(), Key: c.key(), Since: now}
		h.Transient = c.Transient && !isAlerting[h.key()]
		if since, ok := began[h.Key]; ok {
			h.Since = since
		}
		all = append(all, h)
	}
	return all
}
