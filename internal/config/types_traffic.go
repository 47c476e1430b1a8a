package config

// Pool is a set of endpoints that answer the same requests.
type Pool struct {
	Name        string      `yaml:"name" required:"true" doc:"unique name; may contain letters, digits, underscores, dots and hyphens"`
	Demo        *Respond    `yaml:"demo" doc:"a built-in upstream that echoes requests as JSON, for trying things out; replaces 'endpoints'"`
	Balance     string      `yaml:"balance" default:"p2c" enum:"round_robin,weighted,least_requests,p2c,random,ring_hash,maglev" doc:"load balancing algorithm"`
	HashOn      string      `yaml:"hash_on" doc:"dimension to hash for ring_hash and maglev"`
	Protocol    string      `yaml:"protocol" default:"http1" enum:"http1,h2,h2c,auto" doc:"protocol used to reach the endpoints: http1, h2 (HTTP/2 over TLS), h2c (HTTP/2 in plaintext) or auto (negotiated over TLS, otherwise HTTP/1)"`
	TLS         PoolTLS     `yaml:"tls" doc:"TLS settings for connections to the endpoints"`
	Endpoints   []Endpoint  `yaml:"endpoints" doc:"the upstream servers"`
	Discovery   *Discovery  `yaml:"discovery" sparse:"view" doc:"discovers upstream servers and tracks changes; use instead of 'endpoints'"`
	SlowStart   Duration    `yaml:"slow_start" default:"0s" max:"1h" doc:"how long a new or returning endpoint takes to reach its full weight"`
	LoadMetric  string      `yaml:"load_metric" sparse:"view" doc:"the ORCA metric that backpressure.signals.endpoints reads, such as named_metrics.kv_cache_usage_perc for vLLM; 'off' excludes the pool. Default: application_utilization, falling back to cpu_utilization"`
	Health      Health      `yaml:"health" doc:"health checks"`
	Breaker     Breaker     `yaml:"breaker" auto:"listed" doc:"per-endpoint circuit breaker; omitted keys come from backpressure.circuit_breaker. If neither is set, a burst of failures counts once, and no request is refused while it has nowhere else to go"`
	Retry       Retry       `yaml:"retry" doc:"retries failed attempts on another endpoint"`
	Connections Connections `yaml:"connections" doc:"connections to each endpoint"`
	Timeout     PoolTimeout `yaml:"timeout" doc:"response timeouts"`
	PauseOn429  *PauseOn429 `yaml:"pause_on_429" sparse:"view" doc:"if set, a 429 from an endpoint makes all gateways stop sending to the pool for the time in its Retry-After header; use {} for the defaults"`

	HashOverload   Percent         `yaml:"hash_overload" sparse:"view" doc:"with ring_hash, an endpoint that has this much more than its share of the open requests passes further ones to the next endpoint. 25% suits caches. By default, load moves no request"`
	AffinityCookie *AffinityCookie `yaml:"affinity_cookie" sparse:"view" doc:"if set, weir gives each client a cookie that keeps it on one endpoint; use {} for the defaults"`

	BufferRequests bool `yaml:"buffer_requests" sparse:"view" doc:"if true, weir buffers each request body before the request takes a permit, and sends it with Content-Length. Use it for servers such as gunicorn, whose workers wait for slow uploads. gRPC calls and upgrades are not buffered"`

	own uint64 // bits of the fields of Breaker that the file gives

	defaulted keySet // keys for which IsDefault is true
}

// AffinityCookie keeps a client on one endpoint of a pool.
type AffinityCookie struct {
	Name     string   `yaml:"name" doc:"the cookie's name; default: weir_ followed by the pool's name"`
	MaxAge   Duration `yaml:"max_age" default:"0s" max:"9600h" doc:"how long the cookie lasts after the client's last request; with 0s, it lasts until the browser closes"`
	SameSite string   `yaml:"same_site" default:"lax" enum:"lax,strict,none" doc:"the cookie's SameSite attribute; use none if pages of other sites call the pool, which requires HTTPS"`
}

// Endpoint is one server of a pool.
type Endpoint struct {
	Address string `yaml:"address" required:"true" doc:"host:port, or unix:/path for a Unix socket; host names are resolved again periodically"`
	Weight  int    `yaml:"weight" default:"1" min:"1" max:"1000" doc:"relative weight for load balancing"`
	Zone    string `yaml:"zone" doc:"the endpoint's zone; gateways with the same node.zone prefer it"`
}

// Health configures a pool's health checks.
type Health struct {
	Active  ActiveHealth  `yaml:"active" doc:"active health checks; enabled by setting 'path' or 'grpc'"`
	Passive PassiveHealth `yaml:"passive" doc:"ejects endpoints that fail real requests"`
	Panic   Percent       `yaml:"panic" default:"30%" doc:"if the percentage of healthy endpoints is below this value but above zero, weir uses all endpoints and reports that the pool is in panic mode; 0% disables panic mode"`
}

