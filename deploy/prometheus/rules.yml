# A fleet is the gateways with the same job and namespace, and every rule keeps those labels. The namespace may be absent.
groups:
  - name: weir-recording
    rules:
      # For graphs. A rate over a minute has data only if you scrape at least every 30s.
      - record: route:weir_http_requests:rate1m
        expr: sum by (job, namespace, route) (rate(weir_http_requests_total[1m]))
      - record: route:weir_http_errors:ratio_rate1m
        expr: |
          (sum by (job, namespace, route) (rate(weir_http_requests_total{code="5xx"}[1m])) or 0 * route:weir_http_requests:rate1m)
            / (route:weir_http_requests:rate1m > 0)
      - record: route:weir_http_request_duration_seconds:p99_1m
        expr: histogram_quantile(0.99, sum by (job, namespace, route, le) (rate(weir_http_request_duration_seconds_bucket[1m])))
      - record: pool:weir_upstream_duration_seconds:p99_1m
        expr: histogram_quantile(0.99, sum by (job, namespace, pool, le) (rate(weir_upstream_duration_seconds_bucket[1m])))
      - record: policy_mode:weir_limiter_refused:ratio_rate1m
        expr: |
          sum by (job, namespace, policy, mode) (rate(weir_limiter_decisions_total{decision="refused"}[1m]))
            / (sum by (job, namespace, policy, mode) (rate(weir_limiter_decisions_total[1m])) > 0)
      # For the alerts. Three minutes hold two samples at Prometheus's default interval, even if a scrape fails.
      - record: route:weir_http_requests:rate3m
        expr: sum by (job, namespace, route) (rate(weir_http_requests_total[3m]))
      - record: route:weir_http_errors:ratio_rate3m
        expr: |
          (sum by (job, namespace, route) (rate(weir_http_requests_total{code="5xx"}[3m])) or 0 * route:weir_http_requests:rate3m)
            / (route:weir_http_requests:rate3m > 0)
      - record: job:weir_refusals:rate3m
        expr: sum by (job, namespace) (rate(weir_refusals_total{reason=~"limited|paused|queue_full|queue_timeout|shed|preempted|unauthenticated|forbidden|blocked|bad_request|too_large"}[3m]))
      - record: route:weir_http_other_errors:rate3m
        expr: |
          clamp_min(
            sum by (job, namespace, route) (
              rate(weir_http_requests_total{code=~"4xx|5xx"}[3m])
                or rate(weir_grpc_responses_total{code!="OK"}[3m])
                or -rate(weir_http_failures_total[3m])
                or -rate(weir_http_abandoned_total[3m])),
            0)
      # Refusals have no route label. A route's are taken to be its errors that aren't failures, up to the number of its fleet's refusals.
      - record: route:weir_refusals:rate3m
        expr: |
          route:weir_http_other_errors:rate3m <= on (job, namespace) group_left job:weir_refusals:rate3m
            or 0 * route:weir_http_other_errors:rate3m + on (job, namespace) group_left job:weir_refusals:rate3m
            or 0 * route:weir_http_other_errors:rate3m
      # Refusals and cache hits say nothing about the application, so they are left out.
      - record: route:weir_http_failures:ratio_rate3m
        expr: |
          clamp_max(
            sum by (job, namespace, route) (rate(weir_http_failures_total[3m]))
              / (sum by (job, namespace, route) (rate(weir_http_requests_total[3m]) or -rate(weir_cache_requests_total{result=~"hit|stale"}[3m]))
                - route:weir_refusals:rate3m > 0),
            1)
      # Clients that cancel early say nothing about it either. Neither does one client that gives up while the others are served.
      - record: route:weir_http_unanswered:ratio_rate3m
        expr: |
          clamp_max(
            sum by (job, namespace, route) (rate(weir_http_unanswered_total[3m]) unless ignoring (pool) weir_http_impatient_client)
              / (sum by (job, namespace, route) (
                  rate(weir_http_requests_total[3m])
                    or -rate(weir_cache_requests_total{result=~"hit|stale"}[3m])
                    or -rate(weir_http_abandoned_total[3m])
                    or rate(weir_http_unanswered_total[3m]))
                - route:weir_refusals:rate3m > 0),
            1)
      - record: pool:weir_upstream_duration_seconds:p99_3m
        expr: histogram_quantile(0.99, sum by (job, namespace, pool, le) (rate(weir_upstream_duration_seconds_bucket[3m])))
      - record: policy_mode:weir_limiter_refused:ratio_rate3m
        expr: |
          sum by (job, namespace, policy, mode) (rate(weir_limiter_decisions_total{decision="refused"}[3m]))
            / (sum by (job, namespace, policy, mode) (rate(weir_limiter_decisions_total[3m])) > 0)

  # Each expression ends with its threshold. TestLongMonitoring removes that, and expects data from healthy gateways.
  - name: weir-alerts
    rules:
      # The rules about one gateway and about the control store allow five minutes for a reboot.
      - alert: WeirGatewayDown
        expr: max by (job, namespace, instance) (up{job=~"weir(-.+)?"}) == 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Prometheus cannot scrape {{ $labels.instance }}."}
      # Service discovery drops the targets of a fleet that has no pods left, so a fleet is remembered for an hour.
      - alert: WeirNoGateways
        expr: >-
          (sum by (job, namespace) (up{job=~"weir(-.+)?"})
            or 0 * sum by (job, namespace) (last_over_time(up{job=~"weir(-.+)?"}[1h]))
            or on () vector(0)) == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Prometheus cannot scrape any gateway{{ with $labels.namespace }} in namespace {{ . }}{{ end }}."}
      - alert: WeirServerErrors
        expr: route:weir_http_errors:ratio_rate3m > 0.05
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Over 5% of the requests on route {{ $labels.route }} return a 5xx status."}
      - alert: WeirRouteFailing
        expr: route:weir_http_unanswered:ratio_rate3m > 0.5 and sum by (job, namespace, route) (increase(weir_http_unanswered_total[5m])) >= 5 or route:weir_http_failures:ratio_rate3m > 0.05
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Over 5% of the requests or gRPC calls on route {{ $labels.route }} are failing, or most of its clients give up."}
      # Without probes, a dead endpoint stays healthy, but its breaker opens. A pool without endpoints has only the panic series.
      # A quiet pool takes long to close its breaker, so that counts only for five minutes after a failure.
      - alert: WeirPoolDown
        expr: >-
          (max by (job, namespace, pool) (weir_upstream_healthy * (weir_breaker_state == bool 0)) or 0 * max by (job, namespace, pool) (weir_upstream_panic)) == 0
          unless on (job, namespace, pool) (
            weir_upstream_healthy == 1 and weir_breaker_state > 0
            unless on (job, namespace, pool, endpoint) increase(weir_upstream_requests_total{code=~"5xx|none"}[5m]) > 0
            unless on (job, namespace, pool, endpoint) (weir_upstream_requests_total{code=~"5xx|none"} > 0 unless weir_upstream_requests_total offset 5m)
          )
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Pool {{ $labels.pool }} has no healthy endpoints."}
      # The threshold is a bucket's bound, because the quantile is only a guess between two bounds.
      - alert: WeirPoolSlow
        expr: pool:weir_upstream_duration_seconds:p99_3m > 2.5
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Over 1% of the attempts in pool {{ $labels.pool }} take more than 2.5 seconds."}
      - alert: WeirBreakerOpen
        expr: max by (job, namespace, pool, endpoint) (weir_breaker_state) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The circuit breaker for {{ $labels.endpoint }} in pool {{ $labels.pool }} has not closed for 5 minutes."}
      - alert: WeirShedding
        expr: sum by (job, namespace, pool) (rate(weir_shed_total[3m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Requests for pool {{ $labels.pool }} are being shed because of overload."}
      - alert: WeirQueueRefusing
        expr: sum by (job, namespace, pool) (rate(weir_queue_refused_total[3m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Pool {{ $labels.pool }} is at its concurrency limit and is rejecting requests."}
      - alert: WeirPermitsUnshared
        expr: max by (job, namespace) (weir_concurrency_unshared) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Some gateways are not sharing their permits. See weir status."}
      - alert: WeirPolicyRefusingMost
        expr: max by (job, namespace, policy) (policy_mode:weir_limiter_refused:ratio_rate3m{mode!="shadow"}) > 0.5
        for: 15m
        labels: {severity: info} # One noisy client can cause this.
        annotations: {summary: "Policy {{ $labels.policy }} is rejecting over half of its requests."}
      - alert: WeirLimiterMemoryFull
        expr: sum by (job, namespace, instance) (rate(weir_limiter_overflow_total[3m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Limiter memory is full on {{ $labels.instance }}, so keys are sharing buckets. Raise node.limiter_memory."}
      - alert: WeirGatewayCutOff
        expr: weir_cluster_share < 1
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "Gateway {{ $labels.instance }} can reach less than half of its cluster."}
      - alert: WeirRedisDown
        expr: weir_redis_up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Gateway {{ $labels.instance }} cannot use Redis for strict limits."}
      - alert: WeirRedisLostData
        expr: increase(weir_redis_data_losses_total[10m]) > 0
        labels: {severity: critical}
        annotations: {summary: "Gateway {{ $labels.instance }} found that Redis has lost the counters for strict limits."}
      - alert: WeirTokenKeysStale
        expr: weir_jwt_keys_stale == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Gateway {{ $labels.instance }} cannot load JWT keys."}
      - alert: WeirAuthSourceFailing
        expr: weir_auth_source_up == 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "Gateway {{ $labels.instance }} cannot authenticate callers with {{ $labels.name }}."}
      - alert: WeirControlStoreDown
        expr: weir_control_up == 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Gateway {{ $labels.instance }} cannot write to the control store. See weir control status."}
      - alert: WeirControlStoreRewound
        expr: weir_control_rewound == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The control store used by {{ $labels.instance }} has lost changes. See weir control status."}
      - alert: WeirControlMisfits
        expr: weir_control_misfits > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Stored changes conflict with the configuration file on {{ $labels.instance }}. See weir control status."}
      - alert: WeirControlFileFailing
        expr: weir_control_file_ok == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "Gateway {{ $labels.instance }} cannot write control.db."}
      - alert: WeirReloadFailed
        expr: weir_config_reload_success == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Gateway {{ $labels.instance }} could not reload and is still running its previous configuration."}
      - alert: WeirSinkFailing
        expr: min by (job, namespace, sink) (weir_sink_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Deliveries to {{ $labels.sink }} are failing."}
      - alert: WeirSinkLagging
        expr: max by (job, namespace, sink) (weir_sink_lag_seconds) > 300
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "Deliveries to {{ $labels.sink }} are more than 5 minutes behind."}
      - alert: WeirSinkDropping
        expr: sum by (job, namespace, sink) (increase(weir_sink_dropped_total[1h])) > 0
        labels: {severity: warning}
        annotations: {summary: "Items for {{ $labels.sink }} were dropped in the last hour."}
      - alert: WeirUsageJournalGrowing
        expr: weir_usage_journal_full_ratio > 0.25
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The usage journal on {{ $labels.instance }} is over 25% full."}
      - alert: WeirUsageJournalFilling
        expr: weir_usage_journal_full_ratio > 0.8
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The usage journal on {{ $labels.instance }} is over 80% full."}
      - alert: WeirUsageJournalFailing
        expr: weir_usage_journal_up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The usage journal on {{ $labels.instance }} cannot be written."}
      - alert: WeirUsageGaps
        expr: max by (job, namespace) (weir_usage_gaps) > 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Usage data for this month or last month is incomplete. See weir usage gaps."}
      - alert: WeirUsageOverflow
        expr: increase(weir_usage_overflow_total[1h]) > 0
        labels: {severity: warning}
        annotations: {summary: "Gateway {{ $labels.instance }} has too many billing accounts to track individually. Raise usage.payers."}
      - alert: WeirCertificateExpiring
        # A short-lived certificate is renewed with a third of its lifetime left, so the alert waits for the last quarter.
        expr: >
          min by (job, namespace, certificate) (
            (weir_tls_certificate_expiry_seconds - time()) / 86400 < 7
            unless weir_tls_certificate_expiry_seconds - time() > weir_tls_certificate_lifetime_seconds / 4
          )
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Certificate {{ $labels.certificate }} expires in less than a week."}
