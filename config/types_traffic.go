package config

// Pool is a set of endpoints that answer the same requests.
type Pool struct {
	Name        string      `yaml:"name" required:"true" doc:"unique; letters, digits, _ . -"`
	Demo        *Respond    `yaml:"demo" doc:"an upstream inside this process that echoes requests as JSON, for trying things out; instead of endpoints"`
	Balance     string      `yaml:"balance" default:"p2c" enum:"round_robin,weighted,least_requests,p2c,random,ring_hash,maglev" doc:"how an endpoint is picked"`
	HashOn      string      `yaml:"hash_on" doc:"a dimension, for ring_hash and maglev"`
	Protocol    string      `yaml:"protocol" default:"http1" enum:"http1,h2,h2c,auto" doc:"what the endpoints speak: HTTP/1, HTTP/2 over TLS, HTTP/2 in clear text, or what they choose over TLS (in clear text HTTP/1)"`
	TLS         PoolTLS     `yaml:"tls" doc:"TLS towards the endpoints"`
	Endpoints   []Endpoint  `yaml:"endpoints" doc:"who answers"`
	SlowStart   Duration    `yaml:"slow_start" default:"0s" max:"1h" doc:"how long a new or returning endpoint takes to reach its full weight"`
	Health      Health      `yaml:"health" doc:"who is well"`
	Breaker     Breaker     `yaml:"breaker" doc:"per endpoint: stops asking one that fails; what is not given here is as in backpressure.circuit_breaker"`
	Retry       Retry       `yaml:"retry" doc:"second chances"`
	Connections Connections `yaml:"connections" doc:"connections to each endpoint"`
	Timeout     PoolTimeout `yaml:"timeout" doc:"how long an answer may take"`

	own uint64 // bits of the fields of Breaker that the file gives
}

// Endpoint is one server of a pool.
type Endpoint struct {
	Address string `yaml:"address" required:"true" doc:"host:port; a host name is re-resolved"`
	Weight  int    `yaml:"weight" default:"1" min:"1" max:"1000" doc:"share of requests"`
	Zone    string `yaml:"zone" doc:"preferred by gateways of the same node.zone"`
}

// PoolTLS is TLS towards endpoints.
type PoolTLS struct {
	Enabled            bool   `yaml:"enabled" doc:"speak TLS"`
	CA                 string `yaml:"ca" doc:"PEM file of roots; default the system's"`
	ServerName         string `yaml:"server_name" doc:"name sent and verified; default the endpoint's host"`
	InsecureSkipVerify bool   `yaml:"insecure_skip_verify" doc:"true believes any certificate"`
	Cert               string `yaml:"cert" doc:"PEM file: certificate shown to the endpoint"`
	Key                string `yaml:"key" doc:"PEM file: its key"`
}

// Health says which endpoints are well.
type Health struct {
	Active  ActiveHealth  `yaml:"active" doc:"probes; none without path or grpc"`
	Passive PassiveHealth `yaml:"passive" doc:"ejects endpoints by what requests met"`
	Panic   Percent       `yaml:"panic" default:"30%" doc:"some healthy, but fewer than this: use all, and say so; 0% never"`
}

// ActiveHealth probes endpoints.
type ActiveHealth struct {
	Path     string        `yaml:"path" doc:"GET this"`
	GRPC     *GRPCHealth   `yaml:"grpc" doc:"instead of path: call grpc.health.v1.Health/Check; SERVING is good. Needs protocol h2 or h2c"`
	Interval Duration      `yaml:"interval" default:"2s" min:"10ms" max:"1h" doc:"between probes of an endpoint, jittered"`
	Timeout  Duration      `yaml:"timeout" default:"5s" min:"1ms" max:"10m" doc:"a probe without an answer by then failed"`
	Rise     int           `yaml:"rise" default:"2" min:"1" max:"1000" doc:"good probes in a row that make it healthy"`
	Fall     int           `yaml:"fall" default:"3" min:"1" max:"1000" doc:"bad probes in a row that make it unhealthy"`
	Expect   string        `yaml:"expect" default:"200-399" doc:"good status codes: 200 or 200-399 or 200,204"`
	Host     string        `yaml:"host" doc:"Host of the probes; default the endpoint's address"`
	Headers  []HeaderValue `yaml:"headers" doc:"header fields of the probes"`
}

