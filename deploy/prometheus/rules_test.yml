# promtool test rules rules_test.yml
# Trouble begins at 10m in each case. The alert must wait, and then fire.
rule_files: [rules.yml]
evaluation_interval: 30s
group_eval_order: [weir-recording, weir-alerts]
tests:
  - interval: 30s
    input_series:
      - {series: 'up{job="weir",instance="a"}', values: 1x19 0x60}
      - {series: 'up{job="other",instance="b"}', values: 0x80}
    alert_rule_test:
      - {alertname: WeirGatewayDown, eval_time: 10m30s}
      - alertname: WeirGatewayDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "Prometheus cannot scrape a."}

  - interval: 30s
    input_series:
      - {series: 'up{job="weir"}', values: 1x19 stale}
    alert_rule_test:
      - {alertname: WeirNoGateways, eval_time: 14m30s}
      - alertname: WeirNoGateways
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "The job weir has no targets."}

  - interval: 30s
    input_series:
      - {series: 'weir_http_requests_total{route="r",code="2xx"}', values: 0+270x80}
      - {series: 'weir_http_requests_total{route="r",code="5xx"}', values: _x20 30+30x60}
    alert_rule_test:
      - {alertname: WeirServerErrors, eval_time: 14m30s}
      - alertname: WeirServerErrors
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: critical, route: r}
            exp_annotations: {summary: "Over 5% of the requests on route r end in 5xx."}

  - interval: 30s
    input_series:
      - {series: 'weir_upstream_healthy{pool="api",endpoint="e"}', values: 1x19 0x60}
      - {series: 'weir_upstream_healthy{pool="api",endpoint="f"}', values: 0x80}
    alert_rule_test:
      - {alertname: WeirPoolDown, eval_time: 10m30s}
      - alertname: WeirPoolDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, pool: api}
            exp_annotations: {summary: "Pool api has no healthy endpoint."}

  - interval: 30s
    input_series:
      - {series: 'weir_upstream_duration_seconds_bucket{pool="api",le="1"}', values: 0+30x19 570x60}
      - {series: 'weir_upstream_duration_seconds_bucket{pool="api",le="5"}', values: 0+30x80}
      - {series: 'weir_upstream_duration_seconds_bucket{pool="api",le="+Inf"}', values: 0+30x80}
    alert_rule_test:
      - {alertname: WeirPoolSlow, eval_time: 19m30s}
      - alertname: WeirPoolSlow
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: warning, pool: api}
            exp_annotations: {summary: "Over 1% of the attempts in pool api take more than 2 s."}

  - interval: 30s
    input_series:
      - {series: 'weir_breaker_state{pool="api",endpoint="e"}', values: 0x19 2x5 1 2x50}
    alert_rule_test:
      - {alertname: WeirBreakerOpen, eval_time: 14m30s}
      - alertname: WeirBreakerOpen
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, pool: api, endpoint: e}
            exp_annotations: {summary: "The breaker of e in pool api does not close."}

  - interval: 30s
    input_series:
      - {series: 'weir_shed_total{pool="api"}', values: 0x19 30+30x60}
    alert_rule_test:
      - {alertname: WeirShedding, eval_time: 14m30s}
      - alertname: WeirShedding
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, pool: api}
            exp_annotations: {summary: "Requests for pool api are shed because of overload."}

  - interval: 30s
    input_series:
      - {series: 'weir_queue_refused_total{pool="api"}', values: 0x19 30+30x60}
    alert_rule_test:
      - {alertname: WeirQueueRefusing, eval_time: 14m30s}
      - alertname: WeirQueueRefusing
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, pool: api}
            exp_annotations: {summary: "Requests get no seat in pool api."}

  - interval: 30s
    input_series:
      - {series: 'weir_limiter_decisions_total{policy="p",mode="enforce",decision="allowed"}', values: 0+10x80}
      - {series: 'weir_limiter_decisions_total{policy="p",mode="enforce",decision="refused"}', values: 0x19 30+30x60}
      - {series: 'weir_limiter_decisions_total{policy="q",mode="shadow",decision="refused"}', values: 0x19 30+30x60}
    alert_rule_test:
      - {alertname: WeirPolicyRefusingMost, eval_time: 24m30s}
      - alertname: WeirPolicyRefusingMost
        eval_time: 26m
        exp_alerts:
          - exp_labels: {severity: warning, policy: p}
            exp_annotations: {summary: "Policy p refuses over half of its requests."}

  - interval: 30s
    input_series:
      - {series: 'weir_limiter_overflow_total{instance="a"}', values: 0x19 30+30x60}
    alert_rule_test:
      - {alertname: WeirLimiterMemoryFull, eval_time: 14m30s}
      - alertname: WeirLimiterMemoryFull
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Keys share buckets on a. Raise node.limiter_memory."}

  - interval: 30s
    input_series:
      - {series: 'weir_cluster_share{instance="a"}', values: 1x19 0.5x60}
    alert_rule_test:
      - {alertname: WeirGatewayCutOff, eval_time: 11m30s}
      - alertname: WeirGatewayCutOff
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Gateway a reaches less than half of its cluster."}

  - interval: 30s
    input_series:
      - {series: 'weir_redis_up{instance="a"}', values: 1x19 0x60}
    alert_rule_test:
      - {alertname: WeirRedisDown, eval_time: 10m30s}
      - alertname: WeirRedisDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "Gateway a cannot use Redis for strict limits."}

  - interval: 30s
    input_series:
      - {series: 'weir_control_up{instance="a"}', values: 1x19 0x60}
    alert_rule_test:
      - {alertname: WeirControlStoreDown, eval_time: 11m30s}
      - alertname: WeirControlStoreDown
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "Gateway a cannot make changes. See weir control status."}

  - interval: 30s
    input_series:
      - {series: 'weir_config_reload_success{instance="a"}', values: 1x19 0x60}
    alert_rule_test:
      - {alertname: WeirReloadFailed, eval_time: 14m30s}
      - alertname: WeirReloadFailed
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {summary: "Gateway a runs an older configuration than its file."}

  - interval: 30s
    input_series:
      - {series: 'weir_sink_up{sink="s"}', values: 1x19 0x60}
    alert_rule_test:
      - {alertname: WeirSinkFailing, eval_time: 14m30s}
      - alertname: WeirSinkFailing
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, sink: s}
            exp_annotations: {summary: "Deliveries to s fail."}

  - interval: 30s
    input_series:
      - {series: 'weir_usage_journal_full_ratio{instance="a"}', values: 0.7x19 0.9x60}
    alert_rule_test:
      - {alertname: WeirUsageJournalFilling, eval_time: 10m30s}
      - alertname: WeirUsageJournalFilling
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "The usage journal of a is over 80% full."}

  - interval: 30s
    input_series:
      - {series: 'weir_tls_certificate_expiry_seconds{certificate="c"}', values: 605399x80}
    alert_rule_test:
      - {alertname: WeirCertificateExpiring, eval_time: 14m30s}
      - alertname: WeirCertificateExpiring
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, certificate: c}
            exp_annotations: {summary: "Certificate c has less than a week left."}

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
