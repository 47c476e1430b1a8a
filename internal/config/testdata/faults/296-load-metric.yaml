listeners: [{name: web, address: "127.0.0.1:9000"}]
pools:
  - {name: a, demo: {}, load_metric: kv_cache_usage_perc}
  - {name: b, demo: {}, load_metric: rps_fractional}
  - {name: c, demo: {}, load_metric: named_metrics.}
  - {name: d, demo: {}, load_metric: named_metrics.kv_cache_usage_perc}
  - {name: e, demo: {}, load_metric: off}
backpressure:
  signals: {cpu: off, memory: off, queue_delay: off, inflight: off, endpoints: 85%}
  load_shedding: {}
