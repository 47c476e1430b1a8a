package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"time"
)

// The structs in types*.go are the file's schema. Their tags drive the decoder, the flags, the JSON Schema and the reference;
// type field explains each tag.

// Config is one whole configuration, defaulted and validated. It is immutable once loaded.
type Config struct {
	Node            Node          `yaml:"node" doc:"this gateway's identity and local resources"`
	Admin           Admin         `yaml:"admin" opens:"the admin API needs no token" empty:"warn" doc:"API, metrics, health"`
	Listeners       []Listener    `yaml:"listeners" doc:"addresses that accept requests"`
	TrustedProxies  []string      `yaml:"trusted_proxies" opens:"allow and deny see a proxy's address instead of its client's" empty:"warn" doc:"CIDRs whose X-Forwarded-For, Forwarded and PROXY headers are trusted, such as [10.0.0.0/8]; default none"`
	TLS             TLS           `yaml:"tls" doc:"certificates and client authentication for listeners with tls: true"`
	Dimensions      []Dimension   `yaml:"dimensions" doc:"request properties that identify a client, for policies, hash_on and header templates"`
	JWT             JWT           `yaml:"jwt" doc:"token verification for jwt: dimensions, which need secret, jwks_file or jwks_url; a bad token gets 401"`
	Auth            *Auth         `yaml:"auth" sparse:"view" doc:"token issuers, and the limit on failures, for routes with auth"`
	Pools           []Pool        `yaml:"pools" doc:"sets of endpoints that answer requests"`
	Routes          []Route       `yaml:"routes" doc:"which request goes where; the first match in file order wins"`
	Policies        []Policy      `yaml:"policies" doc:"limits"`
	RLS             []RLSDomain   `yaml:"rls" sparse:"view" doc:"rules for Envoy's rate limit service, which listeners with decide: rls serve"`
	Plans           []Plan        `yaml:"plans" sparse:"view" doc:"what customers may use, and what that costs"`
	Customers       []Customer    `yaml:"customers" sparse:"view" opens:"a suspended customer that it should list passes as an unknown one" empty:"warn" doc:"customers and their API keys, besides those made through the API"`
	Backpressure    *Backpressure `yaml:"backpressure" doc:"queues, shedding and adaptive concurrency. Without it, connections.max limits concurrency, queues order by priority only, and nothing is shed"`
	Shaping         []Shaping     `yaml:"shaping" doc:"bandwidth per flow"`
	Switches        []Switch      `yaml:"switches" doc:"feature flags of your applications; endpoints get those that are on in Weir-Switches"`
	Cache           Cache         `yaml:"cache" doc:"memory shared by all routes with cache: {enabled: true}"`
	Compress        Compress      `yaml:"compress" doc:"memory shared by all routes with compress: {enabled: true}"`
	Cluster         Cluster       `yaml:"cluster" doc:"shares the limits of scope: cluster among gateways"`
	Control         Control       `yaml:"control" doc:"where changes made through the API are kept; default: control.db in data_dir, for this gateway alone"`
	Usage           Usage         `yaml:"usage" doc:"the usage store: what each customer has used"`
	Analytics       Analytics     `yaml:"analytics" doc:"anomalies and forecasts, learned from the usage counts"`
	Prices          []Price       `yaml:"prices" doc:"what usage costs, for weir invoice; for each measure and policy, the first match in file order wins"`
	Invoices        Invoices      `yaml:"invoices" sparse:"hash" doc:"the text and the due date of invoices"`
	Redis           Redis         `yaml:"redis" doc:"the store for policies with scope: strict"`
	Telemetry       Telemetry     `yaml:"telemetry" doc:"logs and traces"`
	Events          Events        `yaml:"events" doc:"sends what happens to Kafka and webhooks, as CloudEvents"`
	Alerts          Alerts        `yaml:"alerts" doc:"tells you when trouble begins and ends"`
	Headers         Headers       `yaml:"headers" doc:"response headers that tell clients about limits"`
	ShutdownTimeout Duration      `yaml:"shutdown_timeout" default:"30s" doc:"how long SIGTERM waits for requests in flight"`
	ShutdownDelay   Duration      `yaml:"shutdown_delay" default:"auto" max:"1h" words:"auto=-1" sparse:"hash" doc:"how long a gateway keeps serving after SIGTERM while it is unready, so that load balancers can take it out. shutdown_timeout begins afterwards. auto: 5s in a Kubernetes pod, else 0s"`

	Drains map[string]map[string]bool // set through the API: by pool, then by endpoint name or address

	source *document // for Pos
	known  *known    // for With
}