// GRPCHealth is what gRPC's own health service is asked.
type GRPCHealth struct {
	Service string `yaml:"service" doc:"whose health; empty: the server's as a whole"`
}

// PassiveHealth ejects endpoints that fail requests.
type PassiveHealth struct {
	ConsecutiveFailures int      `yaml:"consecutive_failures" default:"5" min:"0" max:"1000000" doc:"connection errors, time-outs, 502-504 and gRPC's unavailable and deadline exceeded in a row; 0 is off"`
	ErrorRate           Percent  `yaml:"error_rate" default:"50%" doc:"of the requests of the last 10 s; 0% is off"`
	MinRequests         int      `yaml:"min_requests" default:"20" min:"1" max:"1000000" doc:"fewer say nothing about a rate"`
	Eject               Duration `yaml:"eject" default:"5s" min:"1ms" max:"24h" doc:"how long; doubles with each ejection in a row, to 10 times"`
	MaxEject            Percent  `yaml:"max_eject" default:"50%" doc:"never more of the pool than this, but always at least one, and never the last endpoint"`
}

// Breaker stops asking an endpoint that fails, for a while. A pool's has the values in force.
type Breaker struct {
	FailureThreshold  int      `yaml:"failure_threshold" default:"10" min:"0" max:"1000000" doc:"failures in a row that open it: failed or broken connections, time-outs, status 502, 503 and 504 (not 500), gRPC's unavailable and deadline exceeded. Only failed connections open that of a pool's last endpoint, unless the route has a breaker_open fallback; 0 is off"`
	RecoveryThreshold int      `yaml:"recovery_threshold" default:"5" min:"1" max:"1000000" doc:"successes in a row, half open, that close it"`
	Timeout           Duration `yaml:"timeout" default:"30s" min:"1ms" max:"24h" doc:"open this long before it half opens; doubles each time it opens again. A pool's last endpoint is tried each second after failed connections"`
	MaxTimeout        Duration `yaml:"max_timeout" default:"5m" min:"1ms" max:"24h" doc:"the doubling ends here"`
	HalfOpen          int      `yaml:"half_open" default:"3" min:"1" max:"1000000" doc:"requests at once while half open"`
}

// Retry is when a failed attempt is tried again on another endpoint.
type Retry struct {
	Attempts int      `yaml:"attempts" default:"2" min:"1" max:"5" doc:"attempts in all; 1 is no retry"`
	On       []string `yaml:"on" default:"connect,reset,503" doc:"connect | reset | timeout | a status code | grpc-cancelled | grpc-deadline-exceeded | grpc-internal | grpc-resource-exhausted | grpc-unavailable. Only connect and gRPC's statuses repeat a request that is not idempotent"`
	Budget   Percent  `yaml:"budget" default:"20%" doc:"retries per request over the last 10 s, and up to 3 a second for the whole fleet where there is little traffic"`
	Backoff  Duration `yaml:"backoff" default:"25ms" max:"1m" doc:"before the second retry, doubling, with full jitter; the first, to another endpoint, is at once"`
}

