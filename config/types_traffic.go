package config

// Pool is a set of endpoints that answer the same requests.
type Pool struct {
	Name        string      `yaml:"name" required:"true" doc:"unique; letters, digits, _ . -"`
	Demo        *Respond    `yaml:"demo" doc:"a built-in upstream that echoes requests as JSON, for trying things out; replaces endpoints"`
	Balance     string      `yaml:"balance" default:"p2c" enum:"round_robin,weighted,least_requests,p2c,random,ring_hash,maglev" doc:"how an endpoint is picked"`
	HashOn      string      `yaml:"hash_on" doc:"a dimension, for ring_hash and maglev"`
	Protocol    string      `yaml:"protocol" default:"http1" enum:"http1,h2,h2c,auto" doc:"http1; h2: HTTP/2 over TLS; h2c: HTTP/2 in clear text; auto: negotiated over TLS, otherwise HTTP/1"`
	TLS         PoolTLS     `yaml:"tls" doc:"TLS towards the endpoints"`
	Endpoints   []Endpoint  `yaml:"endpoints" doc:"the upstream servers"`
	Discovery   *Discovery  `yaml:"discovery" sparse:"view" doc:"finds the upstream servers and follows their changes; replaces endpoints"`
	SlowStart   Duration    `yaml:"slow_start" default:"0s" max:"1h" doc:"how long a new or returning endpoint takes to reach its full weight"`
	LoadMetric  string      `yaml:"load_metric" sparse:"view" doc:"the ORCA metric that backpressure.signals.endpoints reads, such as named_metrics.kv_cache_usage_perc for vLLM; off leaves the pool out. Default: application_utilization, or else cpu_utilization"`
	Health      Health      `yaml:"health" doc:"health checks"`
	Breaker     Breaker     `yaml:"breaker" doc:"per-endpoint circuit breaker; omitted keys come from backpressure.circuit_breaker"`
	Retry       Retry       `yaml:"retry" doc:"retries of failed attempts on another endpoint"`
	Connections Connections `yaml:"connections" doc:"connections to each endpoint"`
	Timeout     PoolTimeout `yaml:"timeout" doc:"response timeouts"`

	own uint64 // bits of the fields of Breaker that the file gives
}

// Endpoint is one server of a pool.
type Endpoint struct {
	Address string `yaml:"address" required:"true" doc:"host:port, or unix:/path for a Unix socket; a host name is re-resolved"`
	Weight  int    `yaml:"weight" default:"1" min:"1" max:"1000" doc:"share of requests"`
	Zone    string `yaml:"zone" doc:"preferred by gateways of the same node.zone"`
}

// PoolTLS is TLS towards endpoints.
type PoolTLS struct {
	Enabled            bool   `yaml:"enabled" doc:"speak TLS"`
	CA                 string `yaml:"ca" doc:"PEM file of roots; default the system's"`
	ServerName         string `yaml:"server_name" doc:"name sent and verified; default the endpoint's host"`
	InsecureSkipVerify bool   `yaml:"insecure_skip_verify" doc:"true accepts any certificate; for tests only"`
	Cert               string `yaml:"cert" doc:"PEM file: certificate shown to the endpoint"`
	Key                string `yaml:"key" doc:"PEM file: its key"`
}

// Health configures a pool's health checks.
type Health struct {
	Active  ActiveHealth  `yaml:"active" doc:"probes; none without path or grpc"`
	Passive PassiveHealth `yaml:"passive" doc:"ejects endpoints that fail real requests"`
	Panic   Percent       `yaml:"panic" default:"30%" doc:"if the healthy share is above zero but below this, use all endpoints and report it; 0% is off"`
}