// Node is this gateway's identity and local resources.
type Node struct {
	Name    string `yaml:"name" doc:"default: the host name"`
	Zone    string `yaml:"zone" doc:"endpoints in this zone are preferred: lower latency, but less even load"`
	DataDir string `yaml:"data_dir" default:"./data" doc:"directory for state that survives a restart (ACME certificates, quotas, usage); \"\" keeps nothing on disk"`

	CopyCounts bool `yaml:"copy_counts" default:"true" sparse:"hash" restart:"true" doc:"keeps a copy of the counts in the database of usage.postgres, or else of control.postgres, so that they survive the loss of every disk. Needs a restart"`

	JSONMemory Size `yaml:"json_memory" default:"256MiB" min:"8MiB" sparse:"view" doc:"memory for all JSON bodies that are read or changed; when it is full, further ones get 503. Bodies that are still arriving take half at most"`

	LimiterMemory Size `yaml:"limiter_memory" default:"256MiB" min:"1MiB" doc:"memory for all buckets; one policy or override takes a quarter at most. When it is full, new clients share buckets and limited clients stay limited. The default shrinks to fit a container"`
}

// Admin is the operator's listener.
type Admin struct {
	Address  string  `yaml:"address" default:"127.0.0.1:8080" doc:"serves the API, /metrics, /livez and /readyz. Off loopback it needs tokens, plus either cert and key or insecure"`
	Tokens   []Token `yaml:"tokens" opens:"the admin API needs no token" empty:"warn if written" doc:"bearer tokens; none needed on loopback"`
	Cert     string  `yaml:"cert" doc:"PEM file; with key: the admin address speaks TLS"`
	Key      string  `yaml:"key" doc:"PEM file"`
	Insecure bool    `yaml:"insecure" doc:"true allows tokens in clear text off loopback"`

	Recording Size `yaml:"recording" default:"16MiB" min:"1MiB" max:"256MiB" words:"off=0" doc:"memory for the last hour's traffic, on which the API tries other limits"`

	Connections int `yaml:"connections" default:"16384" min:"16" max:"1000000" sparse:"hash" doc:"open at once, and at most two thirds of the limit on open files. Beyond that the longest idle one is closed, so probes and scrapes get through"`

	ProbeAddress string `yaml:"probe_address" sparse:"hash" doc:"a second address that serves only /livez, /readyz and /metrics, without a token or TLS; default none"`
}

// Token lets its bearer use the admin API.
type Token struct {
	Name  string `yaml:"name" required:"true" doc:"unique; shown in the audit log"`
	Token Secret `yaml:"token" required:"true" doc:"at least 16 characters: ${VAR} or file:/path"`
	Role  string `yaml:"role" default:"viewer" enum:"admin,checker,viewer,metrics,customers" doc:"metrics can only read /metrics; customers can only manage customers and their keys; viewer can only read; checker can also spend through POST /api/v1/check; admin can make changes"`
}

