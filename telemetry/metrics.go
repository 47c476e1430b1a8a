package telemetry

import "github.com/prometheus/client_golang/prometheus"

// descs lists every metric made by desc, for Describe.
var descs []*prometheus.Desc

func desc(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc("weir_"+name, help, labels, nil)
	descs = append(descs, d)
	return d
}

// docs/metrics.md is generated from these: go test ./telemetry -run TestReference -update.
var (
	httpRequests   = desc("http_requests_total", "Finished requests, by status class. An HTTP request whose client left before the response counts as 499.", "route", "method", "code")
	httpDuration   = desc("http_request_duration_seconds", "Time from receiving the request headers to sending the last byte of the response.", "route")
	httpIn         = desc("http_request_bytes_total", "Request body bytes received.", "route")
	httpOut        = desc("http_response_bytes_total", "Response body bytes sent.", "route")
	httpFailures   = desc("http_failures_total", "Failed requests and gRPC calls, by reason: error_response (from an endpoint), no_response or gateway. Shed requests and fixed responses don't count.", "route", "reason")
	httpAbandoned  = desc("http_abandoned_total", "Requests whose client left before the response began.", "route")
	httpUnanswered = desc("http_unanswered_total", "Abandoned requests whose client had waited far longer than the route usually takes. Long polls don't count.", "route", "pool")
	httpTooMany    = desc("http_too_many_requests_total", "Responses with status 429 or gRPC's RESOURCE_EXHAUSTED, by source: gateway, or an endpoint of the pool.", "route", "pool", "source")
	httpWait       = desc("http_first_byte_seconds", "50th and 99th percentile of the wait for response headers on this gateway in the last 30 seconds, within 13%.", "route", "percentile")
	latencyTarget  = desc("latency_target_requests_total", "Requests that had a latency target, by result: met, missed (late or failed), or refused (shed, or rejected by the pool's queue).", "route", "result")
	grpcResponses  = desc("grpc_responses_total", "gRPC calls, by the status returned to the client. Interrupted calls are not counted.", "route", "code")
	tunnels        = desc("tunnels", "Open WebSockets and other tunnels.", "route")
	tunnelBytes    = desc("tunnel_bytes_total", "Tunnel bytes from clients (in) and to clients (out).", "route", "direction")
	messages       = desc("websocket_messages_total", "WebSocket messages from clients (in) and to clients (out).", "route", "direction")
	eventStreams   = desc("event_streams", "Open event streams (text/event-stream).", "route")
	eventBytes     = desc("event_stream_bytes_total", "Bytes sent in event streams.", "route")
	events         = desc("events_total", "Events sent in event streams, including standalone comments.", "route")
	refusals       = desc("refusals_total", "Requests refused by the gateway rather than by an endpoint.", "reason")
	floods         = desc("http2_floods_total", "HTTP/2 connections closed for flooding, by the limit that they exceeded.", "listener", "kind")
	panics         = desc("panics_total", "Requests that ended in a panic.")
	exprErrors     = desc("expression_errors_total", "CEL expressions that could not be evaluated for a request.")
	mirrorsDropped = desc("mirrors_dropped_total", "Requests not mirrored because they were too large, or too many were in progress.")

	upstreamRequests = desc("upstream_requests_total", "Request attempts sent to an endpoint, by status class. The 'code' label is 'none' if there was no response.", "pool", "endpoint", "code")
	queueDepth       = desc("queue_depth", "Requests waiting for a permit in a pool.", "pool", "priority")
	queueWait        = desc("queue_wait_seconds", "Time that queued requests waited for a permit.", "pool")
	queueFlows       = desc("queue_flows", "Distinct values of queue.by that currently share a pool's queue.", "pool")
	queueDelay       = desc("queue_delay_seconds", "Shortest recent wait in a pool's queue, which indicates a persistent backlog.", "pool")
	queueRefused     = desc("queue_refused_total", "Requests rejected because they could not get a concurrency permit for a pool.", "pool", "priority", "reason")

	concurrencyLimit    = desc("concurrency_limit", "Current concurrency limit of a pool; 0 means no limit. With shared permits, this is the number of permits that this gateway holds, which may be 0.", "pool")
	concurrencyInflight = desc("concurrency_inflight", "Requests that currently count against a pool's concurrency limit.", "pool")

	fleetLimit      = desc("concurrency_fleet_limit", "Cluster-wide concurrency limit of a pool. Every gateway reports the same value, so don't sum across gateways.", "pool")
	fleetInflight   = desc("concurrency_fleet_inflight", "Shared permits in use for a pool, across all gateways.", "pool")
	fleetGateways   = desc("concurrency_fleet_gateways", "Gateways that share a pool's concurrency limit.", "pool")
	fleetDepth      = desc("queue_fleet_depth", "Requests waiting for a shared permit, across all gateways.", "pool", "priority")
	fleetDelay      = desc("queue_fleet_delay_seconds", "Shortest recent wait in a pool's cluster-wide queue.", "pool")
	permitsUnshared = desc("concurrency_unshared", "Set to 1 if some gateways don't share a pool's concurrency limit even though the limit's 'scope' is 'cluster', otherwise 0.", "pool")

	tenantShare   = desc("queue_tenant_share", "Share of a pool's recent usage that came from each of the busiest tenants (queue.by values), from 0 to 1. Covers all gateways if 'scope' is 'cluster'.", "pool", "scope", "tenant")
	tenantPermits = desc("queue_tenant_permits", "Average number of permits recently held by each of the busiest tenants (queue.by values). Sum across gateways only when 'scope' is 'local'.", "pool", "scope", "tenant")

	loadLevel   = desc("load", "Gateway load by signal, where 1 is full. The series labeled 'all' reports the highest load of any signal or pool.", "signal")
	poolLoad    = desc("pool_load", "Load of a pool's queue and endpoints, where 1 is full.", "pool")
	shedTotal   = desc("shed_total", "Requests refused before queueing because the gateway or the pool was overloaded.", "pool", "priority")
	degradedOff = desc("degraded", "Set to 1 if a feature is turned off because of load, otherwise 0.", "feature")

	sinkUp      = desc("sink_up", "Set to 0 if the last delivery to a sink failed, otherwise 1.", "sink")
	sinkLag     = desc("sink_lag_seconds", "Age of the oldest item waiting for delivery to a sink.", "sink")
	sinkPending = desc("sink_pending", "Items waiting for delivery to a sink.", "sink")
	sinkAside   = desc("sink_set_aside", "Events set aside because a sink refused them but accepted other events. They are kept until resent or discarded.", "sink")
	sinkDropped = desc("sink_dropped_total", "Items dropped without being delivered to a sink.", "sink")
	sinkSuccess = desc("sink_last_success_timestamp_seconds", "Unix time of the last delivery to a sink; 0 if nothing has been delivered yet.", "sink")

	alertsFiring = desc("alerts_firing", "Alerts that are firing in the fleet, including silenced ones.", "kind")

	usagePayers       = desc("usage_payers", "Recently active billing accounts held in memory, capped by `usage.payers`.")
	usageOverflow     = desc("usage_overflow_total", "Requests counted as `weir:overflow` because there were too many billing accounts.")
	usageGaps         = desc("usage_gaps", "Unaccepted gaps in the fleet's usage data for the current and previous month.")
	usageJournalBytes = desc("usage_journal_bytes", "Size of the usage records waiting for delivery to a sink.")
	usageJournalFull  = desc("usage_journal_full_ratio", "Fraction of the usage journal that is in use. At 1, the oldest records are dropped.")
	usageJournalUp    = desc("usage_journal_up", "Set to 0 if the usage journal cannot be written, otherwise 1.")

	analyticsSeries     = desc("analytics_series", "Time series monitored for anomalies.")
	analyticsOpen       = desc("analytics_open_anomalies", "Ongoing anomalies in the fleet, excluding planned events and false alarms.")
	analyticsIncomplete = desc("analytics_incomplete_intervals_total", "Intervals excluded from the anomaly detection baselines because a gateway restarted, paused or was unreachable.")

	switchShare    = desc("switch_share", "Fraction of clients for which a feature flag is currently on, from 0 to 1.", "switch")
	switchDegraded = desc("switch_degraded", "Set to 1 if a feature flag is turned off because of load, otherwise 0.", "switch")

	shapingBytes  = desc("shaping_bytes_total", "Body bytes that passed through a shaping rule.", "rule", "direction")
	shapingWaits  = desc("shaping_waits_total", "Body chunks that a shaping rule delayed.", "rule", "direction")
	overrideBytes = desc("shaping_override_bytes_total", "Body bytes of the flows of a shaping rule's override. The 'override' label is its name or position, or 'default' for the other flows.", "rule", "direction", "override")
	overrideFlows = desc("shaping_override_busy_flows", "Flows of a shaping rule's override that are transferring data.", "rule", "direction", "override")
	shapingFlows  = desc("shaping_flows", "Flows that a shaping rule currently tracks.", "rule", "direction")

	upstreamDuration   = desc("upstream_duration_seconds", "Time from the start of an attempt until the response headers arrive or the attempt fails.", "pool")
	poolDemand         = desc("pool_demand", "Permits that a pool's traffic has needed in the last 10 seconds, at its usual response time. Includes requests that were queued, shed or refused for lack of room. Sum it over the gateways.", "pool")
	poolDemandForecast = desc("pool_demand_forecast", "Peak demand expected in the next 10 minutes, from the same hour of earlier days and weeks. Absent until there are two days of history.", "pool")
	upstreamRetries    = desc("upstream_retries_total", "Retry attempts sent to a pool's endpoints.", "pool")

	upstreamHealthy        = desc("upstream_healthy", "Set to 1 if an endpoint is healthy, 0 if it is unhealthy, ejected or draining.", "pool", "endpoint")
	upstreamInflight       = desc("upstream_inflight", "Request attempts in flight to an endpoint.", "pool", "endpoint")
	upstreamTunnels        = desc("upstream_tunnels", "Open WebSockets and other tunnels to an endpoint. Includes responses to slow clients that no longer count against the concurrency limit.", "pool", "endpoint")
	upstreamPanic          = desc("upstream_panic", "Set to 1 if a pool uses all endpoints because too few are healthy, otherwise 0.", "pool")
	upstreamDiscoveryUp    = desc("upstream_discovery_up", "Set to 0 if the lookup of a pool's host name or discovery source is failing, otherwise 1. The pool keeps its last known endpoints.", "pool", "source")
	upstreamRetriesRefused = desc("upstream_retries_refused_total", "Retries that the retry budget did not allow.", "pool")
	upstreamPauses         = desc("upstream_pauses_total", "Pauses of a pool with pause_on_429. Every gateway counts each pause of the fleet.", "pool")
	upstreamPauseLeft      = desc("upstream_pause_remaining_seconds", "Time until a pool's pause ends, or 0 if the pool is not paused.", "pool")
	breakerState           = desc("breaker_state", "State of an endpoint's circuit breaker: 0 closed, 1 half open, 2 open.", "pool", "endpoint")
	breakerTransitions     = desc("breaker_transitions_total", "State changes of an endpoint's circuit breaker.", "pool", "endpoint")

	limiterKeys      = desc("limiter_keys", "Rate limit buckets in memory.", "policy")
	limiterBytes     = desc("limiter_bytes", "Memory used by a policy's buckets.", "policy")
	limiterEvictions = desc("limiter_evictions_total", "Refilled buckets that were evicted to make room for another key.", "policy")
	limiterOverflow  = desc("limiter_overflow_total", "Rate limit decisions that used a bucket shared with other keys because limiter memory was full.", "policy")
	penalties        = desc("limiter_penalties", "Keys that are under a penalty. Every gateway reports all penalties of a shared policy.", "policy")
	penaltiesDropped = desc("limiter_penalties_dropped_total", "Penalties that were not imposed because their part of node.limiter_memory was full.")
	limiterWait      = desc("limiter_wait_seconds", "Time that requests waited for a policy, including those refused afterward.", "policy", "mode")
	limiterFactor    = desc("limiter_adaptive_factor", "Current multiplier of an adaptive policy's limit.", "policy")
	limiterMemory    = desc("limiter_memory_bytes", "Memory used by all buckets.")
	limiterMemoryMax = desc("limiter_memory_max_bytes", "Memory limit for all buckets (node.limiter_memory).")

	requestMemory    = desc("request_memory_bytes", "Memory that requests hold or have reserved for their bodies and buffers.")
	requestMemoryMax = desc("request_memory_max_bytes", "Memory budget for all requests. Requests can exceed it while the process has free memory.")
	limiterSettles   = desc("limiter_settles_total", "Requests charged the cost from the 'settle' expression (settled), or the initial cost because the expression failed (estimated).", "policy", "result", "mode")
	limiterDecisions = desc("limiter_decisions_total", "Policy decisions. In shadow mode, refusals are counted but not enforced.", "policy", "decision", "mode")

	limiterExcess = desc("limiter_excess_units", "Amount by which a shared limit can be exceeded in the worst case (bound), and the largest excess known to this gateway (seen).", "policy", "kind")

	clusterMembers = desc("cluster_members", "Gateways in the cluster, including this one.", "state")
	clusterLag     = desc("cluster_lag_seconds", "Age of the latest report from another gateway.", "node")
	clusterBytes   = desc("cluster_bytes_total", "Bytes exchanged with other gateways.", "direction")
	clusterFrames  = desc("cluster_frames_total", "Usage messages exchanged with other gateways.", "direction")
	clusterDropped = desc("cluster_frames_dropped_total", "Messages from other gateways that were dropped because they arrived faster than they could be processed.")
	clusterRefused = desc("cluster_refused_total", "Refused gateway announcements: name_taken (a live gateway has that name) or not_allowed (another cluster or version).", "reason")
	clusterShare   = desc("cluster_share", "Multiplier applied to this gateway's share of each shared rate limit. Below 1 while the gateway can reach less than half of the cluster.")
	clusterHotKeys = desc("cluster_hot_keys", "Keys of approximately shared limits whose usage is exchanged between gateways because the keys are close to their limit.")

	clusterOwnerWaits    = desc("cluster_owner_waits_total", "Requests that waited for the gateway that owns their key in a shared rate or concurrency limit.")
	clusterLateDecisions = desc("cluster_late_decisions_total", "Decisions of shared limits that this gateway made by the usage it knew, because another gateway did not answer in time.")
	clusterOwnerTimeouts = desc("cluster_owner_timeouts_total", "Requests that this gateway decided alone, because the owner of their key did not answer in time.")
	clusterOwnerRecords  = desc("cluster_owner_records_total", "Questions, answers and reports about keys that this gateway sent to other gateways. One message can carry many of them.")

	clusterCountWaits   = desc("cluster_count_waits_total", "Requests that waited for other gateways to grant units of a shared limit.")
	clusterCountRetries = desc("cluster_count_retries_total", "Requests that waited for units of a shared limit and were told to retry, because the wait timed out or an unresponsive gateway holds the units.")
	clusterCountSilent  = desc("cluster_count_silent_members", "Gateways that are not exchanging usage counters with this gateway because they are unresponsive or run an older version.")

	controlUp       = desc("control_up", "Set to 1 if this gateway is in sync with the control store and can make changes, otherwise 0.", "backend")
	controlRewound  = desc("control_rewound", "Set to 1 if the control store has lost changes and needs operator action, otherwise 0.")
	controlFileOK   = desc("control_file_ok", "Set to 0 if control.db cannot be written, otherwise 1.")
	controlLeader   = desc("control_leader", "Set to 1 if this gateway is the Raft leader, otherwise 0.")
	controlRevision = desc("control_revision", "Latest control store revision known to this gateway.")
	controlApplied  = desc("control_applied_revision", "Control store revision that this gateway has applied, apart from any entries that the gateway rejected.")
	controlMisfits  = desc("control_misfits", "Control store entries rejected as incompatible with this gateway's configuration file.")
	controlMisfit   = desc("control_misfit", "Set to 1 for each of the first 100 control store entries that this gateway rejected. Run `weir control status` to see the reasons.", "key")
	controlEntries  = desc("control_entries", "Policies, settings, drains and feature flags in the control store.")
	controlRecords  = desc("control_log_records", "Records in the control store's log.")
	controlBytes    = desc("control_log_bytes", "Size of the records in the control store's log.")
	controlTrimmed  = desc("control_trim_timestamp_seconds", "Unix time when the control store's log was last trimmed, or 0 if never.")

	redisUp       = desc("redis_up", "Set to 1 if Redis responds and accepts writes, otherwise 0.")
	redisCalls    = desc("redis_calls_total", "Redis calls for strict policies.", "result")
	redisDuration = desc("redis_call_duration_seconds", "Duration of Redis calls that received a response.")
	redisLosses   = desc("redis_data_losses_total", "Times that a Redis server was found to have lost its data, including the counters for strict policies.")
	redisDropped  = desc("redis_corrections_dropped_total", "Cost corrections and permit releases that could not be sent to Redis.")

	cacheRequests  = desc("cache_requests_total", "Requests on cached routes, by result: hit, coalesced, stale, rescued, miss, revalidated, pass or unavailable.", "route", "result")
	cacheEntries   = desc("cache_entries", "Cache entries: one for each URL and value of cache.key.")
	cacheBytes     = desc("cache_bytes", "Memory used by stored responses.")
	cacheMax       = desc("cache_max_bytes", "Memory limit of the cache (cache.max_size).")
	cacheFilling   = desc("cache_filling_bytes", "Memory used by responses that are being stored.")
	cacheSending   = desc("cache_sending_bytes", "Memory used by large cached bodies that are being sent, including evicted ones. Each body is counted once.")
	cacheStored    = desc("cache_stored_total", "Responses stored in the cache.")
	cacheFreshened = desc("cache_freshened_total", "Stored responses that the endpoint confirmed as still valid.")
	cacheEvicted   = desc("cache_evicted_total", "Cache entries evicted to free memory.")
	cachePurged    = desc("cache_purged_total", "Responses purged, or invalidated by a write request.")
	cacheUntold    = desc("cache_untold_total", "Cache invalidations not sent to other gateways because there were too many at once.")
	cacheRefused   = desc("cache_refused_total", "GET responses not stored. Reasons: forbidden (no-store, private or Authorization), unfit (status or type), silent (no freshness stated), varies (Vary too broad), cookie (see ignore_cookies), too_large, no_room (too much in transit), purged (while arriving).", "reason")

	compressBytes   = desc("compress_bytes_total", "Response bytes before (in) and after (out) compression.", "route", "direction")
	compressSkipped = desc("compress_skipped_total", "Responses sent uncompressed because compress.max_memory was reached.", "route")

	tokenChecks   = desc("jwt_checks_total", "JWT lookups: cached as valid (good), cached as invalid (bad), or not cached and verified (checked).", "result")
	tokenKeys     = desc("jwt_keys", "Keys available for verifying tokens.")
	tokenStale    = desc("jwt_keys_stale", "Set to 1 if the last attempt to load keys from the file or the URL failed, otherwise 0.")
	tokenFailures = desc("jwt_refresh_failures_total", "Failed attempts to load keys from a file or URL.")

	authSourceUp       = desc("auth_source_up", "Set to 0 if the last attempt to use a token issuer, htpasswd file or forward-auth service failed, otherwise 1.", "kind", "name")
	authSourceFailures = desc("auth_source_failures_total", "Failed attempts to use a token issuer, htpasswd file or forward-auth service.", "kind", "name")

	planMissing    = desc("plan_missing_customers", "Customers whose plan is missing from this gateway's configuration file. Their requests get 403.", "plan")
	planLimitsIdle = desc("plan_limits_idle", "Plan limits that refer to a policy that does not exist.")
	blocks         = desc("blocks", "Request blocks that have not expired. Blocks labeled 'inactive' have no effect on this gateway.", "state")

	connections         = desc("connections", "Open client connections.", "listener")
	connectionsAccepted = desc("connections_accepted_total", "Client connections accepted, excluding those that were closed immediately.", "listener")
	connectionsRefused  = desc("connections_refused_total", "Client connections closed immediately after being accepted.", "listener", "reason")
	http3Connections    = desc("http3_connections", "Open HTTP/3 client connections.", "listener")
	http3Requests       = desc("http3_requests_total", "Requests received over HTTP/3.", "listener")
	http3Retries        = desc("http3_retries_total", "QUIC clients that were asked to validate their address because of a flood or a connection limit.", "listener")
	certificateExpiry   = desc("tls_certificate_expiry_seconds", "Unix time at which a certificate expires.", "certificate")
	certificateLifetime = desc("tls_certificate_lifetime_seconds", "Length of a certificate's validity period.", "certificate")
	configInfo          = desc("config_info", "Always 1. The label is the hash of the active configuration.", "hash")
	reloadSuccess       = desc("config_reload_success", "Set to 1 if the last reload succeeded, otherwise 0.")
	reloadTime          = desc("config_reload_timestamp_seconds", "Unix time of the last reload attempt.")
	accessLogDropped    = desc("access_log_dropped_total", "Access log lines lost because the output could not keep up or failed.")
)
