# Every configuration key of weir, with its unit, default and trade-off.
#
#   weir run -c config.example.yaml            runs as is, with nothing else installed
#   curl -i localhost:8000/hello               echoed by the pool "echo", which lives inside the gateway
#   for i in 1 2 3 4 5 6 7; do curl -si localhost:8000/limited/x | head -1; done        the sixth is 429
#   weir validate -c FILE                      every mistake at once, with line and column
#
# A line that starts with # and a space is prose. A line that starts with # "# text" is a comment. "#key" is a key that this example doesn't use: remove the # to enable it.
# A running gateway reloads the file when you save it. If the file has a mistake, the gateway logs it and changes nothing.
#
# Durations are written 250ms, 5s, 1m, 24h; sizes 512, 16KiB, 10MiB; shares 20%. ${NAME} and ${NAME:-default} are environment
# variables (capital letters, digits and _ only; quote them inside [ ] and { }); $${ is a plain ${. ${name} in lower-case letters is a
# dimension and works in header values and redirects. Anchors (&a), aliases (*a) and merge keys (<<: *a) work. A key with nothing
# after it has its default, unless that would open a guard. Flags (--node.name) and variables (WEIR_NODE_NAME) override single values:
# see weir config --help.

node:                           # this gateway's identity and local resources
  name: ""                      # default: the host name; shown in metrics and logs
  zone: ""                      # endpoints in this zone are preferred: lower latency, but less even load
  data_dir: ./data              # directory for state that survives a restart (ACME certificates, quotas); "" keeps nothing on disk
  copy_counts: true             # with PostgreSQL, keeps a copy of the counts there, so that they survive the loss of every disk
  #json_memory: 256MiB          # memory for all JSON bodies that are read or changed
  #limiter_memory: 256MiB       # memory for all buckets; one policy or override takes a quarter at most. When it is full, new clients share buckets and limited clients stay limited

admin:                          # API, /metrics, /livez, /readyz: never on a listener
  address: 127.0.0.1:8080       # off loopback: tokens are required, and either cert and key, or insecure: true
  #probe_address: ":8081"       # only /livez, /readyz and /metrics, without a token or TLS
  #recording: 16MiB             # memory for the last hour's traffic, on which the API tries other limits; or off
  connections: 16384            # open at once; beyond that the longest idle one is closed
  #tokens:                      # bearer tokens; none needed on loopback
  #  - name: ops                # unique; shown in the audit log
  #    token: file:/run/secrets/ops # at least 16 characters, from a file or ${VAR}: never in this file
  #    role: viewer             # viewer can only read; checker can also spend through POST /api/v1/check; admin can make changes; customers can only manage customers and keys
  cert: ""                      # PEM file; with key the admin address speaks TLS
  key: ""                       # PEM file
  insecure: false               # true: tokens may cross the network in clear text

listeners:                      # addresses that accept requests
  - name: web                   # unique; letters, digits, _ . -
    address: ":8000"            # host:port, [::1]:port, or :port for every address of this machine
    tls: false                  # true: certificates from tls: below, chosen by SNI
    engine: auto                # what serves HTTP/1: native | fasthttp; auto is native on Linux, and fasthttp elsewhere
    http2: true # also serve HTTP/2: by ALPN over TLS, by prior knowledge in clear text
    http3: false                # true, with tls: also serve HTTP/3 on this address by UDP, and announce it in Alt-Svc
    http3_port: auto            # the UDP port that Alt-Svc names, if clients reach this listener at another
    proxy_protocol: false       # true: PROXY protocol v1 or v2, required from trusted_proxies and refused from others
    redirect_https: false       # redirect requests to https:// with 308, except ACME challenges and requests that reached a trusted proxy over HTTPS
    redirect_port: 443          # the port to redirect to
    #decide: nginx              # decide for others instead of proxying: nginx | ingress-nginx | traefik | caddy | check (docs/forward-auth.md) | rls (docs/rls.md)
    #refuse_preflights: false   # with forward auth; true: a CORS preflight needs a credential like any request
    #allow: [10.0.0.0/8]        # client addresses and CIDR ranges; all others get 403 (docs/blocks.md)
    #deny: [10.9.0.0/16]        # these get 403, even if allow has them
    limits:                     # lower limits are safer; higher ones serve more clients behind one address
      connections: 50000        # open at once; more are closed at accept
      connections_per_ip: 1024  # open at once per address; many users may share one (NAT)
      ipv6_prefix: 64           # bits of an IPv6 address that identify a client; most clients have a whole /64
      header_bytes: 16KiB       # maximum size of the request line and headers; larger requests get 431
      headers: 100              # maximum number of header fields; requests with more get 431
      header_timeout: 5s        # for a whole header or handshake; shorter hurts slow links, longer helps slow attackers
      idle_timeout: 60s         # between requests on a connection; longer saves handshakes and holds memory
      body: 10MiB               # maximum request body; larger ones get 413; 0 is unlimited
      body_min_rate: 1KiB       # bytes a second, either way, on average over body_grace; 0 is no minimum
      body_grace: auto          # 1s to 1h; auto: 2m, or 5s if body_min_rate is over 1KiB. Shorter ends slow attackers sooner, and slow links too
      body_timeout: auto        # longest silence of a client between two pieces of a body, either way
      streams: 100              # HTTP/2 requests at once per connection; more suits gRPC clients that share one
      resets: 500               # burst of HTTP/2 requests that a client may cancel; refills by a tenth per second. Raise it behind a proxy that cancels a lot
      control_frames: 2000      # burst of HTTP/2 pings, settings and resets; refills by half per second. Lower saves CPU under attack
  #- name: secure               # HTTPS: needs certificates or acme below
  #  address: ":8443"
  #  tls: true

#trusted_proxies: [10.0.0.0/8]  # CIDRs whose X-Forwarded-For, Forwarded and PROXY headers are trusted; default none