// ActiveHealth probes endpoints.
type ActiveHealth struct {
	Path     string        `yaml:"path" doc:"path that probes request with GET"`
	GRPC     *GRPCHealth   `yaml:"grpc" doc:"probes with grpc.health.v1.Health/Check instead of a path, and expects SERVING. Requires protocol h2 or h2c"`
	Interval Duration      `yaml:"interval" default:"2s" min:"10ms" max:"1h" doc:"time between probes of an endpoint, with jitter"`
	Timeout  Duration      `yaml:"timeout" default:"5s" min:"1ms" max:"10m" doc:"timeout for each probe"`
	Rise     int           `yaml:"rise" default:"2" min:"1" max:"1000" doc:"consecutive successful probes needed to mark an endpoint healthy"`
	Fall     int           `yaml:"fall" default:"3" min:"1" max:"1000" doc:"consecutive failed probes needed to mark an endpoint unhealthy"`
	Expect   string        `yaml:"expect" default:"200-399" auto:"listed" doc:"status codes that count as healthy, such as 200, 200-399 or 200,204"`
	Host     string        `yaml:"host" doc:"Host header for probes; default: the endpoint's address"`
	Headers  []HeaderValue `yaml:"headers" doc:"headers sent with each probe"`
	Port     int           `yaml:"port" default:"auto" min:"1" max:"65535" words:"auto=0" sparse:"view" doc:"port for probes, such as a management port; 'auto' is the endpoint's own. See also 'scheme'"`
	Scheme   string        `yaml:"scheme" default:"auto" enum:"auto,http" sparse:"view" doc:"how probes connect: auto uses the pool's protocol and TLS settings; http uses HTTP/1.1 without TLS, for a management port beside a gRPC or TLS service"`
}

// GRPCHealth configures gRPC health probes.
type GRPCHealth struct {
	Service string `yaml:"service" doc:"the service to check; empty checks the whole server"`
}

// PassiveHealth ejects endpoints that fail requests.
type PassiveHealth struct {
	ConsecutiveFailures int      `yaml:"consecutive_failures" default:"5" min:"0" max:"1000000" doc:"consecutive failures that eject an endpoint; 0 disables this check. Failures are connection errors, and the server errors, timeouts and overdue requests that the pool's other endpoints don't have"`
	ErrorRate           Percent  `yaml:"error_rate" default:"50%" doc:"error rate over the last 10 seconds at which an endpoint is ejected; 0% disables this check"`
	MinRequests         int      `yaml:"min_requests" default:"20" min:"1" max:"1000000" doc:"requests needed before error_rate applies"`
	Eject               Duration `yaml:"eject" default:"5s" min:"1ms" max:"24h" auto:"listed" doc:"how long an endpoint stays ejected; doubles with each consecutive ejection, up to 10 times this value. With 'auto', an ejection ends when a server that was down accepts connections again"`
	MaxEject            Percent  `yaml:"max_eject" default:"50%" doc:"maximum percentage of the pool that can be ejected. One endpoint can always be ejected, unless it is the last one"`
}

// Breaker pauses traffic to a failing endpoint. A pool's Breaker includes inherited values.
type Breaker struct {
	FailureThreshold  int      `yaml:"failure_threshold" default:"10" min:"0" max:"1000000" auto:"listed" doc:"consecutive failures that open the breaker; 0 disables the breaker. Failures are connection errors, timeouts, gRPC's unavailable and deadline exceeded, and the responses in 'statuses'; by default 502, 503 and 504 (not 500). Without 'statuses', a pool's last endpoint is spared: with a number, its failures must span three different paths (not just IDs, while other pages work), and with 'auto' only failed connections count, unless the route has a breaker_open fallback"`
	RecoveryThreshold int      `yaml:"recovery_threshold" default:"5" min:"1" max:"1000000" auto:"listed" doc:"consecutive successes that close a half-open breaker"`
	Timeout           Duration `yaml:"timeout" default:"30s" min:"1ms" max:"24h" auto:"listed" doc:"how long the breaker stays open before becoming half-open; doubles each time it reopens. Without 'statuses', a pool's last endpoint is retried every second after connection failures"`
	MaxTimeout        Duration `yaml:"max_timeout" default:"5m" min:"1ms" max:"24h" auto:"listed" doc:"maximum time that the breaker stays open as its timeout doubles"`
	HalfOpen          int      `yaml:"half_open" default:"3" min:"1" max:"1000000" auto:"listed" doc:"maximum concurrent requests while the breaker is half-open"`

	Statuses string `yaml:"statuses" list:"true" sparse:"view" doc:"response statuses that count as failures, such as [500-599] or [429, 503]. If this is set, consecutive failures open the breaker of any endpoint for its full timeout, also if they are all on one path, or the endpoint is the pool's last"`
}

// Retry says when a failed attempt is repeated on another endpoint.
type Retry struct {
	Attempts int      `yaml:"attempts" default:"2" min:"1" max:"5" auto:"listed" doc:"total attempts; 1 disables retries. With 'auto', a failed connection doesn't count while there is another endpoint to try"`
	On       []string `yaml:"on" default:"connect,reset,503" doc:"conditions that trigger a retry: connect | reset | timeout | a status code | grpc-cancelled | grpc-deadline-exceeded | grpc-internal | grpc-resource-exhausted | grpc-unavailable. Non-idempotent requests are retried only on 'connect' and gRPC statuses"`
	Budget   Percent  `yaml:"budget" default:"20%" auto:"listed" doc:"maximum retries as a percentage of requests in the last 10 seconds; a high budget can turn failures into overload. At low traffic, the fleet can still retry 3 times per second. With 'auto', it doesn't limit failover after connection errors"`
	Backoff  Duration `yaml:"backoff" default:"25ms" max:"1m" doc:"delay before the second retry; the delay doubles for each further retry, with full jitter. The first retry is immediate"`
}

