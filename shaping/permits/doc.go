// Package permits lets any number of gateways protect a pool as one gateway does: with one number of permits, and one queue.
//
// It does no I/O and reads no clock. A gateway has one [Node], and a [Pool] for each pool that it shares. The node's owner opens a
// reliable stream to each of [Node.Candidates], carries what [Node.Step] returns, and passes on what arrives.
//
// # Roles
//
// Every gateway is a member. It follows the gateway with the first name among those that it has a stream to, and itself if there is
// none. That gateway is its coordinator, for all pools. The coordinator needs no configuration and stores nothing: members bring
// their settings, their permits, and what the last coordinator had learned. Slow gateways rank behind all others.
//
// # Permits
//
// A member starts a request only on a permit that it holds. Permits move in two ways: the coordinator gives free ones, and a member
// returns idle ones. A member stops using a permit before it says so, and the coordinator counts one from the moment it gives it.
// So the coordinator's count is never below the truth, and it gives nothing that would take that count above the limit.
//
// A pool is calm while no request lacks a permit. Each member then holds what it has needed lately and a part of the spare permits,
// and takes them with the gate's one compare-and-swap. It reports twice a second while the pool is in use, or ten times if the
// limit is adaptive. Held permits don't expire, so an idle pool causes no messages.
//
// # Order
//
// A request that finds no permit waits in its own gateway's gate, and the member sends the coordinator a ticket for it. The
// coordinator puts all tickets into one [shaping.Dispatcher], which is the queue of a single gate. It calls them in that order, each
// with a free permit if there is one.
//
// If there is none, the pool is contended. Members then return every idle permit, and start only requests that are called. A permit
// would idle for a round trip at each handover, so the coordinator calls ahead by four round trips' worth of requests. Such a request
// takes the next permit that is released at its own gateway. Returned permits go to the oldest call without one, and no call is made
// further than that window beyond it. So a request is overtaken by at most one window, and permits follow the demand.
//
// Only a member sees its clients give up. While any member wants the queue's short wait for that reason, all of them use it.
//
// The dispatcher also keeps the reserve for critical requests. Members report how many permits those hold, as they do for the flows
// of a pool that shares time. The pool stays contended while it has a reserve, so the idle reserved permits are at the coordinator.
//
// # Preemption
//
// Members report how many of their running requests may be cancelled, by priority. A ticket that outranks one of those is called
// ahead of the queue. If the pool is still full when all members have returned their idle permits, the coordinator tells one member
// to cancel one request. That permit then moves like any other.
//
// # Limit and load
//
// Members send the latency and route of each request, and how many were in flight when it started. In a calm pool they send the mean
// of similar requests that end together. The coordinator adds the other members' requests in flight, and gives each sample to the
// pool's controller as it arrives. A flood may get no answers, so a member reports every 25 ms while its requests in flight rise steeply.
//
// The controller's status reaches the members in the order that applies its limit. If that limit is far below the requests in flight,
// the pool drains: it is contended, and no request is called until the fleet is within the limit.
//
// The coordinator also runs the pool's forecast and shedder, and sends the members the odds. The shedder ignores the fleet's queue
// while a limit is being tested.
//
// While the fleet has enough requests to fill one of several endpoints, members also report where their requests are. Each balancer
// then avoids the endpoints that the others have filled.
//
// # Failures
//
// Each message with content is confirmed. A peer is late after 50 ms and lost after 1 s, each plus three round trips.
//
//   - A member whose coordinator is late keeps its permits, and uses them in its own order.
//   - A coordinator takes the tickets of a late member out of the queue.
//   - Only one message that moves permits is under way in each direction of a stream, so a peer that stops swallows few.
//   - The permits of a lost member stay reserved until 1.5 s after its failure. It may have gone to another coordinator, or its
//     requests may still run.
//   - A new coordinator only passes on the permits that members return to it, until it has heard all members or the last one's
//     failure is 1.5 s ago. If the last one is gone, its free permits count as returned. If it fell silent and nobody holds a
//     permit, the new one gives one.
//
// A failed gateway thus costs its permits for about 1.5 s. A gateway can't tell a dead peer from one that is cut off. So after that
// time, each side of a split has a coordinator and the whole limit. When the sides meet again, the excess is recalled.
package permits
