// Package limiter decides whether a key may spend n units now, and reports what is left.
//
// A [Limiter] is one policy: a [Spec] and one bucket per [Key]. A [Charge] spends at several limiters, all or nothing. A [Fleet]
// shares limits between nodes. Time is an argument; the package reads no clock.
//
// # Token bucket, leaky bucket, adaptive
//
// All three use GCRA (ITU-T I.371, Annex A, virtual scheduling). At the rate N/Per one unit refills in I = Per/N, and the burst B
// in B·I. The state is the theoretical arrival time TAT, when the bucket is full again. Until then it owes (TAT − now)/I units. To
// spend n units at now:
//
//	TAT' = max(TAT, now) + n·I          refuse if TAT' > now + B·I, else TAT = TAT'
//	Left = ⌊(now + B·I − TAT)/I⌋        Retry = ⌈TAT' − B·I⌉ − now         Reset = ⌈TAT⌉ − now
//
// The arithmetic is exact. With N and Per (in ns) in lowest terms, TAT is ns + f/N with 0 ≤ f < N. That takes two words: a bucket
// of 999,983 per month has 2^71 states. Only results are rounded. Retry is the first nanosecond at which the request succeeds,
// Reset the first at which the bucket is full.
//
// Bound. Let the requests admitted at t1 ≤ … ≤ tk spend n1 … nk. The first leaves TAT ≥ t1 + n1·I, each later one adds at least
// ni·I, and the last leaves TAT ≤ tk + B·I. So over every interval T = tk − t1
//
//	n1 + … + nk ≤ B + T·N/Per
//
// A key that starts full and always asks gets exactly ⌊B + T·N/Per⌋. There are three caveats:
//
//   - Concurrent callers read the clock before they lock, so now may go backwards. A now before a bucket's last change counts as
//     the time of that change. Plain GCRA would wrongly reject at 1 M/s with a small burst.
//   - The bound covers units that were spent and not refunded. [Charge.Correct] may overdraw a bucket, which widens the bound by
//     that amount.
//   - Debt survives a change of rate, in units. See [Limiter.SetSpec].
//
// With MaxWait, a request is admitted early if TAT' − B·I − now ≤ MaxWait, and must Wait that long. Requests proceed in arrival
// order, and the bound holds over the times at which they proceed. Retry is when a request would be admitted, with or without a
// wait.
//
// A caller may give a turn to another request. The bound still holds if each unit is used within B·I of when it began to refill.
// The gateway's queues keep to that, with two exceptions that add an allowance for each gateway. With order: fair it is the cost
// of one request. With settle, the bound is for the settled units, and the allowance also has the units that the bucket and its
// queue hold: B for a leaky bucket, and B + MaxWait·N/Per otherwise. Estimates of requests that have not waited add another
// MaxWait·N/Per for the whole fleet.
//
// Refunds. Think of the debt as a queue with one place of length ni·I per charge. The last place ends at TAT, and time consumes the
// first. Let gi be when request i proceeds, and ei where its place ends. The bound follows from ej ≥ gi + (ni + … + nj)·I for all i
// ≤ j. Taking r off place i moves it and all later places up by r. That keeps the invariant if
//
//	r ≤ ei − now           refilled units are not returned twice; this covers every later j that has proceeded, as gj ≤ now
//	r ≤ B·I − nj·I − Dj    for every later j that still waits: gj was ej − B·I on arrival, and j has since moved up by Dj
//	r = 0                  if a later request waits in a leaky bucket, where gj = ej − nj·I
//
// A charge remembers its mark M (TAT after it) and the bucket's count G of refunded units. G counts refunds to any place but the
// last, and partial refunds to a last place that still waits. It rounds up to a unit. Where TAT's fraction leaves few bits it is
// coarser: at most 1/512 of the burst for N up to 52 bits. Let D be the growth of G since the charge, as a time. Then ei ≥ M − D
// and ei ≥ ti + ni·I; the later of the two, e, stands for ei. TAT − e is at least what later requests spent, so r ≤ B·I − (TAT − e)
// − D protects those that wait. None waits if TAT + D ≤ now + B·I or MaxWait is 0.
//
// A refund is exact for the last place. It is also exact at the instant of the charge if no request waits, which covers rejected
// chains. Otherwise it may return too little, never too much. Without waiters, n units admitted at t return at least n − (now −
// t)·N/Per. With waiters and a burst of 1 they return nothing. A change of rate voids all marks. An evicted bucket passes its G to
// the overflow bucket.
//
// Without MaxWait the leaky bucket decides like the token bucket. With it, output is smooth: a request proceeds at max(TAT, now),
// when all earlier ones have drained. It is rejected if the bucket would hold more than B, or if it would wait too long.
//
// Adaptive is a token bucket whose owner keeps setting the rate to [Rate.Scaled] by the Factor of an [Adaptation]. With x = ln
// Factor, one step is x' = x + g·(aim(p) − x), g ≤ 0.1. Where the pressure p is proportional to the limit, dp/dx = p ≤ 1. The
// steepest slope of aim is ln 4/0.3, so the loop gain is k ≤ 4.62. A fixed point is stable if
//
//	|1 − g(1+k)| < 1    g < 0.35    p is seen at once
//	g·k < 1             g < 0.21    one interval late: z² − (1−g)z + gk
//	gk·(1−g+gk) < 1     g < 0.14    two intervals late: z³ − (1−g)z² + gk
//
// g = 0.1 also damps noise, and covers ⅔ of a change in 10 intervals. While p ≤ ½, a negative x rises by g·ln 4 per step instead.
// No fixed point lies there, because those with x < 0 have p > 0.7.
//
// # Sliding window
//
// Time is cut into sub-windows of exactly Per/Parts, counted from 1970. A request is admitted if it fits into N together with the
// current sub-window and the Parts before it. No interval of length Per touches more sub-windows, so none admits more than N. A
// unit returns between Per and Per·(1 + 1/Parts) after it was spent. A saturated key therefore loses up to 1.6 % with 60 parts, and
// 0.1 % with 1000. A refund goes to the sub-window of its charge, unless that has expired.
//
// # Fixed window, quota, concurrency
//
// A window admits at most N units, so an interval that straddles two may see 2·N. Windows last Per, counted from 1970, or follow a
// [Calendar]. The wall clock is read once at startup, so setting it moves no window.
//
// Concurrency allows N units at once, which a [Charge] releases when it is settled. Retry is Unknown; [Limiter.Await] signals when
// to try again.
//
// # Tiers
//
// A [Tier] gives a request other numbers than the limiter's. A key has one bucket under all tiers. Windows and counts are kept in
// units, so the limit is just an argument. A token or leaky bucket remembers the tier that it was last asked under, and the next
// request under another one converts its debt in units: a key that has spent 5 of 5 has 5 left of 10.
//
// A slower bucket may be too small for the debt. Cutting the debt would give units away, and paying it at the slow rate could take
// years. So the bucket goes on refilling at its old rate, and refuses, until the debt fits. That takes no longer than the old bucket
// needs to refill.
//
// In a fleet, records carry the tier's numbers, so a node that has never seen a key computes the same level. A node follows the tier
// of a peer whose count grows. Keys without room for a bucket have the limiter's own numbers.
//
// # Shared limits
//
// With [Limiter.UseOwners], each key has a node that runs the algorithms above on it, so the limit is exact. Package keyowner has
// that protocol. The rest of this section is about the alternative, which is gossip.
//
// A [Fleet] enforces one limit on N nodes, and no request waits for the network. It is made for rates: buckets, and windows of
// less than a minute. A [CountTable] keeps exact counts. The code uses these terms:
//
//   - hot, cold: a cold key has a local bucket of 1/N of the limit. When half of that is spent the key turns hot: it gets a cell
//     and is reported to peers.
//   - count U: the units that a node has charged to a cell. The reported count only grows during the cell's life.
//   - line: a node's report, P(t) = C + S·(t − t0). It has the count, the forecast rate and the demand D.
//   - level K: what is left for the fleet according to the lines, at most B. dK/dt = R − ΣS, with jumps when new lines correct old
//     ones.
//   - share w, with Σw ≤ 1. A positive level is split by need, m + 2√m + 1, where m is the mean demand over 50 ms and two delays.
//     Rate and debt are split by demand, except for 2 % that is split evenly.
//   - drift: what a node has charged but not reported, U − P. It may be negative.
//   - entitlement: what a node may spend now, e = w·K − drift, plus slack.
//   - slack: max(1, 1 % of (B+R) / N), which lets fractions of units add up to requests. It is at least 2 if 40 ≤ B < 4·N. It
//     applies only while more is left than peers may be asked for before they hear of it.
//
// Algorithm. A request checks e and adds to U. Step reports a key at once, though 2 ms apart, in three cases. Half the entitlement
// is spent while more is available, the forecast goes unused, or demand has changed a lot. Otherwise it reports at regular steps,
// and backs off while nothing changes. A report to the node's loss applies locally at once. One in its favour applies two delays
// and 2 ms later, when the peers' replies are in, backdated to when they received it. The overflow of a full bucket pays off each
// node's drift by its share, and cancels unused forecasts. A refund lowers U. Units already reported stay charged to the fleet, and
// their node may spend them again.
//
// Bound. If all nodes hold the same lines, Σe = ΣwK − Σ(U − P) ≤ K − Σ(U − P), the true level L. A request moves U and L alike. A
// report moves drift into K and leaves L alone. Overflow pays at most Σw·waste. So L never exceeds the level of a single bucket,
// and no node goes below −(slack + ½). Lines differ while frames travel: two nodes may spend the same V·(2·delay + 2 ms) each way,
// at most B in all. V is the greater of R and the key's demand. A lost frame costs R·Interval/2 on average. Levels within max(3,
// B/100) of each other are not reconciled. [Limiter.Excess] returns the sum:
//
//	N·(slack + ½) + min(2V·(2·delay + 2 ms), B) + R·Interval/2 + max(3, B/100)
//
// The first term dominates when many nodes share few units, and exceeds B below 2½ units per node.
// Half the slack would reject two to three times as much of a demand just below the limit.
//
// Bursts. Shares need about 5 ms to follow the demand, and a burst can be over by then. So a node whose share is spent may take a
// loan: beyond its last report it may spend K/k, where K includes that report. At first k is N. From two delays after a report in
// its favour until that report applies, k counts only the node and its busy peers, and is at least 2. A peer is busy if its count
// grew in the last 50 ms, or its demand is a unit in that time. A loan is reported at once, and a peer that it overdraws reports
// its drift at once. So the units that are spent twice were asked for while frames travelled, which is the bound's second term. A
// node borrows at most B/N between two reports, so all unreported loans are at most B. A burst can be too short to show in V, so
// Excess counts at least N times this node's largest loan for that term. There are no loans while a peer is unheard, none if a
// round trip takes over 2 ms, and none of a fixed window, which could not repay them.
// A burst that is over within 4 ms at a single node still gets only a part of B.
//
// Large requests. That sum is for requests of one unit. A request for more than a node's part passes if the limit is nearly
// unspent, all nodes are heard, and what is left covers it. Every other node can do the same until the frame arrives. Excess
// therefore adds N − 1 times the largest request that this node has granted. A bucket owes that afterwards. A window
// carries no debt forward, so a client that times its requests to reach all nodes at once can gain that excess in every window.
//
// Retries. Shares move, so Retry follows from the level: it is when the fleet has the units, and at least one round trip. A sliding
// window rounds up to the end of a sub-window. After a refusal, the node's next request may exceed its share if the fleet has the
// units. Forecasts of idle peers count as left, and half a second of each busy peer's demand counts as spent. The node reports that
// request at once; it is a large request for the bound. Just after a peer has spent, Retry is up to 0.5 s and two intervals, until
// the peer has reported that it stopped. Retry cannot allow for units that peers spend later or have not reported. While a peer
// is unheard, only the node's own share counts.
//
// Overdrafts. [Charge.Correct] makes a key hot and reports at once if it uses up the node's share. Spent units lower the level without
// limit, so every node refuses as long as a single limiter would. Forecasts and presumed spending lower it to −B at most, and a
// bucket's by another 0.5 s of refill and its MaxWait. A bucket's overdraft during a split of over a second stays on its side.
//
// Loss. A burst at one node loses (1 − w)·R per second to overflow, until half its share is spent and a frame has arrived.
//
// Levels. Nodes that join or return have computed different levels. Each moves towards the median of its peers, which an honest
// majority bounds. With a single peer it rises no further than the counts allow. A lying peer can use up a limit but cannot raise
// it. Counts only grow, and forecasts and presumed spending return no more than they were charged. A bucket that has nearly
// refilled since would have overflowed without them, so they also return no more than it has lacked ever since.
//
// Silence. A peer unheard for four intervals may be spending its whole share, so that share is reserved. Both sides size it by the
// mean demand before the cut. They agree within a percent or two, and together spend R. A node that most of its peers cannot hear
// does the same. After 4.5 s a minority keeps only a tenth of its share w. The majority takes over that share 2 s after the failure
// detector fires, as it does that of a crashed node. Until the split heals the fleet then admits R·(1 + w/10). The minority resumes
// when it hears all nodes, or a majority for 2 s; any sooner, its share could be spent twice. Exact halves each take the whole
// limit after 10 s, and any part does after a minute. When a split heals, buckets restart empty.
//
// # Memory
//
// Buckets live in shards (4 per processor, at least 64), each a compact hash table under a mutex. Entries of 48 bytes never move;
// an open-addressed index of tagged 4-byte cells points to them. A key costs 53 to 60 bytes and two or three cache misses. A
// sliding-window key that spends in three or more sub-windows adds a ring of 4·(Parts+1) bytes. Without room for the ring, an older
// sub-window is merged into a newer one.
//
// Shards use a mutex because the exact state is two words, and a change of rate must be atomic. Many shards keep the pauses for
// growth and conversion under 1 ms at 1 M keys. Padding them to cache lines showed no gain.
//
// The memory limit is hard, per limiter and per [Budget]. A bucket that owes nothing gives its slot to a new key; a shard checks 16
// entries before it grows. A full shard also evicts the buckets that owe no more than its overflow bucket, which pays for the keys
// that find no room (Stats.Overflow). A key that gets room starts at zero, and one that is used up is
// never evicted. Seats return to the bucket they came from, so new keys share until all have returned. Keys are keyed hashes:
// a client cannot target a shard or another client's bucket.
//
// # What this package does not do
//
// It knows nothing of HTTP, configuration, metrics, sockets or the names of keys. A hierarchy of limits is just the order of a
// Charge's steps. It reuses the slots of idle keys but never frees them. It has no queue: callers do their own waiting.
//
// A fleet does not vote, keep a log, detect liars or know its intended size. A node that starts in isolation takes the whole limit.
// A node that only a few peers cannot hear carries on, and may exceed the share that they reserved for it.
package limiter