// RouteRetry overrides a pool's Retry for one route. A nil field has the pool's value.
type RouteRetry struct {
	Attempts *int      `yaml:"attempts" min:"1" max:"10" auto:"plain" doc:"total attempts; 1 disables retries"`
	On       *[]string `yaml:"on" doc:"conditions that trigger a retry, as in a pool's retry.on"`
	Backoff  *Duration `yaml:"backoff" max:"1m" doc:"shortest delay before every retry, including the first; jitter adds up to half of it"`
}

// PauseOn429 makes a pool obey its servers' 429 responses.
type PauseOn429 struct {
	Max     Duration `yaml:"max" default:"5m" min:"1s" max:"168h" doc:"longest pause; a longer Retry-After is shortened to it"`
	Default Duration `yaml:"default" default:"1s" max:"168h" doc:"pause after a 429 without a valid Retry-After; 0s ignores such responses"`
}

// Connections bounds the connections to each endpoint.
type Connections struct {
	Max          int       `yaml:"max" default:"1024" min:"1" max:"1000000" auto:"listed" doc:"maximum open connections and requests in flight; further requests wait in the queue. Event streams and gRPC streams count only if this is a number; see the route's 'hold' for the exceptions. A number below 1024 shortens an 'auto' queue_timeout from 30s to 10s"`
	Scope        string    `yaml:"scope" enum:"local,cluster" sparse:"view" doc:"with 'cluster', the gateways share this pool's concurrency limit and queue, so 'max' is the total per endpoint across all gateways. With 'local', each gateway has its own limit and queue, which suits sidecars. Default: backpressure.concurrency.scope, or else default_scope. If the file has neither, a pool on loopback is local"`
	Tunnels      int       `yaml:"tunnels" default:"10000" min:"0" max:"1000000" doc:"maximum number of connections that don't count against the concurrency limit: WebSockets, other tunnels, streams, and responses to slow readers. Further tunnels get 503; 0 allows none"`
	Queue        *int      `yaml:"queue" min:"0" max:"1000000" auto:"listed" doc:"maximum queued requests for the pool; 0 disables queueing. 'auto' is backpressure.queue.max_length, or 10000 if that is not set"`
	QueueTimeout *Duration `yaml:"queue_timeout" max:"10m" auto:"listed" doc:"maximum wait in the queue. 'auto' is backpressure.queue.max_wait if that is set. Otherwise it is 30s. With overload settings (see backpressure.md) it is 10s, and drops to 500ms while clients give up in the queue or that wait runs out"`
	Idle         int       `yaml:"idle" default:"512" min:"0" max:"1000000" auto:"listed" doc:"maximum idle connections to keep open; extra ones close after one idle second, or immediately if this is 0"`
	IdleTimeout  Duration  `yaml:"idle_timeout" default:"30s" min:"10ms" max:"24h" auto:"listed" doc:"how long an idle connection stays open. With 'auto', a request that can't be repeated, such as a POST, reuses a plaintext connection only within 1s"`
	DialTimeout  Duration  `yaml:"dial_timeout" default:"1s" min:"1ms" max:"10m" auto:"listed" doc:"timeout for the TCP and TLS handshakes. With 'auto', a request that has no other endpoint to try keeps connecting until the route's timeout"`

	OnDisconnect string `yaml:"on_disconnect" default:"cancel" enum:"cancel,finish" sparse:"view" doc:"what happens to a request whose client leaves. 'cancel' closes its connection and frees its permit. 'finish' keeps both until the server answers or times out, which suits servers that don't notice a cancellation"`
}

// PoolTimeout bounds an endpoint's response time.
type PoolTimeout struct {
	ResponseHeader Duration `yaml:"response_header" default:"30s" auto:"listed" doc:"maximum time from the end of the request to the response headers; 0s means no limit. The default increases to match the longest timeout among the pool's routes, or a gRPC call's deadline of up to 1h"`
	Idle           Duration `yaml:"idle" default:"60s" auto:"listed" doc:"maximum time between chunks of a response body; 0s means no limit. The default increases to match the longest timeout among the pool's routes, and is 1h for gRPC calls"`
	Total          Duration `yaml:"total" default:"0s" doc:"timeout for one attempt, including the body; 0s means no limit"`
}

