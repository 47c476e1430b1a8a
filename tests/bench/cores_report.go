package main

import (
	"fmt"
	"strings"
)

// saturated is the share of its time from which a set of cores counts as full.
const saturated = 0.9

// limit names what kept a gateway from serving more.
func (t throughput) limit(s cpuSplit) string {
	switch {
	case s.isShared():
		return "**the load generator**, which shares its cores"
	case t.gatewayBusy >= saturated:
		return "its CPU"
	case t.loadBusy >= saturated:
		return fmt.Sprintf("**the load generator** (gateway %.0f%% busy)", 100*t.gatewayBusy)
	}
	return fmt.Sprintf("waiting (gateway %.0f%% busy, load %.0f%%)", 100*t.gatewayBusy, 100*t.loadBusy)
}

func coresTable(name string, rows []coresRow) string {
	var b strings.Builder
	fmt.Fprintf(&b, "## %s\n\n| Cores | weir, requests a second | Scaling | Limited by | nginx | Scaling | Limited by |\n", name)
	b.WriteString("|--:|--:|--:|---|--:|--:|---|\n")
	for _, r := range rows {
		cells := func(t, first throughput) string {
			return fmt.Sprintf("%.0f | %.2f× | %s", t.rate, t.rate/first.rate, t.limit(r.cpuSplit))
		}
		fmt.Fprintf(&b, "| %d | %s | %s |\n", len(r.gateway), cells(r.weir, rows[0].weir), cells(r.nginx, rows[0].nginx))
	}
	return b.String() + "\n"
}

func coresMethod(opt *options, available int) string {
	return fmt.Sprintf(`## Method

This machine has %d cores. Each figure is the median of %d × %s, with %d requests in flight for each core, up to %d.

Each gateway runs alone on the stated number of cores, taken from one half of the machine. The load generators and the upstream share the
other half, so a machine needs four cores to show any scaling. A gateway gets second hardware threads only when it has all physical cores of its half.

Both gateways limit each client and add the same headers. In the fleet, weir also shares a sliding window and the pool's permits with
two idle peers, which run on the load's cores. nginx runs alone there, with its local limit. For gRPC, each generator is one client.

Scaling is the rate divided by that of the first row. A row that the load generator limits is a lower bound. "Waiting" means that
neither side was 90%% busy: look for a lock, or for other work on the machine.

To choose the rows, add `+"`"+`BENCHFLAGS="-cores 1,8,24 -scenarios get,grpc"`+"`"+`.

- %s
- %s
`, available, opt.rounds, opt.duration, connsPerCore, mostConns, versionOfLeg(opt, "weir"), versionOfLeg(opt, "nginx"))
}
