// Package shaping decides how many requests run at once, in what order, which are shed, and how fast bytes flow.
//
// A [Gate] hands out seats, and queues requests for a limited time when none is free. A [Seat] may pass between goroutines and is
// released exactly once. With an adaptive [Estimator], the gate runs an [overload.Controller], which limits a full upstream.
// A [Meter] measures load, a [Shedder] rejects
// requests under load, and a [Degrader] turns off features. [Pacers] limit bandwidth. Several gates can act as one: each
// runs on a [Lease], and a [Dispatcher] has their common queue and limit. Their comments derive each algorithm; the rest of this one
// is about the gate.
//
// # No wake-up is lost
//
// One atomic word holds the limit, the seats in use and a waiting bit. With an empty queue, entering and leaving change only that
// word. The first waiter sets the bit under the mutex, in the same compare-and-swap that finds no room. Until the queue is empty
// again, every change takes the mutex. So either the new request sees a released seat, or the release sees the waiter.
//
// Every change that makes room admits waiters before it unlocks, so no request overtakes the queue. A waiter is dequeued once,
// under the mutex, and its result is buffered. A waiter that gives up after it was dequeued takes that result, so no seat is lost.
// The estimator's mutex is taken before the gate's.
//
// # Queue order
//
// Each priority band has a lane. A seat goes to the highest band with waiters, except for open seats (below). Other lanes affect
// when a lane is served, never its order.
//
// A lane uses start-time fair queueing (Goyal, Vin and Cheng 1996). Each request is one unit of service, charged by its own weight.
// Let w be a flow's weight, S its start, and v the lane's virtual time:
//
//	a flow begins to wait    S = max(v − k/w, S)
//	a seat is granted        to the flow with the least S, oldest first;  v = max(v, S), then S = S + 1/w
//
// k is a credit of 32 requests, which the paper lacks. Without it, a bursty flow below its share would wait a full round for each
// request. In return, each returning flow may delay backlogged flows by k requests.
//
// A request that leaves without a seat changes neither S nor v. While a flow waits, v − k/w ≤ S ≤ v + 1/w. Once S ≥ v it stays so,
// which leaves a backlogged flow no credit. An idle flow's S is kept until v reaches S + k; otherwise a flow could jump the queue
// by coming back.
//
// Bound. While v goes from v1 to v2, a flow whose lowest weight is w is served W times:
//
//	W/w ≥ v2 − v1 − 1/w          if it is backlogged throughout
//	W/w ≤ v2 − v1 + 1/w + k/w    always; without k/w if it is backlogged and S ≥ v1
//
// This holds because S moves in steps of 1/w, from at least v1 − k/w to at most v2 + 1/w. So for a backlogged flow f and any flow g
//
//	Wg/wg − Wf/wf  ≤  1/wf + 1/wg + k/wg
//
// Backlogged flows are equal within one request each, and the others get all they ask for: weighted max-min fairness. A request
// behind j others of its flow f starts by v + (j+1)/wf. It gets one of the lane's next N seats:
//
//	N = 1 + j + Σ (1 + k + ⌈(j+1)·wg/wf⌉)   over the other flows g that wait meanwhile
//
// Memory. At most MaxLength flows wait, and a lane remembers max(MaxLength, 64) idle ones. Beyond that it forgets the least start,
// and no unknown flow may start earlier. So no debt is forgiven, but new flows lose credit. At worst they start after v by 1/w of
// the lightest flow, which widens their bounds by as much. A flood of one-off flows competes like as many backlogged flows as the
// lane remembers.
//
// # Calls of a request that has begun
//
// A request that needs several calls is lost if any of them is refused. So a call with Ask.Begun goes ahead of the flows of its
// lane. It is charged to its flow, S = S + 1/w, but leaves v as it is. That flow's other requests then wait until the rest have
// caught up. If the caller marks at most m calls for each one that was served in turn, a flow leads its share by at most m
// requests for each of its requests in progress.
//
// # Sharing time
//
// With ShareTime, a flow pays for the time that it holds seats, also those that it found free. Durations are not known in advance, so
// a flow is charged while its requests run, but only while somebody waits in its band. Let W be its seat time, n its seats, and H the
// horizon: the longest recent time in which a flow released none of its seats, and at least a second. A seat goes to the least
//
//	S = W/w + n·H/w
//
// The second term is a deposit that is refunded at each release. It makes seats follow the weights at once, so a flow can't take
// all seats before its requests turn out to be long. The first term evens out the rest over time, also with fewer seats than flows.
//
// v advances as if all active flows shared the seats evenly by weight, and is at least the least W/w of the waiting flows. An idle flow
// returns at v or later, and one that holds seats stays within 2H/w of v. So history moves a flow by about two seats at most. Early rejection then counts
// only higher bands and the request's own flow.
//
// # Aging
//
// While several bands wait, every 16th seat is open. It goes to a band below the highest waiting one in which a request has waited
// for at least Aging. If there is no such band, one open seat is saved for later. Aging 0 disables this. Bands share open seats as flows share a
// lane, at a cost of 1 (High), 2 (Normal) and 4 (Low). Serving the oldest request instead would reward floods and long timeouts.
//
// The highest waiting band thus gets at least 15 of any 16 seats. A band of cost c that always has an aged request gets N of the
// next M open seats:
//
//	M = N + Σ (1 + ⌊N·c/d⌋)      over the other bands below Critical, each of cost d
//
// So an aged request is served within 16·M seats, unless it times out or is displaced. For Low that is 16·(7N+2), or 144 if it is
// alone in its lane. The lower bands together get 1 seat in 16. So Low gets that beside one flood, 1 in 48 beside floods of High
// and Normal, and 1 in 112 if all four bands wait.
//
// # The reserve
//
// Priority only decides who gets the next permit. That is of no use while long requests of lower bands hold all permits. With
// GateConfig.Reserve, the gate then keeps R permits for Critical: the other bands together may hold only limit − R, also with
// open seats. R is 0 until a critical request has suffered, and at most half the limit.
//
//   - A critical request leaves without a permit while lower bands hold most permits. R becomes one more than Critical holds.
//   - A critical request gets its permit after half a second, or after MaxWait if that is less. R becomes at least 1.
//   - R falls to 0 when the lower bands have got permits for 5 s without a gap of that length. Their requests are then short, so the
//     next permit is never far away.
//   - A new R falls to 0 sooner, once the lowest waiting band has got twice the limit in permits without such a gap.
//     The server had then only paused. This happens at most once a minute.
//   - After each minute, R falls to the most permits that Critical held while the lower bands had all of theirs.
//
// A reserved permit becomes free only when a request ends. A flood of critical requests takes most permits, so it builds no reserve.
//
// # A full queue
//
// A new request displaces the newest request of the longest flow, by weight, in the lowest band below its own. Failing that it does
// so in its own band, if that flow is longer than its own would be. Queue space is thus shared like seats (longest-queue drop,
// Suter et al. 1998). Age does not protect a request from higher bands.
//
// # Early rejection
//
// A request is rejected at once if it would miss its deadline or MaxWait even at twice the recent service rate. Only requests
// certain to be served first count, assuming that they stay and that its band gets all open seats. The rate comes from the last
// backlogged period of at least 100 ms and two grants per seat. Until there has been one since the queue was empty, nothing is
// rejected early.
//
// # What this package does not do
//
// Without ShareTime, a flow of slow requests holds more than its share, and requests that find a free seat are not charged.
// The gate does not preempt, so even critical requests may wait. It does not verify flow names: a
// client that invents names gets a share for each. It knows no HTTP, reads no clock and has no goroutine. It notices a departed
// client within 50 ms, and only in the queue.
package shaping
