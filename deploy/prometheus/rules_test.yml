# promtool test rules rules_test.yml
# Scrapes and evaluations are a minute apart, as Prometheus's are by default.
# Trouble begins at 10m in each case. The alert must wait, and then fire.
rule_files: [rules.yml]
evaluation_interval: 1m
group_eval_order: [weir-recording, weir-alerts]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="weir",instance="a"}', values: 1x9 0x30}
      - {series: 'up{job="other",instance="b"}', values: 0x40}
    alert_rule_test:
      - {alertname: WeirGatewayDown, eval_time: 14m}
      - {alertname: WeirNoGateways, eval_time: 10m}
      - alertname: WeirNoGateways
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: weir}
            exp_annotations: {summary: "Prometheus cannot scrape any gateway."}
      - alertname: WeirGatewayDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, job: weir, instance: a}
            exp_annotations: {summary: "Prometheus cannot scrape a."}

  - interval: 1m
    input_series:
      - {series: 'up{job="weir"}', values: 1x9 stale}
    alert_rule_test:
      - {alertname: WeirNoGateways, eval_time: 10m}
      - alertname: WeirNoGateways
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: weir}
            exp_annotations: {summary: "Prometheus cannot scrape any gateway."}

  # One gateway reboots, and misses three scrapes.
  - interval: 1m
    input_series:
      - {series: 'up{job="weir",instance="a"}', values: 1x9 0x2 1x20}
      - {series: 'up{job="weir",instance="b"}', values: 1x40}
      - {series: 'weir_control_up{instance="b"}', values: 1x9 0x2 1x20}
    alert_rule_test:
      - {alertname: WeirGatewayDown, eval_time: 12m}
      - {alertname: WeirNoGateways, eval_time: 12m}
      - {alertname: WeirControlStoreDown, eval_time: 12m}

  - interval: 1m
    input_series:
      - {series: 'weir_http_requests_total{route="r",code="2xx"}', values: 0+270x40}
      - {series: 'weir_http_requests_total{route="r",code="5xx"}', values: _x10 30+30x30}
    alert_rule_test:
      - {alertname: WeirServerErrors, eval_time: 14m}
      - alertname: WeirServerErrors
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: critical, route: r}
            exp_annotations: {summary: "Over 5% of the requests on route r return a 5xx status."}

  - interval: 1m
    input_series:
      - {series: 'weir_upstream_healthy{pool="api",endpoint="e"}', values: 1x9 0x30}
      - {series: 'weir_upstream_healthy{pool="api",endpoint="f"}', values: 0x40}
      - {series: 'weir_breaker_state{pool="api",endpoint="e"}', values: 0x40}
      - {series: 'weir_breaker_state{pool="api",endpoint="f"}', values: 0x40}
      - {series: 'weir_upstream_panic{pool="api"}', values: 0x40}
    alert_rule_test:
      - {alertname: WeirPoolDown, eval_time: 10m}
      - alertname: WeirPoolDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, pool: api}
            exp_annotations: {summary: "Pool api has no healthy endpoints."}

  - interval: 1m
    input_series:
      - {series: 'weir_upstream_healthy{pool="api",endpoint="e"}', values: 1x40}
      - {series: 'weir_breaker_state{pool="api",endpoint="e"}', values: 0x4 2x35}
      - {series: 'weir_upstream_requests_total{pool="api",endpoint="e",code="none"}', values: 0x4 10+10x9 100x25}
      - {series: 'weir_upstream_panic{pool="api"}', values: 0x40}
    alert_rule_test:
      - alertname: WeirPoolDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, pool: api}
            exp_annotations: {summary: "Pool api has no healthy endpoints."}
      - {alertname: WeirPoolDown, eval_time: 25m}

  - interval: 1m
    input_series:
      - {series: 'weir_upstream_duration_seconds_bucket{pool="api",le="1"}', values: 0+30x9 270x30}
      - {series: 'weir_upstream_duration_seconds_bucket{pool="api",le="5"}', values: 0+30x40}
      - {series: 'weir_upstream_duration_seconds_bucket{pool="api",le="+Inf"}', values: 0+30x40}
    alert_rule_test:
      - {alertname: WeirPoolSlow, eval_time: 19m}
      - alertname: WeirPoolSlow
        eval_time: 23m
        exp_alerts:
          - exp_labels: {severity: warning, pool: api}
            exp_annotations: {summary: "Over 1% of the attempts in pool api take more than 2.5 seconds."}

  - interval: 1m
    input_series:
      - {series: 'weir_breaker_state{pool="api",endpoint="e"}', values: 0x9 2x2 1 2x25}
    alert_rule_test:
      - {alertname: WeirBreakerOpen, eval_time: 14m}
      - alertname: WeirBreakerOpen
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, pool: api, endpoint: e}
            exp_annotations: {summary: "The circuit breaker for e in pool api has not closed for 5 minutes."}

  - interval: 1m
    input_series:
      - {series: 'weir_shed_total{pool="api"}', values: 0x9 30+30x30}
    alert_rule_test:
      - {alertname: WeirShedding, eval_time: 14m}
      - alertname: WeirShedding
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, pool: api}
            exp_annotations: {summary: "Requests for pool api are being shed because of overload."}

  - interval: 1m
    input_series:
      - {series: 'weir_queue_refused_total{pool="api"}', values: 0x9 30+30x30}
    alert_rule_test:
      - {alertname: WeirQueueRefusing, eval_time: 14m}
      - alertname: WeirQueueRefusing
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, pool: api}
            exp_annotations: {summary: "Pool api is at its concurrency limit and is rejecting requests."}

  - interval: 1m
    input_series:
      - {series: 'weir_concurrency_unshared{instance="a",pool="api"}', values: 0 1 0x7 1x30}
      - {series: 'weir_concurrency_unshared{instance="b",pool="db"}', values: 0x9 1x30}
    alert_rule_test:
      - {alertname: WeirPermitsUnshared, eval_time: 1m}
      - {alertname: WeirPermitsUnshared, eval_time: 14m}
      - alertname: WeirPermitsUnshared
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Some gateways are not sharing their permits. See weir status."}

  - interval: 1m
    input_series:
      - {series: 'weir_limiter_decisions_total{policy="p",mode="enforce",decision="allowed"}', values: 0+10x40}
      - {series: 'weir_limiter_decisions_total{policy="p",mode="enforce",decision="refused"}', values: 0x9 30+30x30}
      - {series: 'weir_limiter_decisions_total{policy="q",mode="shadow",decision="refused"}', values: 0x9 30+30x30}
    alert_rule_test:
      - {alertname: WeirPolicyRefusingMost, eval_time: 24m}
      - alertname: WeirPolicyRefusingMost
        eval_time: 28m
        exp_alerts:
          - exp_labels: {severity: info, policy: p}
            exp_annotations: {summary: "Policy p is rejecting over half of its requests."}

  - interval: 1m
    input_series:
      - {series: 'weir_limiter_overflow_total{instance="a"}', values: 0x9 30+30x30}
    alert_rule_test:
      - {alertname: WeirLimiterMemoryFull, eval_time: 14m}
      - alertname: WeirLimiterMemoryFull
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Limiter memory is full on a, so keys are sharing buckets. Raise node.limiter_memory."}

  - interval: 1m
    input_series:
      - {series: 'weir_cluster_share{instance="a"}', values: 1x9 0.5x30}
    alert_rule_test:
      - {alertname: WeirGatewayCutOff, eval_time: 11m}
      - alertname: WeirGatewayCutOff
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Gateway a can reach less than half of its cluster."}

  - interval: 1m
    input_series:
      - {series: 'weir_redis_up{instance="a"}', values: 1x9 0x30}
    alert_rule_test:
      - {alertname: WeirRedisDown, eval_time: 10m}
      - alertname: WeirRedisDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "Gateway a cannot use Redis for strict limits."}

  - interval: 1m
    input_series:
      - {series: 'weir_control_up{instance="a"}', values: 1x9 0x30}
    alert_rule_test:
      - {alertname: WeirControlStoreDown, eval_time: 14m}
      - alertname: WeirControlStoreDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "Gateway a cannot write to the control store. See weir control status."}

  - interval: 1m
    input_series:
      - {series: 'weir_config_reload_success{instance="a"}', values: 1x9 0x30}
    alert_rule_test:
      - {alertname: WeirReloadFailed, eval_time: 14m}
      - alertname: WeirReloadFailed
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Gateway a could not reload and is still running its previous configuration."}

  - interval: 1m
    input_series:
      - {series: 'weir_sink_up{sink="s"}', values: 1x9 0x30}
    alert_rule_test:
      - {alertname: WeirSinkFailing, eval_time: 14m}
      - alertname: WeirSinkFailing
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, sink: s}
            exp_annotations: {summary: "Deliveries to s are failing."}

  - interval: 1m
    input_series:
      - {series: 'weir_usage_journal_full_ratio{instance="a"}', values: 0.7x9 0.9x30}
    alert_rule_test:
      - {alertname: WeirUsageJournalFilling, eval_time: 10m}
      - alertname: WeirUsageJournalFilling
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "The usage journal on a is over 80% full."}

  - interval: 1m
    input_series:
      - {series: 'weir_tls_certificate_expiry_seconds{certificate="c"}', values: 605399x40}
    alert_rule_test:
      - {alertname: WeirCertificateExpiring, eval_time: 14m}
      - alertname: WeirCertificateExpiring
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, certificate: c}
            exp_annotations: {summary: "Certificate c expires in less than a week."}

  # Of three six-day certificates, one is new, one is due for renewal, and one is overdue. The fourth lasts 90 days.
  - interval: 1m
    input_series:
      - {series: 'weir_tls_certificate_expiry_seconds{certificate="new"}', values: 518400x40}
      - {series: 'weir_tls_certificate_lifetime_seconds{certificate="new"}', values: 518400x40}
      - {series: 'weir_tls_certificate_expiry_seconds{certificate="due"}', values: 172800x40}
      - {series: 'weir_tls_certificate_lifetime_seconds{certificate="due"}', values: 518400x40}
      - {series: 'weir_tls_certificate_expiry_seconds{certificate="overdue"}', values: 129600x40}
      - {series: 'weir_tls_certificate_lifetime_seconds{certificate="overdue"}', values: 518400x40}
      - {series: 'weir_tls_certificate_expiry_seconds{certificate="long"}', values: 518400x40}
      - {series: 'weir_tls_certificate_lifetime_seconds{certificate="long"}', values: 7776000x40}
    alert_rule_test:
      - alertname: WeirCertificateExpiring
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, certificate: overdue}
            exp_annotations: {summary: "Certificate overdue expires in less than a week."}
          - exp_labels: {severity: warning, certificate: long}
            exp_annotations: {summary: "Certificate long expires in less than a week."}

  - interval: 1m
    input_series:
      - {series: 'weir_http_requests_total{route="r",code="2xx"}', values: 0+60x40}
      - {series: 'weir_http_failures_total{route="r",reason="error_response"}', values: 0x9 30+30x30}
      - {series: 'weir_http_requests_total{route="stray",code="2xx"}', values: 0+1x40}
      - {series: 'weir_http_failures_total{route="stray",reason="error_response"}', values: 0x9 1x30}
    alert_rule_test:
      - {alertname: WeirRouteFailing, eval_time: 14m}
      - alertname: WeirRouteFailing
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: critical, route: r}
            exp_annotations: {summary: "Over 5% of the requests or gRPC calls on route r are failing, or most of its clients give up."}

  # Clients give up on a hung route. A search box and one impatient client are harmless.
  - interval: 1m
    input_series:
      - {series: 'weir_refusals_total{reason="limited"}', values: 0+1200x20}
      - {series: 'weir_http_requests_total{route="hung",code="4xx"}', values: 0+1800x20}
      - {series: 'weir_http_abandoned_total{route="hung"}', values: 0+600x20}
      - {series: 'weir_http_unanswered_total{route="hung",pool="p"}', values: 0+600x20}
      - {series: 'weir_http_requests_total{route="search",code="2xx"}', values: 0+100x20}
      - {series: 'weir_http_requests_total{route="search",code="4xx"}', values: 0+600x20}
      - {series: 'weir_http_abandoned_total{route="search"}', values: 0+600x20}
      - {series: 'weir_http_unanswered_total{route="search",pool="p"}', values: 0+20x20}
      - {series: 'weir_http_requests_total{route="script",code="2xx",instance="a"}', values: 0+10x20}
      - {series: 'weir_http_requests_total{route="script",code="4xx",instance="a"}', values: 0+120x20}
      - {series: 'weir_http_abandoned_total{route="script",instance="a"}', values: 0+120x20}
      - {series: 'weir_http_unanswered_total{route="script",pool="p",instance="a"}', values: 0+120x20}
      - {series: 'weir_http_impatient_client{route="script",instance="a"}', values: 1x20}
      - {series: 'weir_http_impatient_client{route="hung",instance="a"}', values: 1x20}
    alert_rule_test:
      - alertname: WeirRouteFailing
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, route: hung}
            exp_annotations: {summary: "Over 5% of the requests or gRPC calls on route hung are failing, or most of its clients give up."}

  # Refusals and cache hits don't hide failures.
  - interval: 1m
    input_series:
      - {series: 'weir_refusals_total{reason="limited"}', values: 0+1200x20}
      - {series: 'weir_http_requests_total{route="http",code="4xx"}', values: 0+600x20}
      - {series: 'weir_http_requests_total{route="http",code="5xx"}', values: 0+15x20}
      - {series: 'weir_http_failures_total{route="http",reason="error_response"}', values: 0+15x20}
      - {series: 'weir_http_requests_total{route="grpc",code="2xx"}', values: 0+615x20}
      - {series: 'weir_grpc_responses_total{route="grpc",code="RESOURCE_EXHAUSTED"}', values: 0+600x20}
      - {series: 'weir_grpc_responses_total{route="grpc",code="INTERNAL"}', values: 0+15x20}
      - {series: 'weir_http_failures_total{route="grpc",reason="error_response"}', values: 0+15x20}
      - {series: 'weir_http_requests_total{route="cached",code="2xx"}', values: 0+600x20}
      - {series: 'weir_cache_requests_total{route="cached",result="hit"}', values: 0+600x20}
      - {series: 'weir_http_requests_total{route="cached",code="5xx"}', values: 0+15x20}
      - {series: 'weir_http_failures_total{route="cached",reason="error_response"}', values: 0+15x20}
    promql_expr_test:
      - expr: route:weir_http_failures:ratio_rate3m + 0
        eval_time: 10m
        exp_samples:
          - {labels: '{route="http"}', value: 1}
          - {labels: '{route="grpc"}', value: 1}
          - {labels: '{route="cached"}', value: 1}

  # An application's own 404s are no refusals.
  - interval: 1m
    input_series:
      - {series: 'weir_http_requests_total{route="r",code="4xx"}', values: 0+600x20}
      - {series: 'weir_http_requests_total{route="r",code="5xx"}', values: 0+15x20}
      - {series: 'weir_http_failures_total{route="r",reason="error_response"}', values: 0+15x20}
    alert_rule_test:
      - {alertname: WeirRouteFailing, eval_time: 15m}

  - interval: 1m
    input_series:
      - {series: 'weir_redis_data_losses_total{instance="a"}', values: 0x9 1x30}
    alert_rule_test:
      - {alertname: WeirRedisLostData, eval_time: 9m}
      - alertname: WeirRedisLostData
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "Gateway a found that Redis has lost the counters for strict limits."}

  - interval: 1m
    input_series:
      - {series: 'weir_jwt_keys_stale{instance="a"}', values: 0x9 1x30}
    alert_rule_test:
      - {alertname: WeirTokenKeysStale, eval_time: 14m}
      - alertname: WeirTokenKeysStale
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Gateway a cannot load JWT keys."}

  - interval: 1m
    input_series:
      - {series: 'weir_auth_source_up{instance="a", kind="issuer", name="login"}', values: 1x9 0x30}
      - {series: 'weir_auth_source_up{instance="a", kind="htpasswd", name="users"}', values: 1x40}
    alert_rule_test:
      - {alertname: WeirAuthSourceFailing, eval_time: 11m}
      - alertname: WeirAuthSourceFailing
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, kind: issuer, name: login}
            exp_annotations: {summary: "Gateway a cannot authenticate callers with login."}

  - interval: 1m
    input_series:
      - {series: 'weir_control_rewound{instance="a"}', values: 0x9 1x30}
    alert_rule_test:
      - {alertname: WeirControlStoreRewound, eval_time: 10m}
      - alertname: WeirControlStoreRewound
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "The control store used by a has lost changes. See weir control status."}

  - interval: 1m
    input_series:
      - {series: 'weir_control_misfits{instance="a"}', values: 0x9 1x30}
    alert_rule_test:
      - {alertname: WeirControlMisfits, eval_time: 14m}
      - alertname: WeirControlMisfits
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Stored changes conflict with the configuration file on a. See weir control status."}

  - interval: 1m
    input_series:
      - {series: 'weir_control_file_ok{instance="a"}', values: 1x9 0x30}
    alert_rule_test:
      - {alertname: WeirControlFileFailing, eval_time: 11m}
      - alertname: WeirControlFileFailing
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "Gateway a cannot write control.db."}

  - interval: 1m
    input_series:
      - {series: 'weir_sink_lag_seconds{sink="s"}', values: 9x9 301x30}
    alert_rule_test:
      - {alertname: WeirSinkLagging, eval_time: 11m}
      - alertname: WeirSinkLagging
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: warning, sink: s}
            exp_annotations: {summary: "Deliveries to s are more than 5 minutes behind."}

  - interval: 1m
    input_series:
      - {series: 'weir_sink_dropped_total{sink="s"}', values: 0x9 1x30}
    alert_rule_test:
      - {alertname: WeirSinkDropping, eval_time: 9m}
      - alertname: WeirSinkDropping
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, sink: s}
            exp_annotations: {summary: "Items for s were dropped in the last hour."}

  - interval: 1m
    input_series:
      - {series: 'weir_usage_journal_full_ratio{instance="a"}', values: 0.2x9 0.3x30}
    alert_rule_test:
      - {alertname: WeirUsageJournalGrowing, eval_time: 14m}
      - alertname: WeirUsageJournalGrowing
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "The usage journal on a is over 25% full."}

  - interval: 1m
    input_series:
      - {series: 'weir_usage_journal_up{instance="a"}', values: 1x9 0x30}
    alert_rule_test:
      - {alertname: WeirUsageJournalFailing, eval_time: 10m}
      - alertname: WeirUsageJournalFailing
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "The usage journal on a cannot be written."}

  - interval: 1m
    input_series:
      - {series: 'weir_usage_gaps{instance="a"}', values: 0x9 1x30}
    alert_rule_test:
      - {alertname: WeirUsageGaps, eval_time: 14m}
      - alertname: WeirUsageGaps
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "Usage data for this month or last month is incomplete. See weir usage gaps."}

  - interval: 1m
    input_series:
      - {series: 'weir_usage_overflow_total{instance="a"}', values: 0x9 1x30}
    alert_rule_test:
      - {alertname: WeirUsageOverflow, eval_time: 9m}
      - alertname: WeirUsageOverflow
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Gateway a has too many billing accounts to track individually. Raise usage.payers."}

  # A healthy fleet hides nothing of another, whether they differ by namespace or only by job.
  - interval: 1m
    input_series:
      - {series: 'weir_upstream_healthy{job="weir",namespace="prod",pool="api",endpoint="e"}', values: 0x20}
      - {series: 'weir_breaker_state{job="weir",namespace="prod",pool="api",endpoint="e"}', values: 0x20}
      - {series: 'weir_upstream_healthy{job="weir",namespace="staging",pool="api",endpoint="e"}', values: 1x20}
      - {series: 'weir_breaker_state{job="weir",namespace="staging",pool="api",endpoint="e"}', values: 0x20}
      - {series: 'weir_upstream_healthy{job="weir-eu",pool="api",endpoint="e"}', values: 0x20}
      - {series: 'weir_breaker_state{job="weir-eu",pool="api",endpoint="e"}', values: 0x20}
      - {series: 'weir_upstream_healthy{job="weir",pool="api",endpoint="e"}', values: 1x20}
      - {series: 'weir_breaker_state{job="weir",pool="api",endpoint="e"}', values: 0x20}
      - {series: 'weir_http_requests_total{job="weir",namespace="prod",route="r",code="5xx"}', values: 0+60x20}
      - {series: 'weir_http_requests_total{job="weir",namespace="staging",route="r",code="2xx"}', values: 0+6000x20}
      - {series: 'weir_http_requests_total{job="weir",namespace="staging",route="r",code="5xx"}', values: 0x20}
    alert_rule_test:
      - alertname: WeirPoolDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: weir, namespace: prod, pool: api}
            exp_annotations: {summary: "Pool api has no healthy endpoints."}
          - exp_labels: {severity: critical, job: weir-eu, pool: api}
            exp_annotations: {summary: "Pool api has no healthy endpoints."}
      - alertname: WeirServerErrors
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: weir, namespace: prod, route: r}
            exp_annotations: {summary: "Over 5% of the requests on route r return a 5xx status."}

  # Production's breaker is open after failures. Staging's has been quiet since it opened, which excuses only staging.
  - interval: 1m
    input_series:
      - {series: 'weir_upstream_healthy{job="weir",namespace="prod",pool="api",endpoint="e"}', values: 1x20}
      - {series: 'weir_breaker_state{job="weir",namespace="prod",pool="api",endpoint="e"}', values: 2x20}
      - {series: 'weir_upstream_requests_total{job="weir",namespace="prod",pool="api",endpoint="e",code="none"}', values: 0+10x20}
      - {series: 'weir_upstream_healthy{job="weir",namespace="staging",pool="api",endpoint="e"}', values: 1x20}
      - {series: 'weir_breaker_state{job="weir",namespace="staging",pool="api",endpoint="e"}', values: 2x20}
      - {series: 'weir_upstream_requests_total{job="weir",namespace="staging",pool="api",endpoint="e",code="none"}', values: 10x20}
    alert_rule_test:
      - alertname: WeirPoolDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, job: weir, namespace: prod, pool: api}
            exp_annotations: {summary: "Pool api has no healthy endpoints."}

  # Only a fleet's own refusals count. Production has none, staging has more than the route's errors, and weir-eu has fewer.
  - interval: 1m
    input_series:
      - {series: 'weir_refusals_total{job="weir",namespace="prod",reason="limited"}', values: 0x20}
      - {series: 'weir_http_requests_total{job="weir",namespace="prod",route="r",code="4xx"}', values: 0+600x20}
      - {series: 'weir_refusals_total{job="weir",namespace="staging",reason="limited"}', values: 0+1200x20}
      - {series: 'weir_http_requests_total{job="weir",namespace="staging",route="r",code="4xx"}', values: 0+600x20}
      - {series: 'weir_refusals_total{job="weir-eu",reason="limited"}', values: 0+120x20}
      - {series: 'weir_http_requests_total{job="weir-eu",route="r",code="4xx"}', values: 0+600x20}
    promql_expr_test:
      - expr: route:weir_refusals:rate3m + 0
        eval_time: 10m
        exp_samples:
          - {labels: '{job="weir",namespace="prod",route="r"}', value: 0}
          - {labels: '{job="weir",namespace="staging",route="r"}', value: 10}
          - {labels: '{job="weir-eu",route="r"}', value: 2}

  # Production loses all its pods, and weir-eu stops responding. Staging only replaces a pod.
  - interval: 1m
    input_series:
      - {series: 'up{job="weir",namespace="prod",instance="a"}', values: 1x9 stale}
      - {series: 'up{job="weir-eu",instance="b"}', values: 1x9 0x4 1x70}
      - {series: 'up{job="weir",namespace="staging",instance="c"}', values: 1x9 stale}
      - {series: 'up{job="weir",namespace="staging",instance="d"}', values: _x10 1x70}
    alert_rule_test:
      - alertname: WeirNoGateways
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: weir, namespace: prod}
            exp_annotations: {summary: "Prometheus cannot scrape any gateway in namespace prod."}
          - exp_labels: {severity: critical, job: weir-eu}
            exp_annotations: {summary: "Prometheus cannot scrape any gateway."}
      - {alertname: WeirNoGateways, eval_time: 71m}

  # Prometheus has never seen a gateway.
  - interval: 1m
    input_series:
      - {series: 'up{job="weird"}', values: 1x9}
    alert_rule_test:
      - alertname: WeirNoGateways
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "Prometheus cannot scrape any gateway."}

  # The rules for graphs need more frequent scrapes.
  # Rates add up across gateways. A route without errors has the ratio 0, and an idle route has none.
  - interval: 30s
    input_series:
      - {series: 'weir_http_requests_total{route="r",code="2xx",instance="a"}', values: 0+30x9}
      - {series: 'weir_http_requests_total{route="r",code="4xx",instance="b"}', values: 0+60x9}
      - {series: 'weir_http_requests_total{route="idle",code="5xx"}', values: 7x9}
      - {series: 'weir_http_request_duration_seconds_bucket{route="r",le="1"}', values: 0+30x9}
      - {series: 'weir_http_request_duration_seconds_bucket{route="r",le="+Inf"}', values: 0+30x9}
    promql_expr_test:
      - expr: 1 * route:weir_http_requests:rate1m > 0
        eval_time: 3m
        exp_samples: [{labels: '{route="r"}', value: 3}]
      - expr: 1 * route:weir_http_errors:ratio_rate1m
        eval_time: 3m
        exp_samples: [{labels: '{route="r"}', value: 0}]
      - expr: 1 * route:weir_http_request_duration_seconds:p99_1m
        eval_time: 3m
        exp_samples: [{labels: '{route="r"}', value: 0.99}]
