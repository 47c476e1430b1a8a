# Every weir configuration key, with its unit, default and trade-off. To set up a gateway, start from config.example.yaml.
#
#   weir run -c examples/full.yaml             runs as is, with nothing else installed
#   curl -i localhost:8000/hello               echoed by the pool "echo", which is built into the gateway
#   for i in 1 2 3 4 5 6 7; do curl -si localhost:8000/limited/x | head -1; done        the sixth gets 429
#   weir validate -c FILE                      reports every error, with line and column
#
# "# text" is a comment. "#key" is a key that this example doesn't use. Copy only the keys that you need:
# some suit only special cases, and a number in your file is stricter than an automatic default.
# A running gateway reloads this file when you save it. If it is invalid, the gateway logs the error and changes nothing.
#
# Write durations as 250ms, 5s, 1m, 24h or 7d, sizes as 512, 16KiB or 10MiB, and percentages as 20%.
# ${NAME} and ${NAME:-default} expand environment variables, whose names use uppercase letters, digits and underscores.
# Quote them inside [ ] and { }, and use $${ for a literal ${. A lowercase ${name} is a dimension, which works in header
# values and redirects. Anchors (&a), aliases (*a) and merge keys (<<: *a) are supported. A key with no value uses its
# default, unless that would weaken access control. Flags (--node.name) and environment variables (WEIR_NODE_NAME)
# override individual values; see weir config --help.

node:                           # this gateway's identity and local resources
  name: ""                      # default: the host name; shown in metrics and logs
  zone: ""                      # this gateway's zone. Endpoints in the same zone are preferred, which lowers latency but spreads load less evenly
  data_dir: ./data              # directory for state that survives a restart (ACME certificates, quotas); "" keeps nothing on disk
  copy_counts: true             # with PostgreSQL, keeps a copy of the counts there, so that they survive the loss of every disk
  #refuse_vanished_files: false # if true, SIGHUP keeps a deleted or empty included file that protects a route, as an automatic reload does
  #json_memory: 256MiB          # memory for all JSON bodies that are read or changed
  #buffer_disk: 1GiB            # disk space for all request bodies that buffer_requests holds
  #buffer_dir: /var/tmp         # directory for those bodies; default: the first writable one of systemd's state directory, TMPDIR, data_dir and the working directory
  #limiter_memory: 256MiB       # memory for all buckets; the buckets of one policy or override can use half, and a quota three quarters. When it is full, new clients share buckets and limited clients stay limited. The default shrinks to fit a container

admin:                          # admin API, /metrics, /livez and /readyz; never served on a listener
  address: 127.0.0.1:8080       # a non-loopback address requires tokens, plus either cert and key or insecure: true
  #probe_address: ":8081"       # serves only /livez, /readyz and /metrics, without a token or TLS
  #recording: 16MiB             # memory for recording the last hour of traffic, so that you can test other limits; or off
  connections: 16384            # maximum open connections; beyond that, the longest-idle one is closed
  #tokens:                      # bearer tokens for the admin API; without them, only root, weir's user and its group can make changes
  #  - name: ops                # unique name, shown in the audit log
  #    token: file:/run/secrets/ops # at least 16 characters; load it from a file or ${VAR} instead of writing it here
  #    role: viewer             # metrics can only read /metrics; customers can only manage customers and their keys; viewer can only read; checker can also call POST /api/v1/check; admin can make changes
  cert: ""                      # certificate (PEM file) that enables TLS on the admin address; requires key
  key: ""                       # private key for cert (PEM file)
  insecure: false               # if true, tokens can be sent in plaintext to a non-loopback address

listeners:                      # addresses that accept requests
  - name: web                   # unique name; may contain letters, digits, underscores, dots and hyphens
    address: ":8000"            # host:port, [::1]:port, or :port for every address of this machine
    tls: false                  # if true, the listener serves TLS, selecting a certificate by SNI from virtual_hosts, or else from the top-level tls section
    engine: auto                # HTTP/1 server: native | fasthttp; auto is native on Linux and fasthttp elsewhere
    http2: true # also serve HTTP/2, using ALPN over TLS or prior knowledge over plaintext
    http3: false                # also serve HTTP/3 over UDP on the same address, and advertise it in Alt-Svc; requires tls
    http3_port: auto            # UDP port advertised in Alt-Svc; set it if clients connect to a different port
    proxy_protocol: false       # if true, PROXY protocol v1 or v2 is required from trusted_proxies and refused from others
    redirect_https: false       # redirect requests to https:// with 308, except ACME challenges and requests that reached a trusted proxy over HTTPS
    redirect_port: 443          # the port to redirect to
    #decide: nginx              # return decisions instead of proxying: nginx | ingress-nginx | traefik | caddy | check (docs/forward-auth.md) | rls (docs/rls.md)
    #refuse_preflights: false   # if true, forward auth requires a credential for CORS preflights too. Required if a route has auth and cors
    #allow: [10.0.0.0/8]        # client addresses and CIDR ranges; all others get 403 (docs/blocks.md)
    #deny: [10.9.0.0/16]        # these addresses get 403, even if allow includes them
    #virtual_hosts:             # host names with their own certificates; the listener then uses no others (docs/tls.md)
    #  - host: "*.example.com"  # an exact name, a wildcard, or "*" for all other names and for clients without SNI
    #    certificates:          # served regardless of the names in them
    #      - cert: example.crt
    #        key: example.key
    #client_auth:               # replaces tls.client_auth for this listener
    #  mode: none
    #  ca: ""
    limits:                     # lower limits are safer; higher ones serve more clients behind one address
      connections: 50000        # maximum open connections; additional connections are closed immediately
      #connections_per_ip: 1024 # maximum open connections per address. If omitted, it applies only while the listener is over half full
      ipv6_prefix: 64           # bits of an IPv6 address that identify a client; most clients have a whole /64
      header_bytes: 32KiB       # maximum size of the request line and headers; larger requests get 431
      headers: 100              # maximum number of headers; requests with more get 431
      #header_timeout: 5s       # timeout for the request headers or handshake. If omitted, it is 60s until the listener is over half full
      idle_timeout: 75s         # how long a connection can be idle between requests; a longer timeout saves handshakes but uses memory
      #body: 10MiB              # maximum request body; larger ones get 413; 0 means no limit
      #body_min_rate: 1KiB      # minimum bytes per second in either direction, averaged over body_grace; 0 means no minimum
      body_grace: auto          # 1s to 1h; auto is 2m, or 5s if body_min_rate is over 1KiB. A shorter time drops both attackers and slow links sooner
      body_timeout: auto        # how long a client can stall while sending or reading a body
      streams: 100              # maximum concurrent HTTP/2 requests per connection; raise it for gRPC clients that share a connection
      resets: 500               # burst of HTTP/2 requests that a client may cancel; refills by 10% per second. Raise it behind a proxy that cancels often
      control_frames: 2000      # burst of HTTP/2 pings, settings and resets; refills by 50% per second. A lower value saves CPU under attack
  #- name: secure               # HTTPS: needs certificates or acme below
  #  address: ":8443"
  #  tls: true

#trusted_proxies: [10.0.0.0/8]  # addresses and CIDRs whose X-Forwarded-For, Forwarded and PROXY headers are trusted, or file:PATH to read them from a file; default: none

