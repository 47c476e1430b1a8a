package main

import "context"

var queuesReport = testReport{
	title:   "Backpressure where requests wait",
	pkg:     "./tests/overload",
	tests:   "^TestLong(CascadeFigures|SharedQueueFigures)$",
	columns: 5,
	sections: []section{
		{failedAssertions, "These test assertions failed in this run."},
		{"Calls between services", "Each page of a shop makes three [calls](../service-calls.md) through weir to a stock service, " +
			"which has four workers and takes 100 ms. Clients ask for twice the pages that it can serve, and give up after 2 s. " +
			"One request in ten is a critical checkout. The shop passes on the `baggage` header, and doesn't notice a client that leaves."},
		{"A shared rate's queue", "Three gateways share a vendor's limit of 50 requests a second, and requests " +
			"[wait for it](../policies.md#waiting-at-a-limit) for up to 2 s. One tenant sends ten times that rate. " +
			"Four others send 5 requests a second each. Every request goes to a random gateway."},
	},
	method: `## Method

Each gateway is a separate process on loopback, and shares the machine with the clients and servers. Each cell is the median of %d rounds
with new gateways, and leaves out a warm-up. Parentheses show the range if the rounds differed.

Repeat with ` + "`make bench-queues`.\n",
}

// runQueues measures who is served when calls between services, or requests at a shared rate, have to wait.
func runQueues(ctx context.Context, opt *options) error {
	return queuesReport.run(ctx, opt, "TEST_LONG=1")
}
