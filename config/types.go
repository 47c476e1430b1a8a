package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"time"
)

// The types of this file are the schema of the config file: the tags are the single source for decoding (yaml), defaults
// (default), required keys, ranges (min, max), the JSON Schema and the reference (doc, enum), and for what this version does
// not do yet (later: the key is known and refused with that text, unless it holds its default or says enabled: false).
// write is what to write instead of a value that cannot be read.
// words are names of values that are no numbers, as in off=0: min and max do not hold for them. alone marks the one key of a struct
// that may be written without the others: a single value stands for it. template marks values that may hold ${names} that are no environment variables: text, or dimensions, where $${ is left for
// who fills the template in.

// Config is one whole configuration, defaulted and validated. It is immutable once loaded.
type Config struct {
	Node            Node          `yaml:"node" doc:"who this gateway is"`
	Admin           Admin         `yaml:"admin" doc:"API, metrics, health"`
	Listeners       []Listener    `yaml:"listeners" doc:"addresses that take requests"`
	TrustedProxies  []string      `yaml:"trusted_proxies" doc:"CIDRs whose X-Forwarded-For, Forwarded and PROXY header are believed; default nobody"`
	TLS             TLS           `yaml:"tls" doc:"certificates and client authentication for listeners with tls: true"`
	Dimensions      []Dimension   `yaml:"dimensions" doc:"who is asking: names usable in policies, hash_on and header templates"`
	JWT             JWT           `yaml:"jwt" doc:"tokens that jwt: dimensions read; a bad one is 401"`
	Pools           []Pool        `yaml:"pools" doc:"sets of endpoints that answer requests"`
	Routes          []Route       `yaml:"routes" doc:"which request goes where; the first match in file order wins"`
	Policies        []Policy      `yaml:"policies" doc:"limits"`
	Backpressure    *Backpressure `yaml:"backpressure" doc:"queues, shedding, adaptive concurrency; left out: as many at once as connections.max says, queues by priority alone, nothing is shed"`
	Shaping         []Shaping     `yaml:"shaping" doc:"bandwidth per flow"`
	Cache           Cache         `yaml:"cache" doc:"memory for answers, of all routes that say cache: {enabled: true}"`
	Compress        Compress      `yaml:"compress" doc:"memory of all routes that say compress: {enabled: true}"`
	Cluster         Cluster       `yaml:"cluster" doc:"one limit for several gateways"`
	Redis           Redis         `yaml:"redis" doc:"store of policies of scope: strict"`
	Telemetry       Telemetry     `yaml:"telemetry" doc:"logs and traces"`
	Headers         Headers       `yaml:"headers" doc:"what clients are told about limits"`
	ShutdownTimeout Duration      `yaml:"shutdown_timeout" default:"30s" doc:"how long SIGTERM waits for requests in flight"`

	source *document // for Pos
	known  *known    // for With
}

// Node names this gateway.
type Node struct {
	Name    string `yaml:"name" doc:"default: the host name"`
	Zone    string `yaml:"zone" doc:"endpoints in the same zone are preferred"`
	DataDir string `yaml:"data_dir" default:"./data" doc:"what must outlive a restart (ACME certificates, quotas); \"\" keeps nothing on disk"`

	LimiterMemory Size `yaml:"limiter_memory" default:"256MiB" min:"1MiB" doc:"buckets of all policies together, of which one policy, and each of its overrides, takes a quarter at most; when it is full, newcomers share buckets and nobody who is limited is forgotten: more keeps more callers apart"`
}

// Admin is the operator's listener.
type Admin struct {
	Address  string  `yaml:"address" default:"127.0.0.1:8080" doc:"API, /metrics, /livez, /readyz. Off loopback: tokens are required, and cert and key, or insecure"`
	Tokens   []Token `yaml:"tokens" doc:"bearer tokens; none needed on loopback"`
	Cert     string  `yaml:"cert" doc:"PEM file; with key: the admin address speaks TLS"`
	Key      string  `yaml:"key" doc:"PEM file"`
	Insecure bool    `yaml:"insecure" doc:"true allows tokens in clear text off loopback"`
}