tls:                            # for listeners with tls: true
  min_version: "1.2"            # 1.2 or 1.3; 1.3 refuses old clients
  #certificates:                # server certificates. Host names are read from each certificate, and files are reloaded when they change
  #  - cert: /etc/weir/api.pem  # certificate and its chain (PEM file)
  #    key: /etc/weir/api.key   # private key (PEM file)
  acme:                         # automatic certificates from an ACME CA; see docs/acme.md
    enabled: false              # if true, weir obtains certificates and accepts the CA's terms of service
    email: ""                   # contact email address sent to the CA
    domains: []                 # host names to obtain certificates for; a wildcard such as *.example.com requires dns
    directory: ""               # directory URL; default: Let's Encrypt
    ca: ""                      # CA certificates (PEM file) used to verify the directory; default: the system roots
    ca_file: ""                 # alias for ca
    cert: ""                    # client certificate for the directory (PEM file); requires key
    key: ""
    server_name: ""             # server name to verify in the certificate; default: the host
    storage: dir                # where certificates are stored. dir uses node.data_dir/acme, plus the control store if gateways share one
    generation: 0               # increase this number to replace all certificates and their keys immediately, for example after a revocation
    #eab:                       # external account binding, which CAs such as ZeroSSL and Google Trust Services require
    #  key_id: example-id       # the key ID that the CA issued
    #  hmac_key: ZXhhbXBsZS1vbmx5 # base64url or base64; preferably loaded from a variable or file
    #dns:                       # validates domains with DNS-01; without it, the gateway must be reachable on port 80 or 443
    #  nameserver: ns1.example.com:53 # the zone's primary server, which must accept dynamic updates (RFC 2136)
    #  key_name: weir           # name of the TSIG key that signs the updates
    #  key_secret: ZXhhbXBsZS1vbmx5 # base64-encoded; preferably loaded from a variable or file
    #  key_algorithm: hmac-sha256
    #  command: []              # alternative to the keys above: a program that is called with present or cleanup, a name and a value
    #  check_servers: []        # host:port of the DNS servers that must serve a record before the CA is asked to validate it; default: the zone's name servers
    #  timeout: 2m              # timeout for publishing a record, and separately for its propagation to check_servers
  client_auth:                  # client certificates (mTLS)
    mode: none                  # none | request (verify a certificate if one is sent) | require (reject clients without one) | unverified (ask for one, but accept every client)
    ca: ""                      # CA certificates (PEM file) used to verify client certificates

dimensions:                     # request properties that identify a client, for policies, hash_on and header templates
  # from: client_ip | "client_ip:24,56" (bits of IPv4, IPv6) | header:NAME | cookie:NAME | query:NAME | jwt:CLAIM | cert:cn
  #       | host | path | path:PARAMETER | method | route | expr: CEL
  # built in: ip (IPv4 address, IPv6 /64), host, path, method, route, key (sent to the check API, unless you define your own)
  - name: api_key               # unique name; may contain lowercase letters, digits and underscores
    from: header:x-api-key
    secret: true                # if true, the value is hashed in all output, including the usage store
    public: false               # if true, the value is shown even if the dimension or its source looks like a credential
  - name: user_id
    from: header:x-user-id      # clients can forge this header: have a trusted proxy set it
    trusted: false              # if true, the value is accepted only from trusted_proxies
  - name: tenant
    from: header:x-tenant
    default: anonymous          # value when the request has none; without a default, policies count it by address
  #- name: customer
  #  from: header:x-customer
  #  trusted: true              # the proxy names the customer, whose plan and custom limits then apply
  #- name: org
  #  from: path:org             # the parameter of routes such as /orgs/{org}/*
  #- name: version
  #  from: 'expr: request.path.split("/")[1]' # CEL expression that returns a string; can use the dimensions above it
  #- name: model
  #  from: "json:model"         # a field in the JSON request body
  #  values: [small, large]     # any other value becomes the default
  #  default: other
  #- name: email
  #  from: ["form:user[email]", "json:user.email"] # a form field, or the same value in a JSON body
  #  normalize: true            # trimmed, and compared without letter case

jwt:                            # JWT verification for jwt: dimensions; requires secret, jwks_file or jwks_url. An invalid token gets 401
  header: authorization         # header that carries the token, with or without the Bearer prefix
  jwks_file: ""                 # JSON Web Key Set file that contains the public keys
  jwks_url: ""                  # URL of the JSON Web Key Set; must use https, or http on loopback
  refresh: 5m                   # how often keys are reloaded; a shorter interval drops revoked keys sooner but fetches more often
  secret: ""                    # shared secret for HS256 to HS512, at least 32 characters; use file:/run/secrets/jwt or ${VAR} instead of writing it here
  #issuer: https://login.example.com # required value of the iss claim; default: any
  #audience: https://api.example.com # required value of the aud claim; public keys need it
  #any_audience: false          # if true, public keys need no audience, and tokens for other APIs are accepted too
  #headers: [{name: X-Api-Key, value: "${JWKS_KEY}"}] # headers sent to jwks_url
  token_file: ""                # file containing a bearer token for jwks_url; it is read for each request
  ca: ""                        # CA certificates (PEM file) used to verify jwks_url; default: the system roots
  cert: ""                      # client certificate for jwks_url (PEM file); requires key
  key: ""
  server_name: ""               # server name to verify in the certificate; default: the host

#auth:                          # settings shared by all routes with auth (docs/authentication.md)
#  failures: 30                 # failed authentication attempts allowed per address in each failure_window. Further failures get 429 instead of 401; valid credentials still work
#  failure_window: 1m
#  strict_checks: false         # if true, checks must include a credential field and the endpoint, method, host and ip
#  issuers:                     # JWT issuers accepted by routes with require: [jwt], in addition to the top-level jwt section
#    - name: login
#      issuer: https://login.example.com # required value of the iss claim; keys are fetched with OpenID discovery
#      audience: https://api.example.com # required value of the aud claim
#      any_audience: false      # if true, the issuer needs no audience, and its tokens for other APIs are accepted too
#      tenants: []              # accepted tenant IDs, for an issuer that contains {tenantid}
#      customer: sub            # the claim that identifies the customer
#      prefix: login/           # prefix added to the customer claim, so that one issuer can't impersonate another issuer's customers
#      shares_customers: false  # if true, this issuer may name the same customers as another issuer, so it needs no prefix
#      jwks_url: ""             # instead of discovery: jwks_url, jwks_file or secret, as under jwt
#      jwks_file: ""
#      secret: ""
#      refresh: 5m
#      headers: []              # headers sent with every request for keys
#      token_file: ""           # file containing a bearer token for those requests; it is read each time
#      ca: ""                   # CA certificates (PEM file) used to verify the provider; default: the system roots
#      cert: ""                 # client certificate for the provider (PEM file); requires key
#      key: ""
#      server_name: ""