// Connections bounds the connections to each endpoint.
type Connections struct {
	Max          int       `yaml:"max" default:"1024" min:"1" max:"1000000" doc:"open at once, and requests in progress; more wait in the queue"`
	Tunnels      int       `yaml:"tunnels" default:"10000" min:"0" max:"1000000" doc:"connections beside these that hold no seat: WebSockets, other tunnels, and responses that wait for a slow reader. Further tunnels get 503; 0: none"`
	Queue        *int      `yaml:"queue" min:"0" max:"1000000" doc:"requests that may wait for the pool, instead of backpressure.queue.max_length (without backpressure: 1024); 0: none, refused at once"`
	QueueTimeout *Duration `yaml:"queue_timeout" max:"10m" doc:"how long one of them waits, instead of backpressure.queue.max_wait (without backpressure: 500ms)"`
	Idle         int       `yaml:"idle" default:"512" min:"0" max:"1000000" doc:"kept open when not in use"`
	IdleTimeout  Duration  `yaml:"idle_timeout" default:"30s" min:"10ms" max:"24h" doc:"closed after this long without use"`
	DialTimeout  Duration  `yaml:"dial_timeout" default:"1s" min:"1ms" max:"10m" doc:"TCP and TLS handshake"`
}

// PoolTimeout bounds what an endpoint may take.
type PoolTimeout struct {
	ResponseHeader Duration `yaml:"response_header" default:"30s" doc:"from the end of the request to the response's header; 0s is unlimited"`
	Idle           Duration `yaml:"idle" default:"60s" doc:"between two pieces of a response body; 0s is unlimited"`
	Total          Duration `yaml:"total" default:"0s" doc:"one attempt with its body; 0s is unlimited"`
}

// Route says where a request goes.
type Route struct {
	Name     string        `yaml:"name" required:"true" doc:"unique; letters, digits, _ . -"`
	Match    Match         `yaml:"match" doc:"all that is given must hold; nothing given matches everything"`
	Pool     string        `yaml:"pool" doc:"where to; or split, respond, redirect"`
	Split    []Split       `yaml:"split" doc:"several pools by weight"`
	Respond  *Respond      `yaml:"respond" doc:"a fixed answer"`
	Redirect *Redirect     `yaml:"redirect" doc:"an answer that sends the client elsewhere"`
	Priority Priority      `yaml:"priority" doc:"how much its requests matter when not all can be served; or from what a request says"`
	Timeout  Duration      `yaml:"timeout" default:"30s" doc:"from the end of the request to the response's header, all attempts; 0s is unlimited"`
	Rewrite  Rewrite       `yaml:"rewrite" doc:"method, path, query and host that the upstream sees"`
	Request  Transform     `yaml:"request" doc:"header fields and JSON towards the upstream"`
	Response Transform     `yaml:"response" doc:"header fields and JSON towards the client"`
	Cache    RouteCache    `yaml:"cache" doc:"answers kept in memory (RFC 9111); a hit counts at the limits, and takes no seat"`
	Compress RouteCompress `yaml:"compress" doc:"responses compressed for clients that accept it; not for routes that send secrets beside what a request said (BREACH)"`
	Mirror   Mirror        `yaml:"mirror" doc:"copies of requests to another pool, answers dropped"`
	Fallback Fallback      `yaml:"fallback" doc:"what to answer when the pool can't"`
	Hold     string        `yaml:"hold" default:"body" enum:"body,headers" doc:"how long a request counts as in progress. body: until its answer is sent; headers: until its answer begins, for answers that go on for long, such as event streams"`
	Stream   Stream        `yaml:"stream" doc:"how long what goes on for long may: tunnels (WebSocket), event streams, other answers of no known length"`
	Body     *Size         `yaml:"body" min:"0" doc:"request body limit, instead of the listener's; 0 is unlimited"`

	BodyMinRate *Size     `yaml:"body_min_rate" min:"0" doc:"instead of the listener's limits.body_min_rate"`
	BodyGrace   *Duration `yaml:"body_grace" min:"1s" max:"1h" words:"auto=0" doc:"instead of the listener's limits.body_grace"`
	BodyTimeout *Duration `yaml:"body_timeout" min:"10ms" max:"24h" words:"auto=0" doc:"instead of the listener's limits.body_timeout"`

	EncodedSlash bool  `yaml:"encoded_slash" doc:"true: %2F inside a path segment is allowed, and the endpoint gets it as it was sent (npm's scoped packages, GitLab, RabbitMQ, object stores). Otherwise such a path is 400"`
	CORS         *CORS `yaml:"cors" doc:"lets scripts of other origins use the route. The gateway answers preflights itself, and they count at no limit"`
	Via          bool  `yaml:"via" doc:"true: add Via to requests and responses. Some servers don't compress for requests that have it"`
}

