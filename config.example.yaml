# A configuration to start from. docs/config.md describes every key.
#
#   weir run -c config.example.yaml            runs as is, with nothing else installed
#   curl -i localhost:8000/hello               echoed by a server that is built into the gateway
#   for i in 1 2 3 4 5 6 7; do curl -si localhost:8000/limited/x | head -1; done        the sixth gets 429
#   weir validate -c config.example.yaml       reports every error, with line and column
#   weir status                                says how the running gateway is doing
#
# weir reloads this file when you save it. If the file is invalid, weir logs the error and changes nothing.
# "# text" is a comment, and "#key" is a setting that you can enable by removing the #.

node:
  data_dir: ./data              # quotas, usage, certificates and changes made through the API

admin:
  address: 127.0.0.1:8080       # the console, the admin API, /metrics and /readyz

listeners:
  - name: web
    address: ":8000"            # docs/tls.md and docs/acme.md show how to add HTTPS

# Behind a load balancer, list its addresses. Otherwise all its clients count as one.
#trusted_proxies: [10.0.0.100]

pools:
  - name: api
    # To put your application behind weir, delete the line with demo, and enable endpoints.
    demo: {}
    #endpoints: [{address: "127.0.0.1:3000"}]

    # With several endpoints, weir balances the load and avoids those that fail.
    # If your application has a health check, weir can also notice a failure before a client does.
    #health: {active: {path: /healthz}}

    # If each server has a fixed number of workers, set max to its workers times their threads.
    # Further requests then wait in weir's queue instead of overloading the server.
    #connections: {max: 32}

    # After ten failures in a row, on several pages, a circuit breaker gives the server a pause of 30 s.
    #breaker: {failure_threshold: 10}

# The first route that matches gets the request. weir explain URL shows which one that is.
routes:
  - name: health
    match: {path: /healthz}
    pool: api
    access_log: false

  - name: limited
    match: {path: /limited/*}
    pool: api

  - name: everything
    pool: api
    hold: headers               # open event streams don't count against connections.max
    #timeout: 2m                # longest wait for a response; the default is 30s
    #body: 100MiB               # largest upload; the default is 10MiB
    #compress: {enabled: true}
    #cache: {enabled: true}     # stores only what the application marks as cacheable

# Policies can count by ip, host, path, method and route, and by the dimensions that you define.
dimensions:
  - name: user_id
    from: header:x-user-id
  - name: api_key
    from: header:x-api-key      # weir only counts this value; docs/authentication.md shows how to verify it
    secret: true                # logs show a hash instead

# A request must pass every policy that applies to it, or else it gets 429.
policies:
  - name: try-me
    routes: [limited]
    dimensions: [ip]
    limit: 5
    window: 10s

  # Raise limit and burst before a benchmark, because its requests come from one address.
  - name: per-client
    dimensions: [ip]
    limit: 100
    window: 1s
    burst: 500                  # requests that a client can send at once
    #mode: shadow               # only reports what it would refuse

  - name: monthly
    when: api_key != ""         # requests without a key skip this policy
    dimensions: [api_key]
    algorithm: quota
    limit: 1000000
    window: month

# While a pool is full, its clients take turns, so one busy client can't starve the others.
#backpressure: {queue: {by: ip}}

telemetry:
  access_log:
    format: json
    #output: ./access.log       # the default is standard output; "off" disables the log
  log:
    level: info

# For several gateways that share these limits, start from the file that weir init --fleet writes.
