// Package turns orders the requests that wait for one key of a policy at this gateway. They form the key's line.
//
// # Buckets
//
// A bucket books a turn for each request on arrival, so all gateways know how long its queue is. The turn belongs to the line.
// In arrival order it goes to the request that booked it, if that still waits. All other turns go to the best waiter. The line
// saves their units while that waiter needs more.
//
// A unit stays good for as long as the bucket would have kept it: B·I from when it began to refill, in the terms of package
// limiter. The requests of an interval T then use only units that refilled within T + B·I, so the limiter's bound holds for the
// whole fleet. Two kinds of line keep their units longer, and so widen the bound by an allowance at each gateway:
//
//   - A fair line saves for as long as its best waiter lacks units. That is less than one request.
//   - With Terms.Lends, the unused parts of estimates come back. The line holds and lends at most that many units.
//     Requests that have not waited donate theirs too, and their caller bounds how old those are.
//
// # Windows and concurrency limits
//
// These can't book, so the best waiter asks the limiter. If the answer takes a round trip, more waiters ask at once after each
// success, and fewer after each refusal.
//
// # Order
//
// A fair line serves the highest band, except for one turn in 16, which goes to a lower band that has aged. Within a band it uses
// start-time fair queueing in units of cost. Both follow a pool's queue in package shaping, but a tenant gets no credit for the
// time that it was away, because at a scarce rate that would last for seconds. While most of a tenant's waiters give up, its
// newest request goes first.
//
// If costs are estimates, a tenant is charged the expected cost at the turn: the estimate, scaled by how its recent requests have
// settled. Waiter.Settle replaces that with the real cost. The correction leaves a credit of at most the request's estimate, and a
// debt of at most the larger of Terms.Lends and one window's limit.
//
// Each operation takes logarithmic time in the number of waiters, except for a change of rate and a shutdown.
package turns