tls:                            # for listeners with tls: true
  min_version: "1.2"            # 1.2 or 1.3; 1.3 refuses old clients
  #certificates:                # names come from the certificate; changed files are picked up
  #  - cert: /etc/weir/api.pem  # PEM file: certificate and chain
  #    key: /etc/weir/api.key   # PEM file: private key
  acme:                         # certificates from an ACME authority: see docs/acme.md
    enabled: false              # true obtains certificates and accepts the authority's terms of service
    email: ""                   # contact address given to the authority
    domains: []                 # host names; a wildcard needs dns
    directory: ""               # directory URL; default Let's Encrypt
    ca: ""                      # PEM file of roots trusted for the directory; default the system's
    ca_file: ""                 # another name for ca
    cert: ""                    # PEM file; with key: the client certificate for the directory
    key: ""
    server_name: ""             # name to verify in the certificate; default the host
    storage: dir                # dir: node.data_dir/acme, and also the control store if gateways share one
    generation: 0               # raise it to replace all certificates and their keys now
    #dns:                       # proves the domains by DNS-01; without it, port 80 or 443 must reach the gateway
    #  nameserver: ns1.example.com:53 # the zone's primary server, which takes dynamic updates (RFC 2136)
    #  key_name: weir           # the TSIG key that signs them
    #  key_secret: ZXhhbXBsZS1vbmx5 # in base64; better from a variable or a file
    #  key_algorithm: hmac-sha256
    #  command: []              # replaces the keys above: a program that gets present or cleanup, a name and a value
    #  check_servers: []        # DNS servers that must have a record before it is validated; default the zone's
    #  timeout: 2m              # to publish a record, and then again for it to reach those servers
  client_auth:                  # client certificates (mTLS)
    mode: none                  # none | request (verified if given) | require (refused without)
    ca: ""                      # PEM file of roots that sign client certificates

dimensions:                     # request properties that identify a client, for policies, hash_on and header templates
  # from: client_ip | "client_ip:24,56" (bits of IPv4, IPv6) | header:NAME | cookie:NAME | query:NAME | jwt:CLAIM | cert:cn
  #       | host | path | method | route | expr: CEL
  # built in: ip (IPv4 address, IPv6 /64), host, path, method, route, key (of a check by the API; a dimension of that name replaces it)
  - name: api_key               # unique; lower-case letters, digits, _
    from: header:x-api-key
    secret: true                # true: every output shows a hash of the value, also the usage store
    public: false               # true: show the value, although the dimension looks like a credential
  - name: user_id
    from: header:x-user-id      # clients can forge this header: have a trusted proxy set it
    trusted: false              # true: only requests from trusted_proxies have a value
  - name: tenant
    from: header:x-tenant
    default: anonymous          # value when the request has none; without a default the dimension is absent
  #- name: version
  #  from: 'expr: request.path.split("/")[1]' # CEL giving a string; may use the dimensions above it
  #- name: model
  #  from: "json:model"         # a member of the request's body
  #  values: [small, large]     # any other value becomes the default
  #  default: other

jwt:                            # token verification for jwt: dimensions, which need secret, jwks_file or jwks_url; a bad token gets 401
  header: authorization         # header field that carries the token, with or without Bearer before it
  jwks_file: ""                 # file of public keys, a JSON Web Key Set
  jwks_url: ""                  # URL of public keys: https, or http on loopback
  refresh: 5m                   # how often keys are reloaded; shorter drops a revoked key sooner, but fetches more often
  secret: ""                    # shared key of HS256 to HS512, at least 32 characters: file:/run/secrets/jwt or ${VAR}, never in this file
  #issuer: https://login.example.com # iss that a token must have; default: any
  #audience: https://api.example.com # aud that a token must have; default: any
  #headers: [{name: X-Api-Key, value: "${JWKS_KEY}"}] # sent to jwks_url
  token_file: ""                # file with a bearer token for jwks_url; it is read for each request
  ca: ""                        # PEM file to verify jwks_url with; default the system's
  cert: ""                      # PEM file; with key: the client certificate for jwks_url
  key: ""
  server_name: ""               # name to verify in the certificate; default the host

#auth:                          # what all routes with auth share (docs/authentication.md)
#  failures: 30                 # wrong keys, tokens and passwords per address and failure_window; further ones get 429
#  failure_window: 1m
#  strict_checks: false         # true: a check without a credential field is judged like one whose credential is empty
#  issuers:                     # whose tokens routes with require: [jwt] accept, besides those of jwt above
#    - name: login
#      issuer: https://login.example.com # the iss of its tokens; its keys are found by OpenID discovery
#      audience: https://api.example.com # aud that a token must have
#      tenants: []              # for an issuer with {tenantid}: the IDs of the accepted tenants
#      customer: sub            # the claim that names the customer
#      prefix: login/           # put before that claim's value, so that one issuer can't name the customers of another
#      shares_customers: false  # true: its tokens are meant to name the same customers as another issuer's
#      jwks_url: ""             # instead of discovery: jwks_url, jwks_file or secret, as under jwt
#      jwks_file: ""
#      secret: ""
#      refresh: 5m
#      headers: []              # sent with every request for keys
#      token_file: ""           # file with a bearer token for those requests; it is read each time
#      ca: ""                   # PEM file to verify the provider with; default the system's
#      cert: ""                 # PEM file; with key: the client certificate for the provider
#      key: ""
#      server_name: ""

