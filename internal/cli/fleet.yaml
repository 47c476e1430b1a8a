listeners: [{name: web, address: ":8000"}]
# trusted_proxies: [10.0.0.100]     # your load balancer; without this, all its clients count as one
cluster:
  enabled: true
  bind: ":7946"                     # TCP and UDP, open between the hosts
  join: ["10.0.0.1:7946", "10.0.0.2:7946", "10.0.0.3:7946"]
  key: "${WEIR_CLUSTER_KEY}"        # from weir keygen; the same on all hosts
control: {members: [gw-1, gw-2, gw-3]}   # node names; a change through the API reaches all
dimensions: [{name: user_id, from: "header:x-user-id"}, {name: api_key, from: "header:x-api-key", secret: true}]
pools:
  - name: api
    endpoints: [{address: "10.0.0.9:3000"}]
    connections: {max: 32}          # requests that one server can work on: its workers times their threads
routes: [{name: api, pool: api, hold: headers}]   # frees the permit of a stream; omit it if a stream keeps a worker busy
policies:                           # 120 requests in any minute for each client
  - {name: per-client, dimensions: [ip], algorithm: sliding_window, limit: 120, window: 1m}
backpressure: {queue: {by: ip}}     # while the pool is full, its clients take turns