// CORS is who may use a route from a browser, beside its own origin.
type CORS struct {
	Origins       []string `yaml:"origins" required:"true" doc:"https://app.example.com, https://*.example.com (any depth below, not itself), or * for every origin"`
	Methods       []string `yaml:"methods" doc:"methods that scripts may use; default GET, HEAD, POST, PUT, PATCH and DELETE"`
	Headers       []string `yaml:"headers" doc:"request header fields that scripts may send; default: whatever they ask for"`
	ExposeHeaders []string `yaml:"expose_headers" doc:"response header fields that scripts may read, beside Retry-After, RateLimit, RateLimit-Policy and Weir-Reason"`
	Credentials   bool     `yaml:"credentials" doc:"true: requests may carry cookies and client certificates; not with origin *"`
	MaxAge        Duration `yaml:"max_age" default:"10m" max:"24h" doc:"how long browsers remember a preflight: longer saves requests, shorter shows changes sooner"`
}

// Stream bounds what goes on for long.
type Stream struct {
	IdleTimeout *Duration `yaml:"idle_timeout" doc:"without a byte: of a tunnel either way, instead of the listener's limits.idle_timeout; of an answer between two pieces, instead of the pool's timeout.idle; 0s is unlimited"`
	MaxLifetime Duration  `yaml:"max_lifetime" default:"0s" doc:"then a WebSocket is closed with status 1001 and an event stream ends, so that clients come again; other tunnels and answers of no known length are cut; 0s is unlimited"`
}

// Match is what a request must be for its route. All that is given must hold.
type Match struct {
	Hosts   []string     `yaml:"hosts" doc:"api.example.com or *.example.org (any depth below, not itself)"`
	Path    string       `yaml:"path" template:"text" doc:"/exact, /prefix/*, /users/:id/orders, or ~^/regex"`
	Methods []string     `yaml:"methods" doc:"GET, POST…; GET takes HEAD too"`
	Headers []FieldMatch `yaml:"headers" doc:"header fields"`
	Query   []FieldMatch `yaml:"query" doc:"query parameters"`
	When    string       `yaml:"when" doc:"CEL giving a bool: request.{method,host,path,headers,query}, and dimensions by name"`
}

// FieldMatch is a header field or query parameter that must be there. At most one of Value and Regex is given.
type FieldMatch struct {
	Name  string `yaml:"name" required:"true" doc:"header names in any case; query names exactly"`
	Value string `yaml:"value" doc:"exactly this; without value and regex it only has to be there"`
	Regex string `yaml:"regex" template:"text" doc:"RE2, anywhere in the value"`
}

// Split is a pool's share of a route.
type Split struct {
	Pool   string `yaml:"pool" required:"true" doc:"a pool's name"`
	Weight int    `yaml:"weight" min:"0" max:"1000000" doc:"share of requests, in proportion to the others"`
}

// Respond is a fixed answer. As a pool's demo it is an answer of that upstream instead of its echo.
type Respond struct {
	Status  int           `yaml:"status" default:"200" min:"200" max:"599" doc:"status code"`
	Body    string        `yaml:"body" template:"text" doc:"text; or file"`
	File    string        `yaml:"file" doc:"path of the body, read at load, at most 1MiB"`
	Headers []HeaderValue `yaml:"headers" doc:"header fields of the answer"`
}

// Redirect sends the client elsewhere.
type Redirect struct {
	Status int    `yaml:"status" default:"302" enum:"301,302,303,307,308" doc:"status code"`
	To     string `yaml:"to" required:"true" template:"dimensions" doc:"URL or path; ${host}, ${path}, ${query}, ${uri} and dimensions"`
}

