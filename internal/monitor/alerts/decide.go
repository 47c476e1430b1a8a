package alerts

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/internal/telemetry/finding"
)

const (
	maxPerKind   = 50              // firing alerts; one more stands for the rest
	updateEvery  = time.Minute     // of a firing alert's summary
	awaitWitness = 5 * time.Minute // for a gateway that was the only one to see a condition, and may be restarting
)

// streak is a time in which a condition held here, apart from short gaps.
type streak struct{ first, expires time.Time }

func overflow(kind string) Condition {
	return Condition{Kind: kind, Labels: Labels{"overflow": "true"}, Severity: Warning,
		Summary: fmt.Sprintf("there are more than %d alerts of kind %s; the others are not listed", maxPerKind, kind)}
}

// observeLocked keeps those of this gateway's conditions that continue an alert or may begin one.
func (n *Notifier) observeLocked(conditions []Condition, silences []Silence, now time.Time) {
	firing, fresh := map[string]bool{}, map[string]int{}
	for _, e := range n.ledger.in(Firing) {
		firing[e.key()] = true
	}
	n.conditions, n.silences = nil, silences
	maps.DeleteFunc(n.streaks, func(_ string, s streak) bool { return now.After(s.expires) })
	for _, c := range conditions {
		c = c.cleaned()
		key := c.key()
		s, ok := n.streaks[key]
		if !ok {
			s.first = now
		}
		if c.After > 0 {
			n.streaks[key] = streak{s.first, now.Add(max(c.After/6, 3*tick))}
		}
		if !firing[key] {
			allowance := allowanceOf(c, silences, now)
			if c.Faint || now.Sub(s.first) < c.After || fresh[allowance] > maxPerKind {
				continue
			}
			fresh[allowance]++
		}
		n.conditions = append(n.conditions, c)
	}
}

// allowanceOf names the count that c adds to. Silenced alerts have their own, so they cannot crowd out others.
func allowanceOf(c Condition, silences []Silence, now time.Time) string {
	if silencedBy(silences, c, now) != "" {
		return "silenced " + c.Kind
	}
	return c.Kind
}

// gather returns the fleet's conditions by key, as far as there is room beside the firing alerts.
func gather(reports []report, firing []*entry, silences []Silence, now time.Time) map[string]*Alert {
	holding, known, count := map[string]*Alert{}, map[string]bool{}, map[string]int{}
	for _, e := range firing {
		if known[e.key()] = true; e.Labels["overflow"] == "" {
			count[allowanceOf(e.Condition, silences, now)]++
		}
	}
	for _, r := range reports {
		for _, c := range r.Conditions {
			if !known[c.key()] {
				switch allowance := allowanceOf(c, silences, now); {
				case count[allowance] < maxPerKind:
					count[allowance]++
					known[c.key()] = true
				case allowance == c.Kind:
					c = overflow(c.Kind)
				default:
					continue
				}
			}
			if a := holding[c.key()]; a == nil {
				holding[c.key()] = &Alert{Condition: c, Gateways: []string{r.Name}}
			} else if !slices.Contains(a.Gateways, r.Name) {
				a.Gateways = append(a.Gateways, r.Name)
			}
		}
	}
	return holding
}

// decideLocked is the sender's step. It returns the alerts that began or ended.
func (n *Notifier) decideLocked(reports []report, now time.Time) (changed []Alert) {
	var silences []Silence
	heard := map[string]bool{}
	for _, r := range reports {
		silences, heard[r.Name] = append(silences, r.Silences...), true
	}
	n.fleetSilences = active(silences, now)
	firing := n.ledger.in(Firing)
	holding := gather(reports, firing, silences, now)
	fresh, missed := maps.Clone(holding), map[string]time.Time{}
	for _, e := range firing {
		if a := holding[e.key()]; a != nil {
			delete(fresh, e.key())
			if e.Resolving || !slices.Equal(a.Gateways, e.Gateways) || now.Sub(e.Updated) >= updateEvery {
				e.Summary, e.Gateways = a.Summary, a.Gateways
				e.Resolving = false
				e.touch(now)
			}
			continue
		}
		since, wait := n.missed[e.ID], n.resolveAfter
		if since.IsZero() {
			since = now
		}
		if n.options.AskAll != nil && !slices.ContainsFunc(e.Gateways, func(name string) bool { return heard[name] }) {
			wait += awaitWitness
		} else if !e.Resolving {
			e.Resolving = true
			e.touch(now)
		}
		for _, r := range reports {
			if slices.Contains(e.Gateways, r.Name) { // a restarted gateway needs time to find the trouble again
				since = later(since, now.Add(-r.Uptime))
			}
		}
		if missed[e.ID] = since; now.Sub(since) >= wait {
			e.State, e.Ended = Resolved, later(since.UTC(), e.Began)
			e.Resolving = false
			e.touch(now)
			changed = append(changed, e.Alert)
		}
	}
	n.missed = missed
	for _, a := range fresh {
		a.ID, a.State, a.Began = newID(), Firing, now.UTC()
		n.ledger.Entries[a.ID] = &entry{*a, later(a.Began, n.ledger.Forgotten.Add(1)), map[string]stage{}}
		changed = append(changed, *a)
	}

	for _, e := range n.ledger.in(Firing) {
		if by := silencedBy(silences, e.Condition, now); by != e.SilencedBy {
			e.SilencedBy = by
			e.touch(now)
		}
		for _, o := range n.workers {
			if e.SilencedBy == "" && finding.IsSentTo(o.Kinds, e.Kind) {
				e.Told[o.Name] = max(e.Told[o.Name], owed)
			}
		}
	}
	for _, e := range n.ledger.prune(now) {
		for _, o := range n.workers {
			o.status.Dropped(e.pending(o.Name))
		}
	}
	return changed
}