// ActiveHealth probes endpoints.
type ActiveHealth struct {
	Path     string        `yaml:"path" doc:"the path that probes GET"`
	GRPC     *GRPCHealth   `yaml:"grpc" doc:"instead of path: call grpc.health.v1.Health/Check; SERVING is good. Needs protocol h2 or h2c"`
	Interval Duration      `yaml:"interval" default:"2s" min:"10ms" max:"1h" doc:"between probes of an endpoint, jittered"`
	Timeout  Duration      `yaml:"timeout" default:"5s" min:"1ms" max:"10m" doc:"a probe fails if it takes longer"`
	Rise     int           `yaml:"rise" default:"2" min:"1" max:"1000" doc:"good probes in a row that make it healthy"`
	Fall     int           `yaml:"fall" default:"3" min:"1" max:"1000" doc:"bad probes in a row that make it unhealthy"`
	Expect   string        `yaml:"expect" default:"200-399" doc:"good status codes: 200 or 200-399 or 200,204"`
	Host     string        `yaml:"host" doc:"Host of the probes; default the endpoint's address"`
	Headers  []HeaderValue `yaml:"headers" doc:"header fields of the probes"`
}

// GRPCHealth configures gRPC health probes.
type GRPCHealth struct {
	Service string `yaml:"service" doc:"the service to check; empty checks the whole server"`
}

// PassiveHealth ejects endpoints that fail requests.
type PassiveHealth struct {
	ConsecutiveFailures int      `yaml:"consecutive_failures" default:"5" min:"0" max:"1000000" doc:"connection errors, time-outs, 502-504 and gRPC's unavailable and deadline exceeded in a row; 0 is off"`
	ErrorRate           Percent  `yaml:"error_rate" default:"50%" doc:"share of failed requests in the last 10 s that ejects an endpoint; 0% is off"`
	MinRequests         int      `yaml:"min_requests" default:"20" min:"1" max:"1000000" doc:"requests needed before error_rate applies"`
	Eject               Duration `yaml:"eject" default:"5s" min:"1ms" max:"24h" doc:"ejection time; doubles with each consecutive ejection, up to 10 times this value"`
	MaxEject            Percent  `yaml:"max_eject" default:"50%" doc:"largest share of the pool that may be ejected. One endpoint always may be, but never the last"`
}

// Breaker pauses traffic to a failing endpoint. A pool's Breaker includes inherited values.
type Breaker struct {
	FailureThreshold  int      `yaml:"failure_threshold" default:"10" min:"0" max:"1000000" doc:"consecutive failures that open the breaker; 0 is off. Failures are connection errors, timeouts, 502, 503, 504 (not 500), and gRPC's unavailable and deadline exceeded. For a pool's last endpoint only failed connections count, unless the route has a breaker_open fallback"`
	RecoveryThreshold int      `yaml:"recovery_threshold" default:"5" min:"1" max:"1000000" doc:"consecutive successes that close a half-open breaker"`
	Timeout           Duration `yaml:"timeout" default:"30s" min:"1ms" max:"24h" doc:"open this long before it half opens; doubles each time it opens again. A pool's last endpoint is tried each second after failed connections"`
	MaxTimeout        Duration `yaml:"max_timeout" default:"5m" min:"1ms" max:"24h" doc:"upper limit for the doubled timeout"`
	HalfOpen          int      `yaml:"half_open" default:"3" min:"1" max:"1000000" doc:"requests at once while half open"`
}

// Retry says when a failed attempt is repeated on another endpoint.
type Retry struct {
	Attempts int      `yaml:"attempts" default:"2" min:"1" max:"5" doc:"total attempts; 1 disables retries"`
	On       []string `yaml:"on" default:"connect,reset,503" doc:"connect | reset | timeout | a status code | grpc-cancelled | grpc-deadline-exceeded | grpc-internal | grpc-resource-exhausted | grpc-unavailable. Only connect and gRPC's statuses repeat a request that is not idempotent"`
	Budget   Percent  `yaml:"budget" default:"20%" doc:"retries as a share of the last 10 s of requests; more can turn failures into overload. With little traffic, the fleet may still retry 3 times a second"`
	Backoff  Duration `yaml:"backoff" default:"25ms" max:"1m" doc:"delay before the second retry; it doubles, with full jitter. The first retry is immediate"`
}

