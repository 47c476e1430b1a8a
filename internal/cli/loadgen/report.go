package loadgen

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"weir/internal/base/printable"
)

const (
	maxRows       = 10
	barWidth      = 40
	countsHeading = "sent\tadmitted\tlimited\tshed\tother\tfailed"
)

// Print writes the result for people.
func (r *Result) Print(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "%s in %.1f s, %.0f per second.\n", printable.Count(r.Sent, "request"), r.SendingSeconds, float64(r.Sent)/r.SendingSeconds)
	if r.Interrupted {
		fmt.Fprintf(w, "Interrupted. The counts leave out %s in progress.\n", printable.Count(r.Abandoned, "request"))
	}
	if !r.KeptRate {
		cause := "This machine was too busy: lower --rate."
		if r.Saturated {
			cause = "All connections were busy: raise --connections or lower --rate."
		}
		fmt.Fprintf(w, "Could not sustain %.10g requests per second: %d were sent more than %v late, and %d were never sent.\n%s\n", r.Rate, r.Late, lateAfter, r.Unsent, cause)
	}
	r.printCounts(w)
	r.AdmittedLatency.print(w)
	fmt.Fprintln(w)
	printTally(w, "status", r.Statuses)
	printTally(w, "reason", r.Reasons)
	printTally(w, "limited by", r.Refusals)
	printTally(w, "error", r.Errors)
	r.printAllowance(w)
	return w.Flush()
}

func (r *Result) printCounts(w io.Writer) {
	fmt.Fprintf(w, "\nURL\t%s\tp50\tp99\n", countsHeading)
	for _, url := range slices.Sorted(maps.Keys(r.URLs)) {
		fmt.Fprintf(w, "%s\t%s\n", url, r.URLs[url].row())
	}
	if len(r.URLs) > 1 {
		fmt.Fprintf(w, "all\t%s\n", r.row())
	}
	heading := "tenant\t" + countsHeading + "\tp50\tp99"
	if r.Allowance != nil {
		heading += "\tpolicies allow"
	}
	printBusiest(w, heading, r.Tenants, func(name string) string {
		if r.Allowance == nil {
			return r.Tenants[name].row()
		}
		return fmt.Sprintf("%s\t%d", r.Tenants[name].row(), r.Allowance.Tenants[name])
	})
	printBusiest(w, "key\t"+countsHeading, r.Keys, func(name string) string { return r.Keys[name].row() })
}

func (r *Result) printAllowance(w io.Writer) {
	a := r.Allowance
	if a == nil {
		return
	}
	if len(a.Policies) == 0 {
		fmt.Fprintln(w, "\nNo enforced policy applies to these requests.")
		return
	}
	fmt.Fprintln(w, "\npolicy\tbuckets\tapplied to\tover its limit\tlimited")
	for _, name := range slices.Sorted(maps.Keys(a.Policies)) {
		p := a.Policies[name]
		fmt.Fprintln(w, strings.TrimSpace(fmt.Sprintf("%s\t%d\t%d\t%d\t%-7d  %s", name, p.Buckets, p.Applied, p.OverLimit, r.Refusals[name], p.Caveat)))
	}
	fmt.Fprintf(w, "\nThe policies allow %d of these requests, and %d were admitted", a.Allowed, r.Admitted)
	if a.Allowed > 0 {
		fmt.Fprintf(w, " (%+.1f%%)", 100*float64(r.Admitted-a.Allowed)/float64(a.Allowed))
	}
	fmt.Fprintln(w, ".")
}

func (c *Counts) sent() int { return c.Sent }

func (c *Counts) row() string {
	return fmt.Sprintf("%d\t%d\t%d\t%d\t%d\t%d", c.Sent, c.Admitted, c.Limited, c.Shed, c.Other, c.Failed)
}

func (g *Group) row() string {
	if g.Admitted == 0 {
		return g.Counts.row() + "\t-\t-"
	}
	return fmt.Sprintf("%s\t%v\t%v", g.Counts.row(), g.AdmittedLatency.rounded(0.5), g.AdmittedLatency.rounded(0.99))
}

func printBusiest[V interface{ sent() int }](w io.Writer, heading string, all map[string]V, row func(name string) string) {
	if len(all) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s\n", heading)
	for _, name := range largest(all, V.sent) {
		fmt.Fprintf(w, "%s\t%s\n", name, row(name))
	}
	if len(all) > maxRows {
		fmt.Fprintf(w, "and %d more; use --json to list all\n", len(all)-maxRows)
	}
}

func printTally[K cmp.Ordered](w io.Writer, title string, counts map[K]int) {
	for _, key := range largest(counts, func(n int) int { return n }) {
		fmt.Fprintf(w, "%d\t%s: %v\n", counts[key], title, key)
	}
}

// largest returns the keys of up to maxRows values, largest first.
func largest[K cmp.Ordered, V any](m map[K]V, size func(V) int) []K {
	keys := slices.SortedFunc(maps.Keys(m), func(a, b K) int { return cmp.Or(size(m[b])-size(m[a]), cmp.Compare(a, b)) })
	return keys[:min(len(keys), maxRows)]
}

func (h Histogram) print(w io.Writer) {
	if h.count == 0 {
		return
	}
	fmt.Fprintf(w, "\nadmitted latency: p50 %v, p90 %v, p99 %v, p99.9 %v, max %v\n",
		h.rounded(0.5), h.rounded(0.9), h.rounded(0.99), h.rounded(0.999), h.rounded(1))
	for _, b := range h.bars() {
		fmt.Fprintf(w, "  ≤ %g ms\t%d\t%s\n", b.UpToMS, b.Count, strings.Repeat("█", (b.Count*barWidth+h.count-1)/h.count))
	}
}

// rounded returns a quantile to three digits.
func (h Histogram) rounded(q float64) time.Duration {
	d, unit := h.Quantile(q), time.Microsecond
	for d >= 1000*unit {
		unit *= 10
	}
	return d.Round(unit)
}
