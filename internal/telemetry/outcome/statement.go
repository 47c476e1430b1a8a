package outcome

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"weir/internal/base/printable"
	"weir/internal/telemetry/pathgroup"
)

// This file puts the evidence into words.

const namedGroups = 3

// statement is the parts of a finding's summary.
type statement struct {
	symptom, cause, extent, advice string
	groups                         []pathgroup.Group // the worst first
	first, last                    int               // steps
	source                         Cause
	isNotice, isOnePath            bool
	isOneClient                    bool
}

func (s *statement) summary(place Place, changedAt time.Time) string {
	subject := "route " + place.Route
	if place.Route == "" {
		subject = "listener " + place.Listener
	} else if place.Pool != "" {
		subject += " is failing: pool " + place.Pool
	}
	var names []string
	for _, g := range s.groups {
		names = append(names, g.Name)
	}
	if len(names) > 0 {
		s.extent += ", on " + printable.List(names, namedGroups)
	}
	sentences := []string{subject + " " + s.symptom + ", because " + s.cause, s.extent}
	if !changedAt.IsZero() {
		sentences = append(sentences, "The configuration changed just before, at "+changedAt.UTC().Format("15:04:05 MST"))
	}
	return strings.Join(append(sentences, s.advice), ". ")
}

func describeErrors(f *failing, cause Cause, waits *usualWaits) *statement {
	sum := f.window.counts()
	failures, all := sum.failures(), &sum.callers
	sum.failed.merge(sum.gaveUp)
	s := &statement{
		symptom: fmt.Sprintf("failed %.0f%% of its last %d requests", max(1, 100*float64(failures)/float64(all.requests)), all.requests),
		extent:  fmt.Sprintf("That affects %.0f of %s", min(sum.failed.count(), all.count()), countClients(all.count())),
		groups:  worstGroups(f.window, func(g *groupTally) *clients { return &g.failed }),
		first:   f.window[0].step,
		last:    f.last,
		source:  cause,
	}
	if f.path != nil {
		s.symptom = "has a path that always fails"
		s.isNotice = true
		s.isOnePath = true
		s.groups = []pathgroup.Group{*f.path}
		s.extent = "That affects " + countClients(f.window.groups()[*f.path].failed.count())
	}
	s.cause, s.advice = cause.explain()
	awaitsServer := cause.Reason == Unanswered && cause.Detail == "" && cause.CalledPool == ""
	if awaitsServer && len(s.groups) > 0 {
		if usual := waits.byGroup[s.groups[0].ID]; usual != nil {
			s.cause += ", which usually responds in " + printable.Latency(usual.answers.Quantile(0.5))
		} else {
			s.cause += ", which has not responded to such a request yet"
		}
	}
	return s
}

func describeGivingUp(f *givingUp) *statement {
	s := &statement{
		symptom: fmt.Sprintf("left %.0f%% of its last %d requests unanswered", 100*float64(f.abandoned)/float64(f.all), f.all),
		extent:  "Each of those clients waited for a second or more",
		first:   f.first,
		last:    f.last,
		source:  f.cause,
	}
	s.cause, s.advice = f.cause.explain()
	return s
}

func describeImpatient(c *impatient) *statement {
	return &statement{
		symptom:     "has one client that keeps giving up",
		cause:       cmp.Or(c.name, "that client") + " disconnects before the response arrives",
		extent:      fmt.Sprintf("It abandoned %d requests in the last minute, while other clients got responses", c.departures),
		advice:      "Raise that client's timeout",
		groups:      slices.DeleteFunc(c.groups, func(g pathgroup.Group) bool { return g == *pathgroup.Other }),
		first:       c.steps[0].step,
		last:        c.steps[len(c.steps)-1].step,
		isNotice:    true,
		isOneClient: true,
	}
}

// describeRefusals returns nil for nil.
func describeRefusals(f *refusing) *statement {
	if f == nil {
		return nil
	}
	s := &statement{
		symptom:  "is refusing most of its clients",
		extent:   fmt.Sprintf("It was serving %s, and now serves %.0f", countClients(f.usual.served), f.served),
		groups:   worstGroups(f.window, func(g *groupTally) *clients { return &g.refused }),
		first:    f.first,
		last:     f.last,
		source:   f.cause,
		isNotice: f.usual.served == 0 || f.last-f.first >= longestLoss || reasonRules[f.cause.Reason].isIntended,
	}
	if f.usual.served == 0 {
		s.symptom = "is serving next to none of its clients"
		s.extent = "Unless they are scanners, that is a mistake"
	} else if f.served >= f.usual.served/2 {
		s.symptom = "is refusing most of its usual requests"
		s.extent = fmt.Sprintf("Served requests are down to %.0f%% of the usual rate", 100*f.requests/f.usual.requests)
	}
	if f.isOnePath { // The path may have been removed on purpose.
		s.symptom = "has a path that refuses most of its clients"
		s.isNotice = true
		s.isOnePath = true
	}
	if len(s.groups) > 0 {
		s.extent += ". It refuses " + countClients(f.refused) + f.describeRoute()
	}
	s.cause, s.advice = f.cause.explain()
	if f.cause.Reason == "limited" && len(findProxies(f.window)) > 0 {
		s.advice = "One address forwards for many of them. " + ProxyAdvice
	}
	return s
}

// describeRoute names the route at which the cause hits the most clients, or returns "".
func (f *refusing) describeRoute() (text string) {
	most := 0.0
	for t := range f.window.tallies {
		if c := t.causes[f.cause]; c != nil && t.route != "" && c.count() > most {
			most = c.count()
			text = ", mostly at route " + t.route
		}
	}
	return text
}

func countClients(n float64) string {
	return printable.Count(int(math.RoundToEven(n)), "client")
}

// commonest returns the cause of refusals, or else of failures, whose clients weigh the most.
func commonest(w window, ofRefusals bool, weight func(*clients) float64) Cause {
	causes := w.causes()
	maps.DeleteFunc(causes, func(c Cause, _ *clients) bool { return (c.Kind == Refusal) != ofRefusals })
	return slices.MaxFunc(slices.Collect(maps.Keys(causes)), func(a, b Cause) int {
		return cmp.Or(cmp.Compare(weight(causes[a]), weight(causes[b])), causes[a].requests-causes[b].requests,
			cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.Detail, b.Detail))
	})
}

// worstGroups ranks the groups by their affected clients. It leaves out those with a small part of the worst one's trouble.
func worstGroups(w window, affected func(*groupTally) *clients) []pathgroup.Group {
	const smallPart = 4
	all := w.groups()
	maps.DeleteFunc(all, func(group pathgroup.Group, g *groupTally) bool {
		return group == *pathgroup.Other || affected(g).requests == 0
	})
	ranked := slices.SortedFunc(maps.Keys(all), func(a, b pathgroup.Group) int {
		x, y := affected(all[a]), affected(all[b])
		return cmp.Or(cmp.Compare(y.count(), x.count()), y.requests-x.requests, cmp.Compare(a.Name, b.Name))
	})
	var worst []pathgroup.Group
	for _, group := range ranked {
		own, most := affected(all[group]), affected(all[ranked[0]])
		isNamed := slices.ContainsFunc(worst, func(g pathgroup.Group) bool { return g.Name == group.Name }) // by another route
		if !isNamed && smallPart*own.count() >= most.count() && smallPart*own.requests >= most.requests {
			worst = append(worst, group)
		}
	}
	return worst
}