// Connections bounds the connections to each endpoint.
type Connections struct {
	Max          int       `yaml:"max" default:"1024" min:"1" max:"1000000" doc:"maximum open connections and requests in progress; further requests wait in the queue"`
	Scope        string    `yaml:"scope" enum:"local,cluster" sparse:"view" doc:"cluster: the gateways share this pool's permits and queue, so max is their total for each endpoint. local: each has its own, as a sidecar needs. Default: backpressure.concurrency.scope"`
	Tunnels      int       `yaml:"tunnels" default:"10000" min:"0" max:"1000000" doc:"extra connections that hold no permit: WebSockets, other tunnels, and responses to slow readers. Further tunnels get 503; 0 allows none"`
	Queue        *int      `yaml:"queue" min:"0" max:"1000000" doc:"requests that may wait for the pool, instead of backpressure.queue.max_length (without backpressure: 1024); 0: none, refused at once"`
	QueueTimeout *Duration `yaml:"queue_timeout" max:"10m" doc:"longest wait in the queue; overrides backpressure.queue.max_wait (500ms without backpressure)"`
	Idle         int       `yaml:"idle" default:"512" min:"0" max:"1000000" doc:"kept open when not in use; further ones close after a second without use, or with 0 at once"`
	IdleTimeout  Duration  `yaml:"idle_timeout" default:"30s" min:"10ms" max:"24h" doc:"closed after this long without use"`
	DialTimeout  Duration  `yaml:"dial_timeout" default:"1s" min:"1ms" max:"10m" doc:"TCP and TLS handshake"`
}

// PoolTimeout bounds an endpoint's response time.
type PoolTimeout struct {
	ResponseHeader Duration `yaml:"response_header" default:"30s" doc:"from the end of the request to the response's header; 0s is unlimited. The default rises to the longest timeout of the pool's routes"`
	Idle           Duration `yaml:"idle" default:"60s" doc:"between two pieces of a response body; 0s is unlimited. The default rises to the longest timeout of the pool's routes"`
	Total          Duration `yaml:"total" default:"0s" doc:"one attempt with its body; 0s is unlimited"`
}

// Route says where a request goes.
type Route struct {
	Name     string        `yaml:"name" required:"true" doc:"unique; letters, digits, _ . -"`
	Match    Match         `yaml:"match" opens:"the route takes every request" empty:"warn" doc:"conditions that must all hold; with none, every request matches"`
	Pool     string        `yaml:"pool" doc:"the pool to proxy to; or use split, respond or redirect"`
	Split    []Split       `yaml:"split" doc:"several pools by weight"`
	Respond  *Respond      `yaml:"respond" opens:"other proxies are told to let requests pass" empty:"warn if written" doc:"a fixed response, instead of pool"`
	Redirect *Redirect     `yaml:"redirect" doc:"a redirect, instead of pool"`
	Usage    bool          `yaml:"usage" doc:"true: shows clients their own usage and limits, instead of pool. Only policies that name the route apply"`
	Priority Priority      `yaml:"priority" doc:"decides which requests are served first under load; fixed, or taken from the request"`
	Timeout  Duration      `yaml:"timeout" default:"30s" doc:"from the end of the request to the response's header, all attempts; 0s is unlimited. The default rises to a longer timeout of the pool, unless another route uses that"`
	Rewrite  Rewrite       `yaml:"rewrite" doc:"method, path, query and host that the upstream sees"`
	Request  Transform     `yaml:"request" doc:"changes to the request's headers and JSON body"`
	Response Transform     `yaml:"response" doc:"changes to the response's headers and JSON body"`
	Cache    RouteCache    `yaml:"cache" doc:"in-memory response cache (RFC 9111); a hit counts against limits but takes no permit"`
	Compress RouteCompress `yaml:"compress" doc:"compresses responses for clients that accept it. Avoid it where responses mix secrets with request data (BREACH)"`
	Mirror   Mirror        `yaml:"mirror" doc:"copies requests to another pool and discards its responses"`
	Fallback Fallback      `yaml:"fallback" doc:"the response to use when the pool can't serve a request"`
	Hold     string        `yaml:"hold" default:"body" enum:"body,headers" doc:"how long a request counts as in progress. body: until the response ends; headers: until it begins, which suits event streams"`
	Stream   Stream        `yaml:"stream" doc:"time limits for WebSockets, other tunnels, event streams and responses of unknown length"`
	Body     *Size         `yaml:"body" min:"0" doc:"request body limit, instead of the listener's; 0 is unlimited"`

	PoolBy     string `yaml:"pool_by" sparse:"view" doc:"a dimension, such as plan or a model's name, whose value chooses among the pools of split"`
	Sticky     string `yaml:"sticky" sparse:"view" doc:"a dimension, such as customer or ip; requests with the same value go to the same pool of split, at every gateway"`
	IgnoreBody bool   `yaml:"ignore_body" sparse:"view" doc:"true: limits and usage don't read the body, so it need not be JSON. json: dimensions have their default, and request.json is empty"`

	Auth *RouteAuth `yaml:"auth" sparse:"view" opens:"the route is open to all" doc:"how clients prove who they are; without it, the route is open to all"`

	Refusals []Respond `yaml:"refusals" sparse:"view" doc:"responses that replace the gateway's own 401 and 403, one for each status"`

	BodyMinRate *Size     `yaml:"body_min_rate" min:"0" doc:"instead of the listener's limits.body_min_rate"`
	BodyGrace   *Duration `yaml:"body_grace" min:"1s" max:"1h" words:"auto=0" doc:"instead of the listener's limits.body_grace"`
	BodyTimeout *Duration `yaml:"body_timeout" min:"10ms" max:"24h" words:"auto=0" doc:"instead of the listener's limits.body_timeout"`

	Allow *[]string `yaml:"allow" sparse:"view" opens:"every address is allowed" doc:"client addresses and CIDR ranges, or file:PATH for a file of them; all others get 403"`
	Deny  *[]string `yaml:"deny" sparse:"view" opens:"no address is denied" empty:"warn" doc:"client addresses and CIDR ranges that get 403, even if allow has them; file:PATH names a file of them"`

	EncodedSlash bool  `yaml:"encoded_slash" doc:"true: %2F inside a path segment is allowed, and the endpoint gets it as it was sent (npm's scoped packages, GitLab, RabbitMQ, object stores). Otherwise such a path is 400"`
	CORS         *CORS `yaml:"cors" doc:"lets scripts from other origins use the route. The gateway answers preflights itself, and no limit counts them"`
	Via          bool  `yaml:"via" doc:"true: add Via to requests and responses. Some servers don't compress for requests that have it"`
}

