package finding

// Labels that only point to a finding's cause. They are not part of an alert's identity.
const (
	CalledPool = "called_pool" // pool at which a service's own calls wait
	FailedPool = "failed_pool" // pool that a route can't reach
	Member     = "member"      // Raft member that the control store waits for
	Store      = "store"       // store that strict limits need
)

var (
	calledPool = Causes{"pool_full": CalledPool}
	fullPool   = Causes{"pool_full": CalledPool, "endpoints_lost": "pool"}
	absentPeer = Causes{"gateway_down": "peer", "gateway_outdated": "peer"}
)

// Pools.
var (
	PoolDown = declare(Kind{
		Name: "pool_down", Title: "Pool [{pool}] has no available endpoints",
		Severity: Problem, Area: "pools", Page: "pools/{pool}", Alerts: ByDefault, IsFoundByStatus: true,
	})
	PoolDownElsewhere = declare(Kind{
		Name: "pool_down", If: "gateways", Title: "Pool [{pool}] has no available endpoints at {gateways}",
		Severity: Problem, Area: "pools", Page: "pools/{pool}", IsFoundByStatus: true,
	})
	PoolDrained = declare(Kind{
		Name: "pool_drained", Title: "Pool [{pool}] is drained",
		Severity: Notice, Area: "pools", Page: "pools/{pool}",
	})
	PoolInPanic = declare(Kind{
		Name: "pool_panic", Title: "Pool [{pool}] is using unhealthy endpoints",
		Severity: Problem, Area: "pools", Page: "pools/{pool}",
	})
	EndpointsLost = declare(Kind{
		Name: "endpoints_lost", Title: "Pool [{pool}] has lost {lost} of {all} endpoints",
		Severity: Notice, Area: "pools", Page: "pools/{pool}",
	})
	EndpointsLostElsewhere = declare(Kind{
		Name: "endpoints_lost", If: "gateways", Title: "Pool [{pool}] has lost {lost} of {all} endpoints at {gateways}",
		Severity: Notice, Area: "pools", Page: "pools/{pool}",
	})
	BreakerOpen = declare(Kind{
		Name: "breaker_open", Title: "Pool [{pool}] is recovering",
		Severity: Notice, Area: "pools", Page: "pools/{pool}", Alerts: ByDefault, IsFoundByStatus: true,
	})
	BreakerOpenElsewhere = declare(Kind{
		Name: "breaker_open", If: "gateways", Title: "Pool [{pool}] has an open breaker at {gateways}",
		Severity: Notice, Area: "pools", Page: "pools/{pool}", IsFoundByStatus: true,
	})
	DiscoveryFailing = declare(Kind{
		Name: "discovery_failing", Title: "Pool [{pool}] can't look up its endpoints",
		Severity: Notice, Area: "pools", Page: "pools/{pool}", Alerts: ByDefault,
	})
)

