package cli

import (
	"io"
	"slices"
	"strings"
	"time"

	"weir/gateway/pool"
	"weir/internal/admin/api"
	"weir/internal/base/printable"
	"weir/internal/monitor/overview"
	"weir/internal/telemetry/finding"
	"weir/internal/telemetry/sink"
)

// findingLabels start the lines that say what is wrong, in the order in which they are printed.
var findingLabels = []string{"problem", "warning", "notice"}

// findings returns what is wrong, by label. Each finding appears once.
func (r *statusReport) findings() map[string][]string {
	found := map[string][]string{}
	add := func(label, line string) {
		if !slices.Contains(found[label], line) {
			found[label] = append(found[label], line)
		}
	}
	shown := r.Problems
	if r.grouped != nil {
		shown = r.grouped
	}
	for _, p := range shown {
		switch {
		case p.Kind == finding.Warning.Name:
			add("warning", r.warningLine(p))
		case p.Level == overview.Serious:
			add("problem", problemLine(p))
		default:
			add("notice", problemLine(p))
		}
	}
	return found
}

// warningLine describes a warning. It leaves out the title if that only names the gateway that was asked.
func (r *statusReport) warningLine(p overview.Problem) string {
	if p.Title[0] == r.node {
		return strings.TrimSuffix(p.Why, ".")
	}
	return problemLine(p)
}

// problemLine describes a problem. It leaves out the title if the details restate it.
func problemLine(p overview.Problem) string {
	since := ""
	if !p.Since.IsZero() {
		since = " (since " + p.Since.Local().Format("2 Jan 15:04:05") + ")"
	}
	if p.Restates {
		return strings.TrimSuffix(p.Why, ".") + since + "."
	}
	return strings.TrimSpace(p.Text + since + ". " + p.Why)
}

// verdict returns the first line of the status. It counts the findings instead of repeating one.
func (r *statusReport) verdict(found map[string][]string) string {
	const ready = "The gateway is ready."
	var counts []string
	for _, label := range findingLabels {
		if n := len(found[label]); n > 0 {
			counts = append(counts, printable.Count(n, label))
		}
	}
	routine := !slices.ContainsFunc(r.Problems, func(p overview.Problem) bool { return !p.Routine })
	switch {
	case !routine:
		return "Needs attention: " + strings.Join(counts, ", ") + ". " + ready
	case len(counts) > 0:
		return "No action is needed. " + ready
	case r.Headline == "": // only readiness is known
		return ready
	}
	return "All is well. " + ready
}

func (r *statusReport) print(out io.Writer) error {
	w := newTable(out)
	found := r.findings()
	w.linef("%s", r.verdict(found))
	for _, label := range findingLabels {
		for _, line := range found[label] {
			w.linef("%s: %s", label, line)
		}
	}
	if r.Note != "" {
		w.linef("%s", r.Note)
	} else {
		w.linef("")
		r.printWaits(w)
		r.printDetails(w)
	}
	return w.flush()
}

func (r *statusReport) printDetails(w *table) {
	var servers [][]any
	for i := range r.Pools {
		for _, s := range serversOf(&r.Pools[i]) {
			failures := s.Failures + s.ServerErrors
			servers = append(servers, []any{r.Pools[i].Name, s.Name, s.Verdict, s.Breaker, s.InFlight, s.Tunnels, s.Requests, failures})
		}
	}
	w.block(servers, "POOL", "ENDPOINT", "STATE", "BREAKER", "IN FLIGHT", "TUNNELS", "REQUESTS", "FAILURES")
	if r.hasPeers() && len(servers) > 0 {
		w.linef("the endpoints' numbers are this gateway's")
	}
	for _, p := range r.Pools {
		if p.Pause != nil {
			w.linef("pool %s is paused: %s", p.Name, pauseLine(p.Pause))
		}
	}
	r.printPermits(w)
	if r.Redis != nil && r.Redis.Up {
		w.linef("redis is up (%s)", r.Redis.Mode)
	}
	for _, s := range r.Sinks {
		if r.isIdleInternal(s) {
			continue
		}
		last := "none yet"
		if !s.LastSuccess.IsZero() {
			last = s.LastSuccess.Format(time.RFC3339)
		}
		w.linef("%s: lag %s, %d pending, %d dropped, last success %s", sink.Title(s.Name), readableMS(1000*s.LagSeconds), s.Pending,
			s.Dropped, last)
	}
}

// hasPeers reports whether other gateways serve the same pools.
func (r *statusReport) hasPeers() bool {
	return slices.ContainsFunc(r.Pools, func(p pool.View) bool { return p.Queue.Fleet != nil && p.Queue.Fleet.Gateways > 1 })
}

// isIdleInternal reports whether a sink is one that weir sets up by itself, and nothing is wrong with it.
// Those take usage records to the usage store and to the event stream.
func (r *statusReport) isIdleInternal(s api.SinkView) bool {
	const usualLag = time.Minute
	keepsUp := s.Error == "" && s.Dropped == 0 && s.LagSeconds < usualLag.Seconds()
	isInternal := s.Name == sink.UsageStore || s.Name == "events"
	// While the journal fails, pending events are only in memory, so their number matters.
	isAboutJournal := func(p overview.Problem) bool { return p.Kind == finding.Journal.Name }
	return isInternal && keepsUp && !slices.ContainsFunc(r.Problems, isAboutJournal)
}