// CORS says which other origins may use a route from a browser.
type CORS struct {
	Origins       []string `yaml:"origins" required:"true" doc:"https://app.example.com, https://*.example.com (any depth below, not itself), or * for every origin"`
	Methods       []string `yaml:"methods" doc:"methods that scripts may use; default GET, HEAD, POST, PUT, PATCH and DELETE"`
	Headers       []string `yaml:"headers" doc:"request header fields that scripts may send; default: whatever they ask for"`
	ExposeHeaders []string `yaml:"expose_headers" doc:"response header fields that scripts may read, besidesRetry-After, RateLimit, RateLimit-Policy and Weir-Reason"`
	Credentials   bool     `yaml:"credentials" doc:"true: requests may carry cookies and client certificates; not with origin *"`
	MaxAge        Duration `yaml:"max_age" default:"10m" max:"24h" doc:"how long browsers remember a preflight: longer saves requests, shorter shows changes sooner"`
}

// Stream bounds long-lived responses and tunnels.
type Stream struct {
	IdleTimeout *Duration `yaml:"idle_timeout" doc:"longest silence. Overrides the listener's limits.idle_timeout for tunnels and the pool's timeout.idle for responses; 0s is unlimited"`
	MaxLifetime Duration  `yaml:"max_lifetime" default:"0s" doc:"after this, WebSockets close with 1001 and event streams end, so clients reconnect. Other streams, such as the answer to a POST, are cut; 0s is unlimited"`
}

