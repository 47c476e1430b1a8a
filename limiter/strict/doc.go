// Package strict enforces exact fleet-wide limits in Redis, with one script call for a chain of limits.
//
// A [Store] connects to a single server, a Sentinel group or a cluster, and detects which. A [Policy] is a compiled limiter.Spec.
// [Store.Take] charges all steps of a chain or none, and decides as package limiter does. [Store.Correct] and [Store.Release]
// settle later. While Redis is down, Take fails at once with [ErrAway] and the caller chooses the fallback.
//
// # The script
//
// The script in lua/ reads every step's bucket, decides in order, and spends only if no hard step rejected. Redis runs it atomically. Errors
// such as a wrong key type or lack of memory occur before the first write. The script returns the buckets as it found them, and the
// gateway derives Left, Wait, Retry and Reset. Tests compare the results with package limiter's.
//
// Time is the server's, in microseconds. If the clock steps back, debts move with it, so no client gains or loses. A step forward
// refills buckets, because Redis has no monotonic clock. A failover may cause either.
//
// # Token and leaky bucket
//
// Lua numbers are float64, so integers are exact up to 2^53 = 9.007e15. A unit costs per/num microseconds, in lowest terms. An
// instant is whole microseconds plus a fraction in ticks of 1/num:
//
//	us < 2^53      now is 1.8e15 (until 2055: 2.7e15); the bucket owes 2^61 ns = 2.31e15 at most, and a burst costs no more
//	               than that, so that now + owed + cost ≤ 7.3e15
//	frac < num     num ≤ 2^52, so that the sum of two fractions is below 2^53; NewPolicy refuses finer rates
//
// The script only adds, subtracts and compares such pairs; the gateway supplies exact costs. Package limiter's bound therefore
// holds exactly: Burst + T·N/Per units in any interval T.
//
// When a key's numbers change, debt is kept in units, rounded up by a relative 2^-40 and to a microsecond. It is not cut to a smaller
// burst: during a rolling reload old and new limits alternate, and each switch would give away a burst. A debt that a slower bucket
// can't hold goes on refilling at its old rate, and the bucket rejects until the debt fits, or until [Store.Forget].
//
// Refunds follow package limiter's derivation, with the refunded total kept exactly. A Mark refunds nothing after a change of
// policy or clock, or once its bucket has expired.
//
// # Windows, quotas, seats
//
// Fixed windows and quotas store their period with the count; windows are counted from 1970. For a quota the gateway sends two
// consecutive calendar periods, and the server picks the current one. If neither fits, it returns its time and the gateway retries.
// A count from a different but overlapping period is carried over.
//
// Sliding windows work as in package limiter. Instant t is in sub-window ⌊t·p/q⌋, so windows must be whole microseconds. A decision
// costs one HMGET, plus one for newly expired cells. A rejection reads up to Parts cells to compute Retry. If the window changes, usage
// keeps its age to within a cell. If the clock steps back, all usage counts as spent now.
//
// A seat has a lease, a minute by default, which its gateway renews three times per term. A crashed gateway's seats are free within
// one lease. Renewals restore seats that Redis has lost. After an outage longer than a lease, occupied seats may look free until
// the next renewal.
//
// The other algorithms can hold the estimates of running requests as seats, in a second key ([Policy.TrackEstimates]). The count
// includes them either way. They decide whether a rejected request should retry soon, and what stays charged in a quota after
// [Store.Forget]. Such a seat ends early if its units leave the count, because a refund would then free nothing.
//
// Counts stay below 2^52. A key expires a second after its bucket is full, its window is over, or its lease ends.
// The keys of a quota that never renews have no expiry.
//
// # Several lengths
//
// During a canary or a rolling reload, gateways use one key with different lengths: another window, other sub-windows, or another
// rate of a bucket. Converting one count back and forth would let the shorter length erase what the longer one must remember.
// So the script keeps a copy of each length's count in a second key, and swaps the caller's copy into the count's own key.
// With one length, the second key is missing and costs one GET.
//
// A length starts with the converted count of the length that wrote last. From then on every charge and refund reaches all
// copies, and each gateway holds the fleet's traffic against its own limit. Other rates can empty a bucket but not put it in debt,
// and their refunds never return its own charges. A copy outlives its own gateways' usage, and is dropped if they stay away.
//
// Calls during the move of a cluster slot convert the count without making a copy.
//
// # Former ids
//
// A policy may inherit counts from other ids ([Policy.Inherit]), to which other gateways may still write. Those know nothing
// of this, so each count involved gets a second key, its base: the value that it had when the counts were last made equal. The merged
// count is the policy's base plus what each count has gained or lost since its own base, per sub-window. The script writes it to all
// counts and bases, and later changes too. So nothing is added twice, and such a gateway sees the whole count. A former key expires
// with its period, or two sliding windows after the last write under its id; then it costs one read.
//
// # Redis Cluster
//
// Keys are prefix:{group}:kind+policy:key. The group, by default the key itself, selects the slot. A chain within one group is one
// script call on one node.
//
// Other chains run slot by slot, in step order, each on its node's clock. If a slot rejects, Take refunds the earlier ones before
// it returns. Meanwhile other requests see those units as spent, so put the narrowest limit first. No request is ever wrongly
// admitted. If a refund is lost (Stats.Dropped), the units stay spent, and seats stay taken until their lease ends.
//
// The package routes commands itself, because go-redis's cluster client resends after network errors and could charge twice. A
// failed node affects only its slots, unless cluster-require-full-coverage is on, as it is by default.
//
// # Load and outages
//
// Each server has a queue of 32,768 calls and four senders, which pipeline up to 128 calls without waiting for more. Unless the server
// is sharded, up to 64 steps share one run of the script, in which each chain succeeds or fails alone. A call is resent only after
// NOSCRIPT, CROSSSLOT, MOVED, ASK or TRYAGAIN. The timeout covers queueing and the round trip. Corrections have their own queue of
// 8192. Calls that find a queue full fail or are dropped, and are counted.
//
// A server's breaker opens after three failed batches in a row, or after a timeout of a second or more without any reply.
// It opens at once on a refused connection, or a reply such as
// LOADING, READONLY, OOM or NOAUTH. Queued and new calls then fail without using the network, so only calls in flight wait for a
// timeout. Every 100 to 500 ms a probe runs the policies' commands on scratch keys, and success closes the breaker. A healthy
// server is probed once a second. With quotas or long windows, each probe advances a marker that shows a loss of data.
//
// After ErrAway the chain may have been charged, but at most once. Seats in a late reply are released. Other units follow
// [Store.SettleLate], because the request may have been admitted.
//
// The server must be Redis 5 or newer, or Valkey. Its user needs +evalsha +script|load +info +cluster|slots +asking +del +get +set
// +time +hmget +hincrby +hset +hdel +pexpire +zscore +zrangebyscore +zadd +zrem on prefix:*, and +sentinel|masters on sentinels.
// From Redis 6 on, +info is needed only to report the eviction policy.
//
// # What this package does not do
//
// It has no fallback limit, rejection cache or token leasing: every decision is a round trip. It does not wait for replicas, so a
// failover may forget recent charges. It has no adaptive limits, because each gateway finds its own rate. Lost corrections are not
// resent, since they may have arrived. Anyone with write access to the keys can change the limits. It knows no HTTP, configuration
// or metrics.
package strict