// Route says where a request goes.
type Route struct {
	Name     string        `yaml:"name" required:"true" doc:"unique name; may contain letters, digits, underscores, dots and hyphens"`
	Match    Match         `yaml:"match" opens:"the route matches every request" empty:"warn" doc:"conditions for the route, all of which a request must meet; if omitted, every request matches"`
	Pool     string        `yaml:"pool" doc:"the pool to proxy to; an alternative to 'split', 'respond' or 'redirect'"`
	Split    []Split       `yaml:"split" doc:"splits traffic across several pools by weight"`
	Respond  *Respond      `yaml:"respond" opens:"other proxies are told to let requests pass" empty:"warn if written" doc:"returns a fixed response instead of proxying"`
	Redirect *Redirect     `yaml:"redirect" doc:"returns a redirect instead of proxying"`
	Usage    bool          `yaml:"usage" doc:"if true, the route shows clients their own usage and limits instead of proxying. Only policies that list the route apply"`
	Priority Priority      `yaml:"priority" doc:"decides which requests are served first under load; fixed, or taken from the request"`
	Timeout  Duration      `yaml:"timeout" default:"30s" auto:"listed" doc:"maximum time from the end of the request to the response headers, across all attempts; 0s means no limit. The default increases to match a longer pool timeout, unless another route uses that timeout. A gRPC call's deadline extends the default to at most 1h"`
	Rewrite  Rewrite       `yaml:"rewrite" doc:"rewrites the method, path, query and host sent upstream"`
	Request  Transform     `yaml:"request" doc:"changes to the request's headers and JSON body"`
	Response Transform     `yaml:"response" doc:"changes to the response's headers and JSON body"`
	Cache    RouteCache    `yaml:"cache" doc:"in-memory response cache (RFC 9111); a cache hit counts against policies, but not against the pool's concurrency limit"`
	Compress RouteCompress `yaml:"compress" doc:"compresses responses for clients that support compression. Avoid compression where responses mix secrets with request data (BREACH)"`
	Mirror   Mirror        `yaml:"mirror" doc:"copies requests to another pool and discards that pool's responses"`
	Fallback Fallback      `yaml:"fallback" doc:"the response to use when the pool can't serve a request"`
	Hold     string        `yaml:"hold" default:"body" enum:"body,headers,request" auto:"listed" doc:"how long a request counts as in flight: until the response ends ('body'), until the response begins ('headers'), which suits event streams, or only until it is sent ('request'), which suits long polls. If omitted, event streams and gRPC streams don't count against the default connections.max, except for an event stream that answers a POST under an adaptive concurrency limit"`
	Stream   Stream        `yaml:"stream" doc:"time limits for WebSockets, other tunnels, event streams and responses of unknown length"`
	Body     *Size         `yaml:"body" min:"0" auto:"plain" doc:"maximum request body size, which overrides the listener's limit; 0 means no limit"`

	PoolBy     string `yaml:"pool_by" sparse:"view" doc:"dimension, such as plan or a model name, whose value selects a pool from the 'split' list"`
	Sticky     string `yaml:"sticky" sparse:"view" doc:"a dimension, such as customer or ip; requests with the same value go to the same pool in the 'split' list, on every gateway"`
	IgnoreBody bool   `yaml:"ignore_body" sparse:"view" doc:"if true, limits and usage don't read the body, so the body does not have to be JSON or a form. Dimensions that read the body use their default, and request.json is empty"`

	Retry          *RouteRetry   `yaml:"retry" sparse:"view" doc:"overrides the pool's retry settings for this route; omitted keys come from the pool. The pool's retry budget still applies"`
	AttemptTimeout *Duration     `yaml:"attempt_timeout" sparse:"view" auto:"plain" doc:"maximum time from the end of the request to the response headers, for one attempt; 0s means no limit. It replaces the pool's timeout.response_header, and the route's timeouts then leave the pool's defaults unchanged"`
	Mirrors        []MirrorEntry `yaml:"mirrors" sparse:"view" doc:"copies requests to up to 16 other pools; an alternative to 'mirror'"`

	LatencyTarget Duration `yaml:"latency_target" min:"1ms" max:"10m" words:"off=0" default:"off" sparse:"view" doc:"time within which a response should begin. A request that would miss it because of the pool's queue gets 503 at once. A plan's latency_target overrides it"`
	Preemptible   bool     `yaml:"preemptible" sparse:"view" doc:"if true, the route's newest request is cancelled when a request of higher priority finds the pool full. The cancelled request gets 503 and is not charged"`

	API          string `yaml:"api" list:"true" enum:"openai,anthropic,gemini,ollama" sparse:"view" doc:"the model API that the pool serves, or a list of them. Policies can then use request.tokens and response.tokens. Paths whose tokens weir can't count get 403. The defaults become timeout: 10m, body: 16MiB and request.json.max: 16MiB"`
	OnDisconnect string `yaml:"on_disconnect" default:"finish" enum:"finish,cancel" sparse:"view" doc:"what happens if the client leaves before a response that has its cost. 'finish' reads the response and charges that cost. 'cancel' closes the connection to the endpoint, which stops a model, and charges a guess"`

	OmitStreamOptions bool `yaml:"omit_stream_options" sparse:"view" doc:"if true, a route with api: openai removes stream_options from requests, for servers that reject it. A stream that reports no usage is then charged a guess"`

	BufferRequests *bool `yaml:"buffer_requests" sparse:"view" doc:"whether weir buffers request bodies on this route; overrides the pool's buffer_requests"`
	RawPath        bool  `yaml:"raw_path" sparse:"view" doc:"if true, paths are forwarded exactly as sent, including dot segments, backslashes, %2F, %5C and a stray %, as signed S3 requests need. Other routes' access controls still apply to every way in which an endpoint could read the path"`

	Upgrades []string `yaml:"upgrades" sparse:"view" doc:"up to 16 protocols, such as SPDY/3.1 or tcp, whose upgrades become tunnels even with a version or a request body of up to 16 KiB. Other upgrades, such as WebSockets, need no entry. HTTP and TLS are never tunneled"`

	AccessLog *bool `yaml:"access_log" sparse:"view" doc:"if false, the route's requests stay out of the access log, even those that fail. Metrics and usage still count them"`

	Auth *RouteAuth `yaml:"auth" sparse:"view" opens:"the route is open to all" doc:"how clients authenticate; if omitted, the route is public"`

	Refusals []Respond `yaml:"refusals" sparse:"view" doc:"responses that replace the gateway's own 401 and 403, one for each status"`

	ErrorPages []ErrorPage `yaml:"error_pages" sparse:"view" doc:"pages that browsers get with the gateway's own errors on this route; they take precedence over the top-level error_pages"`

	BodyMinRate *Size     `yaml:"body_min_rate" min:"0" auto:"plain" doc:"overrides the listener's limits.body_min_rate"`
	BodyGrace   *Duration `yaml:"body_grace" min:"1s" max:"1h" words:"auto=0" doc:"overrides the listener's limits.body_grace"`
	BodyTimeout *Duration `yaml:"body_timeout" min:"10ms" max:"24h" words:"auto=0" doc:"overrides the listener's limits.body_timeout"`

	Allow *[]string `yaml:"allow" sparse:"view" opens:"every address is allowed" doc:"client addresses and CIDR ranges to allow, or file:PATH to read them from a file; all other clients get 403"`
	Deny  *[]string `yaml:"deny" sparse:"view" opens:"no address is denied" empty:"warn" doc:"client addresses and CIDR ranges to reject with 403, or file:PATH to read them from a file; takes precedence over the 'allow' list"`

	GuardsOf []string `yaml:"guards_of" sparse:"view" opens:"only the route's own access controls apply" doc:"up to 16 other routes whose auth, allow and deny a request must pass before this route's own. The Gateway API controller sets it where several Policies protect one rule"`

	EncodedSlash bool  `yaml:"encoded_slash" auto:"plain" doc:"if true, %2F is allowed inside a path segment and forwarded unchanged (needed for npm scoped packages, GitLab, RabbitMQ and object stores). Otherwise such paths get 400"`
	CORS         *CORS `yaml:"cors" doc:"lets scripts from other origins use the route. The gateway handles preflights itself, and they don't count against limits"`
	Via          bool  `yaml:"via" doc:"if true, weir adds a Via header to requests and responses. Some servers disable compression when Via is present"`

	defaulted keySet // keys for which IsDefault is true
}

