package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"weir/internal/base/mono"
	"weir/tests/bench/machine"
	"weir/tests/bench/stats"
)

// The budgets, in ns, units of the heap, and bytes.
const (
	aloneBudget  = 100
	hotBudget    = 250
	memoryBudget = 64
)

// render is the report as Markdown.
func render(opt *options, tables []*table) string {
	var b strings.Builder
	m := machine.This()
	fmt.Fprintf(&b, "# weir's limiter compared with other Go limiters\n\n%s, %s. %s, %s, %s. %s. Load average before the run: %s (a quiet machine "+
		"is below 0.5; results vary more on a busy one).\n\n", time.Now().UTC().Format(time.DateOnly), machine.Release(opt.repo), m.CPU, m.Kernel, m.OS,
		ownBuild(), opt.loadBefore)
	fmt.Fprintf(&b, "## Nanoseconds per decision\n\nThe figures are medians of %d rounds, with the range in parentheses.\n\n%s\n", opt.rounds, comparison(tables))
	for _, note := range failures(tables) {
		fmt.Fprintf(&b, "%s\n\n", note)
	}
	fmt.Fprintf(&b, "## Budgets\n\n%s\n", budgets(tables))
	b.WriteString(about)
	fmt.Fprintf(&b, "The figures exclude the time to read the clock (weir's `mono.Now` %.0f ns, `time.Now` %.0f ns). The gateway reads the clock once per request, for all policies.\n\n",
		cost(func(int, int64) outcome { return outcomeOf(mono.Now() > 0) }), cost(func(int, int64) outcome { return outcomeOf(!time.Now().IsZero()) }))
	fmt.Fprintf(&b, method, opt.slice, step)
	b.WriteString("\nRepeat with `make bench-limiter` (Linux, two cores or more).\n")
	return b.String()
}

func ownBuild() string {
	self, err := os.Executable()
	if err != nil {
		return err.Error()
	}
	return machine.Build(self, "golang.org/x/time", "github.com/throttled/throttled/v2")
}

// cost is what one call takes in the loop of the benchmark, in ns: the median of some runs.
func cost(d decide) float64 {
	w := &worker{decide: d, keys: 1, at: start, step: step}
	var ns []float64
	for range 9 {
		cpu := cpuTime()
		n, _ := w.until(10 * time.Millisecond)
		ns = append(ns, float64(cpuTime()-cpu)/float64(n))
	}
	return stats.Of(ns).Median
}

// comparison is one table over all scenes, one row a contender.
func comparison(tables []*table) string {
	var b strings.Builder
	head, rule := "| limiter |", "|---|"
	for _, t := range tables {
		head, rule = head+" "+t.scene.name+" |", rule+"---|"
	}
	fmt.Fprintf(&b, "%s allocations | bytes per key |\n%s---:|---:|\n", head, rule)
	for _, c := range contenders() {
		fmt.Fprintf(&b, "| %s |", c.name)
		bytes, allocs := "–", 0.0
		for _, t := range tables {
			f := t.row(c.name)
			if f == nil {
				b.WriteString(" – |")
				continue
			}
			ns := stats.Of(f.ns)
			fmt.Fprintf(&b, " **%.0f** (%.0f–%.0f) |", ns.Median, ns.Min, ns.Max)
			allocs = max(allocs, stats.Of(f.allocs).Median)
			if t.scene.memory {
				bytes = fmt.Sprintf("%.0f", f.bytes)
			}
		}
		fmt.Fprintf(&b, " %s | %s |\n", perDecision(allocs), bytes)
	}
	return b.String()
}

// perDecision writes allocations: less than one in a thousand decisions is the benchmark's own.
func perDecision(allocs float64) string {
	if allocs < 0.001 {
		return "0"
	}
	return fmt.Sprintf("%.2f", allocs)
}

// failures are sentences on decisions that ended in an error.
func failures(tables []*table) (notes []string) {
	for _, t := range tables {
		for _, f := range t.rows {
			if f.failed > 0 {
				notes = append(notes, fmt.Sprintf("%s, %s: %.3f %% of decisions returned an error.", f.name, t.scene.name, 100*f.failed))
			}
		}
	}
	return notes
}

