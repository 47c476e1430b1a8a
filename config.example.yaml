# Weir: every key of the configuration, with its unit, its default and what it trades.
#
#   weir run -c config.example.yaml            it runs as it stands, with nothing else installed
#   curl -i localhost:8000/hello               echoed by the pool "echo", which lives inside the gateway
#   for i in 1 2 3 4 5 6 7; do curl -si localhost:8000/limited/x | head -1; done        the sixth is 429
#   weir validate -c FILE                      every mistake at once, with line and column
#
# A line that starts with # and a space is prose. A line that starts with # alone is a key that is not used here: remove the #.
# Save the file while the gateway runs and it takes effect; a file with a mistake changes nothing and says why.
#
# Durations are written 250ms, 5s, 1m, 24h; sizes 512, 16KiB, 10MiB; shares 20%. ${NAME} and ${NAME:-default} are environment
# variables (capital letters, digits and _ only; quote them inside [ ] and { }); $${ is a plain ${. ${name} in small letters is a
# dimension and works in header values and redirects. Anchors (&a), aliases (*a) and merge keys (<<: *a) work. A key with nothing
# after it has its default.

node:                           # who this gateway is
  name: ""                      # default: the host name; shown in metrics and logs
  zone: ""                      # endpoints with the same zone are preferred: shorter ways, at the price of less even load
  data_dir: ./data              # what must outlive a restart (ACME certificates, quotas); "" keeps nothing on disk
  limiter_memory: 256MiB        # buckets of all policies, one policy (or override) a quarter at most; full: newcomers share buckets, nobody limited is forgotten

admin:                          # API, /metrics, /livez, /readyz: never on a listener
  address: 127.0.0.1:8080       # off loopback: tokens are required, and either cert and key, or insecure: true
  #tokens:                      # bearer tokens; none needed on loopback
  #  - name: ops                # who: written to the audit log
  #    token: file:/run/secrets/ops # at least 16 characters, from a file or ${VAR}: never in this file
  #    role: viewer             # viewer may only read (default); checker may spend by /api/v1/check too; admin may change things
  cert: ""                      # PEM file; with key the admin address speaks TLS
  key: ""                       # PEM file
  insecure: false               # true: tokens may cross the network in clear text

listeners:                      # addresses that take requests
  - name: web                   # unique; letters, digits, _ . -
    address: ":8000"            # host:port, [::1]:port, or :port for every address of this machine
    tls: false                  # true: certificates from tls: below, chosen by SNI
    http2: true                 # HTTP/2 too: by ALPN with TLS, by prior knowledge in clear text
    http3: false                # not available in this version
    proxy_protocol: false       # true: PROXY protocol v1 or v2, required from trusted_proxies and refused from others
    redirect_https: false       # true: answer 308 to https:// (ACME challenges are still answered)
    redirect_port: 443          # port of that https://
    limits:                     # what clients may take; lower is safer, higher serves more clients behind one address
      connections: 50000        # open at once; more are closed at accept
      connections_per_ip: 1024  # open at once per address; many users may share one (NAT)
      ipv6_prefix: 64           # bits of an IPv6 address that count as one client: who has one address mostly has a /64
      header_bytes: 16KiB       # request line and header fields; more is 431
      headers: 100              # header fields; more is 431
      header_timeout: 5s        # for a whole header or handshake; shorter hurts slow links, longer helps slow attackers
      idle_timeout: 60s         # between requests on a connection; longer saves handshakes and holds memory
      body: 10MiB               # request body; more is 413; 0 is unlimited
      body_min_rate: 1KiB       # bytes a second, either way, on average over body_grace; 0 is no minimum
      body_grace: auto          # 1s to 1h; auto: 2m, or 5s if body_min_rate is over 1KiB. Shorter ends slow attackers sooner, and slow links too
      body_timeout: auto        # longest silence of a client between two pieces of a body, either way
      streams: 100              # HTTP/2 requests at once per connection; more suits gRPC clients that share one
      resets: 500               # HTTP/2 requests that a connection may give up unanswered at once, a tenth each second; more suits a proxy in front that cancels a lot
      control_frames: 2000      # HTTP/2 pings, settings, resets and the like on a connection at once, half each second; fewer save CPU under attack
  #- name: secure               # HTTPS: needs certificates or acme below
  #  address: ":8443"
  #  tls: true