// Listener is an address that takes requests.
type Listener struct {
	Name          string         `yaml:"name" required:"true" doc:"unique; letters, digits, _ . -"`
	Address       string         `yaml:"address" required:"true" doc:"host:port, [::1]:port or :port"`
	TLS           bool           `yaml:"tls" opens:"clients need no certificate here" doc:"true: certificates from tls: by SNI"`
	Engine        string         `yaml:"engine" default:"auto" enum:"auto,native,fasthttp" sparse:"hash" doc:"what serves HTTP/1; auto is native on Linux, and fasthttp elsewhere"`
	HTTP2         bool           `yaml:"http2" default:"true" doc:"also serve HTTP/2: by ALPN over TLS, by prior knowledge in clear text"`
	HTTP3         bool           `yaml:"http3" doc:"also serve HTTP/3, on the same address by UDP, and announce it in Alt-Svc; needs tls"`
	HTTP3Port     int            `yaml:"http3_port" default:"auto" min:"1" max:"65535" words:"auto=0" sparse:"hash" doc:"UDP port that Alt-Svc sends clients to. auto: the port that the connection came to"`
	ProxyProtocol bool           `yaml:"proxy_protocol" doc:"PROXY protocol v1 and v2, required from trusted_proxies and refused from others"`
	RedirectHTTPS bool           `yaml:"redirect_https" opens:"clients need no certificate here" doc:"redirect requests to https:// with 308, except ACME challenges and requests that reached a trusted proxy over HTTPS"`
	RedirectPort  int            `yaml:"redirect_port" default:"443" min:"1" max:"65535" doc:"port that redirect_https sends clients to"`
	Limits        ListenerLimits `yaml:"limits" doc:"limits on connections and requests"`

	Decide string `yaml:"decide" enum:"nginx,ingress-nginx,traefik,caddy,rls,check" sparse:"view" opens:"the listener proxies requests" empty:"warn" doc:"the listener decides for others instead of proxying. nginx, ingress-nginx, traefik, caddy: that proxy's forward auth. rls: Envoy's rate limit service. check: POST /api/v1/check"`

	RefusePreflights bool `yaml:"refuse_preflights" sparse:"view" opens:"preflights need no credential" doc:"with forward auth. true: a CORS preflight needs a credential like any request, for a proxy that answers preflights itself"`

	Allow *[]string `yaml:"allow" sparse:"view" opens:"every address is allowed" doc:"client addresses and CIDR ranges, or file:PATH for a file of them; all others get 403"`
	Deny  *[]string `yaml:"deny" sparse:"view" opens:"no address is denied" empty:"warn" doc:"client addresses and CIDR ranges that get 403, even if allow has them; file:PATH names a file of them"`
}

// ListenerLimits bounds a listener's connections and requests.
type ListenerLimits struct {
	Connections      int      `yaml:"connections" default:"50000" min:"1" max:"10000000" doc:"open at once; more are closed at accept"`
	ConnectionsPerIP int      `yaml:"connections_per_ip" default:"1024" min:"1" max:"10000000" doc:"open at once per address (IPv6: per prefix)"`
	IPv6Prefix       int      `yaml:"ipv6_prefix" default:"64" min:"1" max:"128" doc:"bits of an IPv6 address that count as one client"`
	HeaderBytes      Size     `yaml:"header_bytes" default:"16KiB" min:"1KiB" max:"1MiB" doc:"maximum size of the request line and headers; larger requests get 431"`
	Headers          int      `yaml:"headers" default:"100" min:"1" max:"10000" doc:"maximum number of header fields; requests with more get 431"`
	HeaderTimeout    Duration `yaml:"header_timeout" default:"5s" min:"10ms" max:"1h" doc:"from the first byte of a request (or of a handshake) to the end of its header"`
	IdleTimeout      Duration `yaml:"idle_timeout" default:"60s" min:"10ms" max:"24h" doc:"how long a connection may stay idle between requests"`
	Body             Size     `yaml:"body" default:"10MiB" doc:"maximum request body; larger ones get 413; 0 is unlimited"`
	BodyMinRate      Size     `yaml:"body_min_rate" default:"1KiB" doc:"bytes per second that a client must send or read on average; 0 is no minimum"`
	BodyGrace        Duration `yaml:"body_grace" default:"auto" min:"1s" max:"1h" words:"auto=0" doc:"how far a client may fall behind body_min_rate. auto: twice body_timeout, or 5s if that is auto and the rate is over 1KiB"`
	BodyTimeout      Duration `yaml:"body_timeout" default:"auto" min:"10ms" max:"24h" words:"auto=0" doc:"longest silence of a client while it sends or reads a body. auto: 60s, in some cases longer (docs/proxying.md)"`
	Streams          int      `yaml:"streams" default:"100" min:"1" max:"10000" doc:"concurrent HTTP/2 or HTTP/3 requests per connection; further ones wait, or are refused and can be retried"`
	Resets           int      `yaml:"resets" default:"500" min:"10" max:"10000000" doc:"burst of HTTP/2 requests that a client may cancel before its connection is closed. It refills by a tenth per second, and by one per answered request"`
	ControlFrames    int      `yaml:"control_frames" default:"2000" min:"100" max:"10000000" doc:"burst of HTTP/2 control frames (pings, settings, resets) that a client may send before its connection is closed. It refills by half per second"`
}

