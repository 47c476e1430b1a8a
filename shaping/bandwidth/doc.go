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
// # Overrides
//
// An override is a rule with its own flows, level and reports, which shares its parent's total. The step above then solves for
// all levels at once: package htb divides what the other flows leave among those that waited. A rule's report includes the
// usage of its overrides, as so many ordinary flows. A gateway that doesn't know an override thus still keeps the total.
//
// # The total's debt
//
// The level needs a few steps to follow, and starts from the top after a pause. Clients that start and stop together would exceed
// the total for ever. So each gateway adds up what the fleet sends beyond the total and a tolerance of 2 %. One overshoot per
// gateway is forgiven, and the rest is debt. Unused bandwidth repays the debt first, and then what was forgiven. While there is
// debt, the correction is at its lowest, the level doesn't rise, and new flows get no burst.
//
// # The cap
//
// Until the level has followed a flood of new flows, only the cap holds them: one gateway never sends faster than 1.25 times the
// total for long. See [Rule.Admit].
//
// # A flow's part
//
// A flow's level is divided among the gateways by water filling. A gateway at which the flow is not waiting keeps what it uses, and
// the others get equal parts of the rest. This is a prediction, and it is wrong for a client that keeps changing gateways.
// So each gateway also keeps a copy of the flow's balance, which grows at the level and shrinks by the bytes of all gateways:
//
//	rate = part · exp(balance / (level · horizon))
//
// The balance is bounded, so the flow's rate is exact in the long run. Five details complete it:
//
//   - forgive leaves a head start out of the balance. A flow that starts at 30 gateways at once would otherwise stall for seconds.
//   - limit keeps the copies of the balance together. No copy may be more than one horizon above a copy that was just reported.
//   - keepCredit lets a flow that has just waited save up more than its burst. It thus makes up for parts that were predicted badly.
//   - idleRate refills the burst while no connection holds the flow. It is an equal part, because all gateways refill at once.
//   - trickle is the lowest rate of a flow in debt, so that its connections don't time out.
//
// # Cost
//
// A step visits only the flows that are held, in debt or recently active. The others sleep until they are used or forgotten.
//
// # Failures
//
// A flow's byte count is cumulative, so the next report repairs a lost one. The sums are rates, which stay valid until the next
// report. A gateway that has been silent for a second no longer counts. Each side of a split thus has the whole rule to itself.
package bandwidth