// Token lets its bearer use the admin API.
type Token struct {
	Name  string `yaml:"name" required:"true" doc:"unique: who, for the audit log"`
	Token Secret `yaml:"token" required:"true" doc:"at least 16 characters: ${VAR} or file:/path"`
	Role  string `yaml:"role" default:"viewer" enum:"admin,checker,viewer" doc:"viewer may only read; checker may spend by POST /api/v1/check too; admin may change things"`
}

// Listener is an address that takes requests.
type Listener struct {
	Name          string         `yaml:"name" required:"true" doc:"unique; letters, digits, _ . -"`
	Address       string         `yaml:"address" required:"true" doc:"host:port, [::1]:port or :port"`
	TLS           bool           `yaml:"tls" doc:"true: certificates from tls: by SNI"`
	HTTP2         bool           `yaml:"http2" default:"true" doc:"HTTP/2 by ALPN, and in clear text by prior knowledge, beside HTTP/1"`
	HTTP3         bool           `yaml:"http3" later:"HTTP/3 is not available in this version: write http3: false" doc:"HTTP/3"`
	ProxyProtocol bool           `yaml:"proxy_protocol" doc:"PROXY protocol v1 and v2, required from trusted_proxies and refused from others"`
	RedirectHTTPS bool           `yaml:"redirect_https" doc:"answer every request 308 to https:// (ACME challenges are still answered); requests that came to a trusted proxy by https are served"`
	RedirectPort  int            `yaml:"redirect_port" default:"443" min:"1" max:"65535" doc:"port that redirect_https sends clients to"`
	Limits        ListenerLimits `yaml:"limits" doc:"what one client may take"`
}

// ListenerLimits bounds what connections of a listener may take.
type ListenerLimits struct {
	Connections      int      `yaml:"connections" default:"50000" min:"1" max:"10000000" doc:"open at once; more are closed at accept"`
	ConnectionsPerIP int      `yaml:"connections_per_ip" default:"1024" min:"1" max:"10000000" doc:"open at once per address (IPv6: per prefix)"`
	IPv6Prefix       int      `yaml:"ipv6_prefix" default:"64" min:"1" max:"128" doc:"bits of an IPv6 address that count as one client"`
	HeaderBytes      Size     `yaml:"header_bytes" default:"16KiB" min:"1KiB" max:"1MiB" doc:"request line and header fields; more is 431"`
	Headers          int      `yaml:"headers" default:"100" min:"1" max:"10000" doc:"header fields; more is 431"`
	HeaderTimeout    Duration `yaml:"header_timeout" default:"5s" min:"10ms" max:"1h" doc:"from the first byte of a request (or of a handshake) to the end of its header"`
	IdleTimeout      Duration `yaml:"idle_timeout" default:"60s" min:"10ms" max:"24h" doc:"between requests"`
	Body             Size     `yaml:"body" default:"10MiB" doc:"request body; more is 413; 0 is unlimited"`
	BodyMinRate      Size     `yaml:"body_min_rate" default:"1KiB" doc:"bytes per second that a client must send or read on average; 0 is no minimum"`
	BodyGrace        Duration `yaml:"body_grace" default:"auto" min:"1s" max:"1h" words:"auto=0" doc:"how far a client may fall behind body_min_rate. auto: twice body_timeout, or 5s if that is auto and the rate is over 1KiB"`
	BodyTimeout      Duration `yaml:"body_timeout" default:"auto" min:"10ms" max:"24h" words:"auto=0" doc:"longest silence of a client while it sends or reads a body. auto: 60s, in some cases longer (docs/proxying.md)"`
	Streams          int      `yaml:"streams" default:"100" min:"1" max:"10000" doc:"HTTP/2 requests in progress at once per connection; further ones are refused, to be sent again"`
	Resets           int      `yaml:"resets" default:"500" min:"10" max:"10000000" doc:"HTTP/2 requests that a connection may give up at once before they are answered; a tenth comes back each second, and one with each request that is answered. More end it"`
	ControlFrames    int      `yaml:"control_frames" default:"2000" min:"100" max:"10000000" doc:"HTTP/2 frames that ask for nothing (pings, settings, resets and the like) on a connection at once; half comes back each second. More end it"`
}

// TLS is what listeners with tls: true present.
type TLS struct {
	MinVersion   string        `yaml:"min_version" default:"1.2" enum:"1.2,1.3" doc:"lowest TLS version"`
	Certificates []Certificate `yaml:"certificates" doc:"names come from the certificate; changed files are picked up"`
	ACME         ACME          `yaml:"acme" doc:"certificates from an ACME authority, HTTP-01 and TLS-ALPN-01"`
	ClientAuth   ClientAuth    `yaml:"client_auth" doc:"certificates of clients"`
}

