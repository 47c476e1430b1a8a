// Package overload decides whether a pool needs a concurrency limit, and finds it. It does no I/O and reads no clock.
//
// # The model
//
// A server works on W requests at once, and takes B for each. With N requests in flight, its latency R and throughput X are
//
//	R = B · max(1, N/W)        X = N/R = min(N, W)/B
//
// We call N the crowd, W the size, and R/B the stretch. Below W, a limit costs throughput and gains nothing. Above W, it costs
// nothing, and moves the queue to the gateway, where priorities apply. Neither W nor B is known, and both change.
//
// # The sign
//
// A queue delays every request. A hung path, a cancellation or a long poll delays only itself. So the controller watches the
// quickest requests, as CoDel does. A response is prompt within 1.5 times the lower quartile of its group, which is learned only
// in crowds that the server has had room for. An alarm needs a streak without prompt responses, of the pool or of one group.
//
// A group is a kind of request, as package pathgroup finds them. Groups that take under a fifth of the typical time are cheap.
// They often pass the queue, so the costly groups also have a streak together.
//
// A streak has two possible causes: N has passed W, or B has risen. In the first case R depends on N, and in the second it doesn't.
// Requests arrive in crowds of different sizes, so the streak itself often tells. A new B is then learned without any limit.
// If the streak points to a queue, or can't tell because the crowd is fixed, the controller tests.
//
// # The states
//
//	Open       no limit                    Testing after an alarm; Stalled if no request is answered
//	Starting   the configured initial      like Open; it doubles when a request that filled it is prompt
//	Testing    X·B at first, as in BBR     Limiting if latency follows the limit; Open if it doesn't, or the time runs out
//	Limiting   a cycle around W            Open when it is rarely reached; Stalled if no request is answered
//	Stalled    a sixteenth of W            Limiting when responses return
//
// X·B is W for a full server, however long its queue. Stalled exists because most servers finish the requests whose clients have
// left, and retries then keep them busy with nothing else (Bronson et al., Metastable Failures in Distributed Systems, 2021).
// If a few responses still arrive, the limit is halved instead, until most do.
// Groups that stay prompt beside the queue are exempt from the limit, and so are groups that hung before it formed.
// A cheap group that was late earns its exemption back, unless it takes a noticeable part of the permits.
//
// Each change of state names its rule. One guard stands above all of them: a limit is lifted if requests wait for it, and the
// server answers clearly fewer of them than without it, and no faster. It waits while many requests time out.
//
// # The cycle
//
// Each round measures one limit. The limit rises in doubling steps until the stretch passes 1.4, and is then cut to a share k of
// it, a little below N·B/R. By the model, the cut takes either R or X to k times its value:
//
//   - R falls. The queue was real, and the round has measured B again. The limit returns to a little above W.
//   - X falls. The latency is the server's own. It becomes B, the cut is undone, and the limit rises until the demand fits.
//
// So B rises only after fewer requests have failed to lower it. A round goes by the lower quartile, because the mean of a short
// round lacks the long requests that it began, and has those of the round before.
//
// Long polls and hung requests take permits and no worker. Only X·R of the crowd is active, and cuts apply to that part. If the
// others take all permits, a few scouts pass the limit, and a quick response to one of them raises it.
//
// # Limits
//
// A queue is found only once it exists, so a flood first puts several times W into the server. Delays under 5 ms and crowds
// under 8 raise no alarm. Nor does a queue that many requests of the same group pass, or a group that goes from slightly late
// responses to timeouts while another costly group stays prompt. Gateways that each run a controller for one server see less
// effect from their own cuts, and keep a longer queue in it than one controller does.
package overload