// Overload. A full pool is a Problem while it sheds requests.
var (
	PoolFull = declare(Kind{
		Name: "pool_full", Title: "Pool [{pool}] is full{waiting}",
		Severity: Notice, Area: "pools", Page: "overload/{pool}", Alerts: ByDefault, IsFoundByStatus: true, Causes: fullPool,
	})
	PoolFullElsewhere = declare(Kind{
		Name: "pool_full", If: "gateways", Title: "Pool [{pool}] is full at {gateways}",
		Severity: Notice, Area: "pools", Page: "overload/{pool}", IsFoundByStatus: true, Causes: fullPool,
	})
	PoolMayBeFull = declare(Kind{
		Name: "pool_full", If: "cause=testing", Title: "Pool [{pool}] may be overloaded",
		Severity: Notice, Area: "pools", Page: "overload/{pool}", IsFoundByStatus: true, Causes: fullPool,
	})
	ShortWait = declare(Kind{
		Name: "short_wait", Title: "Pool [{pool}] has shortened the wait in its queue",
		Severity: Notice, Area: "pools", Page: "overload/{pool}", Causes: Causes{"pool_full": "pool"},
	})
	OrphanCalls = declare(Kind{
		Name: "calls_inherit_nothing", Title: "Most [service calls] inherit nothing",
		Severity: Notice, Area: "pools", Page: "overload",
	})
	EndpointsOverloaded = declare(Kind{
		Name: "pool_full", If: "cause=endpoints", Title: "Pool [{pool}] has overloaded endpoints",
		Severity: Problem, Area: "pools", Page: "overload/{pool}", IsFoundByStatus: true, Causes: fullPool,
	})
	GatewayOverloaded = declare(Kind{
		Name: "gateway_overloaded", Title: "Gateway [{peer}] is overloaded{signal}",
		Severity: Problem, Area: "pools", Page: "overload",
	})
	Shortage = declare(Kind{
		Name: "shortage", Title: "Gateway [{peer}] is short of {resource}",
		Severity: Problem, Area: "pools", Page: "overload", OmitsReporters: true,
	})
	PermitsUnshared = declare(Kind{
		Name: "permits_unshared", Title: "[Permits] are not shared by all gateways",
		Severity: Notice, Area: "pools", Page: "overload", Alerts: ByDefault, Causes: absentPeer,
	})
	BandwidthUnshared = declare(Kind{
		Name: "bandwidth_unshared", Title: "[Bandwidth] is not shared by all gateways",
		Severity: Notice, Area: "pools", Page: "overload", Alerts: ByDefault, Causes: absentPeer,
	})
	LoadUnreported = declare(Kind{
		Name: "load_unreported", Title: "[Endpoints in pool {pool}] are not reporting their load",
		Severity: Notice, Area: "pools", Page: "overload", Alerts: ByDefault,
	})
	GuaranteesUnkept = declare(Kind{
		Name: "guarantees_unkept", Title: "Shaping rule [{rule}] can't keep its bandwidth guarantees",
		Severity: Notice, Area: "pools", Page: "overload",
	})
	LimitLowered = declare(Kind{
		Name: "limit_lowered", Title: "Policy [{policy}] has lowered its adaptive rate limit",
		Severity: Routine, Area: "limits", Page: "overload",
	})
)

// Routes and listeners.
var (
	RouteFailing = declare(Kind{
		Name: "route_failing", If: "route", Title: "Route [{route}] is failing",
		Severity: Problem, Area: "pools", Page: "routes", Alerts: ByDefault,
		Causes: Causes{"pool_down": FailedPool, "pool_drained": FailedPool, "pool_full": CalledPool, "redis_down": Store},
	})
	ListenerFailing = declare(Kind{
		Name: "route_failing", Title: "Clients of listener [{listener}] are being rejected",
		Severity: Problem, Area: "pools", Page: "routes", Alerts: ByDefault,
	})
	RouteRefusing = declare(Kind{
		Name: "refusing", If: "route", Title: "Route [{route}] is refusing its clients",
		Severity: Notice, Area: "pools", Page: "routes",
	})
	ListenerRefusing = declare(Kind{
		Name: "refusing", Title: "Listener [{listener}] is refusing its clients",
		Severity: Notice, Area: "pools", Page: "routes",
	})
	StreamsFull = declare(Kind{
		Name: "streams_full", Title: "Listener [{listener}] has a client at its limit of streams",
		Severity: Notice, Area: "pools", Page: "routes",
	})
	PathRefusing = declare(Kind{
		Name: "path_refusing", Title: "Route [{route}] has a path that refuses its clients",
		Severity: Notice, Area: "pools", Page: "routes",
	})
	PathFailing = declare(Kind{
		Name: "path_failing", Title: "Route [{route}] has a failing path",
		Severity: Notice, Area: "pools", Page: "routes",
	})
	ImpatientClient = declare(Kind{
		Name: "impatient_client", Title: "Route [{route}] has an impatient client",
		Severity: Notice, Area: "pools", Page: "routes",
	})
	ErrorsTolerated = declare(Kind{
		Name: "errors_tolerated", Title: "Route [{route}] is failing",
		Severity: Notice, Area: "pools", Page: "routes",
	})
	RouteSlow = declare(Kind{
		Name: "route_slow", Title: "Route [{route}] is slow",
		Severity: Notice, Area: "pools", Page: "routes", Causes: calledPool,
	})
	RouteThrottled = declare(Kind{
		Name: "route_throttled", Title: "Route [{route}] is getting 429s from its application",
		Severity: Notice, Area: "pools", Page: "routes",
	})
	CertificateExpiring = declare(Kind{
		Name: "certificate_expiring", Title: "Certificate [{certificate}] expires soon",
		Severity: Notice, Area: "fleet", Page: "routes", Alerts: ByDefault,
	})
	CertificateInvalid = declare(Kind{
		Name: "certificate_invalid", Title: "Certificate [{certificate}] is missing or has expired",
		Severity: Problem, Area: "fleet", Page: "routes", Alerts: ByDefault,
	})
	ProtectionLost = declare(Kind{
		Name: "protection_lost", Title: "[A reload] has removed a protection",
		Severity: Routine, Area: "fleet", Page: "changes", Alerts: ByDefault, Restates: true,
	})
)