pools:                          # sets of endpoints that answer the same requests
  - name: echo
    demo: {}                    # a built-in upstream that echoes requests as JSON, for trying things out; replaces endpoints

  # Your own API: remove the # of this pool, put your addresses in, and write pool: api in a route.
  #- name: api
  #  endpoints:
  #    - address: 127.0.0.1:9001 # host:port; a host name is re-resolved
  #      weight: 1              # share of requests, 1 to 1000
  #      zone: ""               # preferred by gateways of the same node.zone
  #  balance: p2c               # p2c (the faster of two) | round_robin | weighted | least_requests | random | ring_hash | maglev
  #  hash_on: tenant            # ring_hash and maglev only: the dimension whose value stays with one endpoint
  #  protocol: http1            # http1; h2: HTTP/2 over TLS; h2c: HTTP/2 in clear text; auto: negotiated over TLS, otherwise HTTP/1
  #  tls:                       # TLS towards the endpoints
  #    enabled: false
  #    ca: ""                   # PEM file of roots; default the system's
  #    server_name: ""          # name sent and verified; default the endpoint's host
  #    insecure_skip_verify: false # true accepts any certificate; for tests only
  #    cert: ""                 # PEM file: certificate shown to the endpoint (mTLS)
  #    key: ""                  # PEM file: its key
  #  slow_start: 0s             # time for a new or returning endpoint to reach its full weight; 30s protects cold caches
  #  load_metric: cpu_utilization # the ORCA metric that backpressure.signals.endpoints reads, or off; default: application_utilization, or else cpu_utilization
  #  health:
  #    active:                  # probes; none without path or grpc
  #      path: /healthz         # the path that probes GET
  #      host: ""               # Host of the probes; default the endpoint's address
  #      headers:               # header fields of the probes
  #        - name: x-probe
  #          value: weir
  #      interval: 2s           # time between probes, jittered; shorter detects failures sooner
  #      timeout: 5s            # a probe fails if it takes longer
  #      rise: 2                # good probes in a row that make an endpoint healthy
  #      fall: 3                # bad probes in a row that make it unhealthy
  #      expect: 200-399        # good status codes: 200, 200-399 or 200,204
  #    passive:                 # ejects endpoints that fail real requests
  #      consecutive_failures: 5 # connection errors, time-outs, 502-504 and grpc-status 4 and 14 in a row; 0 is off
  #      error_rate: 50%        # share of failed requests in the last 10 s that ejects an endpoint; 0% is off
  #      min_requests: 20       # requests needed before error_rate applies
  #      eject: 5s              # ejection time; doubles with each consecutive ejection, up to 10 times this value
  #      max_eject: 50%         # largest share of the pool that may be ejected. One endpoint always may be, but never the last
  #    panic: 30%               # if the healthy share is above zero but below this, use all endpoints and report it; 0% is off
  #  breaker:                   # per-endpoint circuit breaker; omitted keys come from backpressure.circuit_breaker
  #    failure_threshold: 10    # failures in a row that open it; 0 is off
  #    recovery_threshold: 5    # consecutive successes that close a half-open breaker
  #    timeout: 30s             # open this long before it half opens; doubles each time it opens again
  #    max_timeout: 5m          # upper limit for the doubled timeout
  #    half_open: 3             # requests at once while half open
  #  retry:                     # retries of failed attempts on another endpoint
  #    attempts: 2              # total attempts, 1 to 5; 1 disables retries
  #    on: [connect, reset, "503"] # connect | reset | timeout | a status code | grpc-unavailable and others (docs/grpc.md). Only connect and gRPC statuses retry non-idempotent requests
  #    budget: 20%              # retries as a share of the last 10 s of requests; more can turn failures into overload. With little traffic, the fleet may still retry 3 times a second
  #    backoff: 25ms            # delay before the second retry; it doubles, with full jitter. The first retry is immediate
  #  connections:               # to each endpoint
  #    max: 1024                # maximum open connections and requests in progress; further requests wait in the queue
  #    scope: cluster           # cluster: the gateways share this pool's permits and queue; local: each has its own, as a sidecar needs. Default: backpressure.concurrency.scope
  #    tunnels: 10000           # extra connections that hold no permit: WebSockets, other tunnels, and responses to slow readers. Further tunnels get 503; 0 allows none
  #    queue: 1024              # how many may wait, instead of backpressure.queue.max_length; 0: none, refused with 503 at once
  #    queue_timeout: 500ms     # how long one of them waits before 503, instead of backpressure.queue.max_wait
  #    idle: 512                # kept open when not in use
  #    idle_timeout: 30s        # closed after this long without use: less than the endpoint's own
  #    dial_timeout: 1s         # TCP and TLS handshake
  #  timeout:
  #    response_header: 30s     # from the end of the request to the response's header; 0s is unlimited
  #    idle: 60s                # between two pieces of a response body: longer for quiet event streams; 0s is unlimited
  #    total: 0s                # one attempt with its body; 0s is unlimited

  # Pools whose endpoints are discovered: see docs/discovery.md
  #- name: orders
  #  discovery:                 # replaces endpoints
  #    kubernetes:              # the ready pods of a Service, from its EndpointSlices
  #      service: orders
  #      namespace: ""          # default the gateway's own
  #      port: http             # name of a port of the Service, or the number that its pods listen on; default its only port
  #      family: auto           # which address of dual-stack pods is used: ipv4 | ipv6; auto is IPv4, unless this machine has only IPv6
  #      api_server: ""         # URL, for a gateway outside the cluster; default the pod's own cluster, with its service account
  #      token_file: ""         # file with a bearer token for api_server
  #      ca: ""                 # PEM file to verify api_server with; default the system's
  #      cert: ""               # PEM file; with key: the client certificate for api_server
  #      key: ""
  #- name: stock
  #  discovery:
  #    srv:                     # DNS SRV records, with their priorities and weights
  #      name: stock.service.consul
  #      nameserver: 127.0.0.1:8600 # IP:port; default the system's
  #      refresh: 5s            # time between look-ups; shorter follows changes sooner, but sends more queries

  # A gRPC pool: see docs/grpc.md
  #- name: calls
  #  endpoints:
  #    - address: 127.0.0.1:50051
  #  protocol: h2c              # or h2, with tls
  #  health:
  #    active:
  #      grpc:                  # instead of path: call grpc.health.v1.Health/Check; SERVING is good
  #        service: ""          # the service to check; empty checks the whole server
  #  retry:
  #    on: [connect, reset, grpc-unavailable]

#include: [teams/*.yaml]        # files that add routes, pools, policies, plans and customers; see docs/include.md
#route_settings: {keyed: {auth: {require: [key]}}}  # named settings, which a route takes with use: [keyed]