// APIs returns the names of the model APIs that the route serves.
func (r *Route) APIs() []string {
	if r.API == "" {
		return nil
	}
	return splitList(r.API)
}

// AllMirrors returns the route's mirrors, whether the file has them under mirror or mirrors. The caller must not change them.
func (r *Route) AllMirrors() []MirrorEntry {
	if r.Mirror.Pool != "" {
		return []MirrorEntry{MirrorEntry(r.Mirror)}
	}
	return r.Mirrors
}

// CORS says which other origins may use a route from a browser.
type CORS struct {
	Origins       []string `yaml:"origins" required:"true" doc:"allowed origins: https://app.example.com, https://*.example.com (subdomains at any depth, but not the domain itself), or * for every origin"`
	Methods       []string `yaml:"methods" doc:"methods that scripts may use; default: GET, HEAD, POST, PUT, PATCH and DELETE"`
	Headers       []string `yaml:"headers" doc:"request headers that scripts may send; default: any requested header"`
	ExposeHeaders []string `yaml:"expose_headers" doc:"response headers that scripts may read, in addition to Retry-After, RateLimit, RateLimit-Policy and Weir-Reason"`
	Credentials   bool     `yaml:"credentials" doc:"if true, requests may carry cookies and client certificates; cannot be used with origin *"`
	MaxAge        Duration `yaml:"max_age" default:"10m" max:"24h" doc:"how long browsers cache a preflight response; a longer time saves requests but delays changes"`
}

// Stream bounds long-lived responses and tunnels.
type Stream struct {
	IdleTimeout *Duration `yaml:"idle_timeout" doc:"how long a stream can be idle. Overrides the listener's limits.idle_timeout for tunnels and the pool's timeout.idle for responses; 0s means no limit"`
	MaxLifetime Duration  `yaml:"max_lifetime" default:"0s" doc:"maximum stream duration, after which WebSockets close with 1001, event streams end and gRPC streams get UNAVAILABLE, so that clients reconnect. Other streams, such as a POST response, are aborted; 0s means no limit"`
}

// Match holds a route's conditions. A request must meet all of them.
type Match struct {
	Hosts   []string     `yaml:"hosts" opens:"the route matches every host" empty:"warn" doc:"hosts to match: api.example.com, or *.example.org (subdomains at any depth, but not the domain itself)"`
	Path    string       `yaml:"path" template:"text" opens:"the route matches every path" empty:"warn" doc:"path to match: /exact, /prefix/*, /users/:id/orders, /users/{id}/orders, or ~^/regex"`
	Methods []string     `yaml:"methods" opens:"the route matches every method" empty:"warn" doc:"methods to match, such as GET or POST; GET also matches HEAD; empty matches every method"`
	Headers []FieldMatch `yaml:"headers" opens:"the route matches without a header" empty:"warn" doc:"headers to match"`
	Query   []FieldMatch `yaml:"query" opens:"the route matches without a parameter" empty:"warn" doc:"query parameters to match"`
	When    string       `yaml:"when" opens:"the route matches without a condition" empty:"warn" doc:"CEL condition on request.{method,host,path,headers,query} and dimensions"`

	Listeners []string `yaml:"listeners" sparse:"view" opens:"the route is served on every listener" doc:"names of the listeners that serve the route. On other listeners, broader routes cannot send this route's paths to the same servers, unless 'internal' is false"`
	Internal  *bool    `yaml:"internal" sparse:"view" doc:"if false, 'listeners' is an ordinary condition like 'hosts', and other routes may serve the same paths on other listeners. Default: true"`

	ExactSpelling bool `yaml:"exact_spelling" sparse:"view" doc:"if true, the route's access controls and limits don't extend to paths that differ by letter case, a trailing slash or ;parameters, or to requests that override their method"`
}

