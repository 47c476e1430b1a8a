package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/tests/bench/machine"
	"weir/tests/bench/stats"
)

// loads is how a report's load is told of.
type loads struct {
	about string // a sentence
	tools []string
	again string // the make target
}

func h1Loads(opt *options) loads {
	return loads{fmt.Sprintf("Except in the latency test, wrk runs at full speed on %d keep-alive connections.", opt.conns), []string{wrkVersion()}, "bench-h1"}
}

func wrkVersion() string {
	return strings.TrimSpace(strings.SplitAfter(machine.Version("wrk", "-v"), "]")[0])
}

// heading is a report's title, with when and where it was measured.
func heading(opt *options, title string) string {
	m := machine.This()
	return fmt.Sprintf("# %s\n\n%s, commit %s. %s, %s, %s. Load average before the run: %s.\n\n",
		title, time.Now().UTC().Format(time.DateOnly), machine.Commit(opt.repo), m.CPU, m.Kernel, m.OS, opt.loadBefore)
}

// publish prints a report, and writes it to the file of -out.
func publish(opt *options, report string) error {
	fmt.Print(report)
	if opt.out == "" {
		return nil
	}
	return os.WriteFile(opt.out, []byte(report), 0o644)
}

// publishTables publishes the report of a quiet run. With -before, it first prints the tables that include the earlier build.
func publishTables(opt *options, tables []*table, by loads) error {
	if opt.before != "" {
		fmt.Println(render(opt, tables, by))
		dropEarlier(opt, tables)
	}
	return publishIfQuiet(opt, render(opt, tables, by), tables)
}

// render is the report as Markdown.
func render(opt *options, tables []*table, by loads) string {
	var b strings.Builder
	b.WriteString(heading(opt, opt.title))
	for _, t := range tables {
		fmt.Fprintf(&b, "## %s\n\n%s\n\n%s\n", t.name, t.about, t.markdown())
	}
	if text := changes(tables); text != "" {
		b.WriteString("## Noise\n\n" + text + "\n")
	}
	fmt.Fprintf(&b, tablesMethod, opt.gatewayCore, opt.loadCore, opt.rounds, opt.duration, by.about)
	for _, l := range without(opt.legs, legTwin) {
		fmt.Fprintf(&b, "- %s\n", versionOfLeg(opt, l))
	}
	for _, tool := range by.tools {
		fmt.Fprintf(&b, "- load: %s\n", tool)
	}
	fmt.Fprintf(&b, "\nRepeat with `make deps %s` (Linux, two cores or more, root for `deps` only).\n", by.again)
	return b.String()
}

const tablesMethod = `## Method

The gateways are pinned to core %d with one thread each (GOMAXPROCS=1, ` + "`worker_processes 1`" + `, ` + "`nbthread 1`" + `).
The load generator shares core %d with the upstream, which by default is nginx serving a 110-byte JSON response.

CPU per request is measured with all gateways under load at the same time, for at least %d × %v after a one-second warm-up. Throughput and
latency are measured one gateway at a time. The tables show medians, with the range in parentheses. Ratios are computed per round.
%s

CPU per request is the user and kernel time of all of a gateway's processes, divided by the number of completed requests. It is less
sensitive to background load than throughput or latency. A full-speed round with an error status, a truncated body or a socket error is
repeated once. A scenario may be measured up to three times if two copies of weir disagree. Any other error fails the run.

weir is configured with 20 routes, 3 dimensions, 3 token buckets that all apply, a circuit breaker, active and passive health checks,
retries and metrics. It adds ` + "`X-Forwarded-*`" + ` and ` + "`X-Request-Id`" + ` headers, and logs 1 %% of requests to a file.
nginx uses one ` + "`limit_req`" + ` and upstream keep-alive. HAProxy uses one stick table that tracks the request rate.
Neither writes an access log or adds forwarding headers. The bare fasthttp proxy only forwards requests.

`

func versionOfLeg(opt *options, name string) string {
	kind, binary, other := strings.Cut(name, "=")
	switch {
	case name == legBefore:
		return name + " (" + filepath.Base(opt.before) + "): " + machine.Build(opt.before)
	case other:
		return name + ": " + machine.Build(binary, "github.com/valyala/fasthttp")
	case kind == "nginx":
		return machine.Version("nginx", "-v")
	case kind == "haproxy":
		return machine.Version("haproxy", "-v")
	case kind == "barefasthttp":
		return "barefasthttp: " + machine.Build(opt.bare, "github.com/valyala/fasthttp")
	}
	return "weir: " + machine.Build(opt.weir)
}

// markdown is t as a table, one row a gateway. Latencies are compared by difference when the peer is the upstream itself.
func (t *table) markdown() string {
	var b strings.Builder
	ratio := "× " + t.peer
	if t.peer == direct {
		ratio = "added p50 / p99"
	}
	fmt.Fprintf(&b, "| gateway | CPU µs/request | %s | in the kernel | requests/s | p50 | p99 | MiB |\n|---|---|---|---:|---:|---:|---:|---:|\n", ratio)
	peer := t.row(t.peer)
	for _, f := range t.rows {
		cpu := stats.Of(f.cpu)
		resident := "–"
		if f.resident > 0 {
			resident = fmt.Sprintf("%.0f", f.resident)
		}
		fmt.Fprintf(&b, "| %s | **%.2f** (%.2f–%.2f) | %s | %.0f %% | %.0f | %s | %s | %s |\n", f.leg, cpu.Median, cpu.Min, cpu.Max,
			t.compare(f, peer), 100*stats.Of(f.system).Median, stats.Of(f.rps).Median, orNone(stats.Of(f.p50).Median),
			orNone(stats.Of(f.p99).Median), resident)
	}
	if now, before := t.row("weir"), t.row(legBefore); now != nil && before != nil {
		b.WriteString("\n" + comparedWithEarlier("weir", now.cpu, before.cpu))
	}
	return b.String()
}

func (t *table) row(name string) *figures {
	i := slices.IndexFunc(t.rows, func(f *figures) bool { return f.leg == name })
	if i < 0 {
		return nil
	}
	return t.rows[i]
}

// compare is f beside peer, round by round: the ratio of CPU, or the latency added.
func (t *table) compare(f, peer *figures) string {
	if peer == nil || f == peer {
		return "–"
	}
	if t.peer == direct {
		return inMicros(stats.Of(pairwise(f.p50, peer.p50, minus)).Median) + " / " + inMicros(stats.Of(pairwise(f.p99, peer.p99, minus)).Median)
	}
	r := stats.Of(pairwise(f.cpu, peer.cpu, over))
	return fmt.Sprintf("**%.2f** (%.2f–%.2f)", r.Median, r.Min, r.Max)
}

func minus(a, b float64) float64 { return a - b }
func over(a, b float64) float64  { return a / b }

// pairwise applies op to the elements of a and b that belong to the same round.
func pairwise(a, b []float64, op func(a, b float64) float64) []float64 {
	out := make([]float64, len(a))
	for i := range a {
		out[i] = op(a[i], b[i])
	}
	return out
}

// orNone is inMicros for what a load may not tell of.
func orNone(us float64) string {
	if us == 0 {
		return "–"
	}
	return inMicros(us)
}

// inMicros writes µs for people.
func inMicros(us float64) string {
	if us >= 1000 || us <= -1000 {
		return fmt.Sprintf("%.2f ms", us/1000)
	}
	return fmt.Sprintf("%.0f µs", us)
}