trusted_proxies: []             # CIDRs whose X-Forwarded-For, Forwarded and PROXY header are believed; default nobody: [10.0.0.0/8]

tls:                            # for listeners with tls: true
  min_version: "1.2"            # 1.2 or 1.3; 1.3 refuses old clients
  #certificates:                # names come from the certificate; changed files are picked up
  #  - cert: /etc/weir/api.pem  # PEM file: certificate and chain
  #    key: /etc/weir/api.key   # PEM file: private key
  acme:                         # certificates from an ACME authority by HTTP-01 and TLS-ALPN-01: port 80 or 443 must reach us
    enabled: false              # true accepts the authority's terms of service
    email: ""                   # contact at the authority
    domains: []                 # exact host names, no wildcards
    directory: ""               # directory URL; default Let's Encrypt
    ca_file: ""                 # PEM file of roots trusted for the directory; default the system's
    storage: dir                # dir: node.data_dir/acme; redis is not available in this version
  client_auth:                  # certificates of clients
    mode: none                  # none | request (verified if given) | require (refused without)
    ca: ""                      # PEM file of roots that sign client certificates

dimensions:                     # who is asking: names for policies, hash_on and ${templates}
  # from: client_ip | "client_ip:24,56" (bits of IPv4, IPv6) | header:NAME | cookie:NAME | query:NAME | jwt:CLAIM | cert:cn
  #       | host | path | method | route | expr: CEL
  # built in: ip (IPv4 address, IPv6 /64), host, path, method, route, key (of a check by the API; a dimension of that name replaces it)
  - name: api_key               # unique; small letters, digits, _
    from: header:x-api-key
    secret: true                # never logged in clear; default false
  - name: user_id
    from: header:x-user-id      # a client may write what it likes here: let only what you trust set it
  - name: tenant
    from: header:x-tenant
    default: anonymous          # value when the request has none; without a default the dimension is absent
  #- name: version
  #  from: 'expr: request.path.split("/")[1]' # CEL giving a string; may use the dimensions above it

jwt:                            # what jwt: dimensions read; a bad token is 401. One of secret, jwks_file and jwks_url is needed for them
  header: authorization         # header field that carries the token, with or without Bearer before it
  jwks_file: ""                 # file of public keys, a JSON Web Key Set
  jwks_url: ""                  # URL of public keys: https, or http on loopback
  refresh: 5m                   # how often keys are read again: shorter trusts a withdrawn key for less long, longer asks less
  secret: ""                    # shared key of HS256, at least 32 characters: file:/run/secrets/jwt or ${VAR}, never in this file
  issuer: ""                    # iss that a token must have; empty: any
  audience: ""                  # aud that a token must have; empty: any