// TLS configures the listeners that have tls: true.
type TLS struct {
	MinVersion   string        `yaml:"min_version" default:"1.2" enum:"1.2,1.3" doc:"lowest TLS version"`
	Certificates []Certificate `yaml:"certificates" doc:"names come from the certificate; changed files are picked up"`
	ACME         ACME          `yaml:"acme" doc:"certificates from an ACME authority, such as Let's Encrypt"`
	ClientAuth   ClientAuth    `yaml:"client_auth" opens:"clients need no certificate" empty:"warn if written" doc:"client certificates (mTLS)"`
}

// Certificate is a pair of PEM files.
type Certificate struct {
	Cert string `yaml:"cert" required:"true" doc:"PEM file: certificate and chain"`
	Key  string `yaml:"key" required:"true" doc:"PEM file: private key"`
}

// ClientAuth configures client certificates.
type ClientAuth struct {
	Mode string `yaml:"mode" default:"none" enum:"none,request,require" opens:"clients need no certificate" doc:"request: verify a certificate if the client sends one; require: also refuse clients without one"`
	CA   string `yaml:"ca" doc:"PEM file of roots that sign client certificates"`
}

// Dimension is a named property of a request.
type Dimension struct {
	Name    string `yaml:"name" required:"true" doc:"unique; small letters, digits, _"`
	From    string `yaml:"from" required:"true" doc:"client_ip | client_ip:V4,V6 (prefix lengths) | header:N | cookie:N | query:N | json:PATH | jwt:CLAIM | cert:cn | host | path | method | route | descriptor | expr: CEL"`
	Default string `yaml:"default" doc:"value when the request has none; without it the dimension is absent"`
	Secret  bool   `yaml:"secret" doc:"true: every output shows a hash of the value, also the usage store. Outside the usage store, so it does for a dimension that looks like a credential"`
	Public  bool   `yaml:"public" sparse:"view" doc:"true: the value is shown, although the dimension or its source looks like a credential"`
	Trusted bool   `yaml:"trusted" sparse:"view" opens:"any client can set the dimension" doc:"true: only requests from trusted_proxies have a value. Those proxies must replace what their clients send"`

	Values *[]string `yaml:"values" sparse:"view" opens:"clients can invent values" doc:"up to 10,000 values that the dimension may have; any other becomes default"`
}