// Limits.
var (
	LimitExceeded = declare(Kind{
		Name: "limit_exceeded", Title: "[{key|=The fleet}] is over its limit: {rate}/s limited",
		Severity: Routine, Area: "limits", Page: "limits/{policy}", Alerts: OnRequest, IsFoundByStatus: true,
	})
	PolicyLimiting = declare(Kind{
		Name: "policy_limiting", Title: "Policy [{policy}] is limiting {rate} requests per second",
		Severity: Routine, Area: "limits", Page: "limits/{policy}", Causes: Causes{"redis_down": Store},
	})
	QueueAbandoned = declare(Kind{
		Name: "queue_abandoned", Title: "Clients of policy [{policy}] are giving up in its queue",
		Severity: Notice, Area: "limits", Page: "limits/{policy}",
	})
	UntrustedProxy = declare(Kind{
		Name: "untrusted_proxy", Title: "[{key|=The fleet}] looks like a proxy, so its clients share one limit",
		Severity: Notice, Area: "limits", Page: "limits/{policy}",
	})
	WrongCredentials = declare(Kind{
		Name: "wrong_credentials", Title: "[{key}] is sending invalid credentials: {rate}/s limited",
		Severity: Routine, Area: "limits", Page: "limits",
	})
	QuotaRunningOut = declare(Kind{
		Name: "quota_running_out", Title: "[{key|=The fleet}] is running out of its quota {policy}",
		Severity: Notice, Area: "limits", Page: "limits/{policy}", Alerts: ByDefault, IsFoundByStatus: true,
	})
	QuotaAtRisk = declare(Kind{
		Name: "quota_running_out", If: "cause=risk", Title: "[{key|=The fleet}] has some risk of using up its quota {policy}",
		Severity: Notice, Area: "limits", Page: "limits/{policy}", IsFoundByStatus: true,
	})
	QuotaUsedUp = declare(Kind{
		Name: "quota_running_out", If: "cause=used_up", Title: "[{key|=The fleet}] has used up its quota {policy}",
		Severity: Problem, Area: "limits", Page: "limits/{policy}", IsFoundByStatus: true,
	})
	CountsCrowded = declare(Kind{
		Name: "counts_crowded", Title: "Policy [{policy}] is out of memory for new keys",
		Severity: Problem, Area: "limits", Page: "limits/{policy}", Alerts: ByDefault, Restates: true,
	})
	CountsNearlyFull = declare(Kind{
		Name: "counts_crowded", If: "cause=nearly_full", Title: "Policy [{policy}] is running out of memory",
		Severity: Notice, Area: "limits", Page: "limits/{policy}", Alerts: ByDefault, Restates: true,
	})
	SettleFailing = declare(Kind{
		Name: "settle_failing", Title: "Policy [{policy}] cannot settle costs and is charging the estimate",
		Severity: Notice, Area: "limits", Page: "limits/{policy}", Alerts: ByDefault,
	})
	TokensEstimated = declare(Kind{
		Name: "settle_failing", If: "route", Title: "Route [{route}] is recording estimated tokens",
		Severity: Notice, Area: "limits", Page: "routes", Alerts: ByDefault,
	})
	RLSFailing = declare(Kind{
		Name: "rls_failing", Title: "[Envoy's rate limit service] is failing",
		Severity: Problem, Area: "limits", Page: "limits", Alerts: ByDefault,
	})
	RLSDomainUnknown = declare(Kind{
		Name: "rls_failing", If: "domain", Title: "Envoy domain [{domain}] is unknown, so its requests are not limited",
		Severity: Problem, Area: "limits", Page: "limits", Alerts: ByDefault,
	})
	BlocksInactive = declare(Kind{
		Name: "blocks_inactive", Title: "[A block] has no effect; run weir blocks for details",
		Severity: Notice, Area: "limits", Page: "limits", Alerts: ByDefault,
	})
	PlanMissing = declare(Kind{
		Name: "plan_missing", Title: "Plan [{plan}] is missing from the configuration file, so its customers get 403",
		Severity: Problem, Area: "limits", Page: "customers?plan={plan}", Alerts: ByDefault, Restates: true,
	})
	PlanLimitIdle = declare(Kind{
		Name: "plan_limit_idle", Title: "Plan [{plan}] refers to policy {policy}, which does not exist",
		Severity: Notice, Area: "limits", Page: "customers?plan={plan}", Alerts: ByDefault,
	})
	Anomaly = declare(Kind{
		Name: "anomaly", Title: "Traffic for [{tenant|route|policy|pool|=the fleet}] is unusual",
		Severity: Notice, Area: "limits", Page: "alerts/{anomaly}", Alerts: ByDefault, OmitsReporters: true,
	})
)