// IsInternal reports whether the route's paths are closed on the listeners that don't serve it.
func (m *Match) IsInternal() bool { return len(m.Listeners) > 0 && (m.Internal == nil || *m.Internal) }

// FieldMatch is a header field or query parameter that must be there. At most one of Value and Regex is given.
type FieldMatch struct {
	Name  string `yaml:"name" required:"true" doc:"header name (case-insensitive) or query parameter name (case-sensitive)"`
	Value string `yaml:"value" opens:"any value matches" empty:"warn if written" doc:"exact value to match; if 'value' and 'regex' are omitted, any value matches"`
	Regex string `yaml:"regex" template:"text" opens:"any value matches" empty:"warn if written" doc:"RE2 regular expression, matched anywhere in the value"`
}

// Split is the share of a route's requests that goes to one pool, or gets a fixed response.
type Split struct {
	Pool   string `yaml:"pool" required:"unless respond" doc:"name of the pool"`
	Weight int    `yaml:"weight" min:"0" max:"1000000" doc:"weight relative to the other pools"`

	For *[]string `yaml:"for" sparse:"view" opens:"the pool receives all other values" doc:"values of the pool_by dimension that select this pool; if omitted, the pool serves all values that no other pool lists"`

	Respond  *Respond       `yaml:"respond" sparse:"view" doc:"a fixed response for this share of the requests; an alternative to 'pool'"`
	Request  *HeaderChanges `yaml:"request" sparse:"view" doc:"changes to the headers of this entry's requests, applied after the route's"`
	Response *HeaderChanges `yaml:"response" sparse:"view" doc:"changes to the headers of this entry's responses, applied after the route's"`
}

// ChangesHeaders reports whether the entry has header changes of its own.
func (s *Split) ChangesHeaders() bool { return s.Request != nil || s.Response != nil }

// HeaderChanges changes header fields: remove, then set, then add.
type HeaderChanges struct {
	Set    []HeaderValue `yaml:"set" doc:"headers to set, replacing existing values; values can use ${dimension}"`
	Add    []HeaderValue `yaml:"add" doc:"headers to append"`
	Remove []string      `yaml:"remove" doc:"header names to remove"`
}

// Respond is a fixed response. In a demo pool it replaces the echo. In a fallback, a Status of 0 keeps that of the refusal.
type Respond struct {
	Status  int           `yaml:"status" default:"200" min:"200" max:"599" opens:"other proxies are told to let requests pass" doc:"status code; in a fallback, the default is the status of the refusal"`
	Body    string        `yaml:"body" template:"text" doc:"response body; an alternative to 'file'"`
	File    string        `yaml:"file" doc:"file containing the response body, reloaded when it changes; at most 1MiB. Its extension determines the content type, unless a header sets one"`
	Headers []HeaderValue `yaml:"headers" doc:"response headers"`

	contentType string // of File
}

// Redirect sends the client elsewhere.
type Redirect struct {
	Status int    `yaml:"status" default:"302" enum:"301,302,303,307,308" doc:"status code"`
	To     string `yaml:"to" required:"true" template:"dimensions" doc:"target URL or path; can use ${host}, ${path}, ${query}, ${uri} and dimensions. ${path.NAME} is a path parameter, and ${path.1} a group of the route's regular expression"`

	StripPrefix string `yaml:"strip_prefix" sparse:"view" doc:"whole segments to remove from the start of the path in ${path} and ${uri}"`
	Prefix      string `yaml:"prefix" sparse:"view" doc:"prefix to add to the path in ${path} and ${uri}"`
	Path        string `yaml:"path" sparse:"view" doc:"replaces the whole path in ${path} and ${uri}; an alternative to 'strip_prefix' and 'prefix'"`
}

// ChangesPath reports whether To gets another path than the client sent.
func (r *Redirect) ChangesPath() bool { return r.StripPrefix != "" || r.Prefix != "" || r.Path != "" }

// Rewrite changes the request line and host that the upstream sees. Prefixes come first, then the regex.
type Rewrite struct {
	StripPrefix string `yaml:"strip_prefix" doc:"prefix to remove from the path"`
	Prefix      string `yaml:"prefix" doc:"prefix to add to the path, such as /api"`
	Regex       string `yaml:"regex" template:"text" doc:"RE2 regular expression to match against the path"`
	To          string `yaml:"to" template:"text" doc:"replacement for the regex match; use $1 or ${name} for capture groups"`
	Host        string `yaml:"host" doc:"Host header sent to the upstream; defaults to the client's Host header"`

	Method string       `yaml:"method" doc:"method sent upstream, such as POST; defaults to the client's method. Retry rules use this method"`
	Query  QueryRewrite `yaml:"query" doc:"changes to the query parameters sent upstream"`

	ForwardPrefix bool `yaml:"forward_prefix" sparse:"view" doc:"if true, send the stripped prefix in X-Forwarded-Prefix"`
	FixLocation   bool `yaml:"fix_location" sparse:"view" doc:"if true, undo the 'strip_prefix', 'prefix' and 'host' rewrites in the Location header of responses, and the prefixes in a cookie's Path. A redirect to the client's host also gets the client's port instead of the endpoint's, and https on an HTTPS site"`

	Judge string `yaml:"judge" enum:"new_path,client_path" sparse:"view" doc:"whether access checks use the original or the rewritten path. With new_path, policies and blocks see the rewritten path, and the request gets 403 if another route has additional access controls or limits for that path. With client_path, this route may reach paths that other routes protect. If it is omitted, client_path applies, but a rewrite that skips another route's access controls is an error"`
}