pools:                          # groups of endpoints that serve requests
  - name: echo
    demo: {}                    # a built-in upstream that echoes requests as JSON, for trying things out; replaces endpoints

  # The keys of a pool. Your own API needs only name and endpoints.
  #- name: api
  #  endpoints:
  #    - address: 127.0.0.1:9001 # host:port; a host name is re-resolved
  #      weight: 1              # relative weight, 1 to 1000
  #      zone: ""               # the endpoint's zone; gateways with the same node.zone prefer it
  #  balance: p2c               # p2c (the faster of two) | round_robin | weighted | least_requests | random | ring_hash | maglev
  #  hash_on: tenant            # ring_hash and maglev only: requests with the same value of this dimension go to the same endpoint
  #  hash_overload: 0%          # ring_hash only: an endpoint this far above its share of the load passes requests on; 0% never does
  #  affinity_cookie:           # gives each client a cookie that keeps it on one endpoint; {} for the defaults
  #    name: weir_api           # default: weir_ and the pool's name
  #    max_age: 0s              # how long browsers keep the cookie after the last response; 0s means until they close
  #    same_site: lax           # lax, strict or none
  #  protocol: http1            # http1; h2: HTTP/2 over TLS; h2c: HTTP/2 in plaintext; auto: negotiated over TLS, otherwise HTTP/1
  #  tls:                       # TLS settings for connections to the endpoints
  #    enabled: false
  #    ca: ""                   # trusted CA certificates (PEM file); default: the system roots
  #    server_name: ""          # server name to send (SNI) and verify; default: the endpoint's host
  #    subject_alt_names: [api.example.com] # DNS names or URIs; the certificate must have one of them, in place of server_name
  #    insecure_skip_verify: false # true accepts any certificate; for tests only
  #    cert: ""                 # client certificate (PEM file) to present to the endpoint
  #    key: ""                  # private key for cert (PEM file)
  #  slow_start: 0s             # time for a new or returning endpoint to reach its full weight; 30s protects cold caches
  #  load_metric: cpu_utilization # the ORCA metric that backpressure.signals.endpoints reads, such as named_metrics.kv_cache_usage_perc for vLLM; off excludes the pool. Default: application_utilization, falling back to cpu_utilization
  #  health:
  #    active:                  # active health checks; enabled by setting path or grpc
  #      path: /healthz         # path that probes request with GET
  #      port: 8081             # port for probes; default: the endpoint's own
  #      scheme: auto           # auto uses the pool's protocol and TLS settings; http uses HTTP/1.1 without TLS
  #      host: ""               # Host header for probes; default: the endpoint's address
  #      headers:               # headers sent with each probe
  #        - name: x-probe
  #          value: weir
  #      interval: 2s           # time between probes, with jitter; a shorter interval detects failures sooner
  #      timeout: 5s            # timeout for each probe
  #      rise: 2                # consecutive successful probes needed to mark an endpoint healthy
  #      fall: 3                # consecutive failed probes needed to mark an endpoint unhealthy
  #      expect: 200-399        # status codes that count as healthy, such as 200, 200-399 or 200,204
  #    passive:                 # ejects endpoints that fail real requests
  #      consecutive_failures: 5 # consecutive failures that eject an endpoint; 0 disables it. Failures are connection errors, and the server errors and timeouts that other endpoints don't have
  #      error_rate: 50%        # error rate over the last 10 seconds at which an endpoint is ejected; 0% disables it
  #      min_requests: 20       # requests needed before error_rate applies
  #      eject: 5s              # ejection time; doubles with each consecutive ejection, up to 10 times this value
  #      max_eject: 50%         # maximum percentage of the pool that can be ejected. One endpoint can always be ejected, unless it is the last one
  #    panic: 30%               # if the percentage of healthy endpoints is below this value but above zero, weir uses all endpoints and reports the condition; 0% disables it
  #  breaker:                   # per-endpoint circuit breaker; omitted keys come from backpressure.circuit_breaker
  #    failure_threshold: 10    # consecutive failures that open the breaker; 0 disables it
  #    recovery_threshold: 5    # consecutive successes that close a half-open breaker
  #    timeout: 30s             # how long the breaker stays open before becoming half-open; doubles each time it reopens
  #    max_timeout: 5m          # upper limit for the doubled timeout
  #    half_open: 3             # maximum concurrent requests while the breaker is half-open
  #    statuses: [500-599]      # responses that count; with this, the breaker also opens for one path, or for the pool's last endpoint
  #  retry:                     # retries failed attempts on another endpoint
  #    attempts: 2              # total attempts, 1 to 5; 1 disables retries
  #    on: [connect, reset, "503"] # connect | reset | timeout | a status code | grpc-unavailable and others (docs/grpc.md). Only connect and gRPC statuses retry non-idempotent requests
  #    budget: 20%              # maximum retries as a percentage of requests in the last 10 seconds; a high budget can turn failures into overload. At low traffic, the fleet can still retry 3 times per second
  #    backoff: 25ms            # delay before the second retry; it doubles, with full jitter. The first retry is immediate
  #  buffer_requests: false     # if true, weir reads each request body before it takes a permit, and sends it with Content-Length (docs/proxying.md)
  #  connections:               # connections to each endpoint
  #    max: 1024                # maximum open connections and requests in flight; further requests wait in the queue
  #    scope: cluster           # cluster: the gateways share this pool's permits and queue, so max is their total for each endpoint. local: each gateway has its own, which suits sidecars. Default: backpressure.concurrency.scope, or else default_scope
  #    tunnels: 10000           # maximum additional connections that don't hold a permit: WebSockets, other tunnels, and responses to slow readers. Further tunnels get 503; 0 allows none
  #    queue: auto              # maximum queued requests for the pool; overrides backpressure.queue.max_length. auto is that, or 10000. 0 disables queueing
  #    queue_timeout: auto      # maximum wait before a 503; overrides backpressure.queue.max_wait
  #    idle: 512                # maximum idle connections to keep open
  #    idle_timeout: 30s        # how long an idle connection stays open; keep it below the endpoint's own idle timeout
  #    dial_timeout: 1s         # timeout for the TCP and TLS handshakes
  #    on_disconnect: cancel    # when a client leaves. cancel frees the permit at once; finish keeps it until the server answers, for servers that don't notice a cancellation
  #  timeout:
  #    response_header: 30s     # maximum time from the end of the request to the response headers; 0s means no limit
  #    idle: 60s                # maximum time between chunks of a response body; raise it for quiet event streams. 0s means no limit
  #    total: 0s                # timeout for one attempt, including the body; 0s means no limit

  # A partner's API that limits you as one client. In front of your own application, one client's 429 would pause all others.
  #- name: partner
  #  endpoints:
  #    - address: partner.example.com:80
  #  pause_on_429:              # a 429 from an endpoint makes all gateways stop sending to the pool for the time in its Retry-After
  #    max: 5m                  # longest pause
  #    default: 1s              # pause after a 429 without a valid Retry-After; 0s ignores such responses

  # Pools whose endpoints are discovered: see docs/discovery.md
  #- name: orders
  #  discovery:                 # replaces endpoints
  #    kubernetes:              # discovers the ready pods of a Service from its EndpointSlices
  #      service: orders
  #      namespace: ""          # default: the gateway's namespace
  #      port: http             # Service port name, or the port number that the pods listen on; default: the Service's only port
  #      family: auto           # address family for dual-stack pods: ipv4 | ipv6; auto uses IPv4 unless this machine has only IPv6
  #      api_server: ""         # Kubernetes API server URL, for a gateway outside the cluster; default: the pod's own cluster and service account
  #      token_file: ""         # file containing a bearer token for api_server
  #      ca: ""                 # CA certificates (PEM file) used to verify api_server; default: the system roots
  #      cert: ""               # client certificate for api_server (PEM file); requires key
  #      key: ""
  #- name: stock
  #  discovery:
  #    srv:                     # discovers endpoints from DNS SRV records, including their priorities and weights
  #      name: stock.service.consul
  #      nameserver: 127.0.0.1:8600 # IP:port; default: the system resolver
  #      refresh: 5s            # time between lookups; a shorter interval detects changes sooner but sends more queries

  # A gRPC pool: see docs/grpc.md
  #- name: calls
  #  endpoints:
  #    - address: 127.0.0.1:50051
  #  protocol: h2c              # or h2, with tls
  #  health:
  #    active:
  #      grpc:                  # probes with grpc.health.v1.Health/Check instead of a path, and expects SERVING. Requires protocol h2 or h2c
  #        service: ""          # the service to check; empty checks the whole server
  #  retry:
  #    on: [connect, reset, grpc-unavailable]

#include: [teams/*.yaml]        # files that add routes, pools, policies, plans and customers; see docs/include.md
#route_settings: {keyed: {auth: {require: [key]}}}  # named settings that a route applies with use: [keyed]

