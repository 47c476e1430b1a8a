// Package keyowner lets any number of gateways enforce a rate or a concurrency limit as one gateway does. Each key has an owner,
// which runs the ordinary local algorithm on it.
//
// The package does no I/O and reads no clock. A gateway has one [Node], and a [Table] for each limit. Its caller keeps a reliable
// stream to every other gateway, writes what [Node.Flush] returns, and passes on what arrives. A [Ledger] does the arithmetic.
//
// # Asking
//
// A gateway asks a key's owner and waits for one round trip. The question carries the limit's [Terms], so the owner needs no
// configuration, and each gateway's own limit applies during an edit.
//
// After three refusals in a row a key is flooded. Its owner then lets each gateway repeat a refusal until the next unit is due,
// for at most a second, and revokes that if units come back earlier. So a flood is refused where it arrives.
//
// # Allowances
//
// Each of N gateways may have a = ⌊B/2N⌋ unconfirmed units of a key with the burst B. It spends them without asking, and reports
// them within 40 ms. The allowance is restored when the owner confirms the report. The owner itself decides directly.
//
// The owner grants or confirms only while at least (N−1)·a units remain. Otherwise it first recalls the key's allowances. Streams keep
// their order, so a recall arrives before the confirmation that would renew an allowance, and a gateway's reports arrive before
// its confirmation of the recall. The owner's bucket therefore always covers all that it has not heard of, and after a recall it
// is exact. The owner lends again once three quarters of the burst are back.
//
// A recall goes to all gateways, but only after B/2 ≥ N units, so the records for each request don't grow with N. It lasts while
// requests for more than a units keep coming.
//
// A report says when its units were spent, and they refill from then on. If the owner has charged later units already, it counts
// them as spent with those. That can cost a key what refills in 40 ms, and never gives it more.
//
// # Estimates
//
// A gateway keeps an estimate of the keys that it has served: the bucket of the owner's last answer or news, plus what it has
// spent since. A request that does not ask reports that estimate. The owner sends news to all gateways when a key has changed by
// 1 % of its burst, by two units, and by N/2 requests. Estimates leave out open charges, because those may be refunded.
//
// # Open charges
//
// Permits, and costs that a response will correct, are open until their request ends. Gateways report that with their next batch.
// Before the owner refuses a request that only open charges keep out, it polls their gateways. A client that has had its response
// thus always finds its permit free. In a flood the owner does not poll, and the gateways report at once instead. A free permit is
// offered to one waiting gateway at a time.
//
// A charge is tentative while another limit may still refuse its request. The owner holds back a refusal that only tentative
// charges cause until their outcome is known. Only requests that take their limits in order wait like that, so the waits form
// no cycle. A request that asks for several at once is told to retry in order.
//
// # Rounds
//
// Keys are hashed into slots, and slots go to members by rendezvous hashing. A gateway's view of the members is itself and the
// peers that it hears. Any change of a view begins a round with a higher number, which all gateways enter:
//
//  1. Draining: a gateway stops using allowances, and parks the requests of slots that get another owner. It waits until all
//     peers have said the same with the same view. Every earlier record has arrived by then.
//  2. Moving: it sends its buckets to their new owners, and declares its open charges again. Then it says that it has moved.
//  3. Recalling: once all peers have moved, it drops the charges that nobody declared. It says so, and its peers send it their
//     parked requests. Meanwhile it recalls the keys that are short of units.
//  4. Ready: it says so, and its peers use its allowances again.
//
// A join or a graceful stop thus loses nothing, and delays the moving keys by a few round trips. So that this holds for large
// tables too, a gateway announces such a change first. The owners then copy their buckets in the background, and keep the copies
// up to date. The round begins after that, and moves only the last changes.
//
// # Failures
//
// A peer is lost when its stream ends, or when it leaves a message unconfirmed for four fifths of the time that requests wait.
// Each gateway pings one other every second, so that an idle fleet notices too. Half-way through the timeout, a round has all
// gateways test the late peer, so that they give up together. Each then sends its estimates of the lost keys to their new owners,
// which keep the emptiest. A key regains at most what only the lost gateway knew, which is one burst.
//
// A gateway that was paused notices the gap in its own steps, and decides nothing until a round has told it what happened. The
// sides of a partition each own all keys, and the emptier bucket wins when they meet again. If views still differ when the
// timeout has passed, the round goes on: a key then has two owners for as long as two gateways can't reach each other.
//
// # Lateness
//
// A request that gets no answer in time is decided by its gateway's estimate, which includes all of that gateway's own grants. So no
// gateway alone grants more than the limit. The owner charges those units later, even if they don't fit. Only a strict request is
// refused for lack of an answer.
//
// A gateway that package lateness finds slow hands its keys over, as one that leaves does, and goes on standby. It has no
// allowances, so no recall waits for it, and it asks the owners for each of its own requests. Only rounds still wait for it.
package keyowner