// budgets is a table of what weir promises and what was found.
func budgets(tables []*table) string {
	var b strings.Builder
	b.WriteString("| budget | weir's limiters within budget | over budget |\n|---|---|---|\n")
	for _, t := range tables {
		switch s := t.scene; {
		case s.memory:
			b.WriteString(held(t, fmt.Sprintf("≤ %d bytes per key, %s", memoryBudget, s.name), memoryBudget, func(f *figures) float64 { return f.bytes }))
		case s.keys > 1 || s.refuse:
		case s.threads == 1:
			b.WriteString(held(t, fmt.Sprintf("≤ %d ns, %s", aloneBudget, s.name), aloneBudget, (*figures).median))
		default:
			b.WriteString(held(t, fmt.Sprintf("≤ %d ns, %s", hotBudget, s.name), hotBudget, (*figures).median))
		}
	}
	var all table
	for _, t := range tables {
		all.rows = append(all.rows, t.rows...)
	}
	b.WriteString(held(&all, "0 allocations, each limiter in each scenario", 0, func(f *figures) float64 {
		if a := stats.Of(f.allocs).Median; a >= 0.001 {
			return a
		}
		return 0
	}))
	return b.String()
}

func (f *figures) median() float64 { return stats.Of(f.ns).Median }

// held is one row of budgets: which of weir's single decisions keep to it.
func held(t *table, what string, most float64, value func(f *figures) float64) string {
	all, worst, over := 0, 0.0, []string(nil)
	for _, f := range t.rows {
		if !f.weir || f.chain {
			continue
		}
		all++
		v := value(f)
		if v > most {
			over = append(over, fmt.Sprintf("%s %.4g", strings.TrimPrefix(f.name, "weir "), v))
			continue
		}
		worst = max(worst, v)
	}
	within, rest := fmt.Sprintf("all %d", all), "–"
	if over != nil {
		within, rest = fmt.Sprintf("%d of %d", all-len(over), all), strings.Join(over, "; ")
	}
	return fmt.Sprintf("| %s | %s, up to %.0f | %s |\n", what, within, worst, rest)
}

const about = `A Charge is three decisions plus settling, and has no budget. The concurrency figure includes the release.

## What each limiter does

- **weir** (Limiter.Take): looks up the bucket in a bounded table, decides exactly, and updates counters. It returns the remaining amount, retry time and reset time.
  "Key hashed from text" includes SipHash, which a request's policies can share. The other rows use a precomputed hash.
  The sliding window normally stays in one of its 60 slots. "New slot on every request" is its worst case, with a ring buffer per key and a 1 GiB memory limit.
  The leaky bucket also computes the wait time. The adaptive row excludes the controller.
  In the "refused" column, the Charge is refused by its last bucket and refunds the other two.
- **weir's quotas and concurrency limits** (a settled Charge on a CountTable): these are exact counts, which gateways also use for windows of a minute or more.
  The window rows show the buckets used for shorter windows. In the fleet rows, all keys are active on one gateway, which stays within its allowance.
  The figures cover that gateway's memory and request path. They exclude reporting to peers, waiting for peers, and writing to disk.
- **golang.org/x/time/rate** (AllowN): one floating-point bucket under a mutex, which returns only yes or no. It has no keys, so we add a map or sync.Map.
  That map is unbounded, and the cost of cleaning it up is not included.
- **throttled** (GCRARateLimiterCtx over memstore): GCRA in whole nanoseconds, using compare-and-swap. It fails after 10 attempts.
  It returns the limit, remaining amount, reset time and retry time.
  Its map store is unbounded. Its LRU store loses the state of evicted keys, so it is sized for twice the number of keys.

Limiters with text keys copy them, which accounts for 16 bytes per key.

## Method

`

const method = `All limiters run in one process and take turns, for %v each per round, so that they see the same machine state. A run must refuse either all requests or none.
Buckets are never full, and refill about as fast as they are used (every %d ns times the number of keys). Their rate doesn't divide a second evenly.
Keys are used in a different order than they were added, and only the limiter's memory is accessed at random.
At 1,000,000 keys, every lookup misses the CPU caches. All figures include the cost of the empty loop.

With one thread, the figure is CPU time per decision, including garbage collection. With two, it is elapsed time per decision on each thread.
The threads are pinned to two processors, and the "empty loop" row shows whether those processors were otherwise idle.
Bytes per key is heap growth after a collection, over 1,000,000 active keys. Nothing is built with -pgo.
`