// Rewrite changes the request line and host that the upstream sees. Prefixes come first, then the regex.
type Rewrite struct {
	StripPrefix string `yaml:"strip_prefix" doc:"taken off the front of the path"`
	Prefix      string `yaml:"prefix" doc:"put in front of it"`
	Regex       string `yaml:"regex" template:"text" doc:"RE2 on the path"`
	To          string `yaml:"to" template:"text" doc:"replacement, $1 or ${name} for groups"`
	Host        string `yaml:"host" doc:"Host sent to the upstream; empty keeps the client's"`

	Method string       `yaml:"method" doc:"method sent to the upstream, such as POST; empty keeps the client's. Retries go by it"`
	Query  QueryRewrite `yaml:"query" doc:"query parameters that the upstream sees"`
}

// Transform changes header fields: remove, then set, then add; and JSON bodies.
type Transform struct {
	Set    []HeaderValue `yaml:"set" doc:"replace or create; ${dimension} in values"`
	Add    []HeaderValue `yaml:"add" doc:"append another field"`
	Remove []string      `yaml:"remove" doc:"names"`
	JSON   JSONTransform `yaml:"json" doc:"changes to bodies of application/json and +json; a body that cannot be changed does not pass"`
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
	Respond *Respond `yaml:"respond" doc:"a fixed answer; or pool"`
	Pool    string   `yaml:"pool" doc:"another pool, tried once"`
}

// Priority is how much a route's requests matter: critical, high, normal or low. With From a request says so itself; what it
// leaves out, or says wrong, is Default.
type Priority struct {
	From    string `yaml:"from" required:"true" doc:"header:N | cookie:N | query:N | jwt:CLAIM | cert:cn | expr: CEL giving one of the priorities. A client may write what it likes in a header: let only what you trust set it"`
	Default string `yaml:"default" default:"normal" enum:"critical,high,normal,low" alone:"true" doc:"when the request has none, or another word"`
}

// Cache is the memory for answers of all routes.
type Cache struct {
	Enabled bool `yaml:"enabled" default:"true" doc:"false: no route keeps answers, whatever it says; what was kept is forgotten"`
	MaxSize Size `yaml:"max_size" default:"256MiB" min:"1MiB" doc:"of all that is kept or on its way, with heads and keys; what is asked for least makes room"`
}

// RouteCache is how a route's answers are kept.
type RouteCache struct {
	Enabled              bool     `yaml:"enabled" doc:"true: keep what answers to GET allow, and answer GET and HEAD from that"`
	MaxObject            Size     `yaml:"max_object" default:"8MiB" doc:"longest body that is kept; 0: as long as there is room for"`
	TTL                  Duration `yaml:"ttl" default:"0s" max:"8760h" doc:"how long an answer is fresh that does not say so itself; 0s: such answers are not kept"`
	StaleWhileRevalidate Duration `yaml:"stale_while_revalidate" default:"0s" max:"8760h" doc:"for how long past its time an answer is given while it is fetched anew behind it; an answer may say so itself, or forbid it"`
	StaleIfError         Duration `yaml:"stale_if_error" default:"0s" max:"8760h" doc:"for how long past its time an answer is given when the upstream fails or has no room; an answer may say so itself, or forbid it"`
	StaleUnderLoad       Duration `yaml:"stale_under_load" default:"1m" max:"8760h" doc:"for how long past its time an answer is given, and nobody asked, while a level of backpressure.degrade with serve_stale is in force; or for its stale-if-error if that is longer; an answer may forbid it"`
	Heuristic            Percent  `yaml:"heuristic" default:"0%" doc:"without ttl, how long an answer is fresh that does not say so itself, as a share of its time since Last-Modified, at most a day; 0%: such answers are not kept"`
	Key                  []string `yaml:"key" doc:"dimensions that tell callers apart beside the URL and Vary: answers are not shared between their values"`
	Tags                 string   `yaml:"tags" default:"header:surrogate-key" doc:"response field with tags to purge by, between spaces or commas; empty: none"`
	IgnoreClient         bool     `yaml:"ignore_client" default:"true" doc:"clients have no say in whether they get what is kept: of their Cache-Control only no-store (of what it brings nothing is kept) and only-if-cached count. false: no-cache, max-age and others count too (RFC 9111), and any client can have all its requests sent on"`
	IgnoreCookies        bool     `yaml:"ignore_cookies" doc:"true: answers with Set-Cookie are kept, and those that do not say how long they are fresh also of requests with Cookie: only where cookies change nothing"`
	Coalesce             bool     `yaml:"coalesce" default:"true" doc:"of requests at once for the same, one is sent and the others wait for its answer"`
}