pools:                          # sets of endpoints that answer the same requests
  - name: echo
    demo: {}                    # an upstream inside this process that echoes requests as JSON; instead of endpoints

  # Your own API: remove the # of this pool, put your addresses in, and write pool: api in a route.
  #- name: api
  #  endpoints:
  #    - address: 127.0.0.1:9001 # host:port; a host name is re-resolved
  #      weight: 1              # share of requests, 1 to 1000
  #      zone: ""               # preferred by gateways of the same node.zone
  #  balance: p2c               # p2c (the faster of two) | round_robin | weighted | least_requests | random | ring_hash | maglev
  #  hash_on: tenant            # ring_hash and maglev only: the dimension whose value stays with one endpoint
  #  protocol: http1            # h2: HTTP/2 over TLS; h2c: in clear text; auto: what an endpoint prefers over TLS
  #  tls:                       # TLS towards the endpoints
  #    enabled: false
  #    ca: ""                   # PEM file of roots; default the system's
  #    server_name: ""          # name sent and verified; default the endpoint's host
  #    insecure_skip_verify: false # true believes any certificate: for tests only
  #    cert: ""                 # PEM file: certificate shown to the endpoint (mTLS)
  #    key: ""                  # PEM file: its key
  #  slow_start: 0s             # how long a new or returning endpoint takes to its full weight: 30s spares cold caches
  #  health:
  #    active:                  # probes; none without path or grpc
  #      path: /healthz         # GET this
  #      host: ""               # Host of the probes; default the endpoint's address
  #      headers:               # header fields of the probes
  #        - name: x-probe
  #          value: weir
  #      interval: 2s           # between probes, jittered; shorter notices sooner and asks more
  #      timeout: 5s            # a probe without an answer by then failed
  #      rise: 2                # good probes in a row that make an endpoint healthy
  #      fall: 3                # bad probes in a row that make it unhealthy
  #      expect: 200-399        # good status codes: 200, 200-399 or 200,204
  #    passive:                 # ejects an endpoint for what real requests met
  #      consecutive_failures: 5 # connection errors, time-outs, 502-504 and grpc-status 4 and 14 in a row; 0 is off
  #      error_rate: 50%        # of the last 10 s; 0% is off
  #      min_requests: 20       # fewer say nothing about a rate
  #      eject: 5s              # how long; doubles each time in a row, to 10 times
  #      max_eject: 50%         # never more of the pool, but always at least one
  #    panic: 30%               # some healthy, but fewer than this: use all, and say so; 0% never
  #  breaker:                   # per endpoint: stops asking one that fails; what is left out is as in backpressure.circuit_breaker
  #    failure_threshold: 10    # failures in a row that open it; 0 is off
  #    recovery_threshold: 5    # successes in a row, half open, that close it
  #    timeout: 30s             # open this long before it half opens; doubles each time it opens again
  #    max_timeout: 5m          # the doubling ends here
  #    half_open: 3             # requests at once while half open
  #  retry:                     # a failed attempt is tried again on another endpoint
  #    attempts: 2              # in all, 1 to 5; 1 is no retry
  #    on: [connect, reset, "503"] # connect | reset | timeout | a status code | grpc-unavailable and others (docs/grpc.md); only connect and gRPC's repeat what is not idempotent
  #    budget: 20%              # retries per request over 10 s, and up to 3 a second for a whole fleet with little traffic: more turns trouble into overload
  #    backoff: 25ms            # before the second retry, doubling, with jitter; the first is at once
  #  connections:               # to each endpoint
  #    max: 1024                # open at once, and requests in progress; when all of the pool are in use, requests wait
  #    tunnels: 10000           # WebSockets and other tunnels open at once beside these, which hold no seat; more get 503; 0: none
  #    queue: 1024              # how many may wait, instead of backpressure.queue.max_length; 0: none, refused with 503 at once
  #    queue_timeout: 500ms     # how long one of them waits before 503, instead of backpressure.queue.max_wait
  #    idle: 512                # kept open when not in use
  #    idle_timeout: 30s        # closed after this long without use: less than the endpoint's own
  #    dial_timeout: 1s         # TCP and TLS handshake
  #  timeout:
  #    response_header: 30s     # from the end of the request to the response's header; 0s is unlimited
  #    idle: 60s                # between two pieces of a response body: longer for quiet event streams; 0s is unlimited
  #    total: 0s                # one attempt with its body; 0s is unlimited

  # One for gRPC: docs/grpc.md
  #- name: calls
  #  endpoints:
  #    - address: 127.0.0.1:50051
  #  protocol: h2c              # or h2, with tls
  #  health:
  #    active:
  #      grpc:                  # instead of path: call grpc.health.v1.Health/Check; SERVING is good
  #        service: ""          # whose health; empty: the server's as a whole
  #  retry:
  #    on: [connect, reset, grpc-unavailable]

