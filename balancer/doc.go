// Package balancer picks a healthy endpoint and learns from the result.
//
// A request takes a [Lease] from a [Pool] for each attempt. It reports the outcome at the response header, and releases the lease
// at the last byte. Reports feed the latency average, passive health and the endpoint's [Breaker].
//
// # Picking
//
// Leases read an immutable view, which is replaced when membership or health changes. Each priority has two tiers: the local zone,
// and the other usable endpoints. They merge in panic mode, or when less than 70 % of the local zone is usable. A lease looks in each
// tier for an untried endpoint with room and a willing breaker, then among those already tried. Consistent hashing covers all
// members and filters by health, so a failing endpoint moves only its own keys.
//
// [Pool.LeaseOwner] and [Pool.LeasePinned] are for clients whose sessions live at one endpoint. Ill health moves them, but load
// does not.
//
// # Health
//
// An endpoint is healthy, draining (by the operator), unhealthy (by probes), ejected (by failed requests) or resting (at its own
// request).
//
// A new endpoint is probed at once. One that joins a healthy endpoint gets no requests until then.
// As in Envoy and HAProxy, the first probe decides alone. After that it takes
// Fall failures or Rise successes in a row. Probes come at 70 to 90 % of the interval, which leaves time for the Rise. Like
// HAProxy's fastinter, they come at a tenth of it during a count, after a request's Fault, and for five intervals after going down.
// With a 2 s interval and Fall 3, a dead endpoint is out 0.4 to 0.6 s after the first failed request. A recovered one is back
// within one interval.
//
// Passive health ejects after ConsecutiveFailures, or at ErrorRate over at least MinRequests in 10 s. Repeated ejections last Eject
// × 1, 2, 4, 8, 10. The series restarts when an endpoint stays in for as long as it was out. MaxEject limits the ejected share, but
// one ejection is always allowed, and the last healthy endpoint stays. Ejected endpoints are used if probes or the operator remove
// all others. After an ejection an endpoint is on trial: it gets one request at a time until it responds well, and one failure
// ejects it again. [Lease.Rest] describes rests.
//
// Passive health also counts a [Lease.ServerError], and an Abandoned wait that is longer than a peer usually takes. The breaker
// counts neither. An endpoint that hangs is ejected before anything is reported, once ConsecutiveFailures attempts are overdue.
//
// Panic mode begins when the healthy share falls below Panic. All endpoints that are not draining are then used, so that the few
// healthy ones are not overwhelmed. If probes find none healthy, Lease returns NoEndpoint at once.
//
// A failed probe followed by Rise successes is a recovery: it ends an ejection and half-opens the breaker. A long breaker timeout
// therefore does not outlast a short fault. An endpoint that fails only requests keeps its timeout.
//
// Without probes, Hooks.Connect is called each second for an endpoint that is ejected or has an open breaker. A success after a
// failed connection is a recovery too, as far as [Config.ReconnectEndsEjection] and [Config.ReconnectHalfOpens] allow.
//
// # Blame
//
// A failed connection is always the endpoint's fault. Any other failure may be the request's, so it ejects, rests or opens a breaker
// only if two tests agree. First, its path was not failing already: it has not failed before, or an endpoint has served it since.
// Second, the endpoint fails far more often than its peers, by a G-test or, in light traffic, by its failures in a row. An endpoint
// that has a standby and serves nothing needs neither test, and nor does the breaker under [Pool.LeaseWithFallback].
//
// # The last endpoint
//
// Shutting an endpoint out helps only if another can take its requests. An endpoint is the last when every other is out of use, has
// a breaker that is not closed, or is suspect. Suspect means that in the last 2 s it refused a connection or failed everything
// that it got. The last endpoint is not ejected. Only failed connections open its breaker, for a second at most. If its breaker was
// already open it is used anyway, or tried each second if it was unreachable. [Pool.LeaseWithFallback] is the exception.
// With [Config.LenientBreakers], an unreachable one gets every request too, and its first response half-opens its breaker.
//
// [BreakerConfig.GuardsLast] and [BreakerConfig.Plain] make an opening binding: no request passes it, and no outage shortens it.
//
// When the last endpoint refuses a connection or fails often enough to be shut out, the pool has an outage. Ejections and rests
// end. For the next 10 s, breakers open for a second at most and host names are resolved each second. Probes can take the last
// endpoint out; they then run at least twice a second.
//
// # Peers
//
// Gateways may share which breakers are open ([Pool.AppendBreakers], [Pool.Hear]). While a peer's is open, a quarter of
// FailureThreshold opens ours, so that not every node pays the full threshold. This is only a hint: a breaker opens on its own
// failures and closes on its own trials.
//
// # Slow start
//
// A new or returning endpoint ramps linearly from 10 % to all of its weight over SlowStart. A pool's first endpoints start at full
// weight. P2C and LeastRequests divide their cost by the ramp. RoundRobin, Weighted and Random accept a pick with that probability.
// RingHash and Maglev ignore it, because moving keys twice costs more than it saves.
//
// # Time and locks
//
// Time is an argument; only [Pool.Run] and [Pool.SetDrains] read Hooks.Now. Ejections and rests expire even without Run.
// One mutex guards membership and another health, both off the hot path. Only Attach and Select are called under either. Addresses
// hash alike in every process, so gateways with the same configuration agree. Each algorithm cites its source where it is
// implemented.
//
// # What this package does not do
//
// It leaves connections, probes and DNS to hooks. It does not queue, decide whether an attempt may be retried, or interpret status
// codes. It has no wire format for peers, and discovers nothing: the caller passes each new list to Reconfigure.
package balancer
