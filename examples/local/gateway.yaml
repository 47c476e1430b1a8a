# Configures each gateway of `make start-rate-limiter`, which sets the variables.
# To run one: STATE_DIRECTORY=. weir run -c examples/local/gateway.yaml
node: {name: "${WEIR_NODE:-gateway-1}", data_dir: ".weir/data/${WEIR_NODE:-gateway-1}"}
admin: {address: "127.0.0.1:${WEIR_ADMIN_PORT:-8081}"}

listeners:
  - {name: web, address: "127.0.0.1:${WEIR_PORT:-8001}"}

dimensions:
  - {name: user_id, from: "header:x-user-id", default: anonymous}
  - {name: api_key, from: "header:x-api-key", secret: true}
  # Used by examples/policies (make deploy-policies). Their `when` lets requests without x-tenant skip them.
  - {name: tenant, from: "header:x-tenant"}

pools:
  - name: demo
    endpoints: [{address: "127.0.0.1:9001"}]
    connections: {max: 1024}
    health:
      active: {path: /healthz, interval: 1s}

routes:
  - {name: all, match: {path: "/*"}, pool: demo}

# The gateways form a cluster, so each user gets 50 requests a second across all three.
cluster:
  enabled: true
  bind: "127.0.0.1:${WEIR_CLUSTER_PORT:-7941}"
  join: ["127.0.0.1:7941", "127.0.0.1:7942", "127.0.0.1:7943"]

# They agree by Raft, so a change through the API of one applies to all three.
control: {members: [gateway-1, gateway-2, gateway-3]}

# They share the pool's permits and its queue, in which each tenant gets a fair share.
backpressure:
  queue: {by: tenant}
  circuit_breaker: {statuses: [500-599]}   # ten server errors in a row open the breaker

policies:
  - {name: per-user, dimensions: [user_id], algorithm: token_bucket, limit: 50, window: 1s, burst: 100}

telemetry:
  log: {level: info}   # scripts/local.sh waits for the "ready" line
  access_log: {output: stdout, sample: 100%}
  tracing: {otlp: "${WEIR_OTLP:-}", sample: 100%}   # make monitoring JAEGER=1 sets the variable