// Certificate is a pair of PEM files.
type Certificate struct {
	Cert string `yaml:"cert" required:"true" doc:"PEM file: certificate and chain"`
	Key  string `yaml:"key" required:"true" doc:"PEM file: private key"`
}

// ACME obtains certificates for Domains.
type ACME struct {
	Enabled   bool     `yaml:"enabled" doc:"true: obtain them; it accepts the authority's terms of service"`
	Email     string   `yaml:"email" doc:"contact at the authority"`
	Domains   []string `yaml:"domains" doc:"exact host names"`
	Directory string   `yaml:"directory" doc:"directory URL; default Let's Encrypt"`
	CAFile    string   `yaml:"ca_file" doc:"PEM file of roots trusted for the directory; default the system's"`
	Storage   string   `yaml:"storage" default:"dir" enum:"dir,redis" later:"storage in redis is not available in this version: write storage: dir" doc:"dir: node.data_dir/acme; redis: shared by several gateways"`
}

// ClientAuth is how clients prove themselves.
type ClientAuth struct {
	Mode string `yaml:"mode" default:"none" enum:"none,request,require" doc:"request: verified if given; require: refused without"`
	CA   string `yaml:"ca" doc:"PEM file of roots that sign client certificates"`
}

// Dimension is a named property of a request.
type Dimension struct {
	Name    string `yaml:"name" required:"true" doc:"unique; small letters, digits, _"`
	From    string `yaml:"from" required:"true" doc:"client_ip | client_ip:V4,V6 (prefix lengths) | header:N | cookie:N | query:N | jwt:CLAIM | cert:cn | host | path | method | route | expr: CEL"`
	Default string `yaml:"default" doc:"value when the request has none; without it the dimension is absent"`
	Secret  bool   `yaml:"secret" doc:"never logged in clear"`
}

// JWT is where tokens come from and what signs them. Keys may come from several places at once.
type JWT struct {
	Header   string   `yaml:"header" default:"authorization" doc:"header field that carries the token, with or without Bearer before it"`
	JWKSFile string   `yaml:"jwks_file" doc:"file of public keys, a JSON Web Key Set"`
	JWKSURL  string   `yaml:"jwks_url" doc:"URL of public keys: https, or http on loopback"`
	Refresh  Duration `yaml:"refresh" default:"5m" min:"10s" max:"24h" doc:"how often keys are read again: shorter trusts a withdrawn key for less long, longer asks less"`
	Secret   Secret   `yaml:"secret" untrimmed:"true" doc:"shared key of HS256 tokens, at least 32 characters: ${VAR} or file:/path"`
	Issuer   string   `yaml:"issuer" doc:"iss that a token must have; empty: any"`
	Audience string   `yaml:"audience" doc:"aud that a token must have; empty: any"`
}

// Headers is what clients are told about limits.
type Headers struct {
	RateLimit string `yaml:"ratelimit" default:"draft10" enum:"draft10,off" doc:"RateLimit and RateLimit-Policy of draft-ietf-httpapi-ratelimit-headers-10"`
	Legacy    bool   `yaml:"legacy" doc:"X-RateLimit-Limit, -Remaining and -Reset as well"`
	Reason    bool   `yaml:"reason" default:"true" doc:"Weir-Reason on refusals"`
}

// Telemetry is where a gateway tells what it does.
type Telemetry struct {
	AccessLog AccessLog `yaml:"access_log" doc:"a line per request"`
	Log       Log       `yaml:"log" doc:"the gateway's own log, on stderr"`
	Tracing   Tracing   `yaml:"tracing" doc:"export of spans (trace context is passed on in any case)" later:"span export is not available in this version, traceparent is passed on and logged: leave tracing out"`
}

// AccessLog is the log of requests.
type AccessLog struct {
	Output string  `yaml:"output" default:"stdout" doc:"stdout | stderr | off | a file's path"`
	Format string  `yaml:"format" default:"json" enum:"json" doc:"one JSON object a line"`
	Sample Percent `yaml:"sample" default:"100%" doc:"share of requests written; refusals and 5xx are always written"`
}

