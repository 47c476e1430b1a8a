# What this version does not have may be written if it says nothing: empty, enabled: false, or the documented defaults.
listeners: [{name: web, address: ":8000", http3: false}]
backpressure: {}
shaping: []
cache: {enabled: false, max_size: 1GiB}
cluster: {enabled: false, bind: 127.0.0.1:7946, advertise: "", join: [], key: "", interval: 100ms}
redis: {addresses: [], username: "", password: "", tls: false, timeout: 50ms, prefix: weir}
jwt: {header: authorization, jwks_file: "", jwks_url: "", secret: "", issuer: "", audience: ""}
telemetry: {tracing: {otlp: "", sample: 1%}}
pools: [{name: api, demo: {}, balance: p2c, hash_on: host, protocol: http1}]
routes:
  - {name: v1, pool: api, priority: normal, cache: {enabled: false}, hold: body, mirror: {pool: "", percent: 0}}
policies:
  - {name: plan, limit: 5, algorithm: token_bucket, scope: local, on_outage: cluster, granularity: 60, cost: "1", settle: "",
     action: reject, max_wait: 0s, timezone: UTC, overrides: [], parent: "", priority: ""}
