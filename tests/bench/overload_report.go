package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"weir/tests/bench/machine"
)

// overloadTests are the tests that the report is made of.
const overloadTests = "^Test(Overload|Fair|Priorities|Bandwidth)"

// overloadAbout says of each table of the tests what was done.
var overloadAbout = map[string]string{
	"Demand above capacity": "Each step lasts 12 s, and its first two seconds are not measured. " +
		"The last row for each concurrency limit starts two seconds after the overload ends. " +
		"*None* allows 4,096 connections with no queue, which is effectively unlimited. " +
		"*Fixed* is hand-tuned to 22 connections. " +
		"*Gradient* is not tuned. " +
		"*Upstream time* is the mean time that a request spends at the upstream, including 60 ms of work.",
	"Retries against a failing upstream": "The offered load is 1.5 times the capacity. " +
		"A request is retried once after a connection error, a 200 ms timeout or a 503, with a retry budget of 20 %. " +
		"The circuit breaker is off, so only the budget limits retries.",
	"A 2 s upstream outage at three times the capacity": "All of the upstream's sockets are closed at once. " +
		"The circuit breaker opens after ten failures and becomes half-open after 300 ms. " +
		"That delay doubles once.",
	"One of ten tenants sends 100 times its share": "Each tenant's share is a tenth of the capacity. " +
		"The other nine tenants send 90 % of their shares.",
	"Weights 4 : 2 : 1, with each tenant demanding the full capacity": "The table shows each tenant's share of the requests served.",
	"Ten tenants, each sending 1.5 to 4.5 times its share": "All tenants have the same weight. " +
		"Jain's fairness index is (Σx)² / (n·Σx²), which is 1 if all tenants are served equally.",
	"Priorities at three times the capacity": "The test runs with the queue alone, and with load shedding in front of the queue.",
	"Bandwidth": "The single-flow rates are measured concurrently, after the initial burst. " +
		"The other rates are averaged over the run, excluding the first second.",
	"Failed assertions": "These test assertions failed in this run.",
}

// overloadOrder is the order of the tables; one that is not in it comes first.
var overloadOrder = []string{"Failed assertions", "Demand above capacity", "One of ten tenants sends 100 times its share", "Weights 4 : 2 : 1, with each tenant demanding the full capacity",
	"Ten tenants, each sending 1.5 to 4.5 times its share", "Priorities at three times the capacity", "Retries against a failing upstream",
	"A 2 s upstream outage at three times the capacity", "Bandwidth"}

// runOverload has the tests of overload run at full length and writes what they measured to opt.out, whatever they find.
func runOverload(ctx context.Context, opt *options) error {
	tables, failed := runScenarios(ctx, opt.repo, []string{"-run=" + overloadTests}, "WEIR_OVERLOAD_FULL=1")
	if len(tables) == 0 {
		return errors.Join(failed, errors.New("nothing was measured"))
	}
	report := renderOverload(opt, tables)
	fmt.Print(report)
	if opt.out == "" {
		return failed
	}
	old, _ := os.ReadFile(opt.out) // without an old report, there is no part to keep
	_, kept := cutSideBySide(string(old))
	return errors.Join(failed, os.WriteFile(opt.out, []byte(report+kept), 0o644))
}

// renderOverload is the report as Markdown.
func renderOverload(opt *options, tables []*scenarioTable) string {
	var b strings.Builder
	m := machine.This()
	fmt.Fprintf(&b, "# Overload, fairness, priorities and bandwidth\n\n%s, commit %s. %s, %s, %s. Load average before the run: %s (gateway, clients and upstream share the machine).\n\n",
		time.Now().UTC().Format(time.DateOnly), machine.Commit(opt.repo), m.CPU, m.Kernel, m.OS, opt.loadBefore)
	slices.SortStableFunc(tables, func(x, y *scenarioTable) int {
		return slices.Index(overloadOrder, x.name) - slices.Index(overloadOrder, y.name)
	})
	for _, t := range tables {
		fmt.Fprintf(&b, "## %s\n\n%s\n\n%s\n", t.name, overloadAbout[t.name], t.markdown())
	}
	b.WriteString(overloadMethod)
	return b.String()
}

const overloadMethod = `
## Method

- The upstream has 20 workers that take 60 ms ± 20 % per request, for a capacity of 333/s. It has an unbounded FIFO queue, and keeps working on
  requests after their clients disconnect. A worker that wakes up late makes up the time, so the capacity stays constant.
- Clients send requests at random times (Poisson) without waiting for responses (open loop), on an idle connection or a new one. They give up
  and close the connection after 1.5 s. A run is repeated if more than 1 % of its requests are sent over 50 ms late, or if any is over 500 ms late.
- *Goodput* counts the 200 responses that arrive before the client gives up, by arrival time. The other figures count requests by the time they were sent.
- *503 queue_timeout*, *queue_full* and *shed* are the Weir-Reason values of the gateway's refusals, which all include Retry-After. *left* means that the client gave up.
- Requests wait in the queue for at most 500 ms.

Repeat with ` + "`make bench-overload`" + ` (Linux, two cores or more).
`
