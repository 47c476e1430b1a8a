node: {name: "gw-${SET}", zone: "${EMPTY:-here}", data_dir: "", limiter_memory: 1MiB}
admin:
  address: "[::]:9000"
  tokens:
    - {name: ops, token: file:testdata/pki/token.txt, role: admin}
    - {name: graphs, token: "${MISSING:-0123456789abcdef}"}
  cert: testdata/pki/a.pem
  key: testdata/pki/a.key
listeners:
  - {name: web, address: ":8000", redirect_https: true}
  - {name: secure, address: ":8443", tls: true, proxy_protocol: true, limits: &limits {body: 0, body_min_rate: 0, header_timeout: 1m30s}}
  - {name: local, address: "localhost:0", limits: {<<: *limits, connections: "${NUMBER}"}}
trusted_proxies: [10.0.0.0/8, fd00::/8, 192.0.2.1/32]
tls:
  min_version: 1.3
  certificates: [{cert: testdata/pki/a.pem, key: testdata/pki/a.key}, {cert: testdata/pki/b.pem, key: testdata/pki/b.key}]
  client_auth: {mode: request, ca: testdata/pki/a.pem}
dimensions:
  - {name: user, from: "cert:cn", default: nobody}
  - {name: plan, from: 'expr: request.headers[?"x-plan"].orValue(user)', secret: true}
  - {name: key, from: header:x-key}
  - {name: net, from: "client_ip:24,56"}
  - {name: sub, from: "jwt:sub"}
  - {name: tenant, from: "jwt:https://example.com/tenant", default: none}
jwt: {header: x-token, jwks_file: testdata/pki/jwks.json, jwks_url: "http://[::1]:9000/keys", refresh: 1h, secret: "0123456789abcdef0123456789abcdef", issuer: i, audience: a}
pools:
  - &pool
    name: api
    endpoints:
      - {address: "127.0.0.1:9001", weight: 1000, zone: here}
      - {address: "api.internal:80"}
      - {address: "[2001:db8::1]:80"}
    balance: maglev
    hash_on: plan
    slow_start: 30s
    tls: {enabled: true, ca: testdata/pki/a.pem, cert: testdata/pki/b.pem, key: testdata/pki/b.key, server_name: api.internal}
    health: {active: {path: "/healthz?full=1", expect: "200,204, 300-399"}, passive: {error_rate: 0%, consecutive_failures: 0}, panic: 0%}
    breaker: {failure_threshold: 0}
    retry: {attempts: 5, on: [connect, reset, timeout, "500", 503], budget: 12.5%}
    connections: {max: 16, idle: }
  - {<<: *pool, name: canary, balance: random}
  - {name: teapot, demo: {status: 418, body: "short and stout: $${HANDLE} ${SET}", headers: [{name: x-tea, value: "$${leaf}"}]}}
  - {name: calls, protocol: h2c, endpoints: [{address: "127.0.0.1:50051"}], health: {active: {grpc: {service: shop.Cart}}}, retry: {on: [connect, grpc-unavailable, grpc-internal]}}
routes:
  - name: split
    match:
      hosts: [api.example.com, "*.Example.org", "[::1]"]
      path: /v1/:id/orders
      methods: [GET, POST, PURGE]
      headers: [{name: X-Beta}, {name: x-n, value: 1}, {name: x-r, regex: "^a{2,3}$"}]
      query: [{name: "page size"}]
      when: request.method == "GET" && plan != "free"
    split: [{pool: api, weight: 95}, {pool: canary, weight: 5}, {pool: teapot, weight: 0}]
    rewrite: {strip_prefix: /v1, prefix: /api, regex: "^/u/(?P<id>[0-9]+)$", to: "/users/${id}/$1/$$", host: "api.internal:8080"}
    request:
      set: [{name: x-user, value: "${user} via ${route} for ${uri} $${user}"}]
      add: [{name: X-Empty, value: ""}]
      remove: [cookie]
    response: {remove: [server]}
    mirror: {pool: canary, percent: 1%}
    fallback: {on: [breaker_open, no_endpoint, timeout, upstream_error, limited], respond: {status: 503, file: testdata/pki/page.html}}
    body: 0
  - {name: moved, match: {path: "~^/(old|older)/"}, redirect: {to: "https://${host}/new?${query}", status: 308}}
  - {name: nothing, match: {path: /gone}, respond: {status: 204}}
  - {name: rest, pool: api, fallback: {on: [timeout], pool: teapot}, timeout: 0s}
policies:
  - {name: tenants, dimensions: [tenant], limit: 1000, burst: 2000, cost: 5, overrides: [{when: tenant == "acme", limit: 50000}, {when: tenant == "x", limit: 10, burst: 5}]}
  - {name: users, parent: tenants, dimensions: [tenant, user], limit: 5%, mode: shadow, overrides: [{when: user == "root", limit: 100%, burst: 1}]}
  - {name: windows, algorithm: sliding_window, limit: "${NUMBER}", window: 1m, granularity: 10, cost: 'request.method == "GET" ? 1 : 5', settle: 'response.headers["x-cost"]'}
  - {name: fixed, algorithm: fixed_window, limit: 5, window: 24h, action: tag, priority: low}
  - {name: leaky, algorithm: leaky_bucket, limit: 5, action: queue, max_wait: 1m}
  - {name: seats, algorithm: concurrency, limit: 5, dimensions: [key, net], priority: critical}
  - {name: follows, algorithm: adaptive, limit: 5, burst: 10}
  - {name: monthly, algorithm: quota, limit: 1000000, window: month, timezone: Europe/Berlin, dimensions: [sub]}
  - {name: daily, parent: monthly, window: day, limit: 12.5%}
  - {name: above, parent: below, burst: 3, priority: "", when: ""}
  - {name: below, limit: 10, when: "true", priority: high, mode: "off"}
  - {name: per-plan, dimensions: [plan, ip], limit: 1000, window: 1m, burst: 10, routes: [split, rest], when: 'user != "root"', mode: shadow}
  - {name: off, limit: 1, mode: "off"}
shutdown_timeout: 0