// Match holds a route's conditions. A request must meet all of them.
type Match struct {
	Hosts   []string     `yaml:"hosts" opens:"the route matches every host" empty:"warn" doc:"api.example.com or *.example.org (any depth below, not itself)"`
	Path    string       `yaml:"path" template:"text" opens:"the route matches every path" empty:"warn" doc:"/exact, /prefix/*, /users/:id/orders, /users/{id}/orders, or ~^/regex"`
	Methods []string     `yaml:"methods" opens:"the route matches every method" empty:"warn" doc:"GET, POST and so on; GET also matches HEAD; empty matches every method"`
	Headers []FieldMatch `yaml:"headers" opens:"the route matches without a header field" empty:"warn" doc:"header fields"`
	Query   []FieldMatch `yaml:"query" opens:"the route matches without a parameter" empty:"warn" doc:"query parameters"`
	When    string       `yaml:"when" opens:"the route matches without a condition" empty:"warn" doc:"CEL condition on request.{method,host,path,headers,query} and dimensions"`

	Listeners []string `yaml:"listeners" sparse:"view" opens:"the route is served at every listener" doc:"names of the listeners that serve the route. At the others, no broader route sends its paths to the same servers"`

	ExactSpelling bool `yaml:"exact_spelling" sparse:"view" doc:"true: the route's guards and limits don't extend to paths that differ by letter case, a trailing slash or ;parameters"`
}

// FieldMatch is a header field or query parameter that must be there. At most one of Value and Regex is given.
type FieldMatch struct {
	Name  string `yaml:"name" required:"true" doc:"header names in any case; query names exactly"`
	Value string `yaml:"value" opens:"any value matches" empty:"warn if written" doc:"the exact value; without value and regex, the field only has to be present"`
	Regex string `yaml:"regex" template:"text" opens:"any value matches" empty:"warn if written" doc:"RE2, anywhere in the value"`
}

// Split is a pool's share of a route.
type Split struct {
	Pool   string `yaml:"pool" required:"true" doc:"a pool's name"`
	Weight int    `yaml:"weight" min:"0" max:"1000000" doc:"share of requests, in proportion to the others"`

	For *[]string `yaml:"for" sparse:"view" opens:"the pool takes all other values" doc:"the values of pool_by that go to this pool; without it, all values that no pool lists"`
}

// Respond is a fixed response. In a demo pool it replaces the echo.
type Respond struct {
	Status  int           `yaml:"status" default:"200" min:"200" max:"599" opens:"other proxies are told to let requests pass" doc:"status code"`
	Body    string        `yaml:"body" template:"text" doc:"text; or file"`
	File    string        `yaml:"file" doc:"path of the body, read at load, at most 1MiB"`
	Headers []HeaderValue `yaml:"headers" doc:"response headers"`
}

// Redirect sends the client elsewhere.
type Redirect struct {
	Status int    `yaml:"status" default:"302" enum:"301,302,303,307,308" doc:"status code"`
	To     string `yaml:"to" required:"true" template:"dimensions" doc:"URL or path; ${host}, ${path}, ${query}, ${uri} and dimensions"`
}

// Rewrite changes the request line and host that the upstream sees. Prefixes come first, then the regex.
type Rewrite struct {
	StripPrefix string `yaml:"strip_prefix" doc:"taken off the front of the path"`
	Prefix      string `yaml:"prefix" doc:"added to the front of the path, such as /api"`
	Regex       string `yaml:"regex" template:"text" doc:"RE2 on the path"`
	To          string `yaml:"to" template:"text" doc:"replacement, $1 or ${name} for groups"`
	Host        string `yaml:"host" doc:"Host sent to the upstream; empty keeps the client's"`

	Method string       `yaml:"method" doc:"method sent upstream, such as POST; empty keeps the client's. Retry rules use this method"`
	Query  QueryRewrite `yaml:"query" doc:"query parameters that the upstream sees"`

	ForwardPrefix bool `yaml:"forward_prefix" sparse:"view" doc:"true: send the stripped prefix in X-Forwarded-Prefix"`
	FixLocation   bool `yaml:"fix_location" sparse:"view" doc:"true: undo strip_prefix, prefix and host in the Location header of responses"`

	Judge string `yaml:"judge" enum:"new_path,client_path" sparse:"view" doc:"new_path: policies and blocks see the rewritten path, which gets 403 if another route has further guards or limits for it. Default: client_path, with a warning where that matters"`
}

