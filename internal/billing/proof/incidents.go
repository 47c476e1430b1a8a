package proof

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/internal/usage"
)

// clockSkew is how far the clocks of two gateways may differ.
const clockSkew = 5 * time.Second

// sighting is an incident, with the gateway that it concerns.
type sighting struct {
	incident
	gateway string
	run     string // that noted it
}

// incidentGaps returns the times in which counts are wrong, although the stores may hold all records.
// An incident that goes on through several runs, or that several gateways have noted, is one gap.
func (e *evidence) incidentGaps() (gaps []gap) {
	all := e.sightings
	began := e.billingBegan(all)
	var before *sighting // the last one, if it is a gap
	for i := range all {
		s := &all[i]
		if !e.matters(s, began) {
			before = nil
			continue
		}
		gaps = extend(gaps, s.gap(), before != nil && s.follows(before, gaps[len(gaps)-1].To))
		before = s
	}
	return gaps
}

// sightings returns all incidents, sorted by gateway, kind and time.
func sightings(ledger entries) (all []sighting) {
	for name, known := range ledger {
		if known.Run == nil {
			continue
		}
		for _, x := range known.Run.Incidents {
			s := sighting{incident: x, gateway: known.Run.Gateway, run: name}
			if x.Kind == kindUnjoined {
				s.gateway = cmp.Or(x.Twin, x.Subject)
			}
			all = append(all, s)
		}
	}
	slices.SortStableFunc(all, func(a, b sighting) int {
		return cmp.Or(cmp.Compare(a.gateway, b.gateway), cmp.Compare(a.Kind, b.Kind), a.From.Compare(b.From), cmp.Compare(a.run, b.run))
	})
	return all
}

// follows reports whether s continues the gap of before, which ends at end.
func (s *sighting) follows(before *sighting, end time.Time) bool {
	sameCause := s.gateway == before.gateway && s.Kind == before.Kind && s.Subject == before.Subject
	return sameCause && (s.Kind == kindPayers || s.From.Sub(end) <= incidentPause)
}

// beginnings say when a fleet first counted, and first named payers. What it served before that was never meant to be billed.
type beginnings struct{ counted, named time.Time }

func (e *evidence) billingBegan(all []sighting) beginnings {
	b := beginnings{counted: e.now, named: e.now}
	for _, known := range e.known {
		if r := known.Run; r != nil && r.Learned {
			b.counted = earliest(b.counted, r.Began)
		}
	}
	for _, s := range all {
		if s.Kind != kindPayers {
			continue
		}
		b.counted = earliest(b.counted, s.From)
		if s.Subject != "" {
			b.named = earliest(b.named, s.From)
		}
	}
	return b
}

// matters reports whether an incident is a gap.
func (e *evidence) matters(s *sighting, began beginnings) bool {
	switch s.Kind {
	case kindPayers:
		return !e.billsAlike(s) && (s.Subject != "" || s.To.After(began.named))
	case kindOff:
		return s.To.After(began.counted)
	case kindRestored:
		return !e.witnessed(s)
	case kindUnjoined:
		return !e.knowsRunAt(s.Subject, s.From) || !e.knowsRunAt(s.Subject, s.To)
	}
	return true
}

// billsAlike reports whether usage that was counted under earlier settings still gets the right invoices.
func (e *evidence) billsAlike(s *sighting) bool {
	then := usage.Payer(s.Subject)
	now := cmp.Or(e.settings.Account, e.settings.Probe)
	if then.Includes(now) {
		return true
	}
	onlyAdded := dimensions(s.Subject) != "" && now.Includes(then)
	if !onlyAdded || !e.settings.FlatPrices {
		return false
	}
	// A dimension that was removed and put back is missing from the time between.
	return !slices.ContainsFunc(e.sightings, func(o sighting) bool {
		earlier := o.Kind == kindPayers && o.gateway == s.gateway && o.From.Before(s.From)
		return earlier && usage.Payer(o.Subject).Includes(now)
	})
}

// witnessed reports whether the ledger knows more than a restored data directory does. It then has any run that the directory
// forgot. A gateway that ran beside the restored one vouches for that, unless it is new or was restored too.
func (e *evidence) witnessed(restored *sighting) bool {
	self := e.known[restored.run].Run
	alsoRestored := map[string]bool{}
	for _, s := range e.sightings {
		if s.Kind == kindRestored && s.To.After(restored.From) {
			alsoRestored[s.gateway] = true
		}
	}
	older := map[string]bool{} // data directories that were in use before the restore
	beside := map[string]bool{}
	for _, known := range e.known {
		r := known.Run
		if r == nil || r.Learned {
			continue
		}
		if r.Began.Before(self.Began) {
			older[r.Dir] = true
			if r.Dir == self.Dir && r.Began.After(restored.From) {
				return true // a forgotten run
			}
		}
		if r.Began.Before(self.Seen) && r.Seen.After(self.Began) && !alsoRestored[r.Gateway] {
			beside[r.Dir] = true
		}
	}
	for dir := range beside {
		if older[dir] {
			return true
		}
	}
	return false
}

// strangerOf finds out whether a run still serves, but can't join.
func (e *evidence) strangerOf(r *run) (sighting, bool) {
	if r.Ended || e.now.Sub(r.Seen) >= lastWordWithin {
		return sighting{}, false
	}
	for _, s := range e.sightings {
		if s.Kind == kindUnjoined && s.Subject == r.Address && e.now.Sub(s.To) < lastWordWithin {
			return s, true
		}
	}
	return sighting{}, false
}

// knowsRunAt reports whether the ledger has the run that had an address at some time. That run's own gaps then say what is missing.
func (e *evidence) knowsRunAt(address string, at time.Time) bool {
	for _, known := range e.known {
		r := known.Run
		if r == nil || r.Address != address || r.Began.After(at.Add(clockSkew)) {
			continue
		}
		margin := lastWordWithin
		if r.Ended {
			margin = time.Second
		}
		if at.Before(r.Seen.Add(margin)) {
			return true
		}
	}
	return false
}

func (s *sighting) gap() gap {
	g := gap{source: fmt.Sprint(s.run, " ", s.Kind, " ", s.Subject, " ", s.From.UnixNano()), extent: s.Requests}
	g.Gateway = s.gateway
	g.Kind = s.Kind
	g.From = s.From
	g.To = s.To
	g.Requests = s.Requests
	switch s.Kind {
	case kindPayers:
		g.cause = "usage.by, usage.hash or usage.hash_key was different (usage.by was [" + dimensions(s.Subject) + "], and its default " +
			"depends on the plans, prices and routes), or the secret file in data_dir was lost"
	case kindOverflow:
		g.cause = "there were more billing accounts than usage.payers allows, so some were counted as " + usage.Overflow
	case kindOff:
		g.cause = "usage.enabled was false"
	case kindRestored:
		g.cause = "the gateway's data directory is a copy, so there is no record of gateways that ran after the copy was made"
	case kindUnproven:
		g.cause = s.Subject + " was damaged, so weir cannot verify that the usage store is complete"
	case kindUnjoined:
		g.cause = "the gateway at " + s.Subject + " responds, but has a different cluster.key or cluster.name"
		if s.Twin != "" {
			g.cause = "a second gateway named " + s.Twin + " is running at " + s.Subject + ", and can't join"
		}
	}
	return g
}

// dimensions lists the dimensions of a probe.
func dimensions(probe string) string {
	var names []string
	for name := range usage.Payer(probe).All() {
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}