// Gateways.
var (
	GatewayDown = declare(Kind{
		Name: "gateway_down", Title: "Gateway [{peer}] has crashed or is unreachable",
		Severity: Problem, Area: "fleet", Page: "fleet",
	})
	GatewayReplaced = declare(Kind{
		Name: "gateway_replaced", Title: "Gateway [{peer}] has crashed or is unreachable",
		Severity: Routine, Area: "fleet", Page: "fleet",
	})
	GatewaySlow = declare(Kind{
		Name: "gateway_slow", Title: "Gateway [{peer}] is slow",
		Severity: Notice, Area: "fleet", Page: "fleet",
	})
	GatewaySilent = declare(Kind{
		Name: "gateway_silent", Title: "Gateway [{peer}] is not reporting",
		Severity: Notice, Area: "fleet", Page: "fleet",
	})
	GatewayOutdated = declare(Kind{
		Name: "gateway_outdated", Title: "Gateway [{peer}] is more than one release behind",
		Severity: Problem, Area: "fleet", Page: "fleet", Alerts: ByDefault,
	})
	StoreSeparate = declare(Kind{
		Name: "store_separate", Title: "Gateway [{peer}] does not share this gateway's control store",
		Severity: Problem, Area: "fleet", Page: "fleet",
	})
	FileMissing = declare(Kind{
		Name: "file_missing", Title: "Gateway [{peer}] may be exposing protected routes",
		Severity: Problem, Area: "fleet", Page: "fleet", Alerts: ByDefault, IsFoundByStatus: true,
	})
	ReloadFailed = declare(Kind{
		Name: "reload_failed", Title: "Gateway [{peer}] could not reload its configuration",
		Severity: Problem, Area: "fleet", Page: "fleet", Alerts: ByDefault, IsFoundByStatus: true,
	})
	FileKept = declare(Kind{
		Name: "reload_failed", If: "cause=kept", Title: "Gateway [{peer}] is still using a deleted or empty file",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault, OmitsReporters: true,
	})
	ConfigDiffers = declare(Kind{
		Name: "config_differs", Title: "Gateway [{peer}] is running a different configuration",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault, IsFoundByStatus: true,
	})
	CountsUnshared = declare(Kind{
		Name: "counts_unshared", Title: "Gateway [{peer}] is not sharing limits",
		Severity: Problem, Area: "fleet", Page: "fleet", Alerts: ByDefault, Causes: absentPeer,
	})
	GatewayAlone = declare(Kind{
		Name: "counts_unshared", If: "cause=alone", Title: "Gateway [{peer}] cannot reach any other gateway",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault, Restates: true,
		Causes: Causes{"gateway_down": AnySubject},
	})
	ResponsesLate = declare(Kind{
		Name: "counts_unshared", If: "cause=late", Title: "Gateway [{peer}] is getting late responses about shared limits",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault,
	})
	Warning = declare(Kind{
		Name: "warning", Title: "Gateway [{peer}] has a warning",
		Severity: Notice, Area: "fleet", Page: "fleet",
	})
	Unknown = declare(Kind{
		Name: "unknown", Title: "[A newer gateway] reports {kind}",
		Severity: Notice, Area: "fleet", Page: "fleet",
	})
)

