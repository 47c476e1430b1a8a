package overview

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/balancer"
	"weir/internal/base/printable"
	"weir/internal/telemetry/finding"
	"weir/internal/telemetry/responses"
)

// This file finds the endpoints that a pool has lost, and whether that is why it is full.

const (
	// A pool that fills up within this time after the loss of an endpoint is full because of it.
	fillsWithin = time.Minute
	// noticedWithin is how long health checks may take to notice the loss, while the pool fills up already.
	noticedWithin = 5 * time.Second
	// shedMargin is how far demand may seem to exceed the whole pool's capacity, because shed clients retry.
	shedMargin = 1.25
)

// absences counts a pool's endpoints by their verdicts.
type absences struct {
	out, drained, recovering int
	reason                   string    // why the first one is out
	since                    time.Time // when the trouble began
	gateways                 []string  // the gateways at which they are out, if none is out at this one
}

// absences returns this gateway's view of a pool. If no endpoint is out here, it counts those that are out at other gateways.
func (f *facts) absences(p busyPool) absences {
	a := absences{since: f.held(f.node, finding.BreakerOpen, p.Name)}
	for _, e := range p.Endpoints {
		switch {
		case e.Verdict == "draining":
			a.drained++
		case e.Verdict == balancer.VerdictRecovering:
			a.recovering++
		case e.Reason != "":
			a.addOut(e.Name, e.Reason, e.OutSince())
		}
	}
	if a.out > 0 {
		return a
	}
	gateways := map[string]bool{}
	for _, e := range p.Endpoints {
		isCounted := false
		for _, theirs := range f.servers.byKey[[2]string{p.Name, e.Address}] {
			if !balancer.IsOut(theirs.Verdict) {
				continue
			}
			gateways[theirs.gateway] = true
			if !isCounted {
				a.addOut(e.Name, theirs.Reason, theirs.OutSince)
				isCounted = true
			}
		}
	}
	a.gateways = slices.Sorted(maps.Keys(gateways))
	return a
}

func (a *absences) addOut(name, reason string, since time.Time) {
	a.out++
	a.reason = cmp.Or(a.reason, name+": "+reason)
	a.since = earlier(a.since, since)
}

// String counts the lost endpoints and names the first. It returns "" without any.
func (a absences) String() string {
	if a.out == 0 {
		return ""
	}
	return sentences(printable.Clause(a.out, "endpoint is unavailable", "endpoints are unavailable"), a.reason)
}

// addLoss adds the finding that a pool has lost endpoints.
func (f *facts) addLoss(p busyPool, a absences, why ...string) {
	kind := finding.EndpointsLost
	labels := finding.Labels{"pool": p.Name, "lost": strconv.Itoa(a.out), "all": strconv.Itoa(len(p.Endpoints))}
	if len(a.gateways) > 0 {
		kind = finding.EndpointsLostElsewhere
		labels["gateways"] = strings.Join(a.gateways, ", ")
	}
	f.add(kind, labels, a.since, append([]string{a.reason}, why...)...)
}

// lossFills reports whether a pool is full because of its lost endpoints: it filled up just after the loss, or it would have
// room with them. full is when it filled up, or zero if that was just now.
func (f *facts) lossFills(p busyPool, a absences, full time.Time) bool {
	if a.out == 0 {
		return false
	}
	if full.IsZero() {
		full = f.now
	}
	if after := full.Sub(a.since); after > -noticedWithin && after < fillsWithin {
		return true
	}
	recent := sumRecent(f.reports, func(k responses.Key) string { return k.Pool })[p.Name]
	served := recent.Answers.Total()
	inUse := len(p.Endpoints) - a.drained
	capacity := served * float64(inUse) / float64(max(1, inUse-a.out))
	return served > 0 && served+float64(recent.Shed) <= shedMargin*capacity
}