// JWT configures token verification. Keys may come from several sources at once.
type JWT struct {
	Header   string   `yaml:"header" default:"authorization" doc:"header field that carries the token, with or without Bearer before it"`
	JWKSFile string   `yaml:"jwks_file" doc:"file of public keys, a JSON Web Key Set"`
	JWKSURL  string   `yaml:"jwks_url" doc:"URL of public keys: https, or http on loopback"`
	Refresh  Duration `yaml:"refresh" default:"5m" min:"10s" max:"24h" doc:"how often keys are reloaded; shorter drops a revoked key sooner, but fetches more often"`
	Secret   Secret   `yaml:"secret" untrimmed:"true" doc:"shared key of HS256, HS384 and HS512 tokens, at least 32 characters: ${VAR} or file:/path"`
	Issuer   string   `yaml:"issuer" opens:"tokens of any issuer are accepted" empty:"warn if written" doc:"iss that a token must have; default: any"`
	Audience string   `yaml:"audience" opens:"tokens for any other API are accepted" empty:"warn if written" doc:"aud that a token must have, or its client_id if it has no aud; default: any"`

	// Headers is a pointer, so that JWT stays comparable.
	Headers *[]OutboundHeader `yaml:"headers" sparse:"hash" doc:"sent with every request to jwks_url; at most 32"`

	TokenFile string `yaml:"token_file" sparse:"view" doc:"file with a bearer token for jwks_url; it is read for each request"`

	CA         string `yaml:"ca" sparse:"hash" doc:"PEM file to verify jwks_url with; default: the system's roots"`
	Cert       string `yaml:"cert" sparse:"hash" doc:"PEM file; with key: the client certificate for jwks_url"`
	Key        string `yaml:"key" sparse:"hash" doc:"PEM file"`
	ServerName string `yaml:"server_name" sparse:"hash" doc:"name to verify in the certificate; default: the host"`
}

// Headers selects the response headers that describe limits.
type Headers struct {
	RateLimit string `yaml:"ratelimit" default:"draft10" enum:"draft10,off" doc:"RateLimit and RateLimit-Policy of draft-ietf-httpapi-ratelimit-headers-10"`
	Legacy    bool   `yaml:"legacy" doc:"X-RateLimit-Limit, -Remaining and -Reset as well"`
	Reason    bool   `yaml:"reason" default:"true" doc:"Weir-Reason on refusals"`
}

// Telemetry configures logs and traces.
type Telemetry struct {
	AccessLog AccessLog `yaml:"access_log" doc:"a line per request"`
	Influx    Influx    `yaml:"influx" doc:"pushes metrics to InfluxDB, VictoriaMetrics or Telegraf"`
	Log       Log       `yaml:"log" doc:"the gateway's own log, on stderr"`
	Tracing   Tracing   `yaml:"tracing" doc:"export of spans (trace context is passed on in any case)"`
}

// AccessLog is the log of requests.
type AccessLog struct {
	Output string  `yaml:"output" default:"stdout" doc:"stdout | stderr | off | a file's path. Under systemd, the default is access.log in the unit's LogsDirectory, if it has one"`
	Format string  `yaml:"format" default:"json" enum:"json" doc:"one JSON object a line"`
	Sample Percent `yaml:"sample" default:"100%" doc:"share of requests logged; refusals and 5xx are always logged"`
}

// Log is the log of the gateway itself.
type Log struct {
	Level  string `yaml:"level" default:"info" enum:"debug,info,warn,error" doc:"lowest severity logged"`
	Format string `yaml:"format" default:"text" enum:"text,json" doc:"text for people, json for machines"`
}

// Cluster is the fleet that this gateway belongs to.
type Cluster struct {
	Enabled   bool     `yaml:"enabled" doc:"true makes all gateways share each policy with scope: cluster"`
	Name      string   `yaml:"name" default:"weir" doc:"must be the same on all gateways; others are refused. Needs a restart"`
	Bind      string   `yaml:"bind" default:"127.0.0.1:7946" doc:"IP:port for the other gateways, TCP and UDP. Off loopback a key is required. Needs a restart"`
	Advertise string   `yaml:"advertise" doc:"IP:port that the others reach this one at; default: bind, or a private address of the machine. Needs a restart"`
	Join      []string `yaml:"join" doc:"host:port of some other gateways; names are re-resolved. If empty, this gateway waits to be contacted"`
	Key       Secret   `yaml:"key" rival:"cluster.keys" doc:"32 bytes in base64, from weir keygen; encrypts traffic between gateways"`
	Keys      []Secret `yaml:"keys" doc:"replaces key for rotation: the first encrypts, all decrypt. Reload [old, new] everywhere, then [new, old], then [new]"`
	Interval  Duration `yaml:"interval" default:"100ms" min:"20ms" max:"5s" doc:"how often routine updates of buckets and short windows are sent; longer saves traffic, but shares them less precisely"`
	MaxWait   Duration `yaml:"max_wait" default:"500ms" min:"1ms" max:"10s" sparse:"hash" doc:"how long a request may wait for the other gateways when it doesn't fit this gateway's part of a count; then it gets 429. Longer tolerates a slow network, shorter bounds the delay"`
}