// Transform changes header fields: remove, then set, then add; and JSON bodies.
type Transform struct {
	Set    []HeaderValue `yaml:"set" doc:"replace or create; ${dimension} in values"`
	Add    []HeaderValue `yaml:"add" doc:"append another field"`
	Remove []string      `yaml:"remove" doc:"header names to remove"`
	JSON   JSONTransform `yaml:"json" doc:"changes to application/json and +json bodies; a body that cannot be changed is rejected"`
}

// HeaderValue is a header field.
type HeaderValue struct {
	Name  string `yaml:"name" required:"true" doc:"header name"`
	Value string `yaml:"value" template:"dimensions" doc:"its value; ${dimension}, ${uri} and ${query} in a route's request and response"`
}

// Mirror copies requests to another pool. Requests whose body is not in memory when an endpoint is asked (over
// 16 KiB, or chunked and still coming) are not copied.
type Mirror struct {
	Pool    string  `yaml:"pool" doc:"a pool's name"`
	Percent Percent `yaml:"percent" default:"0%" doc:"share of requests copied"`
}

// Fallback is what a client gets instead of a refusal for the reasons in On.
type Fallback struct {
	On      []string `yaml:"on" doc:"breaker_open | no_endpoint | timeout | upstream_error | limited | shed | queue_full | queue_timeout"`
	Respond *Respond `yaml:"respond" doc:"a fixed response; or use pool"`
	Pool    string   `yaml:"pool" doc:"another pool, tried once"`
}

// Priority ranks a route's requests: critical, high, normal or low. From reads it from the request, falling back to Default.
type Priority struct {
	From    string `yaml:"from" required:"true" doc:"header:N | cookie:N | query:N | json:PATH | jwt:CLAIM | cert:cn | expr: CEL giving one of the priorities. A client may write what it likes in a header: let only what you trust set it"`
	Default string `yaml:"default" default:"normal" enum:"critical,high,normal,low" alone:"true" doc:"used when the request has no valid priority"`
}

// Cache is the response memory shared by all routes.
type Cache struct {
	Enabled bool `yaml:"enabled" default:"true" doc:"false turns caching off for every route and empties the cache"`
	MaxSize Size `yaml:"max_size" default:"256MiB" min:"1MiB" doc:"total size, including headers, keys and responses being fetched; the least requested are evicted first. The default shrinks to fit a container"`
}

// RouteCache configures a route's response cache.
type RouteCache struct {
	Enabled              bool     `yaml:"enabled" doc:"true stores cacheable GET responses and serves GET and HEAD from them"`
	MaxObject            Size     `yaml:"max_object" default:"8MiB" doc:"largest body to store; 0 allows any that fits"`
	TTL                  Duration `yaml:"ttl" default:"0s" max:"8760h" doc:"freshness lifetime for responses that state none; 0s doesn't store them"`
	StaleWhileRevalidate Duration `yaml:"stale_while_revalidate" default:"0s" max:"8760h" doc:"how long a stale response is served while it is refreshed in the background. The response can set or forbid this"`
	StaleIfError         Duration `yaml:"stale_if_error" default:"0s" max:"8760h" doc:"how long a stale response is served when the upstream fails or is full. The response can set or forbid this"`
	StaleUnderLoad       Duration `yaml:"stale_under_load" default:"1m" max:"8760h" doc:"how long a stale response is served without a refresh while a degrade level has serve_stale. The response can forbid this, or extend it with stale-if-error"`
	Heuristic            Percent  `yaml:"heuristic" default:"0%" doc:"without ttl, a response that states no lifetime is fresh for this share of its time since Last-Modified. At most a day; 10% is usual; 0% is off"`
	Key                  []string `yaml:"key" opens:"clients share the responses that it should keep apart" empty:"warn" doc:"dimensions added to the cache key besides the URL and Vary, such as [tenant]"`
	Tags                 string   `yaml:"tags" default:"header:surrogate-key" doc:"response header that lists purge tags, separated by spaces or commas; empty is off"`
	IgnoreClient         bool     `yaml:"ignore_client" default:"true" doc:"ignore the client's Cache-Control, except no-store and only-if-cached. With false, any client can bypass the cache with no-cache or max-age"`
	IgnoreCookies        bool     `yaml:"ignore_cookies" doc:"true stores responses with Set-Cookie, and responses without a lifetime to requests with Cookie. Use it only where cookies change nothing"`
	Coalesce             bool     `yaml:"coalesce" default:"true" doc:"concurrent requests for the same response share one upstream request"`

	Shared bool `yaml:"shared" sparse:"view" doc:"true: on a route with auth, one client may get another's response. Otherwise each has its own, unless key names customer or plan"`
}