// Stores and other services.
var (
	ControlStore = declare(Kind{
		Name: "control_store", Title: "[The control store] is failing",
		Severity: Problem, Area: "fleet", Page: "fleet", Alerts: ByDefault,
		Causes: Causes{"gateway_down": Member, "counts_unshared/alone": Member},
	})
	RedisDown = declare(Kind{
		Name: "redis_down", Title: "[Redis] is unavailable or failing",
		Severity: Problem, Area: "fleet", Page: "fleet", Alerts: ByDefault,
	})
	RedisLostCounts = declare(Kind{
		Name: "counts_lost", Title: "[Redis] has lost the counters for strict policies",
		Severity: Problem, Area: "fleet", Page: "fleet", Alerts: ByDefault,
	})
	RestartLostCounts = declare(Kind{
		Name: "counts_lost", If: "store=disk", Title: "[A restart] caused usage counters to be lost",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault,
	})
	CountsUnsaved = declare(Kind{
		Name: "counts_unsaved", Title: "[quota.db] cannot be written",
		Severity: Problem, Area: "fleet", Page: "fleet", Alerts: ByDefault, Restates: true,
	})
	CountsUncopied = declare(Kind{
		Name: "counts_unsaved", If: "store=postgres", Title: "[PostgreSQL] has no up-to-date copy of the usage counters",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault,
	})
	JWKSFailing = declare(Kind{
		Name: "jwks_failing", Title: "[jwt.{source}] is not providing signing keys",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault,
	})
	AuthFailing = declare(Kind{
		Name: "auth_failing", Title: "Authentication with [{source}] is failing",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault,
	})
	SecretStale = declare(Kind{
		Name: "secret_stale", Title: "Secret [{secret}] could not be renewed",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault,
	})
	SinkFailing = declare(Kind{
		Name: "sink_failing", Title: "Sink [{sink}] is failing",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault, Restates: true,
	})
	UsageStoreFailing = declare(Kind{
		Name: "sink_failing", If: "sink=books", Title: "[The usage store] is failing",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault, Restates: true,
	})
	EventsSetAside = declare(Kind{
		Name: "events_set_aside", Title: "Sink [{sink}] has events set aside",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault, Restates: true,
	})
	EventsRetried = declare(Kind{
		Name: "events_set_aside", If: "cause=retrying", Title: "Sink [{sink}] has events that keep failing",
		Severity: Notice, Area: "fleet", Page: "fleet", Alerts: ByDefault, Restates: true,
	})
	Journal = declare(Kind{
		Name: "journal", Title: "The [{journal}] journal needs attention",
		Severity: Problem, Area: "fleet", Page: "fleet", Alerts: ByDefault,
	})
	UsageGap = declare(Kind{
		Name: "usage_gap", Title: "Usage data from [{peer}] is incomplete",
		Severity: Problem, Area: "fleet", Page: "usage", Alerts: ByDefault,
	})
)