routes:                         # the first match wins; weir explain shows which route matches, and why
  - name: about                 # unique; shown in metrics and logs
    match:                      # conditions that must all hold; with none, every request matches
      path: /about              # /exact, /prefix/*, /users/:id/orders, or ~^/regex
      methods: [GET]            # GET, POST and so on; GET also matches HEAD; empty matches every method
    respond:                    # a fixed response, instead of pool
      status: 200               # 200 to 599
      headers:                  # response headers
        - name: content-type
          value: text/plain; charset=utf-8
      body: "weir answers this by itself\n" # text; ${NAME} is a variable here too, $${ a plain ${
      #file: ./about.html       # instead of body: read at load, at most 1MiB

  - name: old
    match:
      path: /old/*
    redirect:                   # a redirect, instead of pool
      status: 302               # 301 | 302 | 303 | 307 | 308
      to: /everything${uri}     # URL or path; ${host}, ${path}, ${query}, ${uri} and dimensions
    usage: false                # true, instead of pool: clients read their own usage and limits here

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
      #    value: "1"           # the exact value; without value and regex, the field only has to be present
      #    regex: ^[0-9]+$      # instead of value: RE2, anywhere in the value
      #query:
      #  - name: page
      #when: request.method != "GET" && tenant != "internal" # CEL condition on request.{method,host,path,headers,query} and dimensions
      #listeners: [web]         # only these listeners serve the route
      #exact_spelling: false    # true: guards and limits do not extend to paths that differ by case, a trailing slash or ;parameters
    pool: echo                  # the pool to proxy to; or use split, respond or redirect
    #refusals: [{status: 401, body: Please sign in.}] # your own wording of a 401 or 403
    #sticky: ip                 # requests with the same value of this dimension go to the same pool of split
    #pool_by: model             # a dimension whose value chooses among the pools of split
    #split:                     # several pools by weight
    #  - pool: echo
    #    weight: 95             # 0 to 1000000, in proportion to the others
    #  - pool: echo-next
    #    weight: 5
    #    for: [large]           # with pool_by: the values that go to this pool
    priority: normal            # critical | high | normal | low: higher priorities are served first and shed last
    #priority:                  # or take it from the request
    #  from: header:x-priority  # like a dimension's from. Clients can forge headers: have a trusted proxy set it
    #  default: normal          # used when the request has no valid priority
    timeout: 30s                # from the end of the request to the response's header, all attempts; 0s is unlimited
    rewrite:                    # what the upstream sees; prefixes first, then the regex
      strip_prefix: ""          # taken off the front of the path: /v1
      #forward_prefix: true     # send the stripped prefix in X-Forwarded-Prefix
      #fix_location: true       # put it back into the Location header of responses
      #judge: new_path          # policies, blocks and other routes' guards apply to the rewritten path; client_path: they don't
      prefix: ""                # added to the front of the path, such as /api
      regex: ""                 # RE2 on the path: ^/u/([0-9]+)
      to: ""                    # its replacement: /users/$1
      host: ""                  # Host sent to the upstream; empty keeps the client's
      method: ""                # method sent upstream, such as POST; empty keeps the client's. Retry rules use this method
      query:                    # parameters: remove, then set, then add
        set: []                 # replace or create: [{name: tenant, value: "${tenant}"}]
        #add:                   # append another
        #  - name: via
        #    value: weir        # the unescaped value; may use ${dimension}, ${uri} and ${query}
        remove: []              # parameter names; also removes equivalent spellings such as name[] and nam%65
    request:                    # changes to the request's headers (remove, then set, then add) and JSON body
      set:                      # replace or create
        - name: x-tenant
          value: ${tenant}      # a dimension
      add: []                   # append another: [{name: x-via, value: weir}]
      remove: []                # names: [cookie]
      #json:                    # for application/json and +json: remove, then rename, then set; invalid JSON gets 400
      #  remove: [debug, "items[0].note"] # items[]: all of them; user["first.name"]: a name with a dot
      #  rename:
      #    - path: user.id
      #      to: uid
      #  set:
      #    - path: meta.tenant  # missing parent objects are created
      #      value: ${tenant}   # becomes a string
      #    - path: meta.version
      #      json: "2"          # instead of value: any JSON
      #      if: meta.versioned # only if this member is there, and neither false nor null
      #  max: 1MiB              # largest body, held in memory; a larger request gets 413, a larger response 502
    response:                   # changes to the response's headers and JSON body
      set: []
      add: []
      remove: [server]
      #json:                    # an invalid, oversized or compressed body becomes a 502: nothing passes unchanged
      #  remove: [user.password]
    cache:                      # in-memory response cache (RFC 9111); a hit counts against limits but takes no permit
      enabled: false
      max_object: 8MiB          # largest body to store; 0 allows any that fits
      ttl: 0s                   # freshness lifetime for responses that state none; 0s doesn't store them
      stale_while_revalidate: 0s # how long a stale response is served while it is refreshed in the background. The response can set or forbid this
      stale_if_error: 0s        # how long a stale response is served when the upstream fails or is full. The response can set or forbid this
      stale_under_load: 1m      # how long a stale response is served without a refresh while a degrade level has serve_stale. The response can forbid this, or extend it with stale-if-error
      heuristic: 0%             # without ttl, a response that states no lifetime is fresh for this share of its time since Last-Modified. At most a day; 10% is usual; 0% is off
      key: []                   # dimensions added to the cache key besides the URL and Vary, such as [tenant]
      tags: header:surrogate-key # response header that lists purge tags, separated by spaces or commas; empty is off
      ignore_client: true       # ignore the client's Cache-Control, except no-store and only-if-cached. With false, any client can bypass the cache with no-cache or max-age
      ignore_cookies: false     # true stores responses with Set-Cookie, and responses without a lifetime to requests with Cookie. Use it only where cookies change nothing
      coalesce: true            # concurrent requests for the same response share one upstream request
      shared: false             # true: on a route with auth, one client may get another's response
    compress:                   # compresses responses for clients that accept it. Avoid it where responses mix secrets with request data (BREACH)
      enabled: false
      algorithms: [zstd, br, gzip] # zstd | br | gzip; the order breaks ties in the client's preference. Put br first for the smallest bodies
      #types: ["text/*", application/json] # left out: texts, JSON, XML, JavaScript, SVG, WebAssembly; not event streams
      min_size: 1KiB            # bodies known to be smaller are not compressed
      level: fast               # fast, or small: about 10% smaller, for two to three times the CPU
    mirror:                     # copies requests to another pool and discards its responses; bodies over 16 KiB are not copied
      pool: ""
      percent: 0%               # share of requests
    #fallback:                  # the response to use when the pool can't serve a request
    #  on: [breaker_open, no_endpoint, timeout] # also: upstream_error, limited, shed, queue_full, queue_timeout
    #  respond:                 # a fixed response; or use pool
    #    status: 503
    #    body: "back soon\n"
    #  pool: ""                 # another pool, tried once
    hold: body                  # how long a request counts as in progress. body: until the response ends; headers: until it begins, which suits event streams
    stream:                     # time limits for WebSockets, other tunnels, event streams and responses of unknown length
      #idle_timeout: 5m         # longest silence. Overrides the listener's limits.idle_timeout for tunnels and the pool's timeout.idle for responses; 0s is unlimited
      max_lifetime: 0s          # after this, WebSockets close with 1001 and event streams end, so clients reconnect. Other streams are cut; 0s is unlimited
    #body: 1GiB                 # request body limit, instead of the listener's; 0 is unlimited
    #body_min_rate: 0           # these three: instead of the listener's limits
    #body_grace: 5m
    #body_timeout: 5m
    #allow: [10.0.0.0/8]        # client addresses and CIDR ranges; all others get 403 (docs/blocks.md)
    #deny: [10.9.0.0/16]        # these get 403, even if allow has them
    ignore_body: false          # true: limits and usage don't read the body, so it need not be JSON
    encoded_slash: false        # true: %2F inside a path segment is allowed, and sent on as it came: npm's scoped packages, GitLab, RabbitMQ
    via: false                  # true: add Via to requests and responses; some servers don't compress then
    #auth:                      # how clients prove who they are; without it, the route is open to all
    #  require: [key]           # credentials of which a request needs one: key | jwt | mtls | basic | forward
    #  optional: false          # true: a request without a credential passes as anonymous, and is counted by its address
    #  anonymous_plan: gold     # the plan of anonymous clients
    #  scopes: [orders:read]    # scopes that a key or token must all have
    #  without_scopes: deny     # allow | deny: for a password, certificate or service, which has no scopes
    #  unknown_customer: allow  # allow | deny: for a token, certificate, user or service that names no existing customer
    #  default_plan: gold       # the plan of unknown customers, and of customers that have none
    #  keep_credentials: false  # true: the endpoint also gets the API key or password
    #  key: {header: "", query: "", cookie: ""} # where the API key is; default X-Api-Key, or a bearer value
    #  jwt: {issuers: [login], claims: [{name: groups, values: [ops]}], customer: sub}
    #  mtls: {customer: cn}    # cn | o | ou | dns | email | uri
    #  basic: {file: users.htpasswd, realm: weir} # written by htpasswd -B
    #  forward:
    #    url: http://127.0.0.1:4180/verify # gets a GET for each request. 2xx lets it pass; 3xx and 4xx go to the client
    #    timeout: 2s
    #    cache: 0s             # how long a 2xx is remembered for identical calls
    #    on_outage: closed     # closed: 503 while the service fails; open: requests pass as anonymous
    #    request_headers: [Authorization, Cookie] # the client's fields that the service gets
    #    response_headers: []  # fields of its 2xx that the endpoint gets
    #    customer: X-Auth-User # the field of its 2xx that names the customer
    #    headers: []           # sent with every call
    #    ca: ""                # PEM file to verify the service with; default the system's
    #    cert: ""              # PEM file; with key: the client certificate for the service
    #    key: ""
    #    server_name: ""
    #cors:                      # lets scripts from other origins use the route. The gateway answers preflights itself, and no limit counts them
    #  origins: ["https://app.example.com"] # also https://*.example.com, or "*" for every origin
    #  methods: []              # default GET, HEAD, POST, PUT, PATCH, DELETE
    #  headers: []              # request header fields that scripts may send; default what they ask for
    #  expose_headers: []       # response header fields that scripts may read, besides Retry-After, RateLimit, RateLimit-Policy and Weir-Reason
    #  credentials: false       # true: cookies and client certificates may be sent; not with origin "*"
    #  max_age: 10m             # how long browsers remember a preflight, up to 24h

#rls:                           # rules for Envoy's rate limit service, which listeners with decide: rls serve (docs/rls.md)
#  - domain: shop               # as in Envoy's rate limit filter
#    headers: true              # Envoy adds the RateLimit fields and Retry-After to its response
#    unit_multiplier: false     # true: every Envoy is 1.40 or later, and is told windows such as 10s
#    request_limits: true       # a limit in a descriptor replaces the rule's, and needs no rule
#    rules:
#      - match:                 # all entries of a descriptor, in order
#          - key: api_key       # without value: any value, each counted apart
#          - key: path
#            value: /export/*   # * stands for any text
#            shared: true       # all values that match are counted together
#        policy: per-api-key    # without one, the descriptor is not limited
#        after_response: false  # true: a hits_addend is a cost that Envoy reports after the response; it is billed even beyond the limit
#        overdraw: false        # true: hits are charged even if the call is refused
#        name: exports          # Envoy gets it as the limit's name
#      - match: [staff]
#        unlimited: true        # instead of policy
#        replaces: [exports]    # rules that don't apply to a call that matches this one

policies:                       # limits: every one that applies is charged, all or nothing
  - name: try-me                # small enough to see a 429: 5 at once, then one every 2 s
    dimensions: [ip]            # one bucket per distinct combination of values; if empty, all requests share one bucket
    limit: 5                    # requests per window, at least 1 (to refuse everything write a route with respond: {status: 403})
    window: 10s                 # the bucket refills at limit/window, steadily; default 1s
    routes: [limited]           # []: every route
  - name: per-api-key           # applies to requests that have an x-api-key
    dimensions: [api_key]
    algorithm: token_bucket     # see docs/config.md: sliding_window | leaky_bucket | fixed_window | concurrency | adaptive | quota
    limit: 1000                 # units per window, 1 to 10^15 (sliding_window: 10^9)
    window: 1s                  # 1ms to 8760h
    burst: 2000                 # bucket size, in units or as a share of the parent's; defaults to limit. For token_bucket, leaky_bucket and adaptive
    scope: local                # local: each gateway by itself | cluster: one limit for all (local without cluster:) | strict: exact, asks Redis (needs redis:)
    #on_outage: cluster         # for scope: strict while Redis is down: cluster | local | open | closed
    routes: []
    #when: request.method != "GET" # CEL condition; the policy applies only to requests that meet it
    mode: enforce               # enforce | shadow (counted and reported, never refused) | off
    cost: "1"                   # CEL expression for the units that a request spends: an integer, 0 or more
    #settle: 'response.headers["x-cost"]' # CEL for the actual cost; the difference is charged or refunded. gRPC calls have request.messages
    action: reject              # reject (429) | queue (wait up to max_wait, then 429) | tag (pass, with Weir-Limited to the upstream)
    max_wait: 0s                # longest wait with action: queue, up to 1m; longer refuses fewer requests but holds more
    priority: normal            # queue priority: critical | high | normal | low; defaults to the route's
    overrides:                  # different limits for some requests; the first match wins. Not inherited
      - when: cidr(ip, "10.0.0.0/8") # rely only on what clients can't choose
        name: office            # optional: keeps the override's buckets when its condition is edited
        limit: 5000             # or unlimited, which exempts the request; or 0, which refuses it
        burst: 10000            # bucket size, in units or as a share of the parent's; defaults to limit
  - name: per-user              # no burst over the edge of a minute
    dimensions: [user_id]
    algorithm: sliding_window
    limit: 6000
    window: 1m
    granularity: 60             # sub-windows, 1 to 1000: more is more exact and takes more memory per bucket
    mode: shadow
  - name: user-of-key           # a share of the policy above
    parent: per-user            # a policy charged together with this one, all or nothing. Omitted keys are inherited, except overrides and burst, which follows limit
    dimensions: [user_id, api_key]
    limit: 25%                  # of the parent's; default 100%
  - name: monthly
    dimensions: [api_key]
    algorithm: quota            # survives restarts, with node.data_dir
    limit: 1000000
    window: month               # hour | day | week | month | year | never
    status: 429                 # when a quota is used up; 402 tells clients to pay rather than retry
    timezone: UTC               # time zone of a quota's calendar, such as Europe/Berlin
    former_names: []            # up to 3 earlier names of the policy, whose counts it keeps
    path_spellings: auto        # whether /a, /A and /a/ have one count by path: together | apart. auto is together, except in a quota
    on_lost_gateway: auto       # if a silent gateway may hold a key's last units: allow | wait. auto waits only for concurrency and window: never
    shared_count: false         # true: a key has one count under all overrides, so it keeps what it spent when its plan changes

#plans:                         # what customers may use, and what that costs (docs/plans.md)
#  - name: gold                 # unique
#    limits: {monthly: {limit: unlimited}, per-api-key: {limit: 5000, burst: 10000}} # by policy, instead of its own; also 0
#    routes: [everything]       # those with auth that its clients may use; default all
#    priority: high             # instead of the route's: critical | high | normal | low
#    weight: 5                  # each customer's share of a pool's queue, 1 to 1000
#    whole_allowance: false     # true gives a customer that joins in mid-month all that the prices include
#    fee:                       # charged each month, and prorated by day
#      amount: 49
#      currency: EUR
#      overrides: [{when: customer == "acme", from: 2027-01-01, until: 2027-04-01, amount: 29}]
#    prices: []                 # what usage costs under this plan; they come before the top-level prices

# Without backpressure, each endpoint takes connections.max requests at once. The rest wait by priority, and nothing is shed.
# The values below are the defaults, except for load_shedding, concurrency.algorithm,
# queue.by, queue.weights and degrade, which are off unless you set them.
#backpressure:                  # overload protection
#  load_threshold: 0.8          # load at which shedding starts; lower keeps delays short, higher refuses less. Load is the highest signal, each divided by its limit
#  signals:                     # the value at which each signal means full load, or off
#    cpu: 90%                   # share of the CPU available to this process
#    memory: 90%                # share of the memory available to this process
#    queue_delay: 50ms          # shortest recent wait for a pool, which reveals a standing queue; longer tolerates bursts but adds delay
#    inflight: auto             # requests in progress or waiting; auto is the capacity of all pools and their queues
#    network: off               # bytes per second that the link carries in each direction: 119MiB for 1 Gbit/s
#    network_interface: ""      # the interface that network measures; default: the busiest
#    endpoints: 85%             # mean utilization that a pool's endpoints report by ORCA; off by default
#  load_shedding:               # refuses requests with 503 before they queue, lowest priority first; if omitted, nothing is shed
#    shedding_rate: 0.1         # how fast the shed share grows and shrinks: higher reacts sooner, lower swings less; 0 is off
#    priority_levels: [{level: 1, multiplier: 0.1}, {level: 2, multiplier: 0.5}, {level: 3, multiplier: 1}] # high, normal, low; critical is never shed
#  concurrency:                 # how many requests a pool has in progress
#    algorithm: gradient        # fixed (default): connections.max per endpoint. gradient adapts to response times, vegas to the upstream's queue length, aimd to failures only
#    min: 8                     # lower bound; unused by fixed
#    max: 4096                  # upper bound, capped by connections.max per endpoint; unused by fixed
#    initial: auto              # starting value, from min to max; unused by fixed
#    scope: cluster             # cluster: all gateways share one number of permits and one queue for each pool; local (default): each has its own
#  queue:                       # where requests wait for a pool: by priority, and fairly within each priority
#    by: tenant                 # a dimension whose values each get a fair share; if empty, all requests share one queue
#    share: requests            # requests: the values of by take turns; time: they share the time for which their requests hold permits
#    weights: [{value: gold, weight: 4}] # weights for specific values of by, 1 to 1000
#    default_weight: 1          # weight of all other values, and of requests without one
#    max_wait: 500ms            # longest wait; longer refuses fewer requests but adds delay; 0s disables queueing
#    max_length: 1024           # requests that may wait per pool; 0 disables queueing
#    aging: 125ms               # non-critical priorities whose requests have waited this long share one permit in 16. Must be below max_wait and every queue_timeout; 0s is off. Default: 125ms, or a quarter of the wait if that is less
#  degrade:                     # features to turn off while load is high, lowest level first
#    - at: 0.9                  # 0.01 to 1
#      disable: [mirror]        # mirror | access_log | retries | ratelimit_headers | tracing
#      serve_stale: false       # serve stale cached responses without asking the upstream, within the route's cache.stale_under_load
#  global: true                 # also count the load of the cluster's other gateways
#  circuit_breaker:             # defaults for every pool's breaker
#    failure_threshold: 10
#    recovery_threshold: 5
#    timeout: 30s
#    max_timeout: 5m
#    half_open: 3

#shaping:                       # bandwidth limits, in bytes per second
#  - name: downloads            # unique
#    routes: [everything]       # route names; empty means every route. A route can be in only one rule
#    by: tenant                 # a dimension; each value is one flow, across all its connections. If empty, all requests form one flow
#    download: 10MiB            # response bytes per second per flow, at least 1KiB; 0 is unlimited
#    upload: 2MiB               # request bytes per second per flow, at least 1KiB; 0 is unlimited
#    burst: 1MiB                # bytes that may be sent at once in each direction; defaults to 100 ms of traffic, at least 8KiB
#    guarantee: 1MiB            # bytes per second that a flow gets even when demand exceeds the total
#    total_download: 100MiB     # response bytes per second for all flows together; 0 is unlimited
#    total_upload: 0            # request bytes per second for all flows together; 0 is unlimited
#    scope: cluster             # cluster: the rates hold for all gateways together; local (default): at each gateway

#switches:                      # feature flags of your applications; endpoints get those that are on in Weir-Switches
#  - name: new-checkout         # unique
#    state: on                  # on | off
#    share: 10%                 # share of clients that have it on; raising it keeps those that already do
#    by: tenant                 # the dimension that identifies a client
#    off_above: 0.8             # load at which it turns off, or never
#    routes: [everything]       # route names; empty means every route

cache:                          # memory shared by all routes with cache: {enabled: true}
  enabled: true                 # false turns caching off for every route and empties the cache
  #max_size: 256MiB             # total size, including headers, keys and responses being fetched; the least requested are evicted first

compress:                       # memory shared by all routes with compress: {enabled: true}
  #max_memory: 128MiB           # memory for all active compressors, 0.8MiB to 5MiB each; when it runs out, responses are sent uncompressed

#customers:                     # besides those made with weir customers create; see docs/customers.md
#  - name: acme                 # unique; an email address or a token's subject will do
#    plan: gold                 # one of plans
#    since: 2026-12-15          # when that plan begins; it may lie ahead
#    former_plans:              # the plans before since, oldest first
#      - plan: free             # one of plans
#        from: 2026-03-01       # when it began
#    details: {email: billing@acme.example} # free-form text for its invoices
#    suspended: false           # true refuses its requests with 403
#    limits:                    # its own limits, which come before the plan's
#      monthly:                 # the policy's name
#        limit: 5000            # instead of the plan's or the policy's
#        burst: 0               # default: as limit
#        until: 2027-02-01      # default: never
#    keys:                      # weir api-keys generate prints a key and its hash
#      - sha256: ${ACME_KEY_SHA256} # 64 hexadecimal digits
#        scopes: [orders:read]  # what the key may do
#        expires: 2028-01-01    # default: never

cluster:                        # shares the limits of scope: cluster among gateways
  enabled: false
  name: weir                    # must be the same on all gateways; others are refused. Needs a restart
  bind: 127.0.0.1:7946          # IP:port, TCP and UDP. Off loopback a key is required
  advertise: ""                 # IP:port that the others reach this one at; default bind
  join: []                      # host:port of some other gateways; names are re-resolved. If empty, this gateway waits to be contacted
  #key: "${WEIR_CLUSTER_KEY}"   # 32 bytes in base64, from weir keygen; encrypts traffic between gateways
  #keys: []                     # replaces key for rotation: the first encrypts, all decrypt. Reload [old, new] everywhere, then [new, old], then [new]
  interval: 100ms               # 20ms to 5s: how often routine usage updates are sent; longer saves traffic
  max_wait: 500ms               # 1ms to 10s: how long a request may wait for the other gateways' part of a count; then 429

control:                        # where changes made through the API are kept; default: control.db in data_dir, for this gateway alone
  members: []                   # node.name of three or five gateways that agree by Raft; needs cluster.enabled
  etcd: []                      # or client URLs of etcd, such as https://etcd-1:2379
  #postgres: "${CONTROL_DSN}"   # or a connection string, such as postgres://weir@db-1,db-2/weir
  name: weir                    # separates fleets that use the same etcd or database
  username: ""                  # etcd user
  #password: "${ETCD_PASSWORD}"
  ca: ""                        # PEM file to verify etcd with; default the system's
  cert: ""                      # PEM file; with key: the client certificate for etcd
  key: ""
  server_name: ""               # name to verify in etcd's certificates; default each URL's host
  #seal_keys: []                # keys from weir keygen that encrypt secrets in the store: the first encrypts, all decrypt
  history: 10000                # changes to keep

usage:                          # the usage store: what each customer has used
  enabled: true
  by: []                        # dimensions that say who pays, such as [tenant]
  units: ""                     # the policy whose cost is a request's units; default: the highest cost, or 1
  timezone: UTC                 # of the usage store's hours, days and months
  #postgres: "${USAGE_DSN}"     # default: a file in data_dir
  hash: []                      # dimensions of by that are stored as keyed hashes; secret ones always are
  #hash_key: "${USAGE_KEY}"     # the same on all gateways
  keep: {hours: 2232h, days: forever}
  payers: 100000                # recent customers that a gateway tells apart
  journal: 1GiB                 # disk space for records that wait for a sink
  accept_crashes: off           # longest gap of a crash that needs no operator, such as 10m
  gone_after: never             # silence after which a gateway counts as crashed, such as 1h

analytics:                      # anomalies and forecasts, learned from the usage counts
  enabled: true
  interval: 5m                  # the time that one value sums up
  tenants: 50                   # the busiest customers of usage.by are watched
  subjects: 200                 # and the busiest routes, policies and pools
  min_count: 20                 # a smaller difference from the usual count is no anomaly
  min_factor: 2                 # nor is a smaller ratio
  predict: true                 # adaptive limits and concurrency start from what the hour usually needs

redis:                          # the store for policies with scope: strict
  addresses: []                 # host:port; several: a Redis Cluster, or sentinels if master is given
  master: ""                    # name of the master that sentinels watch
  username: ""
  #password: "${REDIS_PASSWORD}"
  tls: false
  ca: ""                        # PEM file; default the system's
  cert: ""                      # PEM file; with key: the client certificate for Redis
  key: ""
  server_name: ""               # name to verify in the certificate; default the host
  timeout: 50ms                 # 1ms to 5s: how long to wait for a reply before on_outage applies
  prefix: weir                  # prefix of all keys

#prices:                        # for weir invoice; for each measure and policy, the first match wins
#  - name: calls
#    when: tenant != "demo"     # for whom: CEL over usage.by
#    routes: []                 # default all
#    policy: ""                 # price what this policy counted; default the totals
#    former_routes: []          # renamed or removed routes whose usage is still to be priced
#    former_policies: []        # earlier names of policy
#    measure: units             # units | requests | successes | bytes_in | bytes_out
#    currency: EUR
#    included: 10000            # free each month
#    price: 0.50
#    per: 1000
#    tiers: []                  # instead of price
#    overrides:                 # other terms for some customers or times
#      - when: tenant == "acme"
#        included: 50000
#        tiers: [{up_to: 1000000, price: 0.40}, {price: 0.30}]
#      - from: 2026-12-15       # in usage.timezone
#        until: 2027-01-01
#        price: 0.45

#invoices:                      # the text of weir invoice --html
#  seller: "Example Ltd\n1 High Street\nLondon"
#  footer: Please quote the invoice number with your payment.
#  due_days: 30                 # an invoice is due this many days after its month is closed

telemetry:
  access_log:                   # a line of JSON per request
    #output: stdout             # stdout | stderr | off | a file's path
    format: json
    sample: 100%                # share of requests logged; refusals and 5xx are always logged
  influx:                       # pushes metrics to InfluxDB, VictoriaMetrics or Telegraf
    url: ""                     # the write URL, such as http://db:8086/write?db=weir
    token: ""                   # for InfluxDB 2 and 3
    username: ""                # for basic authentication
    password: ""
    ca: ""                      # PEM file; default: the system's authorities
    cert: ""                    # PEM file; with key: the client certificate
    key: ""
    server_name: ""             # to verify; default: the URL's host
    #headers: [{name: X-Scope-OrgID, value: acme}]
    interval: 10s
    buffer: 16MiB               # compressed readings that wait during an outage
    metrics: ["weir_*"]
    exclude: []                 # such as "*_bucket"
    tags: [{name: env, value: demo}]
  log:                          # the gateway's own, on stderr
    level: info                 # debug | info | warn | error
    format: text                # text | json
  tracing:                      # export of spans; traceparent is passed on in any case
    environment: false          # true reads OpenTelemetry's OTEL_* variables, for the keys that the file does not give
    otlp: ""                    # URL of an OTLP collector, such as http://127.0.0.1:4318
    protocol: auto              # http | grpc; auto means grpc for port 4317
    sample: 1%                  # share of requests traced, unless their traceparent decides
    parent: follow              # whether traceparent decides: follow | trusted (only from trusted_proxies) | ignore
    errors: false               # true also traces every server error
    service: weir               # the service.name of the spans
    #resource: [{name: deployment.environment.name, value: production}]
    #headers: [{name: Authorization, value: "${OTLP_AUTHORIZATION}"}]
    gzip: false
    timeout: 10s                # of one call to the collector
    ca: ""                      # PEM file; default the system's
    cert: ""                    # PEM file; with key: the client certificate
    key: ""
    server_name: ""             # to verify; default: the URL's host

events:                         # CloudEvents; the log and GET /api/v1/events always have them
  kafka:
    brokers: []                 # host:port; none: no Kafka
    topic: weir.events
    types: []                   # such as [limit.reached, breaker.*]; default all
    tls: false
    ca: ""                      # PEM file; default the system's
    cert: ""                    # PEM file; with key: the client certificate
    key: ""
    server_name: ""             # to verify; default: each broker's host
    compression: snappy         # or none, gzip, lz4, zstd
    sasl: none                  # or plain, scram-sha-256, scram-sha-512
    username: ""
    #password: "${KAFKA_PASSWORD}"
  #webhooks:
  #  - name: ops
  #    url: https://hooks.example.com/weir
  #    secret: "${WEBHOOK_SECRET}"  # from weir keygen; signs each request
  #    previous_secret: ""      # signs too, during a rotation
  #    headers: [{name: Authorization, value: "${WEBHOOK_AUTHORIZATION}"}]
  #    types: [breaker.*, endpoint.*]
  #    ca: ""
  #    cert: ""                 # with key: the client certificate
  #    key: ""
  #    server_name: ""
  #    timeout: 15s
  quota_thresholds: []          # such as [80%, 100%]: a customer that has used this much of a quota is a quota.threshold
  quiet: 1m                     # a refusal after this long without one is a new limit.reached
  journal: 256MiB               # disk for events that wait

alerts:                         # weir alerts lists them even without a receiver
  #receivers:
  #  - name: ops
  #    type: webhook            # or alertmanager, slack, command
  #    url: https://hooks.example.com/alerts
  #    secret: "${WEBHOOK_SECRET}"
  #    previous_secret: ""      # signs too, during a rotation
  #    headers: [{name: Authorization, value: "${WEBHOOK_AUTHORIZATION}"}]
  #    command: []              # instead of url: a program and its arguments
  #    kinds: []                # such as [breaker_open, pool_down]; default all
  #    ca: ""
  #    cert: ""                 # with key: the client certificate
  #    key: ""
  #    server_name: ""
  #    timeout: 15s
  after: 30s                    # trouble with a pool, a store or a sink must last this long
  resolve_after: 1m             # and any trouble must be gone this long
  certificate: 336h             # notice before a certificate expires
  failed_share: 5%              # a route is failing if more of its requests fail

headers:                        # response headers that tell clients about limits
  ratelimit: draft10            # RateLimit and RateLimit-Policy of draft-ietf-httpapi-ratelimit-headers-10; or off
  legacy: false                 # true: X-RateLimit-Limit, -Remaining and -Reset as well
  reason: true                  # Weir-Reason on refusals

shutdown_delay: auto            # how long SIGTERM keeps serving while unready; auto: 5s in a Kubernetes pod, else 0s
shutdown_timeout: 30s           # how long SIGTERM waits for requests in flight