// QueryRewrite changes the query that the upstream sees: remove, then set, then add.
type QueryRewrite struct {
	Set    []QueryValue `yaml:"set" doc:"replace or create; ${dimension} in values"`
	Add    []QueryValue `yaml:"add" doc:"append another parameter"`
	Remove []string     `yaml:"remove" doc:"parameter names; also removes equivalent spellings such as name[] and nam%65"`
}

// QueryValue is a query parameter.
type QueryValue struct {
	Name  string `yaml:"name" required:"true" doc:"name of the parameter, as it is meant: without escapes"`
	Value string `yaml:"value" template:"dimensions" doc:"the unescaped value; may use ${dimension}, ${uri} and ${query}"`
}

// JSONTransform changes JSON bodies: remove, then rename, then set.
type JSONTransform struct {
	Set    []JSONValue  `yaml:"set" doc:"replaces or creates members, and any missing parent objects"`
	Rename []JSONRename `yaml:"rename" doc:"renames members in place, replacing any that have the new name"`
	Remove []string     `yaml:"remove" doc:"paths: user.password, items[0], items[].price, [].id, user[\"first.name\"]"`
	Max    Size         `yaml:"max" default:"1MiB" min:"1KiB" max:"16MiB" doc:"largest body that is changed, or read for limits; a larger request gets 413, a larger response 502"`
}

// JSONValue is a value in a JSON document. One of Value and JSON is given.
type JSONValue struct {
	Path  string `yaml:"path" required:"true" doc:"where: user.tenant, items[].price, [].id, user[\"first.name\"]"`
	Value string `yaml:"value" template:"dimensions" doc:"a string; may use ${dimension}, ${uri} and ${query}. A lone ${dimension} that the request lacks becomes null"`
	JSON  string `yaml:"json" template:"text" doc:"instead of value: any JSON, as text: '1', 'true', '[\"a\"]', '\"\"'"`
	If    string `yaml:"if" sparse:"view" doc:"path of a member, such as stream; the value is set only if that member is there, and neither false nor null"`
}

// JSONRename gives a member of a JSON document another name.
type JSONRename struct {
	Path string `yaml:"path" required:"true" doc:"the member to rename: user.id, items[].price"`
	To   string `yaml:"to" required:"true" doc:"its new name, without the path"`
}

// Empty reports whether nothing is to be changed.
func (t *JSONTransform) Empty() bool { return len(t.Set)+len(t.Rename)+len(t.Remove) == 0 }

// Compress bounds the compression of all routes.
type Compress struct {
	MaxMemory Size `yaml:"max_memory" default:"128MiB" min:"8MiB" doc:"memory for all active compressors, 0.8MiB to 5MiB each; when it runs out, responses are sent uncompressed. The default shrinks to fit a container"`
}

// RouteCompress is how a route's responses are compressed.
type RouteCompress struct {
	Enabled    bool     `yaml:"enabled" doc:"true compresses uncompressed responses for clients that accept it"`
	Algorithms []string `yaml:"algorithms" default:"zstd,br,gzip" doc:"zstd | br | gzip; the order breaks ties in the client's preference. Put br first for the smallest bodies"`
	Types      []string `yaml:"types" default:"text/html,text/css,text/plain,text/javascript,text/xml,text/csv,text/markdown,application/json,application/*+json,application/x-ndjson,application/javascript,application/xml,application/*+xml,application/wasm,application/yaml,image/svg+xml" doc:"media types: text/html, text/*, application/*+json"`
	MinSize    Size     `yaml:"min_size" default:"1KiB" doc:"bodies known to be smaller are not compressed"`
	Level      string   `yaml:"level" default:"fast" enum:"fast,small" doc:"fast, or small: about 10% smaller, for two to three times the CPU"`
}