// Transform changes header fields: remove, then set, then add; and JSON bodies.
type Transform struct {
	Set    []HeaderValue `yaml:"set" doc:"headers to set, replacing existing values; values can use ${dimension}"`
	Add    []HeaderValue `yaml:"add" doc:"headers to append"`
	Remove []string      `yaml:"remove" doc:"header names to remove"`
	JSON   JSONTransform `yaml:"json" doc:"changes to application/json and +json bodies; a body that cannot be changed is rejected"`
}

// HeaderValue is a header field.
type HeaderValue struct {
	Name  string `yaml:"name" required:"true" doc:"header name"`
	Value string `yaml:"value" template:"dimensions" doc:"header value; can use ${dimension}, ${client_ip}, ${request_id}, ${uri} and ${query} in a route's request and response sections"`
}

// Mirror copies requests to another pool. Requests whose body is not in memory when an endpoint is asked (over
// 16 KiB, or chunked and still coming) are not copied.
type Mirror struct {
	Pool    string  `yaml:"pool" doc:"name of the pool"`
	Percent Percent `yaml:"percent" default:"0%" doc:"percentage of requests that are copied; required if 'pool' is set"`
}

// MirrorEntry is one of a route's several mirrors. It differs from Mirror only in its default.
type MirrorEntry struct {
	Pool    string  `yaml:"pool" required:"true" doc:"name of the pool"`
	Percent Percent `yaml:"percent" default:"100%" doc:"percentage of requests that are copied, such as 12.5%"`
}

// Fallback is what a client gets instead of a refusal for the reasons in On.
type Fallback struct {
	On      []string `yaml:"on" doc:"conditions that trigger the fallback: no_endpoint (the servers are down or drained) | breaker_open | timeout | upstream_error (a server accepted the connection, then dropped it or sent a malformed response) | limited (over a policy's limit) | shed, queue_full, queue_timeout (overload) | paused (after a server's 429)"`
	Respond *Respond `yaml:"respond" doc:"fixed response to return; an alternative to 'pool'. Without a 'status', it keeps the status of the refusal that it replaces"`
	Pool    string   `yaml:"pool" doc:"fallback pool, which is tried once"`
}

// Priority ranks a route's requests: critical, high, normal or low. From reads it from the request, falling back to Default.
type Priority struct {
	From    string `yaml:"from" required:"true" doc:"where the priority comes from: header:N | cookie:N | query:N | json:PATH | jwt:CLAIM | cert:cn | expr: CEL that returns a priority. Clients can forge headers, so use only a header that a trusted proxy sets"`
	Default string `yaml:"default" default:"normal" enum:"critical,high,normal,low,inherit" alone:"true" doc:"priority to use when the request has no valid priority. With service_calls, the default is 'inherit': a call gets the priority of its request, and all others are normal"`
}

// Cache is the response memory shared by all routes.
type Cache struct {
	Enabled bool `yaml:"enabled" default:"true" doc:"if false, caching is disabled for every route and the cache is emptied"`
	MaxSize Size `yaml:"max_size" default:"256MiB" min:"1MiB" auto:"listed" doc:"total cache size, including headers, keys and responses being fetched; the least requested entries are evicted first. The default is reduced to fit a container's memory limit"`
}

// RouteCache configures a route's response cache.
type RouteCache struct {
	Enabled              bool     `yaml:"enabled" doc:"if true, weir stores cacheable GET responses and uses them to serve GET and HEAD requests"`
	MaxObject            Size     `yaml:"max_object" default:"8MiB" auto:"listed" doc:"largest body to store; 0 allows any body that fits in the cache"`
	TTL                  Duration `yaml:"ttl" default:"0s" max:"8760h" doc:"freshness lifetime for responses that don't specify one; with 0s, such responses are not cached"`
	StaleWhileRevalidate Duration `yaml:"stale_while_revalidate" default:"0s" max:"8760h" doc:"how long a stale response is served while it is refreshed in the background. The response's Cache-Control header can set this time or forbid stale responses"`
	StaleIfError         Duration `yaml:"stale_if_error" default:"0s" max:"8760h" doc:"how long a stale response is served when the upstream fails or is overloaded. The response's Cache-Control header can set this time or forbid stale responses"`
	StaleUnderLoad       Duration `yaml:"stale_under_load" default:"1m" max:"8760h" doc:"how long a stale response is served without a refresh while a degrade level with serve_stale is active. The response's Cache-Control header can forbid stale responses, or extend this time with stale-if-error"`
	Heuristic            Percent  `yaml:"heuristic" default:"0%" doc:"if 'ttl' is not set, a response with no explicit lifetime stays fresh for this percentage of the time since Last-Modified, up to a day. 10% is typical; 0% disables this heuristic"`
	Key                  []string `yaml:"key" opens:"clients share cached responses that should be separate" empty:"warn" doc:"dimensions added to the cache key, such as [tenant]. The key always has the URL, Vary, trusted dimensions and those that the route sends upstream"`
	Tags                 string   `yaml:"tags" default:"header:surrogate-key" doc:"response header that lists purge tags, separated by spaces or commas; an empty value disables tagging"`
	IgnoreClient         bool     `yaml:"ignore_client" default:"true" doc:"ignore the client's Cache-Control, except no-store and only-if-cached. With false, any client can bypass the cache with no-cache or max-age"`
	IgnoreCookies        bool     `yaml:"ignore_cookies" doc:"if true, a request's cookies don't keep its response from being shared, and a response with Set-Cookie is stored without that header. Use it only if cookies don't affect the response"`
	Coalesce             bool     `yaml:"coalesce" default:"true" doc:"concurrent requests for the same response share one upstream request"`

	Shared bool `yaml:"shared" sparse:"view" doc:"if true, clients share cached responses despite API keys and other headers that are named like a credential, and on a route with auth. Responses to requests with a JWT, a client certificate or a forwarded Authorization header still need public or s-maxage"`
}

