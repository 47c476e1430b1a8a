package pool

import (
	"fmt"
	"time"

	"weir/internal/base/printable"
	"weir/shaping/overload"
)

// OverloadView says whether an adaptive limit is holding a pool's requests back, and why.
type OverloadView struct {
	State string `json:"state" doc:"The state of the adaptive concurrency limit: open (not limiting), starting (growing from the configured initial limit), testing (checking whether a limit helps), limiting, stalled (the servers are not answering) or refusing (the servers reject further requests)."`
	Text  string `json:"text" doc:"Whether the pool is being limited and why, in plain words. The wording may change."`
}

// overloadView describes s for the pool that v shows, or returns nil if s is not known. configuredMax is concurrency.max.
func overloadView(s overload.Status, v *QueueView, configuredMax int) *OverloadView {
	if s.State == "" {
		return nil
	}
	limit, demand := v.Limit, v.InFlight+v.Waiting
	if f := v.Fleet; f != nil {
		limit, demand = f.Limit, f.InFlight+f.Waiting
	}
	view := &OverloadView{State: string(s.State)}
	switch {
	case s.State != overload.Open:
		view.Text = describeLimit(s, atOnce(limit)) + describeExempt(len(s.Exempt))
	case limit == 0 || demand < limit:
		view.Text = "Not limited: the servers show no sign of overload."
	case limit == configuredMax:
		view.Text = "Limited to " + atOnce(limit) + " by backpressure.concurrency.max."
	default:
		view.Text = "Limited to " + atOnce(limit) + " by connections.max."
	}
	return view
}

func describeLimit(s overload.Status, limit string) string {
	switch s.State {
	case overload.Starting:
		return "Starting with a limit of " + limit + ", which grows while the servers keep up."
	case overload.Testing:
		return "Testing a limit of " + limit + ", because " + describeSlowdown(s) + "."
	case overload.Limiting:
		return "Limited to " + limit + ", after " + describeSlowdown(s) + "."
	case overload.Stalled:
		return "Limited to " + limit + " until the servers answer again."
	case overload.Refusing:
		return "Limited to " + limit + ", because the servers refuse more."
	default: // a state of a newer coordinator
		return "Limited to " + limit + "."
	}
}

func describeSlowdown(s overload.Status) string {
	usual, crowded := readableLatency(s.Usual), readableLatency(s.Crowded)
	switch {
	case s.Crowded <= s.Usual || crowded == usual:
		return "requests piled up at the servers"
	case s.Usual == 0:
		return "responses slowed to " + crowded
	}
	return "responses slowed from " + usual + " to " + crowded
}

func describeExempt(groups int) string {
	if groups == 0 {
		return ""
	}
	return " " + printable.Clause(groups, "path group is", "path groups are") + " exempt."
}

func atOnce(requests int) string {
	if requests == 1 {
		return "1 request at a time"
	}
	return printable.Count(requests, "request") + " at once"
}

func readableLatency(d time.Duration) string {
	switch {
	case d >= time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d >= 10*time.Millisecond:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.2g ms", 1000*d.Seconds())
}
