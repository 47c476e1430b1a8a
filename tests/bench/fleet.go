package main

import "context"

// fleetTests are the tests that the report is made of.
const fleetTests = "^TestFleet(EverydayLimits|OwnerFailures|SpendsAQuotaExactly)$|^TestFleetAccuracy$/^exact$"

// fleetColumns is the most that a table shows. The tests record more, which matter only for sharing: approximate.
const fleetColumns = 6

// fleetSections are in the order of the report. The tests record a section's table under its title.
var fleetSections = []section{
	{failedAssertions, "These test assertions failed in this run."},
	{"Everyday limits", "Each cell shows how many requests passed, for 20 new clients in each round. " +
		"A bucket refills during a long burst, so the test bounds each client by the time that its requests took."},
	{"Three connected gateways", "Each row is one client, limited by a token bucket of 400/s with a burst of 80. " +
		"All clients run concurrently for 30 s. " +
		"*Single bucket* is what one token bucket would admit of the same requests, and *error* is the difference. " +
		"*Peak excess* is the most by which any interval T exceeded burst + rate × T; a negative value means unused headroom."},
	{"Exhausting a quota", "One client sends 5,000 requests per second, spread evenly across three gateways, " +
		"and stops one second after its quota runs out."},
	{"A gateway that owns keys fails", "200 clients have used up a bucket of 5 an hour at three gateways. " +
		"They keep sending requests to two gateways while the third one fails. `cluster.max_wait` is the default of 500 ms."},
}

const fleetMethod = `## Method

Each gateway is a separate process on loopback, and shares the machine with the clients. Each cell is the median of %d rounds with new
gateways. Parentheses show the range if the rounds differed. [Sizing](../sizing.md) has the CPU, memory and traffic of a fleet.

Repeat with ` + "`make bench-fleet`. `make soak-fleet`" + ` also measures partitions, packet loss and ` + "`sharing: approximate`" + `.
`

// runFleet measures what gateways with shared limits admit.
func runFleet(ctx context.Context, opt *options) error {
	r := testReport{
		title:    "Shared limits across a fleet",
		pkg:      "./tests/limits",
		tests:    fleetTests,
		sections: fleetSections,
		method:   fleetMethod,
		columns:  fleetColumns,
	}
	return r.run(ctx, opt, "WEIR_FLEET_FULL=1")
}