// Redis is the store of strict policies.
type Redis struct {
	Addresses []string `yaml:"addresses" doc:"host:port; several: a Redis Cluster, or sentinels if master is given"`
	Master    string   `yaml:"master" doc:"name of the master that sentinels watch"`
	Username  string   `yaml:"username" doc:"default: none"`
	Password  Secret   `yaml:"password" doc:"${VAR} or file:/path"`
	TLS       bool     `yaml:"tls" doc:"true: TLS 1.2 or later, certificates are verified"`
	CA        string   `yaml:"ca" doc:"PEM file to verify certificates with; default: those of the system"`
	Timeout   Duration `yaml:"timeout" default:"50ms" min:"1ms" max:"5s" doc:"how long to wait for a reply before on_outage applies. Longer tolerates a slow store; shorter adds less delay in an outage"`
	Prefix    string   `yaml:"prefix" default:"weir" doc:"prefix of all keys"`

	Cert       string `yaml:"cert" sparse:"hash" doc:"PEM file; with key: the client certificate for Redis, which asks for one by default"`
	Key        string `yaml:"key" sparse:"hash" doc:"PEM file"`
	ServerName string `yaml:"server_name" sparse:"hash" doc:"name to verify in the certificate; default: the host"`
}

// Trusted returns trusted_proxies as prefixes. They were checked when c was loaded.
func (c *Config) Trusted() []netip.Prefix {
	prefixes := make([]netip.Prefix, 0, len(c.TrustedProxies))
	for _, s := range c.TrustedProxies {
		prefixes = append(prefixes, netip.MustParsePrefix(s))
	}
	return prefixes
}

// Pos returns the line and column, from 1, of a path like routes[2].match.path. An omitted key has its nearest ancestor's position. It is
// safe for concurrent use.
func (c *Config) Pos(path string) (line, col int) {
	p := c.source.place(path)
	_, line = c.source.spans.resolve(c.source.name, p.line)
	return line, p.col
}

// Given reports whether the file, a flag or a variable sets a key that has a single value and is not inside a list.
func (c *Config) Given(key string) bool { return c.source != nil && c.source.given[key] }

// Where returns the position of the value at path as file:line:col, or the flag or variable that gave it.
func (c *Config) Where(path string) string {
	p := c.source.place(path)
	file, line := c.source.spans.resolve(c.source.name, p.line)
	return cmp.Or(c.source.overrides[path].from, fmt.Sprintf("%s:%d:%d", file, line, p.col))
}

// Queue returns the queue length and longest wait of pool p. The pool's own values override backpressure.queue.
func (c *Config) Queue(p *Pool) (length int, wait time.Duration) {
	q := pressureDefaults().Queue
	if c.Backpressure != nil {
		q = c.Backpressure.Queue
	}
	if p.Connections.Queue != nil {
		q.MaxLength = *p.Connections.Queue
	}
	if p.Connections.QueueTimeout != nil {
		q.MaxWait = *p.Connections.QueueTimeout
	}
	return q.MaxLength, q.MaxWait
}

// Aging returns the wait after which a priority ages in p's queue; 0 means never. The default is a quarter of the longest wait, up to
// 125ms.
func (c *Config) Aging(p *Pool) time.Duration {
	_, wait := c.Queue(p)
	if c.Backpressure == nil {
		return (&Queue{}).agingIn(wait)
	}
	return c.Backpressure.Queue.agingIn(wait)
}
