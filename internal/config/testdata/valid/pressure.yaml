# Everything of backpressure, shaping and priorities.
listeners: [{name: web, address: ":8000"}]
dimensions:
  - {name: tenant, from: header:x-tenant}
  - {name: plan, from: header:x-plan, default: free}
pools:
  - {name: api, demo: {}, breaker: {timeout: 10s, half_open: }, connections: {queue: 0, queue_timeout: 2s}}
  - {name: other, demo: {}, breaker: &breaker {failure_threshold: 0, max_timeout: 1h}, connections: {queue: , queue_timeout: 0s}}
  - {name: third, demo: {}, breaker: {<<: *breaker, half_open: 9}}
  - {name: last, demo: {}}
routes:
  - {name: files, match: {path: /files/*}, pool: api, priority: low, hold: headers}
  - {name: feed, match: {path: /feed}, pool: other, priority: {from: "header:X-Priority", default: low}}
  - {name: plans, match: {path: /plans}, pool: other, priority: {from: 'expr: plan == "gold" ? "high" : "normal"'}}
  - {name: ops, match: {path: /ops}, pool: other, priority: critical, hold: body}
  - {name: rest, pool: api, priority: , fallback: {on: [shed, queue_full, queue_timeout], respond: {status: 503}}}
backpressure:
  load_threshold: 75%
  signals: {cpu: off, memory: 87.5%, queue_delay: 5ms, inflight: "${NUMBER}"}
  load_shedding:
    shedding_rate: 1
    priority_levels: [{level: 3, multiplier: 1.0}, {level: 2, multiplier: 0}, {level: 1, multiplier: 1e-3}]
  concurrency: {algorithm: gradient, min: 1, max: 100, initial: "${NUMBER}"}
  queue: {by: plan, weights: [{value: gold, weight: 4}, {value: "2", weight: 1000}], default_weight: 2, max_wait: 0s, max_length: 0, aging: 0}
  degrade: [{at: 0.5, disable: [mirror, access_log]}, {at: 0.95, disable: [ratelimit_headers], serve_stale: false}, {at: 1, disable: [retries]}]
  global: false
  circuit_breaker: {failure_threshold: 3, recovery_threshold: 2, timeout: 20s}
shaping:
  - {name: downloads, routes: [files], by: tenant, download: 10MiB, upload: 2MiB, burst: 1MiB, guarantee: 1MiB, total_download: 100MiB, total_upload: 2MiB}
  - {name: feeds, routes: [feed, rest], download: 1KiB, upload: 0B}