routes:                         # the first that matches, from the top; weir explain shows which and why
  - name: about                 # unique; shown in metrics and logs
    match:                      # all that is given must hold; nothing given matches everything
      path: /about              # /exact, /prefix/*, /users/:id/orders, or ~^/regex
      methods: [GET]            # GET takes HEAD too; none: every method
    respond:                    # a fixed answer, instead of pool
      status: 200               # 200 to 599
      headers:                  # of the answer
        - name: content-type
          value: text/plain; charset=utf-8
      body: "weir answers this by itself\n" # text; ${NAME} is a variable here too, $${ a plain ${
      #file: ./about.html       # instead of body: read at load, at most 1MiB

  - name: old
    match:
      path: /old/*
    redirect:                   # instead of pool
      status: 302               # 301 | 302 | 303 | 307 | 308
      to: /everything${uri}     # URL or path; ${host}, ${path}, ${query}, ${uri} and dimensions

  - name: limited               # the policy try-me below is for this route
    match:
      path: /limited/*
    pool: echo

  - name: everything
    match:
      #hosts: [api.example.com, "*.example.org"] # exact, or any depth below; none: every host
      path: /*
      #headers:                 # all of these
      #  - name: x-beta         # in any case
      #    value: "1"           # exactly; without value and regex it only has to be there
      #    regex: ^[0-9]+$      # instead of value: RE2, anywhere in the value
      #query:
      #  - name: page
      #when: request.method != "GET" && tenant != "internal" # CEL giving a bool: request.{method,host,path,headers,query}, dimensions
    pool: echo                  # or one of split, respond and redirect
    #split:                     # several pools by weight
    #  - pool: echo
    #    weight: 95             # 0 to 1000000, in proportion to the others
    #  - pool: echo-next
    #    weight: 5
    priority: normal            # critical | high | normal | low: who goes first when not all can be served, and who is shed last
    #priority:                  # or what a request says itself: one of these words
    #  from: header:x-priority  # as a dimension's from; a client may write what it likes: let only what you trust set it
    #  default: normal          # when the request has none, or another word
    timeout: 30s                # from the end of the request to the response's header, all attempts; 0s is unlimited
    rewrite:                    # what the upstream sees; prefixes first, then the regex
      strip_prefix: ""          # taken off the front of the path: /v1
      prefix: ""                # put in front of it: /api
      regex: ""                 # RE2 on the path: ^/u/([0-9]+)
      to: ""                    # its replacement: /users/$1
      host: ""                  # Host sent to the upstream; empty keeps the client's
      method: ""                # sent in place of the client's: POST; all that the route matches gets it
      query:                    # parameters: remove, then set, then add
        set: []                 # replace or create: [{name: tenant, value: "${tenant}"}]
        #add:                   # append another
        #  - name: via
        #    value: weir        # as it is meant, without escapes; ${dimension}, ${uri}, ${query}
        remove: []              # names, and what servers take for them: [debug]
    request:                    # towards the upstream: header fields (remove, then set, then add), and JSON
      set:                      # replace or create
        - name: x-tenant
          value: ${tenant}      # a dimension
      add: []                   # append another: [{name: x-via, value: weir}]
      remove: []                # names: [cookie]
      #json:                    # bodies of application/json and +json: remove, then rename, then set; what is no JSON is 400
      #  remove: [debug, "items[0].note"] # items[]: all of them; user["first.name"]: a name with a dot
      #  rename:
      #    - path: user.id
      #      to: uid
      #  set:
      #    - path: meta.tenant  # objects on the way are made
      #      value: ${tenant}   # becomes a string
      #    - path: meta.version
      #      json: "2"          # instead of value: any JSON
      #  max: 1MiB              # longest body; more is 413. A body is in memory while it is changed
    response:                   # towards the client: the same
      set: []
      add: []
      remove: [server]
      #json:                    # what is no JSON, too long, or compressed by the upstream is 502: nothing passes unchanged
      #  remove: [user.password]
    cache:                      # answers kept in memory, as they allow (RFC 9111); a hit counts at the limits, and takes no seat
      enabled: false
      max_object: 8MiB          # longest body kept; 0: as long as there is room for
      ttl: 0s                   # how long an answer is fresh that does not say so itself; 0s: such answers are not kept
      stale_while_revalidate: 0s # for how long past its time an answer is given while it is fetched anew behind it
      stale_if_error: 0s        # the same when the upstream fails or has no room
      stale_under_load: 1m      # the same while a level of backpressure.degrade with serve_stale is in force; nobody is asked then
      heuristic: 0%             # without ttl: fresh for that share of the time since Last-Modified; 10% is usual
      key: []                   # dimensions that tell callers apart beside URL and Vary: [tenant]
      tags: header:surrogate-key # response field with tags to purge by
      ignore_client: true       # false: no-cache and max-age of clients count, and any client can have all its requests sent on
      ignore_cookies: false     # true: keep answers with Set-Cookie, and by ttl also those to requests with Cookie: only where cookies change nothing
      coalesce: true            # of requests at once for the same, one is sent and the others wait
    compress:                   # for clients that accept it; not where secrets stand beside what a request said (BREACH)
      enabled: false
      algorithms: [zstd, br, gzip] # of those that a client likes as much, the first; [br, zstd, gzip] is the order for size
      #types: ["text/*", application/json] # left out: texts, JSON, XML, JavaScript, SVG, WebAssembly; not event streams
      min_size: 1KiB            # shorter bodies stay as they are
      level: fast               # fast | small: some 10% shorter, and two to three times the CPU
    mirror:                     # copies of requests to another pool, answers dropped; bodies over 16 KiB are not copied
      pool: ""
      percent: 0%               # share of requests
    #fallback:                  # what to answer when the pool can't
    #  on: [breaker_open, no_endpoint, timeout] # also: upstream_error, limited, shed, queue_full, queue_timeout
    #  respond:                 # a fixed answer; or pool
    #    status: 503
    #    body: "back soon\n"
    #  pool: ""                 # another pool, tried once
    hold: body                  # how long a request counts as in progress: body, or headers for answers that go on for long (event streams)
    stream:                     # what goes on for long: tunnels (WebSocket), event streams, other answers of no known length
      #idle_timeout: 5m         # without a byte; a tunnel's is otherwise the listener's, an answer's the pool's timeout.idle; 0s is unlimited
      max_lifetime: 0s          # then WebSockets are closed (1001) and event streams end, and clients come again; 0s is unlimited
    #body: 1GiB                 # request body limit, instead of the listener's; 0 is unlimited
    #body_min_rate: 0           # these three: instead of the listener's limits
    #body_grace: 5m
    #body_timeout: 5m
    encoded_slash: false        # true: %2F inside a path segment is allowed, and sent on as it came: npm's scoped packages, GitLab, RabbitMQ
    via: false                  # true: add Via to requests and responses; some servers don't compress then
    #cors:                      # lets scripts of other origins use the route; preflights are answered here and count at no limit
    #  origins: ["https://app.example.com"] # also https://*.example.com, or "*" for every origin
    #  methods: []              # default GET, HEAD, POST, PUT, PATCH, DELETE
    #  headers: []              # request header fields that scripts may send; default what they ask for
    #  expose_headers: []       # response header fields that scripts may read, beside Retry-After, RateLimit, RateLimit-Policy and Weir-Reason
    #  credentials: false       # true: cookies and client certificates may be sent; not with origin "*"
    #  max_age: 10m             # how long browsers remember a preflight, up to 24h

policies:                       # limits: every one that applies is charged, all or nothing
  - name: try-me                # small enough to see a 429: 5 at once, then one every 2 s
    dimensions: [ip]            # one bucket per distinct combination of values; []: one bucket for everybody
    limit: 5                    # requests per window, at least 1 (to refuse everything write a route with respond: {status: 403})
    window: 10s                 # the bucket refills at limit/window, steadily; default 1s
    routes: [limited]           # []: every route
  - name: per-api-key           # applies to requests that have an x-api-key
    dimensions: [api_key]
    algorithm: token_bucket     # see docs/config.md: sliding_window | leaky_bucket | fixed_window | concurrency | adaptive | quota
    limit: 1000                 # units per window, 1 to 10^15 (sliding_window: 10^9)
    window: 1s                  # 1ms to 8760h
    burst: 2000                 # bucket size: what may come at once; default the limit. token_bucket, leaky_bucket and adaptive only
    scope: local                # local: each gateway by itself | cluster: one limit for all (needs cluster:) | strict: exact, asks Redis (needs redis:)
    #on_outage: cluster         # of scope: strict, without Redis: cluster | local | open | closed
    routes: []
    #when: request.method != "GET" # CEL giving a bool: only requests for which it holds
    mode: enforce               # enforce | shadow (counted and reported, never refused) | off
    cost: "1"                   # CEL giving an integer of 0 or more: the units a request spends
    #settle: 'response.headers["x-cost"]' # CEL on the response: what it did cost, the difference is charged or given back; request.messages of gRPC
    action: reject              # reject (429) | queue (wait up to max_wait, then 429) | tag (pass, with Weir-Limited to the upstream)
    max_wait: 0s                # of action: queue, at most 1m: longer refuses fewer and holds more requests
    priority: normal            # critical | high | normal | low: what queues go by; default that of the route
    overrides:                  # the first whose when holds counts
      - when: request.headers[?"x-plan"].orValue("") == "gold" # trust what you set yourself
        limit: 5000
        burst: 10000            # default as limit
  - name: per-user              # no burst over the edge of a minute
    dimensions: [user_id]
    algorithm: sliding_window
    limit: 6000
    window: 1m
    granularity: 60             # sub-windows, 1 to 1000: more is more exact and takes more memory per bucket
    mode: shadow
  - name: user-of-key           # a part of the above: charged together with it, all or nothing
    parent: per-user            # what is not given here is as there; overrides are not inherited, and burst goes with limit
    dimensions: [user_id, api_key]
    limit: 25%                  # of the parent's; default 100%
  - name: monthly
    dimensions: [api_key]
    algorithm: quota            # survives restarts, with node.data_dir
    limit: 1000000
    window: month               # hour | day | week | month
    timezone: UTC               # whose calendar: a name such as Europe/Berlin

# Without backpressure: pools have connections.max requests in progress for each endpoint, the others wait by priority alone, nothing
# is shed. With it each key below has the value that stands here if it is left out, but for load_shedding, concurrency.algorithm,
# queue.by, queue.weights and degrade, which do nothing unless they are given.
#backpressure:                  # what happens when there is more to do than can be done
#  load_threshold: 0.8          # load from which on requests are shed, 0.01 to 1: the worst of the signals, each divided by its limit
#  signals:                     # the value of each that is too much, or off
#    cpu: 90%                   # of what this process may have
#    memory: 90%                # of what this process may have
#    queue_delay: 50ms          # 1ms to 1m: the least that requests waited for a pool lately; longer forgives bursts and adds delay
#    inflight: auto             # requests in progress and waiting: a number, or auto: all that pools and their queues hold
#  load_shedding:               # refuses some requests with 503 before they wait
#    shedding_rate: 0.1         # how fast the shed share grows and shrinks: higher reacts sooner, lower swings less; 0 is off
#    priority_levels: [{level: 1, multiplier: 0.1}, {level: 2, multiplier: 0.5}, {level: 3, multiplier: 1}] # high, normal, low; critical is never shed
#  concurrency:                 # how many requests a pool has in progress
#    algorithm: gradient        # fixed (connections.max for each endpoint; default) | gradient | vegas | aimd: what the pool takes
#    min: 8                     # never fewer
#    max: 4096                  # never more
#    initial: auto              # to begin with: a number from min to max
#  queue:                       # where requests wait for a pool: by priority, and fairly within one
#    by: tenant                 # a dimension: each value has its fair share; "": all are one
#    weights: [{value: gold, weight: 4}] # values with another share, 1 to 1000
#    default_weight: 1          # of the other values
#    max_wait: 500ms            # 0s to 10m: longer refuses fewer and adds delay
#    max_length: 1024           # how many may wait for a pool; 0: none
#    aging: 125ms               # a priority in which somebody has waited this long has a part of one seat in 16: less than max_wait; 0s: never; default this, or a quarter of the wait where that is less
#  degrade:                     # what is done without from a load on, the lowest first
#    - at: 0.9                  # 0.01 to 1
#      disable: [mirror]        # mirror | access_log | retries | ratelimit_headers
#      serve_stale: false       # true: answer from the cache what is past its time, for cache.stale_under_load of the route
#  global: true                 # the load of the other gateways counts too; without a cluster there are none
#  circuit_breaker:             # breaker of every pool, but for what a pool gives itself
#    failure_threshold: 10
#    recovery_threshold: 5
#    timeout: 30s
#    max_timeout: 5m
#    half_open: 3

#shaping:                       # how fast bodies flow, in bytes per second
#  - name: downloads            # unique
#    routes: [everything]       # []: every route; no route may be in two rules
#    by: tenant                 # a dimension: each value is a flow, however many connections it has; "": all are one
#    download: 10MiB            # of a flow's responses, 1KiB or more; 0: no limit. download, upload or both
#    upload: 2MiB               # of a flow's requests
#    burst: 1MiB                # what may go at once; default what goes in 100 ms, at least 8KiB
#    guarantee: 1MiB            # what a flow gets even if all want more than the total
#    total_download: 100MiB     # of the responses of all flows together; 0: no limit
#    total_upload: 0            # of their requests

cache:                          # memory for answers of all routes with cache: {enabled: true}
  enabled: true                 # false: no route keeps answers
  max_size: 256MiB              # with heads and keys; what is asked for least makes room

compress:                       # of all routes with compress: {enabled: true}
  max_memory: 128MiB            # of all that compress at once, 0.8 to 5 MiB each; when it is in use, responses go as they are

cluster:                        # policies of scope: cluster are one limit for all gateways
  enabled: false
  name: weir                    # the same on all; others are refused
  bind: 127.0.0.1:7946          # IP:port, TCP and UDP. Off loopback a key is required
  advertise: ""                 # IP:port that the others reach this one at; default bind
  join: []                      # host:port of some of the others
  #key: "${WEIR_CLUSTER_KEY}"   # from weir keygen: encrypts what gateways tell each other
  #keys: []                     # instead of key, to change it: the first encrypts, all are understood
  interval: 100ms               # 20ms to 5s; how often spending is told when nothing is urgent: longer sends less

redis:                          # store of policies of scope: strict
  addresses: []                 # host:port; several: a Redis Cluster, or sentinels if master is given
  master: ""                    # name of the master that sentinels watch
  username: ""
  #password: "${REDIS_PASSWORD}"
  tls: false
  ca: ""                        # PEM file; default the system's
  timeout: 50ms                 # 1ms to 5s: then on_outage says what happens
  prefix: weir                  # of all keys

telemetry:
  access_log:                   # a line of JSON per request
    output: stdout              # stdout | stderr | off | a file's path
    format: json
    sample: 100%                # share written; refusals and 5xx always are: less costs less
  log:                          # the gateway's own, on stderr
    level: info                 # debug | info | warn | error
    format: text                # text | json
  #tracing:                     # not available in this version: export of spans (traceparent is passed on in any case)
  #  otlp: ""                   # URL of an OTLP collector
  #  sample: 1%                 # share of requests traced

headers:                        # what clients are told about limits
  ratelimit: draft10            # RateLimit and RateLimit-Policy of draft-ietf-httpapi-ratelimit-headers-10; or off
  legacy: false                 # true: X-RateLimit-Limit, -Remaining and -Reset as well
  reason: true                  # Weir-Reason on refusals

shutdown_timeout: 30s           # how long SIGTERM waits for requests in flight