// QueryRewrite changes the query that the upstream sees: remove, then set, then add.
type QueryRewrite struct {
	Set    []QueryValue `yaml:"set" doc:"replace or create; ${dimension} in values"`
	Add    []QueryValue `yaml:"add" doc:"append another parameter"`
	Remove []string     `yaml:"remove" doc:"names, and what servers take for them: name[], nam%65"`
}

// QueryValue is a query parameter.
type QueryValue struct {
	Name  string `yaml:"name" required:"true" doc:"name of the parameter, as it is meant: without escapes"`
	Value string `yaml:"value" template:"dimensions" doc:"its value, as it is meant; ${dimension}, ${uri} and ${query}"`
}

// JSONTransform changes JSON bodies: remove, then rename, then set.
type JSONTransform struct {
	Set    []JSONValue  `yaml:"set" doc:"replace or create members, with the objects on the way"`
	Rename []JSONRename `yaml:"rename" doc:"members, in their place; others of the new name go"`
	Remove []string     `yaml:"remove" doc:"paths: user.password, items[0], items[].price, [].id, user[\"first.name\"]"`
	Max    Size         `yaml:"max" default:"1MiB" min:"1KiB" max:"16MiB" doc:"longest body; more is 413 for a request, 502 for a response: nothing passes unchanged"`
}

// JSONValue is a value in a JSON document. One of Value and JSON is given.
type JSONValue struct {
	Path  string `yaml:"path" required:"true" doc:"where: user.tenant, items[].price, [].id, user[\"first.name\"]"`
	Value string `yaml:"value" template:"dimensions" doc:"text, which becomes a string; ${dimension}, ${uri} and ${query}; a single ${dimension} that the request has not is null"`
	JSON  string `yaml:"json" template:"text" doc:"instead of value: any JSON, as text: '1', 'true', '[\"a\"]', '\"\"'"`
}

// JSONRename gives a member of a JSON document another name.
type JSONRename struct {
	Path string `yaml:"path" required:"true" doc:"which: user.id, items[].price"`
	To   string `yaml:"to" required:"true" doc:"its new name, without the path"`
}

// Empty reports whether nothing is to be changed.
func (t *JSONTransform) Empty() bool { return len(t.Set)+len(t.Rename)+len(t.Remove) == 0 }

// Compress bounds the compression of all routes.
type Compress struct {
	MaxMemory Size `yaml:"max_memory" default:"128MiB" min:"8MiB" doc:"of all that compress at once, 0.8MiB to 5MiB each: when it is in use, responses go as they are"`
}

// RouteCompress is how a route's responses are compressed.
type RouteCompress struct {
	Enabled    bool     `yaml:"enabled" doc:"true: compress responses for clients that accept it, which the upstream did not"`
	Algorithms []string `yaml:"algorithms" default:"zstd,br,gzip" doc:"zstd | br | gzip: of those that a client likes as much, the first"`
	Types      []string `yaml:"types" default:"text/html,text/css,text/plain,text/javascript,text/xml,text/csv,text/markdown,application/json,application/*+json,application/x-ndjson,application/javascript,application/xml,application/*+xml,application/wasm,application/yaml,image/svg+xml" doc:"media types: text/html, text/*, application/*+json"`
	MinSize    Size     `yaml:"min_size" default:"1KiB" doc:"shorter bodies stay as they are, where their length is known"`
	Level      string   `yaml:"level" default:"fast" enum:"fast,small" doc:"fast, or small: some 10% shorter, and two to three times the CPU"`
}