routes:                         # the first match wins; weir explain shows which route matches, and why
  - name: about                 # unique name, shown in metrics and logs
    match:                      # conditions that a request must all meet; if omitted, every request matches
      path: /about              # /exact, /prefix/*, /users/:id/orders, or ~^/regex
      methods: [GET]            # methods to match, such as GET or POST; GET also matches HEAD; empty matches every method
    respond:                    # returns a fixed response instead of proxying
      status: 200               # 200 to 599
      headers:                  # response headers
        - name: content-type
          value: text/plain; charset=utf-8
      body: "weir answers this by itself\n" # ${NAME} is expanded here too; use $${ for a literal ${
      #file: ./about.html       # file containing the response body, reloaded when it changes; at most 1MiB

  - name: old
    match:
      path: /old/*
    redirect:                   # returns a redirect instead of proxying
      status: 302               # 301 | 302 | 303 | 307 | 308
      to: /everything${uri}     # target URL or path; can use ${host}, ${path}, ${query}, ${uri} and dimensions
      #strip_prefix: /old       # whole segments to remove from the start of the path in ${path} and ${uri}
      #prefix: /new             # prefix to add to that path
      #path: /moved             # alternative to both prefixes: replaces that path
    usage: false                # if true, the route shows clients their own usage and limits instead of proxying

  - name: limited               # the policy try-me below is for this route
    match:
      path: /limited/*
    pool: echo

  - name: everything
    match:
      #hosts: [api.example.com, "*.example.org"] # exact names, or subdomains at any depth; default: every host
      path: /*
      #headers:                 # all of these headers must match
      #  - name: x-beta         # case-insensitive
      #    value: "1"           # exact value to match; if value and regex are omitted, any value matches
      #    regex: ^[0-9]+$      # alternative to value: an RE2 expression, matched anywhere in the value
      #query:
      #  - name: page
      #when: request.method != "GET" && tenant != "internal" # CEL condition on request.{method,host,path,headers,query} and dimensions
      #listeners: [web]         # only these listeners serve the route
      #internal: true           # if false, other routes may serve the same paths on other listeners
      #exact_spelling: false    # if true, the route's access controls and limits don't extend to paths that differ by letter case, a trailing slash or ;parameters
    pool: echo                  # the pool to proxy to; or use split, respond or redirect
    #refusals: [{status: 401, body: Please sign in.}] # custom responses for 401 or 403
    #error_pages: [{status: [503], file: busy.html}] # pages for browsers on this route; they come before the top-level ones
    #sticky: ip                 # requests with the same value of this dimension go to the same pool in split
    #pool_by: model             # dimension, such as plan or a model name, whose value selects a pool from split
    #split:                     # splits traffic across several pools by weight
    #  - pool: echo
    #    weight: 95             # 0 to 1000000, in proportion to the others
    #  - pool: echo-next
    #    weight: 5
    #    for: [large]           # with pool_by: the values that go to this pool
    #    request:               # header changes for this entry, applied after the route's
    #      set: [{name: X-Version, value: next}]
    #      add: []
    #      remove: []
    #    response:
    #      set: []
    #      add: []
    #      remove: [Server]
    #  - respond: {status: 503} # a fixed response for this share; an alternative to pool
    #    weight: 1
    priority: normal            # critical | high | normal | low: higher priorities are served first and shed last
    #priority:                  # or take it from the request
    #  from: header:x-priority  # like a dimension's from. Clients can forge headers: have a trusted proxy set it
    #  default: normal          # priority to use when the request has no valid priority
    #timeout: 30s               # maximum time from the end of the request to the response headers, across all attempts; 0s means no limit
    #attempt_timeout: 5s        # the same for one attempt, in place of the pool's timeout.response_header
    #retry:                     # overrides the pool's retry settings; omitted keys come from the pool
    #  attempts: 3              # total attempts, 1 to 10
    #  on: [connect, "500"]
    #  backoff: 100ms           # shortest delay before every retry
    rewrite:                    # rewrites the upstream request; prefixes apply first, then the regex
      strip_prefix: ""          # prefix to remove from the path, such as /v1
      #forward_prefix: true     # send the stripped prefix in X-Forwarded-Prefix
      #fix_location: true       # restore the prefix, port and scheme in redirects, and the prefix in cookie paths
      #judge: new_path          # new_path applies policies, blocks and other routes' access controls to the rewritten path; client_path lets this route reach paths that others protect
      prefix: ""                # prefix to add to the path, such as /api
      regex: ""                 # RE2 expression to match against the path, such as ^/u/([0-9]+)
      to: ""                    # replacement for the match, such as /users/$1
      host: ""                  # Host sent to the upstream; empty keeps the client's
      method: ""                # method sent upstream, such as POST; empty keeps the client's. Retry rules use this method
      query:                    # parameters: remove, then set, then add
        set: []                 # replace or create: [{name: tenant, value: "${tenant}"}]
        #add:                   # query parameters to append
        #  - name: via
        #    value: weir        # the unescaped value; may use ${dimension}, ${uri} and ${query}
        remove: []              # query parameters to remove; also removes equivalent spellings such as name[] and nam%65
    request:                    # changes to the request's headers (remove, then set, then add) and JSON body
      set:                      # replace or create
        - name: x-tenant
          value: ${tenant}      # a dimension
      add: []                   # headers to append, such as [{name: x-via, value: weir}]
      remove: []                # headers to remove, such as [cookie]
      #json:                    # for application/json and +json: remove, then rename, then set; invalid JSON gets 400
      #  remove: [debug, "items[0].note"] # items[] selects every element; user["first.name"] selects a name that contains a dot
      #  rename:
      #    - path: user.id
      #      to: uid
      #  set:
      #    - path: meta.tenant  # missing parent objects are created
      #      value: ${tenant}   # becomes a string
      #    - path: meta.version
      #      json: "2"          # raw JSON to use instead of value
      #      if: meta.versioned # applies only if this field exists and is not false or null
      #  max: 1MiB              # largest body, held in memory; a larger request gets 413, a larger response 502
    response:                   # changes to the response's headers and JSON body
      set: []
      add: []
      remove: [server]
      #json:                    # an invalid, oversized or compressed body becomes a 502, or is dropped from an error response
      #  remove: [user.password]
    cache:                      # in-memory response cache (RFC 9111); a hit counts against limits but does not use a permit
      enabled: false
      max_object: 8MiB          # largest body to store; 0 allows any that fits
      ttl: 0s                   # freshness lifetime for responses that don't specify one; with 0s, they are not cached
      stale_while_revalidate: 0s # how long a stale response is served while it is refreshed in the background. The response can set or forbid this
      stale_if_error: 0s        # how long a stale response is served when the upstream fails or is overloaded. The response can set or forbid this
      stale_under_load: 1m      # how long a stale response is served without a refresh while a degrade level has serve_stale. The response can forbid this, or extend it with stale-if-error
      heuristic: 0%             # if ttl is not set, a response with no explicit lifetime stays fresh for this percentage of the time since Last-Modified, up to a day. 10% is typical; 0% disables it
      key: []                   # further dimensions for the cache key, such as [tenant]
      tags: header:surrogate-key # response header that lists purge tags, separated by spaces or commas; empty disables it
      ignore_client: true       # ignore the client's Cache-Control, except no-store and only-if-cached. With false, any client can bypass the cache with no-cache or max-age
      ignore_cookies: false     # if true, cookies don't keep a response from being shared, and Set-Cookie is never stored
      coalesce: true            # concurrent requests for the same response share one upstream request
      shared: false             # if true, clients share cached responses despite their API keys
    compress:                   # compresses responses for clients that accept it. Avoid it where responses mix secrets with request data (BREACH)
      enabled: false
      algorithms: [zstd, br, gzip] # zstd | br | gzip; the order breaks ties in the client's preference. Put br first for the smallest bodies
      #types: ["text/*", application/json] # default: text, JSON, XML, JavaScript, SVG and WebAssembly, but not event streams
      min_size: 1KiB            # bodies known to be smaller are not compressed
      level: fast               # compression level; small produces about 10% less output than fast, but uses two to three times the CPU
    mirror:                     # copies requests to another pool and discards its responses; bodies over 16 KiB are not copied
      pool: ""
      percent: 0%               # percentage of requests that are copied; required with pool
    #mirrors:                   # up to 16 mirrors; an alternative to mirror
    #  - pool: echo-next
    #    percent: 12.5%         # default: 100%
    #fallback:                  # the response to use when the pool can't serve a request
    #  on: [breaker_open, no_endpoint, timeout] # also: upstream_error, limited, shed, queue_full, queue_timeout, paused
    #  respond:                 # fixed response to return; an alternative to pool
    #    status: 503
    #    body: "back soon\n"
    #  pool: ""                 # fallback pool, which is tried once
    #hold: body                 # how long a request counts as in flight. body: until the response ends; headers: until it begins, which suits event streams; request: until it is sent, which suits long polls
    #latency_target: 300ms      # a request that would miss this because of the pool's queue gets 503 at once
    #preemptible: true          # the route's newest request is cancelled when one of higher priority finds the pool full
    stream:                     # time limits for WebSockets, other tunnels, event streams and responses of unknown length
      #idle_timeout: 5m         # how long a stream can be idle. Overrides the listener's limits.idle_timeout for tunnels and the pool's timeout.idle for responses; 0s means no limit
      max_lifetime: 0s          # after this, WebSockets close with 1001, and event and gRPC streams end, so clients reconnect. Other streams are cut; 0s means no limit
    #body: 1GiB                 # maximum request body size, which overrides the listener's limit; 0 means no limit
    #body_min_rate: 0           # these three keys override the listener's limits
    #body_grace: 5m
    #body_timeout: 5m
    #allow: [10.0.0.0/8]        # client addresses and CIDR ranges; all others get 403 (docs/blocks.md)
    #deny: [10.9.0.0/16]        # these addresses get 403, even if allow includes them
    #api: openai                # openai, anthropic, gemini, ollama, or a list; policies can then count tokens (docs/models.md)
    #omit_stream_options: true  # with api: openai, for servers that reject stream_options
    #on_disconnect: finish      # if a client leaves, finish reads a response that has its cost, and cancel stops the server
    #buffer_requests: true      # overrides the pool's buffer_requests
    #upgrades: [SPDY/3.1, tcp]  # protocols that become tunnels even with a version or a small request body (docs/streams.md)
    #raw_path: false            # if true, paths are forwarded exactly as sent, as signed S3 requests need (docs/paths.md)
    ignore_body: false          # if true, limits and usage don't read the body, so it need not be JSON
    #guards_of: [staff]         # other routes whose auth, allow and deny a request must pass too
    encoded_slash: false        # if true, %2F is allowed inside a path segment and forwarded unchanged (needed for npm scoped packages, GitLab, RabbitMQ and object stores). Otherwise such paths get 400
    #access_log: false          # keeps the route's requests out of the access log
    via: false                  # if true, weir adds a Via header to requests and responses. Some servers disable compression when Via is present
    #auth:                      # how clients authenticate; if omitted, the route is public
    #  require: [key]           # accepted credential types: key, jwt, mtls, basic or forward. A request needs any one of them
    #  optional: false          # if true, requests without a credential are allowed as anonymous and counted by address. An invalid credential still gets 401
    #  anonymous_plan: gold     # plan for anonymous clients; default: none
    #  scopes: [orders:read]    # required scopes; an API key or JWT that is missing any of them gets 403
    #  without_scopes: deny     # allow | deny: how to treat passwords, certificates and forward auth, which carry no scopes
    #  without_claims: allow    # lets the other credentials pass although the route's claims have values
    #  unknown_customer: allow  # allow | deny: how to treat a credential that identifies a customer that does not exist
    #  default_plan: gold       # plan for unknown customers and for customers without a plan
    #  keep_credentials: false  # if true, the API key or password is forwarded to the endpoint
    #  key: {header: "", query: "", cookie: ""} # where to read the API key; default: X-Api-Key, or a bearer token
    #  jwt: {issuers: [login], claims: [{name: groups, values: [ops]}], customer: sub}
    #  mtls: {customer: cn}    # cn | o | ou | dns | email | uri
    #  basic: {file: users.htpasswd, realm: weir} # written by htpasswd -B
    #  forward:
    #    url: http://127.0.0.1:4180/verify # URL of the auth service, which receives a GET for each request. A 2xx allows the request; 3xx and 4xx responses are returned to the client
    #    timeout: 2s
    #    cache: 0s             # how long a 2xx response is cached for identical calls
    #    on_outage: closed     # what to do when the service is down or returns 5xx. closed rejects the request with 503, and open allows it as anonymous
    #    request_headers: [Authorization, Cookie] # client request headers to forward to the auth service
    #    response_headers: []  # headers to copy from the auth service's 2xx response to the upstream request; clients can't set them
    #    customer: X-Auth-User # header in the auth service's 2xx response that identifies the customer; without it, clients are counted by address
    #    headers: []           # headers sent with every call
    #    ca: ""                # CA certificates (PEM file) used to verify the service; default: the system roots
    #    cert: ""              # client certificate for the service (PEM file); requires key
    #    key: ""
    #    server_name: ""
    #cors:                      # lets scripts from other origins use the route. The gateway handles preflights itself, and they don't count against limits
    #  origins: ["https://app.example.com"] # also https://*.example.com, or "*" for every origin
    #  methods: []              # default GET, HEAD, POST, PUT, PATCH, DELETE
    #  headers: []              # request headers that scripts may send; default: any requested header
    #  expose_headers: []       # response headers that scripts may read, in addition to Retry-After, RateLimit, RateLimit-Policy and Weir-Reason
    #  credentials: false       # if true, cookies and client certificates may be sent; not with origin "*"
    #  max_age: 10m             # how long browsers cache a preflight response, up to 24h

#rls:                           # rules for Envoy's rate limit service, served by listeners with decide: rls (docs/rls.md)
#  - domain: shop               # the domain configured in Envoy's rate limit filter
#    headers: true              # if true, Envoy adds the RateLimit and Retry-After headers to its response
#    unit_multiplier: false     # if true, windows such as 10s are reported to Envoy. Requires Envoy 1.40 or later everywhere; older versions would report 100 per 10s as 100 per second
#    request_limits: true       # if true, a limit sent in a descriptor overrides the rule's limit and applies even without a rule
#    rules:
#      - match:                 # all entries of a descriptor, in order
#          - key: api_key       # if value is omitted, every value matches and is counted separately
#          - key: path
#            value: /export/*   # * matches any text
#            shared: true       # all values that match are counted together
#        policy: per-api-key    # if omitted, the descriptor is not limited
#        after_response: false  # if true, a hits_addend is a cost that Envoy reports after the response; it is billed even beyond the limit
#        overdraw: false        # if true, hits are charged even if the call is refused
#        name: exports          # limit name reported to Envoy
#      - match: [staff]
#        unlimited: true        # instead of policy
#        replaces: [exports]    # names of rules to skip when a call matches this rule

policies:                       # limits; a request is charged to every policy that applies, or to none if it is rejected
  - name: try-me                # small enough to see a 429: 5 at once, then one every 2 s
    dimensions: [ip]            # one bucket per distinct combination of values; if empty, all requests share one bucket
    limit: 5                    # requests per window, at least 1 (to reject everything, use a route with respond: {status: 403})
    window: 10s                 # the bucket refills at limit/window, steadily; default: 1s
    routes: [limited]           # [] means every route
  - name: per-api-key           # a request without an x-api-key is counted by its address
    dimensions: [api_key]
    algorithm: token_bucket     # see docs/config.md: sliding_window | leaky_bucket | fixed_window | concurrency | adaptive | quota
    limit: 1000                 # units per window, 1 to 10^15 (sliding_window: 10^9)
    window: 1s                  # 1ms to 8760h
    burst: 2000                 # bucket size, in units or as a percentage of the parent's; defaults to limit. Applies to token_bucket, leaky_bucket and adaptive
    #scope: local               # local (per gateway) | cluster (shared; the default in a cluster) | strict (shared through redis)
    #on_outage: cluster         # for scope: strict while Redis is down: cluster | local | open | closed
    routes: []
    #when: request.method != "GET" # CEL condition; the policy applies only to requests that meet it
    mode: enforce               # enforce | shadow (counted and reported, never refused) | off
    cost: "1"                   # CEL expression for a request's cost in units; must return a non-negative integer
    #settle: 'response.headers["x-cost"]' # CEL for the actual cost; the difference is charged or refunded. gRPC calls have request.messages
    action: reject              # what to do with requests over the limit. reject returns 429; queue waits up to max_wait before returning 429; tag forwards the request with a Weir-Limited header
    max_wait: 0s                # maximum wait with action: queue, or pause of a stream under a limit on messages, up to 1m; a longer wait rejects fewer requests but keeps more in the queue
    order: arrival              # who goes first in that queue: arrival | fair, which is by priority, tenant and weight
    priority: normal            # queue priority: critical | high | normal | low; defaults to the route's
    overrides:                  # a different limit or mode for some requests; the first match that sets each one wins. Not inherited
      - when: cidr(ip, "10.0.0.0/8") # match only on values that clients can't forge
        name: office            # optional: keeps the override's buckets when its condition is edited
        limit: 5000             # or unlimited, which exempts the request; or 0, which refuses it
        burst: 10000            # bucket size, in units or as a percentage of the parent's; defaults to limit, but a raise keeps a larger burst
        mode: enforce           # enforce | shadow; defaults to the policy's. An override may set only the mode
  - name: per-user              # prevents bursts across minute boundaries
    dimensions: [user_id]
    algorithm: sliding_window
    limit: 6000
    window: 1m
    granularity: 60             # sub-windows, 1 to 1000; higher values are more accurate but use more memory per bucket
    mode: shadow
  - name: user-of-key           # gets a percentage of the policy above
    parent: per-user            # parent policy; a request is charged to both policies or to neither. Omitted keys are inherited, except for overrides and burst (which follows limit)
    dimensions: [user_id, api_key]
    limit: 25%                  # percentage of the parent's limit; default: 100%
  - name: scanners              # see docs/recipes.md for logins, sign-ups and scrapers
    dimensions: [ip]
    distinct: path              # counts different values of this dimension instead of requests
    limit: 50
    window: 10m
    cost: "0"
    settle: 'response.status == 404 && !request.headers[?"accept"].orValue("").startsWith("image/") ? 1 : 0'
    reset_when: ""              # CEL condition on the response that resets the key's usage
    penalty:                    # refuses a key for a time after it has exceeded the limit. Not inherited
      for: 10m                  # how long the first penalty lasts
      max: 24h                  # each repeat doubles the penalty up to this length; defaults to for
    mode: shadow
  - name: monthly
    when: api_key != ""         # requests without a key, such as health checks, skip this quota
    dimensions: [api_key]
    algorithm: quota            # survives restarts, with node.data_dir
    limit: 1000000
    window: month               # hour | day | week | month | year | never
    status: 429                 # status code when a quota is used up; 402 tells clients to pay rather than retry
    timezone: UTC               # time zone of a quota's calendar, such as Europe/Berlin
    former_names: []            # up to 3 earlier names of the policy, whose counts it keeps
    charge_retries: false       # if true, each retry costs as much as the request, and a retry that exceeds the limit is not sent
    prepaid: false              # if true, invoices leave out the tokens that this quota has charged by response.price
    path_spellings: auto        # how a policy by path counts /a, /A and /a/: together | apart. auto is together
    sharing: exact              # how a cluster shares a bucket or a short window. approximate never waits for another gateway
    on_lost_gateway: auto       # what to do if an unresponsive gateway may hold a key's remaining units: allow | wait. auto waits only for window: never
    shared_count: false         # if true, each key has one count across all overrides, so usage carries over when its plan changes

#plans:                         # sets of limits and prices that you assign to customers (docs/plans.md)
#  - name: gold                 # unique name
#    limits: {monthly: {limit: unlimited}, per-api-key: {limit: 5000, burst: 10000}} # keyed by policy name; overrides the policy's limit. 0 rejects every request
#    routes: [everything]       # authenticated routes that clients on this plan can use; default: all
#    priority: high             # overrides the route's priority: critical | high | normal | low
#    latency_target: 200ms      # overrides the route's latency_target
#    weight: 5                  # each customer's share of a pool's queue, 1 to 1000
#    whole_allowance: false     # if true, a customer that joins mid-month gets the full included usage; the fee is still prorated
#    fee:                       # monthly fee, prorated by day
#      amount: 49
#      currency: EUR
#      overrides: [{when: customer == "acme", from: 2027-01-01, until: 2027-04-01, amount: 29}]
#    prices: []                 # usage prices for this plan, which take precedence over the top-level prices

# Makes backpressure hold for the calls that your services make to each other through weir.
#service_calls:
#  listeners: []                # listeners that only your services and outer gateways reach; their requests inherit a priority and a tenant

# Without backpressure, each endpoint handles up to connections.max requests at once. The rest wait by priority, and nothing is shed.
# The values below are the defaults, except for load_shedding, concurrency.algorithm,
# queue.by, queue.weights and degrade, which are off unless you set them.
#backpressure:                  # overload protection
#  load_threshold: 0.8          # load at which shedding starts; a lower value keeps latency down but rejects more requests. Load is the highest ratio of any signal to its limit
#  signals:                     # the value at which each signal means full load, or off
#    cpu: 90%                   # percentage of the CPU available to this process
#    memory: 90%                # percentage of the memory available to this process
#    queue_delay: auto          # delay in a pool's standing queue; a higher value tolerates bursts but adds latency. auto follows the service time and max_wait
#    inflight: auto             # requests in flight or waiting; auto is the capacity of all pools and their queues
#    network: off               # link capacity in bytes per second in each direction, such as 119MiB for 1 Gbit/s. Linux only
#    network_interface: ""      # the interface that network measures; default: the busiest
#    endpoints: 85%             # mean utilization that a pool's endpoints report by ORCA; off by default
#    host_cpu: 90%              # CPU usage of the whole machine, for an application beside weir; off by default
#    host_memory: 90%           # memory usage of the whole machine, without the page cache; off by default, and wrong if it stays high without traffic
#  load_shedding:               # refuses requests with 503 before they queue, lowest priority first; if omitted, nothing is shed
#    shedding_rate: 0.1         # how quickly shedding ramps up above the threshold and down below it; higher values react faster but oscillate more. 0 disables shedding
#    priority_levels: [{level: 1, multiplier: 0.1}, {level: 2, multiplier: 0.5}, {level: 3, multiplier: 1}] # high, normal, low, shed together; by default, one after the other
#  concurrency:                 # limits the number of in-flight requests per pool
#    algorithm: gradient        # fixed (default): connections.max per endpoint. gradient, vegas and aimd impose no further limit until the server is full
#    min: 8                     # minimum concurrency limit; omit it to let the limit fit a smaller server. Ignored by fixed
#    max: 4096                  # maximum concurrency limit; if omitted, only connections.max applies. Ignored by fixed
#    initial: auto              # a pool starts under this limit, which doubles while it is reached and responses are prompt; auto starts without one. Ignored by fixed
#    scope: cluster             # local: each gateway has its own permits and queue. cluster: all gateways share one concurrency limit and one queue for each pool. A pool's connections.scope overrides it
#  queue:                       # where requests wait for a pool: by priority, and fairly within each priority
#    by: tenant                 # a dimension whose values each get a fair share; if empty, all requests share one queue
#    share: requests            # how fairness between tenants is measured: requests counts their requests, and time counts how long their requests hold permits
#    weights: [{value: gold, weight: 4}] # weights for specific values of by, 1 to 1000
#    default_weight: 1          # weight for all other values, and for requests without a value
#    max_wait: auto             # maximum time in the queue; auto is 10s, or 500ms while clients give up or that wait runs out. 0s disables queueing
#    max_length: auto           # maximum queued requests per pool; auto is 10000, and 0 disables queueing
#    aging: 125ms               # prevents starvation by giving one in 16 permits to non-critical requests that have waited this long. Must be below max_wait and every queue_timeout; 0s disables it. Default: 125ms, or a quarter of the wait if that is less
#  degrade:                     # features to turn off while load is high, lowest level first
#    - at: 0.9                  # 0.01 to 1
#      disable: [mirror]        # mirror | access_log | retries | ratelimit_headers | tracing
#      serve_stale: false       # serve stale cached responses without contacting the upstream, within the route's cache.stale_under_load
#  global: true                 # also count the load of the cluster's other gateways
#  circuit_breaker:             # defaults for every pool's breaker
#    failure_threshold: 10
#    recovery_threshold: 5
#    timeout: 30s
#    max_timeout: 5m
#    half_open: 3
#    statuses: [500-599]

#shaping:                       # bandwidth limits, in bytes per second
#  - name: downloads            # unique name
#    routes: [everything]       # names of the routes that this applies to; default: all routes. A route can be in only one rule
#    by: tenant                 # dimension to group traffic by; each value is one flow, across all its connections. If empty, all requests form one flow
#    download: 10MiB            # response bytes per second per flow, at least 1KiB; 0 means no limit
#    upload: 2MiB               # request bytes per second per flow, at least 1KiB; 0 means no limit
#    burst: 1MiB                # bytes that may be sent at once in each direction; defaults to 100 ms of traffic, at least 8KiB
#    guarantee: 1MiB            # bytes per second that a flow gets even when demand exceeds the total
#    total_download: 100MiB     # response bytes per second for all flows together; 0 means no limit
#    total_upload: 0            # request bytes per second for all flows together; 0 means no limit
#    scope: cluster             # local applies the rates to each gateway separately; cluster applies them to all gateways combined
#    overrides:                 # different bandwidth for some requests; the first match wins
#      - when: tenant == "acme" # CEL condition that selects the requests to override
#        name: gold             # name in metrics and the API
#        weight: 4              # each flow's share of what the guarantees leave of a total
#        guarantee: 20MiB       # this and the next two default to the rule's values
#        download: 50MiB
#        upload: 10MiB

#switches:                      # feature flags for your applications; enabled flags are sent to endpoints in the Weir-Switches header
#  - name: new-checkout         # unique name
#    state: on                  # on | off
#    share: 10%                 # percentage of clients that get the feature; clients that already have it keep it when you increase the value
#    by: tenant                 # the dimension that identifies a client
#    off_above: 0.8             # load at which the flag turns off, or never
#    routes: [everything]       # names of the routes that this applies to; default: all routes

cache:                          # memory shared by all routes with cache: {enabled: true}
  enabled: true                 # false turns caching off for every route and empties the cache
  #max_size: 256MiB             # total size, including headers, keys and responses being fetched; the least requested are evicted first

compress:                       # memory shared by all routes with compress: {enabled: true}
  #max_memory: 128MiB           # memory for all active compressors, 0.8MiB to 5MiB each; when it runs out, responses are sent uncompressed

#customers:                     # in addition to those created with weir customers create; see docs/customers.md
#  - name: acme                 # unique name; can be an email address or a JWT subject
#    plan: gold                 # name of the customer's plan
#    since: 2026-12-15          # start date of the plan; can be in the future
#    former_plans:              # previous plans, oldest first
#      - plan: free             # name of the customer's plan
#        from: 2026-03-01       # start date of that plan
#    details: {email: billing@acme.example} # free-form text for the customer's invoices
#    suspended: false           # if true, the customer's requests are rejected with 403
#    limits:                    # custom limits, keyed by policy name; they override the plan's limits
#      monthly:                 # the policy's name
#        limit: 5000            # overrides the plan's or the policy's limit; 0 refuses every request
#        burst: 0               # defaults to limit, but a raise keeps a larger burst
#        until: 2027-02-01      # default: never
#    keys:                      # weir api-keys generate prints a key and its hash
#      - sha256: ${ACME_KEY_SHA256} # 64 hexadecimal digits
#        scopes: [orders:read]  # scopes granted to the API key, which routes can require
#        expires: 2028-01-01    # default: never

#default_scope: local           # cluster is the default in a cluster. It is for policies and shaping rules that name no scope, and pools with connections.max or an adaptive concurrency limit
cluster:                        # lets gateways share their limits
  enabled: false
  name: weir                    # cluster name; gateways with a different name cannot join. Changing it requires a restart
  bind: 127.0.0.1:7946          # IP:port for TCP and UDP. A non-loopback address requires a key
  advertise: ""                 # IP:port that other gateways use to reach this one; default: bind, or the address on the route to join
  join: []                      # host:port of one or more gateways to join; names are re-resolved. If empty, this gateway waits to be contacted
  #key: "${WEIR_CLUSTER_KEY}"   # 32 bytes in base64, from weir keygen; encrypts traffic between gateways
  #keys: []                     # use instead of key to rotate keys. The first key encrypts, and any key can decrypt. Reload every gateway with [old, new], then [new, old], then [new]
  interval: 100ms               # how often routine usage updates are sent, 20ms to 5s; a longer interval saves bandwidth
  max_wait: 500ms               # how long a request waits for other gateways before this one decides alone; 1ms to 10s

control:                        # the control store, which saves changes made through the API; default: control.db in data_dir, for this gateway only
  members: []                   # node.name of the three or five gateways that act as Raft members; other gateways follow them. Requires cluster.enabled
  etcd: []                      # or client URLs of etcd, such as https://etcd-1:2379
  #postgres: "${CONTROL_DSN}"   # or a connection string, such as postgres://weir@db-1,db-2/weir
  name: weir                    # separates fleets that use the same etcd or database
  username: ""                  # etcd user
  #password: "${ETCD_PASSWORD}"
  ca: ""                        # CA certificates (PEM file) used to verify etcd; default: the system roots
  cert: ""                      # client certificate for etcd (PEM file); requires key
  key: ""
  server_name: ""               # server name to verify in etcd's certificates; default: each URL's host
  #seal_keys: []                # keys from weir keygen that encrypt secrets in the store. The first key encrypts, and any key can decrypt
  history: 10000                # number of changes to keep

usage:                          # the usage store, which records each customer's usage
  enabled: true
  #by: [tenant]                 # dimensions that identify the billing account; default: [customer] with plans, API keys, or prices and auth
  units: ""                     # policy whose cost determines a request's billed units; default: the highest cost among the request's policies, or 1
  timezone: UTC                 # time zone for the usage store's hours, days and months
  #postgres: "${USAGE_DSN}"     # default: a file in data_dir
  hash: []                      # dimensions in usage.by to store as keyed hashes; secret dimensions are always hashed
  #hash_key: "${USAGE_KEY}"     # must be the same on all gateways
  keep: {hours: 2232h, days: forever}
  payers: 100000                # maximum number of recent billing accounts that a gateway tracks
  journal: 1GiB                 # disk space for records awaiting delivery to a sink
  accept_crashes: off           # longest usage gap after a crash that is accepted automatically, such as 10m
  gone_after: never             # how long a gateway can be unreachable before it is treated as crashed, such as 1h

analytics:                      # anomaly detection and forecasts based on recorded usage
  enabled: true
  interval: 5m                  # time covered by each data point
  tenants: 50                   # number of billing accounts (usage.by) to monitor, busiest first
  subjects: 200                 # number of routes, policies and pools to monitor, busiest first
  min_count: 20                 # minimum difference from an interval's usual count to qualify as an anomaly
  min_factor: 2                 # minimum ratio between the actual and usual values to qualify as an anomaly
  predict: true                 # if true, adaptive rate limits and adaptive concurrency limits start from the usual demand for the hour; if false, they only react to load

redis:                          # the store for policies with scope: strict
  addresses: []                 # host:port of the Redis server. Multiple addresses are treated as a Redis Cluster, or as Sentinels if master is set
  master: ""                    # name of the master that the Sentinels monitor
  username: ""
  #password: "${REDIS_PASSWORD}"
  tls: false
  ca: ""                        # trusted CA certificates (PEM file); default: the system roots
  cert: ""                      # client certificate for Redis (PEM file); requires key
  key: ""
  server_name: ""               # server name to verify in the certificate; default: the host
  timeout: auto                 # how long to wait for Redis before on_outage applies; auto is 1s
  prefix: weir                  # prefix for all Redis keys

#prices:                        # for weir invoice; for each measure and policy, the first match wins
#  - name: calls
#    when: tenant != "demo"     # CEL condition on the usage.by dimensions that selects who gets this price; default: every customer
#    routes: []                 # default all
#    policy: ""                 # bills the usage counted by this policy instead of total usage
#    former_routes: []          # renamed or removed routes whose usage is still to be priced
#    former_policies: []        # earlier names of policy
#    measure: units             # units | requests | successes | bytes_in | bytes_out | input_tokens | cached_tokens | cache_write_tokens | output_tokens
#    unit: calls                # name of the quantity on the invoice
#    currency: EUR
#    included: 10000            # free quantity per customer per month
#    price: 0.50
#    per: 1000
#    tiers: []                  # instead of price
#    overrides:                 # different terms for specific customers or periods
#      - when: tenant == "acme"
#        included: 50000
#        tiers: [{up_to: 1000000, price: 0.40}, {price: 0.30}]
#      - from: 2026-12-15       # in usage.timezone
#        until: 2027-01-01
#        price: 0.45

#invoices:                      # text used by weir invoice --html
#  seller: "Example Ltd\n1 High Street\nLondon"
#  footer: Please quote the invoice number with your payment.
#  due_days: 30                 # an invoice is due this many days after its month is closed

telemetry:
  access_log:                   # logs one line of JSON per request
    #output: stdout             # stdout | stderr | off | a file's path
    format: json
    sample: 100%                # percentage of requests that are logged; refusals and 5xx are always logged
    #fields:                    # further values for each line
    #  - name: ray
    #    from: header:cf-ray    # header:N, response_header:N or dimension:N
  influx:                       # pushes metrics to InfluxDB, VictoriaMetrics or Telegraf
    url: ""                     # the write URL, such as http://db:8086/write?db=weir
    token: ""                   # for InfluxDB 2 and 3
    username: ""                # for basic authentication
    password: ""
    ca: ""                      # trusted CA certificates (PEM file); default: the system roots
    cert: ""                    # client certificate (PEM file); requires key
    key: ""
    server_name: ""             # server name to verify; default: the URL's host
    #headers: [{name: X-Scope-OrgID, value: acme}]
    interval: 10s
    buffer: 16MiB               # memory for buffering compressed samples during an outage
    metrics: ["weir_*"]
    exclude: []                 # such as "*_bucket"
    tags: [{name: env, value: demo}]
  log:                          # the gateway's own log, on stderr
    level: info                 # debug | info | warn | error
    format: text                # text | json
  tracing:                      # exports spans; trace context is propagated even when export is off
    environment: false          # if true, OpenTelemetry's OTEL_* environment variables supply any keys that the configuration file does not set
    otlp: ""                    # URL of an OTLP collector, such as http://127.0.0.1:4318
    protocol: auto              # http | grpc; auto means grpc for port 4317
    sample: 1%                  # percentage of requests to trace when traceparent does not determine sampling
    parent: follow              # when to honor traceparent's sampling decision: follow | trusted (only from trusted_proxies) | ignore
    errors: false               # true also traces every server error
    service: weir               # the service.name of the spans
    #resource: [{name: deployment.environment.name, value: production}]
    #headers: [{name: Authorization, value: "${OTLP_AUTHORIZATION}"}]
    gzip: false
    timeout: 10s                # timeout for each call to the collector
    ca: ""                      # trusted CA certificates (PEM file); default: the system roots
    cert: ""                    # client certificate (PEM file); requires key
    key: ""
    server_name: ""             # server name to verify; default: the URL's host

events:                         # CloudEvents; always available in the log and at GET /api/v1/events
  kafka:
    brokers: []                 # host:port; an empty list disables Kafka
    topic: weir.events
    types: []                   # such as [limit.reached, breaker.*]; default: all
    tls: false
    ca: ""                      # trusted CA certificates (PEM file); default: the system roots
    cert: ""                    # client certificate (PEM file); requires key
    key: ""
    server_name: ""             # server name to verify; default: each broker's host
    compression: snappy         # or none, gzip, lz4, zstd
    sasl: none                  # or plain, scram-sha-256, scram-sha-512
    username: ""
    #password: "${KAFKA_PASSWORD}"
  #webhooks:
  #  - name: ops
  #    url: https://hooks.example.com/weir
  #    secret: "${WEBHOOK_SECRET}"  # from weir keygen; signs each request
  #    previous_secret: ""      # previous signing key; adds a second signature while you rotate secret
  #    headers: [{name: Authorization, value: "${WEBHOOK_AUTHORIZATION}"}]
  #    types: [breaker.*, endpoint.*]
  #    ca: ""
  #    cert: ""                 # client certificate (PEM file); requires key
  #    key: ""
  #    server_name: ""
  #    timeout: 15s
  quota_thresholds: []          # quota usage percentages that emit a quota.threshold event, such as [80%, 100%]; at most 10; default: none
  quiet: 1m                     # how long a customer must go without being rejected by a policy before the next rejection emits a new limit.reached event
  journal: 256MiB               # disk space for events awaiting delivery

alerts:                         # weir alerts lists alerts even if no receiver is configured
  #receivers:
  #  - name: ops
  #    type: webhook            # or alertmanager, slack, command
  #    url: https://hooks.example.com/alerts
  #    secret: "${WEBHOOK_SECRET}"
  #    previous_secret: ""      # previous signing key; adds a second signature while you rotate secret
  #    headers: [{name: Authorization, value: "${WEBHOOK_AUTHORIZATION}"}]
  #    command: []              # instead of url: a program and its arguments
  #    kinds: []                # such as [breaker_open, pool_down]; default: all
  #    ca: ""
  #    cert: ""                 # client certificate (PEM file); requires key
  #    key: ""
  #    server_name: ""
  #    timeout: 15s
  after: 30s                    # how long a problem with a pool, store or sink must last before an alert fires
  resolve_after: 1m             # how long a problem must stay clear before its alert resolves
  certificate: 336h             # how long before a certificate expires to fire an alert
  failed_share: 5%              # a route counts as failing if more than this percentage of its clients fail; 100% disables the alert

headers:                        # response headers that tell clients about limits
  ratelimit: draft10            # sends RateLimit and RateLimit-Policy as defined in draft-ietf-httpapi-ratelimit-headers-10; or off
  legacy: false                 # also sends X-RateLimit-Limit, X-RateLimit-Remaining and X-RateLimit-Reset
  legacy_reset: seconds         # format of X-RateLimit-Reset: the seconds until the reset; or unix, for its Unix time
  reason: true                  # sends the Weir-Reason header when a request is rejected

#error_pages: [{status: [429, 503], file: busy.html}] # pages that browsers get with the gateway's own errors

shutdown_delay: auto            # how long to keep serving after SIGTERM while reporting not ready; auto is 5s in a Kubernetes pod and 0s elsewhere
shutdown_timeout: auto          # how long to wait for in-flight requests after SIGTERM; auto is 30s, or the longest timeout of a route with api