// QueryRewrite changes the query that the upstream sees: remove, then set, then add.
type QueryRewrite struct {
	Set    []QueryValue `yaml:"set" doc:"query parameters to set, replacing existing values; values can use ${dimension}"`
	Add    []QueryValue `yaml:"add" doc:"query parameters to append"`
	Remove []string     `yaml:"remove" doc:"query parameters to remove; also removes equivalent forms of the name, such as name[] and nam%65"`
}

// QueryValue is a query parameter.
type QueryValue struct {
	Name  string `yaml:"name" required:"true" doc:"parameter name, without percent-encoding"`
	Value string `yaml:"value" template:"dimensions" doc:"the unescaped value; may use ${dimension}, ${uri} and ${query}"`
}

// JSONTransform changes JSON bodies: remove, then rename, then set.
type JSONTransform struct {
	Set    []JSONValue  `yaml:"set" doc:"JSON fields to set; missing parent objects are created"`
	Rename []JSONRename `yaml:"rename" doc:"JSON fields to rename in place, replacing any field that already has the new name"`
	Remove []string     `yaml:"remove" doc:"paths of the fields to remove, such as user.password, items[0], items[].price, [].id, user[\"first.name\"]"`
	Max    Size         `yaml:"max" default:"1MiB" min:"1KiB" max:"16MiB" auto:"listed" doc:"maximum size of a body that is transformed or read for limits; a larger request gets 413, a larger response 502. Unless you set it, a multipart form can have 16MiB"`
}

// JSONValue is a value in a JSON document. One of Value and JSON is given.
type JSONValue struct {
	Path  string `yaml:"path" required:"true" doc:"path of the field to set, such as user.tenant, items[].price, [].id, user[\"first.name\"]"`
	Value string `yaml:"value" template:"dimensions" doc:"string value; can use ${dimension}, ${uri} and ${query}. A lone ${dimension} becomes null if the request has no value for it"`
	JSON  string `yaml:"json" template:"text" doc:"raw JSON to use instead of 'value', such as '1', 'true', '[\"a\"]', '\"\"'"`
	If    string `yaml:"if" sparse:"view" doc:"path of a field, such as stream; the value is set only if that field exists and is not false or null"`
}

// JSONRename gives a member of a JSON document another name.
type JSONRename struct {
	Path string `yaml:"path" required:"true" doc:"path of the field to rename, such as user.id or items[].price"`
	To   string `yaml:"to" required:"true" doc:"new field name, without the path"`
}

// Empty reports whether nothing is to be changed.
func (t *JSONTransform) Empty() bool { return len(t.Set)+len(t.Rename)+len(t.Remove) == 0 }

// Compress bounds the compression of all routes.
type Compress struct {
	MaxMemory Size `yaml:"max_memory" default:"128MiB" min:"8MiB" auto:"listed" doc:"memory for all active compressors, 0.8MiB to 5MiB each; when it runs out, responses are sent uncompressed. The default is reduced to fit a container's memory limit"`
}

// RouteCompress is how a route's responses are compressed.
type RouteCompress struct {
	Enabled    bool     `yaml:"enabled" doc:"if true, weir compresses responses for clients that accept compression, unless the response is already compressed"`
	Algorithms []string `yaml:"algorithms" default:"zstd,br,gzip" doc:"compression algorithms to offer: zstd, br or gzip. If the client has no preference, the first one listed is used. Put br first for the smallest bodies"`
	Types      []string `yaml:"types" default:"text/html,text/css,text/plain,text/javascript,text/xml,text/csv,text/markdown,application/json,application/*+json,application/x-ndjson,application/javascript,application/xml,application/*+xml,application/wasm,application/yaml,image/svg+xml" doc:"media types to compress, such as text/html, text/*, application/*+json"`
	MinSize    Size     `yaml:"min_size" default:"1KiB" doc:"minimum body size to compress; applies only when the size is known"`
	Level      string   `yaml:"level" default:"fast" enum:"fast,small" doc:"compression level; 'small' produces about 10% less output than 'fast', but uses two to three times the CPU"`
}
