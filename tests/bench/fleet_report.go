package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/tests/bench/machine"
	"weir/tests/bench/stats"
)

// fleetAbout says of each table of the tests what was done.
var fleetAbout = map[string]string{
	"Everyday limits": "Gateways run on loopback. Each cell shows how many requests passed, for 20 new clients. " +
		"A bucket refills during a long burst, so the test bounds each client by the time that its requests took.",
	"A gateway that owns keys fails": "200 clients have used up a bucket of 5 an hour at three gateways. " +
		"They keep sending requests to two gateways while the third one fails. `cluster.max_wait` is the default of 500 ms.",
	"The cost of sharing a bucket": "The same three gateways proxy requests under `scope: local` and `scope: cluster`, in turn. " +
		"Times are medians of 1,500 requests, and CPU figures are means of 60 rounds of 4,000 requests.",
	"Three connected gateways that never wait": "This table and the next four are for `sharing: approximate`. " +
		"The load is the same as for three connected gateways above.",
	"Three connected gateways": "Three gateways run on loopback. " +
		"Each row is one client, limited by a token bucket of 400/s with a burst of 80. " +
		"All clients run concurrently for one minute.",
	"One of three gateways crashes and restarts": "One client sends twice its limit across all three gateways. " +
		"After 5 s, one gateway is killed with SIGKILL and its requests go to the other two. " +
		"They reserve its share until 2 s after it is declared dead. " +
		"The gateway restarts at 18 s.",
	"Temporary network failures": "Three gateways run in separate network namespaces, and one client sends twice its limit across them. " +
		"Clients also use a limit that never refills. " +
		"The counters have converged when all gateways report the correct remaining amount for that limit. " +
		"An isolated minority keeps a tenth of its share w while the majority takes over, so by design the fleet can admit up to R × (1 + w/10), where R is the configured rate.",
	"Gateways 50 ms apart with 5 % packet loss": "Three gateways run in separate network namespaces. " +
		"Every link has a one-way delay of 50 ms and 5 % packet loss.",
	"Traffic between gateways": "The table shows the traffic from one gateway to all the others. " +
		"Every key receives twice its limit, spread evenly. " +
		"Frames are encrypted, and the sync interval is 100 ms. " +
		"Packets, including TCP packets, are counted between the namespaces with their IP headers.",
	"Exhausting a quota": "Three gateways run on loopback. " +
		"One client sends 5,000 requests per second, spread evenly across them, and stops one second after its quota runs out.",
	"A quota with many keys": "Three gateways persist their counts to disk, and every key has been used on each gateway. " +
		"Idle traffic is measured for one minute, and includes membership, encryption and all other calls. " +
		"The new gateway starts with an empty disk, and is timed from process start until it passes `/readyz`.",
	"A quota after 100 gateway replacements": "The quota has 20,000 keys. " +
		"In each replacement, a gateway starts with a new name and an empty disk, and serves every key. " +
		"Then the oldest gateway stops. " +
		"Memory is `weir_limiter_memory_bytes`. The counts are exact at the end.",
	"Failed assertions": "These test assertions failed in this run.",
}

// fleetOrder is the order of the tables; one that is not in it comes first.
var fleetOrder = []string{"Failed assertions", "Everyday limits", "Three connected gateways", "A gateway that owns keys fails",
	"The cost of sharing a bucket", "Exhausting a quota", "A quota with many keys", "A quota after 100 gateway replacements",
	"Three connected gateways that never wait", "Gateways 50 ms apart with 5 % packet loss", "One of three gateways crashes and restarts",
	"Temporary network failures", "Traffic between gateways"}

// renderFleet is the report as Markdown.
func renderFleet(opt *options, rows []sharedRow, tables []*scenarioTable) string {
	var b strings.Builder
	m := machine.This()
	fmt.Fprintf(&b, "# Shared limits across a fleet\n\n%s, commit %s. %s, %s, %s. Load average before the run: %s (gateways, clients and the network between "+
		"them share the machine).\n\n", time.Now().UTC().Format(time.DateOnly), machine.Commit(opt.repo), m.CPU, m.Kernel, m.OS, opt.loadBefore)
	slices.SortStableFunc(tables, func(x, y *scenarioTable) int {
		return slices.Index(fleetOrder, x.name) - slices.Index(fleetOrder, y.name)
	})
	for _, t := range tables {
		fmt.Fprintf(&b, "## %s\n\n%s\n\n%s\n", t.name, fleetAbout[t.name], t.markdown())
	}
	fmt.Fprintf(&b, "## CPU per request\n\nThe table shows µs of gateway CPU time per request, with three policies that all apply. "+
		"It compares `scope: local` on a standalone gateway with "+
		"`scope: cluster` on one of three gateways. The two are measured at the same time. Figures are medians of %d rounds of %v, with the range in parentheses, and include gossip. "+
		"Ratios are computed per round. "+
		"wrk uses %d connections, and each gateway has one thread. The measured gateways run on core %d, while wrk, the upstream (nginx) and the other two gateways run on core %d.\n\n"+
		"| requests | local | cluster | ratio |\n|---|---:|---:|---:|\n", opt.rounds, opt.duration, opt.conns, opt.gatewayCore, opt.loadCore)
	for _, r := range rows {
		l, s, x := stats.Of(r.local.cpu), stats.Of(r.shared.cpu), stats.Of(pairwise(r.shared.cpu, r.local.cpu, over))
		fmt.Fprintf(&b, "| %s | %.2f (%.2f–%.2f) | %.2f (%.2f–%.2f) | **%.2f** (%.2f–%.2f) |\n", r.about, l.Median, l.Min, l.Max, s.Median, s.Min, s.Max, x.Median, x.Min, x.Max)
	}
	b.WriteString(fleetMethod)
	fmt.Fprintf(&b, "\n- weir: %s (CPU per request)\n\nRepeat with `make deps bench-fleet` (Linux, two cores or more, root for the network namespaces).\n", machine.Build(opt.weir))
	return b.String()
}

const fleetMethod = `
## Method

Each gateway is a separate process. One client per gateway sends requests at a fixed rate (open loop) on four connections. It records
when each request was sent, when the response arrived, and whether the status was 200 or 429.

- *Single bucket* is the number of requests that one token bucket would admit, given the same requests at the same times.
  It is the smaller of the demand and burst + rate × T.
- *Error* is the difference from that number over the whole run. Requests in flight at the end add an uncertainty of less than one request.
- *Peak excess* is the largest amount by which admitted requests exceed burst + rate × T, over all intervals T. Each decision happens at some
  point between the request and the response. This figure assumes the longest possible interval, so it is a lower bound.
  *Peak excess at response time* assumes that each decision happened when its response arrived. A negative value means unused headroom.
- *Reported bound* and *reported excess* come from ` + "`excess`" + ` in ` + "`GET /api/v1/policies/{name}`" + `. The tables show the highest of the three gateways.
- Membership has converged when ` + "`GET /api/v1/cluster`" + ` on every gateway shows all gateways as alive and reachable.

The gateways' decision counters must add up to the clients' counts.

The test process acts as the network switch, with a TUN device in each namespace. It forwards, delays or drops each packet, and adds about
0.1 ms of latency. This avoids a dependency on tc netem, which the kernels of some small virtual machines don't include.
`