// Log is the log of the gateway itself.
type Log struct {
	Level  string `yaml:"level" default:"info" enum:"debug,info,warn,error" doc:"least severity written"`
	Format string `yaml:"format" default:"text" enum:"text,json" doc:"text for people, json for machines"`
}

// Tracing exports spans.
type Tracing struct {
	OTLP   string  `yaml:"otlp" doc:"URL of an OTLP collector"`
	Sample Percent `yaml:"sample" default:"1%" doc:"share of requests traced"`
}

// Cluster is the fleet that this gateway belongs to.
type Cluster struct {
	Enabled   bool     `yaml:"enabled" doc:"true: policies of scope: cluster are one limit for all gateways of the cluster"`
	Name      string   `yaml:"name" default:"weir" doc:"the same on all gateways; those of another cluster are refused. Needs a restart"`
	Bind      string   `yaml:"bind" default:"127.0.0.1:7946" doc:"IP:port for the other gateways, TCP and UDP. Off loopback a key is required. Needs a restart"`
	Advertise string   `yaml:"advertise" doc:"IP:port that the others reach this one at; default: bind, or a private address of the machine. Needs a restart"`
	Join      []string `yaml:"join" doc:"host:port of some gateways; names are resolved again and again; none: this one waits to be joined"`
	Key       Secret   `yaml:"key" rival:"cluster.keys" doc:"32 bytes in base64, from weir keygen: encrypts what gateways tell each other"`
	Keys      []Secret `yaml:"keys" doc:"instead of key, to change it: the first encrypts, all are understood. Reload [old, new] everywhere, then [new, old], then [new]"`
	Interval  Duration `yaml:"interval" default:"100ms" min:"20ms" max:"5s" doc:"how often spending is told when nothing is urgent: shorter sends more, longer shares a little less well"`
}

// Redis is the store of strict policies.
type Redis struct {
	Addresses []string `yaml:"addresses" doc:"host:port; several: a Redis Cluster, or sentinels if master is given"`
	Master    string   `yaml:"master" doc:"name of the master that sentinels watch"`
	Username  string   `yaml:"username" doc:"default: none"`
	Password  Secret   `yaml:"password" doc:"${VAR} or file:/path"`
	TLS       bool     `yaml:"tls" doc:"true: TLS 1.2 or later, certificates are verified"`
	CA        string   `yaml:"ca" doc:"PEM file to verify certificates with; default: those of the system"`
	Timeout   Duration `yaml:"timeout" default:"50ms" min:"1ms" max:"5s" doc:"for one answer: then on_outage says what happens. Longer waits for a slow store, shorter adds less to requests when it is away"`
	Prefix    string   `yaml:"prefix" default:"weir" doc:"of all keys"`
}

// Trusted returns trusted_proxies as prefixes. They were checked when c was loaded.
func (c *Config) Trusted() []netip.Prefix {
	prefixes := make([]netip.Prefix, 0, len(c.TrustedProxies))
	for _, s := range c.TrustedProxies {
		prefixes = append(prefixes, netip.MustParsePrefix(s))
	}
	return prefixes
}

// Pos returns where the value at a path like routes[2].match.path stands in the file, or where its nearest ancestor does if
// the file leaves it out. Lines and columns count from 1. The first call reads the text again: this is for messages.
// Safe for concurrent use.
func (c *Config) Pos(path string) (line, col int) {
	n, _ := c.source.locate(path)
	p := placeOf(n)
	return p.line, p.col
}

// Where returns the position of the value at path as file:line:col, or the flag or variable that gave it.
func (c *Config) Where(path string) string {
	line, col := c.Pos(path)
	return cmp.Or(c.source.overrides[path].from, fmt.Sprintf("%s:%d:%d", c.source.name, line, col))
}

// Queue returns how many requests may wait for p, a pool of c, and how long: what its connections give, or else
// backpressure.queue.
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

// Aging returns the time after which a priority ages in the queue of p, a pool of c: what backpressure.queue gives, or else
// 125ms, or a quarter of what [Config.Queue] says of waiting if that is less; 0 is never.
func (c *Config) Aging(p *Pool) time.Duration {
	_, wait := c.Queue(p)
	if c.Backpressure == nil {
		return (&Queue{}).agingIn(wait)
	}
	return c.Backpressure.Queue.agingIn(wait)
}
