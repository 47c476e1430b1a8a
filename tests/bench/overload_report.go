package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"weir/tests/bench/machine"
)

// overloadTests are the tests that the report is made of.
const overloadTests = "^TestLong(Incidents|PermitsGoodput)$"

// These tables are also drawn.
const (
	evenTable   = "Goodput with even traffic"
	unevenTable = "Goodput with uneven traffic"
)

// overloadSection is a heading of the report. The tests record a section's table under its title.
type overloadSection struct {
	level        int
	title        string
	intro        bool // The section has no table, and only introduces its subsections.
	above, below string
}

// overloadSections are in the order of the report. A section whose table was not recorded is left out.
var overloadSections = []overloadSection{
	{level: 2, title: failedAssertions, above: "These test assertions failed in this run."},
	{level: 2, title: "Incidents", below: incidentsMethod,
		above: "The table shows the share of requests that were served, with real gunicorn servers behind each gateway."},
	{level: 2, title: "One gateway and five", intro: true, above: sideBySideMethod},
	{level: 3, title: evenTable,
		above: "Each request goes to a random gateway. The load steps run back to back. Each lasts 16 s, and its last 8 s are measured."},
	{level: 3, title: unevenTable,
		above: "The steps are the same, but one gateway receives 80 % of the requests, and the others receive 5 % each."},
}

const incidentsMethod = "- *Gradient* is `backpressure: {concurrency: {algorithm: gradient}, load_shedding: {}}`.\n" +
	"- *Tuned* gateways know the servers' true size, and check their health every second. weir has `connections.max` and `on_disconnect: finish`.\n" +
	"  HAProxy has `maxconn`, `balance leastconn`, `observe layer7`, `option redispatch` and `option abortonclose`.\n" +
	"- Each gateway has its own servers and receives the same requests. " +
	"HAProxy queues them for 500 ms and weir for its default waits, except as noted below.\n" + `
| incident | each server | requests | measured |
|---|---|---|---|
| 500s, or a hang | 8 sync workers; the fault affects health checks too | 30/s of 100 ms | 30 s from the fault |
| takes 2 s | 100 threads | 30/s; clients wait up to 10 s | 30 s from the gateway's first request |
| was slow | 8 sync workers, ten times as slow for 10 s | 14/s of 400 ms; clients retry twice after 100 ms | 60 s from the end of the slowdown |
| is down | 2 sync workers | 12 at once of 500 ms; they may queue for 20 s, and clients wait up to 25 s | all 12, sent 5 s after the server is killed |
| long polls | 100 threads | 10/s of 50 ms, and polls of 25 s on the same route | the short requests during those 25 s |

A server has *recovered* once at least 90 % of the requests are served in every five seconds that follow.`

const sideBySideMethod = `Like a database, the server slows down as concurrency rises. It has 20 workers, and each request takes 200 ms ± 20 % of work, for a capacity of
100 requests per second. It runs all requests concurrently, and loses a fifth of its throughput at 40 requests in flight and half at 100.
It keeps working on requests after their clients disconnect.

*Goodput* is the work spent on responses that arrived in time, as a share of the capacity.
All setups run at the same time and receive the same requests. Each has its own server.

| setup | tuned to the server's capacity | settings |
|---|---|---|
| weir, gradient | no | ` + "`concurrency: {algorithm: gradient, scope: cluster}`" + `, and a queue by tenant with the default waits |
| weir, gradient, scope local | no | the same with ` + "`scope: local`" + `, so each gateway decides alone |
| weir, fixed | yes | ` + "`concurrency: {algorithm: fixed, scope: cluster}`" + ` and ` + "`connections: {max: 20}`" + `, with the same queue |
| HAProxy | yes | ` + "`maxconn 4`" + ` for each of five, ` + "`timeout queue 500ms`" + ` and ` + "`option abortonclose`" + ` |

![Goodput against offered load](../images/overload.svg)`

// overloadMethod ends the report. It takes the number of rounds, and the versions of HAProxy and gunicorn.
const overloadMethod = `## Method

Gateways, clients and servers share one machine. Clients send requests at random times (Poisson) without waiting for responses (open loop).
They give up and close the connection after 1.5 s, unless a section says otherwise. Each cell is the median of %d rounds with new
gateways and servers. Parentheses show the range if the rounds differed.

Repeat with ` + "`make bench-overload`" + ` (Linux, two cores or more). This run used %s and %s.
` + "`make soak-overload`" + ` also measures priorities, fairness between tenants and bandwidth.
`

// runOverload runs the tests at full length. It writes what they measured to opt.out and chart, even if they fail.
func runOverload(ctx context.Context, opt *options, chart string) error {
	for _, program := range []string{"gunicorn", "haproxy"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("this benchmark needs %s: on Debian, run `apt-get install %[1]s`", program)
		}
	}
	tables, failed := runRounds(ctx, opt, []string{"./tests/overload", "-run=" + overloadTests, "-parallel=3"}, "WEIR_OVERLOAD_FULL=1")
	if len(tables) == 0 {
		return errors.Join(failed, errors.New("nothing was measured"))
	}
	failed = errors.Join(failed, publish(opt, renderOverload(opt, tables)))
	svg, err := drawGoodput(tables)
	if err != nil {
		return errors.Join(failed, err)
	}
	return errors.Join(failed, os.WriteFile(chart, []byte(svg), 0o644))
}

// renderOverload is the report as Markdown.
func renderOverload(opt *options, tables []*scenarioTable) string {
	var b strings.Builder
	b.WriteString(heading(opt, "Incidents and overload"))
	for _, s := range overloadSections {
		t := findTable(tables, s.title)
		if t == nil && !s.intro {
			continue
		}
		fmt.Fprintf(&b, "%s %s\n\n%s\n\n", strings.Repeat("#", s.level), s.title, s.above)
		if t != nil {
			b.WriteString(t.markdown() + "\n")
		}
		if s.below != "" {
			b.WriteString(s.below + "\n\n")
		}
	}
	haproxy, _, _ := strings.Cut(machine.Version("haproxy", "-v"), " - ")
	fmt.Fprintf(&b, overloadMethod, opt.rounds, haproxy, machine.Version("gunicorn", "--version"))
	return b.String()
}
