package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"weir/tests/bench/stats"
)

const (
	passAbout   = "Every request is routed, checked against the limits and forwarded to the upstream."
	refuseAbout = "Every request is refused with a 429. nginx and HAProxy limit by client address. The bare proxy is left out because it has no limits. " +
		"Access logs are off, because weir would otherwise log every refusal."
	policiesAbout = "Requests come from 10,000 clients, so the tenant and user vary. Three policies apply to each request, and the other 997 should cost nothing. " +
		"Half of those belong to unused routes, and half have a condition that is never true: `tenant == 'nobody-N'`. Both configurations have 120 routes."
)

func noErrors(r wrkResult) error {
	if r.NonOK > 0 || r.SocketErrors > 0 {
		return fmt.Errorf("%d of %d answers were not 2xx, %d socket errors", r.NonOK, r.Requests, r.SocketErrors)
	}
	return nil
}

func nearlyAllRefused(r wrkResult) error {
	if r.SocketErrors > 0 || r.NonOK*1000 < r.Requests*999 {
		return fmt.Errorf("only %d of %d answers were refusals, %d socket errors", r.NonOK, r.Requests, r.SocketErrors)
	}
	return nil
}

// runH1 measures the scenarios and writes the report.
func runH1(ctx context.Context, opt *options) error {
	var tables []*table
	peak := 0.0
	for _, name := range opt.scenarios {
		var t *table
		var err error
		switch name {
		case "pass":
			t, err = measure(ctx, opt, scenario{name: "Proxied", about: passAbout, peer: "nginx", legs: opt.legs, verify: noErrors, peak: true})
			if err == nil {
				peak = slowest(t)
			}
		case "refuse":
			legs := slices.DeleteFunc(slices.Clone(opt.legs), func(l string) bool { return strings.HasPrefix(l, "barefasthttp") })
			t, err = measure(ctx, opt, scenario{name: "Refused", about: refuseAbout, peer: "nginx", legs: legs,
				settings: settings{Refuse: true}, verify: nearlyAllRefused, peak: true})
		case "latency":
			t, err = measureLatency(ctx, opt, peak/2)
		case "policies":
			if !slices.Contains(opt.legs, "weir") {
				continue
			}
			t, err = measure(ctx, opt, scenario{name: "Many policies", about: policiesAbout, peer: "weir, 3 policies", verify: noErrors,
				script: clientsScript, variants: manyPolicies(), peak: true})
		default:
			return fmt.Errorf("no scenario is called %q: pass, refuse, latency or policies", name)
		}
		if err != nil {
			fmt.Print(render(opt, tables, h1Loads(opt))) // what is known so far; the file is not written
			return fmt.Errorf("scenario %s: %w", name, err)
		}
		tables = append(tables, t)
	}
	return publishTables(opt, tables, h1Loads(opt))
}

// manyPolicies are two configurations with the same 120 routes, one with the 3 policies that apply, one with 997 others: half of them are ruled
// out by the route, half by a value of the request.
func manyPolicies() map[string]settings {
	extra := upTo(100)
	others := make([]other, 997)
	for i := range others {
		others[i] = other{N: i, Route: i % len(extra), ByValue: i%2 == 1}
	}
	return map[string]settings{"weir, 3 policies": {Extra: extra}, "weir, 1,000 policies": {Extra: extra, Others: others}}
}

func upTo(n int) []int {
	out := make([]int, n)
	for i := range out {
		out[i] = i
	}
	return out
}

// slowest is the lowest median rate of a table.
func slowest(t *table) float64 {
	low := stats.Of(t.rows[0].rps).Median
	for _, f := range t.rows[1:] {
		low = min(low, stats.Of(f.rps).Median)
	}
	return low
}

// clientsScript makes wrk cycle through 10,000 clients in 100 tenants.
var clientsScript = strings.TrimLeft(`
local requests = {}
for i = 1, 10000 do
  requests[i] = wrk.format("GET", "`+requestPath+`", {
    ["Host"] = "api.example.com", ["x-api-key"] = "k-" .. i, ["x-user-id"] = "user-" .. i, ["x-tenant"] = "tenant-" .. (i % 100)})
end
local n = 0
request = function()
  n = n % 10000 + 1
  return requests[n]
end
`, "\n")
