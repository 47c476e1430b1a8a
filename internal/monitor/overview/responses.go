package overview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/base/printable"
	"weir/internal/telemetry/finding"
	"weir/internal/telemetry/responses"
)

// An application's 429s are listed from these shares of a route's requests: as routine, and as worth a look.
const (
	someThrottled = 0.25
	mostThrottled = 0.9
	fewThrottled  = 20 // Fewer are not listed.
)

// reports is what a gateway tells its peers about its routes' responses.
type reports struct {
	ByKey map[responses.Key]responses.Report
}

func (b *Board) ownReports() reports { return reports{b.from.Responses.Reports()} }

// allReports returns the reports by gateway.
func (b *Board) allReports() map[string]*reports {
	all := b.reports.gather().current
	all[b.from.Node] = new(b.ownReports())
	return all
}

// RecentByRoute returns the fleet's requests of the last 30 seconds.
func (b *Board) RecentByRoute() map[string]responses.Sample {
	return sumRecent(b.allReports(), func(k responses.Key) string { return k.Route })
}

// sumRecent adds up the gateways' recent requests by group.
func sumRecent[G comparable](all map[string]*reports, group func(responses.Key) G) map[G]responses.Sample {
	sums := map[G]responses.Sample{}
	for _, theirs := range all {
		for k, r := range theirs.ByKey {
			sums[group(k)] = sums[group(k)].Plus(r.Recent)
		}
	}
	return sums
}

// slowdown is a route and pool that some gateways find far slower than usual.
type slowdown struct {
	responses.Key
	requests responses.Sample
	usual    time.Duration
	lasted   time.Duration
	nodes    []string
}

// slowdowns returns the slowdowns, the busiest first.
func (f *facts) slowdowns() []*slowdown {
	all := map[responses.Key]*slowdown{}
	for _, node := range slices.Sorted(maps.Keys(f.reports)) {
		for k, r := range f.reports[node].ByKey {
			if r.SlowFor == 0 || r.Unanswered > 0 { // The latter is a failing route.
				continue
			}
			s := cmp.Or(all[k], &slowdown{Key: k})
			s.requests = s.requests.Plus(r.Slow)
			s.usual = max(s.usual, r.Usual)
			s.lasted = max(s.lasted, r.SlowFor)
			s.nodes = append(s.nodes, node)
			all[k] = s
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b *slowdown) int {
		return cmp.Or(cmp.Compare(b.requests.Answers.Total(), a.requests.Answers.Total()), compareKeys(a.Key, b.Key))
	})
}

func compareKeys(a, b responses.Key) int {
	return cmp.Or(cmp.Compare(a.Route, b.Route), cmp.Compare(a.Pool, b.Pool))
}

// judgeSlowdowns adds the routes that are far slower than usual.
func (f *facts) judgeSlowdowns() {
	all := f.slowdowns()
	for _, s := range all[:min(len(all), maxPerKind)] {
		inPool := ""
		if s.Pool != "" {
			inPool = " in pool " + s.Pool
		}
		waits := fmt.Sprintf("Its median response time%s is %s (usually %s), and its 99th percentile is %s", inPool,
			printable.Latency(s.requests.Answers.Quantile(0.5)), printable.Latency(s.usual), printable.Latency(s.requests.Answers.Quantile(0.99)))
		where := ""
		if len(s.nodes) < len(f.reports) {
			where = "Reported by " + strings.Join(s.nodes, ", ")
		}
		since := f.now.Truncate(step).Add(-s.lasted)
		e := f.add(finding.RouteSlow, finding.Labels{"route": s.Route}, since, waits, "Most of the time is spent "+s.cause(), where)
		e.related = f.calleesOf(s.Pool)
	}
}

// cause says where most of the time goes.
func (s *slowdown) cause() string {
	spent := s.requests.Spent
	switch most := max(spent.Auth, spent.Limits, spent.Queue, spent.Server); {
	case most == spent.Queue:
		return "in weir's queue for pool " + s.Pool
	case most == spent.Limits:
		return "waiting for rate limits"
	case most == spent.Auth:
		return "on authentication"
	case s.Pool == "":
		return "in the gateway, or waiting for a response to be cached"
	}
	return "waiting for the servers of pool " + s.Pool
}

// judgeThrottling adds the routes whose application sends many 429s, which look like the gateway's own to its clients.
func (f *facts) judgeThrottling() {
	all := sumRecent(f.reports, func(k responses.Key) responses.Key { return k })
	maps.DeleteFunc(all, func(_ responses.Key, s responses.Sample) bool {
		return s.Throttled < fewThrottled || throttledShare(s) < someThrottled
	})
	keys := slices.SortedFunc(maps.Keys(all), compareKeys)
	for _, k := range keys[:min(len(keys), maxPerKind)] {
		share := throttledShare(all[k])
		e := f.add(finding.RouteThrottled, finding.Labels{"route": k.Route}, time.Time{},
			"The servers of pool "+k.Pool+" refused "+number(100*share)+"% of its recent requests", "These 429s don't come from weir's limits")
		e.Routine = share < mostThrottled
	}
}

func throttledShare(s responses.Sample) float64 {
	return min(1, float64(s.Throttled)/(s.Answers.Total()+s.Others.Total()))
}
