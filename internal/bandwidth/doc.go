// Package bandwidth makes the rates of a shaping rule hold for all gateways together. It does no I/O, and takes time as an argument.
//
// There is no coordinator. While bytes flow, each gateway broadcasts what it has sent, every [Interval]. From these reports each
// gateway works out the rate of each flow at this gateway.
//
// # The level
//
// The level is the rate that one flow may have in the fleet. It is the rule's rate, or less if the total would be exceeded. Max-min
// fairness asks for the level at which the fleet uses exactly the total. Each gateway reports its usage, and its weight: the usage of
// the flows that had to wait, divided by the level. The weight is the slope of usage over level, so Newton's method applies:
//
//	level' = level + (total·(1 + correction) − usage) / weight
//
// The step uses only sums, so its cost and accuracy don't depend on the number of flows. The correction integrates the error that
// is left when demand fluctuates. Gateways average their corrections, so that they arrive at the same level.
//
// # A flow's part
//
// A flow's level is divided among the gateways by water filling. A gateway at which the flow is not waiting keeps what it uses, and
// the others get equal parts of the rest. This is a prediction, and it is wrong for a client that keeps changing gateways.
// So each gateway also keeps a copy of the flow's balance, which grows at the level and shrinks by the bytes of all gateways:
//
//	rate = part · exp(balance / (level · horizon))
//
// The balance is bounded, so the flow's rate is exact in the long run.
//
// # Failures
//
// A flow's byte count is cumulative, so the next report repairs a lost one. The sums are rates, which stay valid until the next
// report. A gateway that has been silent for a second no longer counts. Each side of a split thus has the whole rule to itself.
package bandwidth
