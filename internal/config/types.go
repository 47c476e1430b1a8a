package config

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"time"
)

// The structs in types*.go are the file's schema. Their tags drive the decoder, the flags, the JSON Schema and the reference;
// type field explains each tag.

// Config is one whole configuration, defaulted and validated. It is immutable once loaded.
type Config struct {
	Node            Node          `yaml:"node" doc:"this gateway's identity and local resources"`
	Admin           Admin         `yaml:"admin" opens:"the admin API needs no token" empty:"warn" doc:"admin API, metrics and health checks"`
	Listeners       []Listener    `yaml:"listeners" doc:"addresses that accept requests"`
	TrustedProxies  []string      `yaml:"trusted_proxies" opens:"allow and deny see a proxy's address instead of its client's" empty:"warn" doc:"addresses and CIDRs whose X-Forwarded-For, Forwarded and PROXY headers are trusted, such as [10.0.0.0/8], or file:PATH to read them from a file; default: none"`
	TLS             TLS           `yaml:"tls" doc:"certificates and client authentication for listeners with 'tls: true'"`
	Dimensions      []Dimension   `yaml:"dimensions" doc:"request properties that identify a client, for policies, hash_on and header templates"`
	JWT             JWT           `yaml:"jwt" doc:"JWT verification for dimensions that read a JWT claim; requires 'secret', 'jwks_file' or 'jwks_url'. An invalid token gets 401"`
	Auth            *Auth         `yaml:"auth" sparse:"view" doc:"authentication settings shared by all routes: JWT issuers and the limit on failed attempts"`
	Pools           []Pool        `yaml:"pools" doc:"groups of endpoints that serve requests"`
	Routes          []Route       `yaml:"routes" doc:"routing rules; the first match in file order wins"`
	DefaultScope    string        `yaml:"default_scope" enum:"local,cluster" sparse:"view" doc:"scope of the policies and shaping rules that name none, including stored policies. With 'cluster', the gateways also share the permits of each pool that sets connections.max or has an adaptive concurrency limit. Default: 'cluster' if cluster.enabled is set, and otherwise 'local'"`
	Policies        []Policy      `yaml:"policies" doc:"rate limits, quotas and concurrency limits"`
	RLS             []RLSDomain   `yaml:"rls" sparse:"view" doc:"rules for Envoy's rate limit service, served by listeners with 'decide: rls'"`
	Plans           []Plan        `yaml:"plans" sparse:"view" doc:"sets of limits and prices that you assign to customers"`
	Customers       []Customer    `yaml:"customers" sparse:"view" opens:"suspended customers are treated as unknown customers" empty:"warn" doc:"customers and their API keys, in addition to those created through the API"`
	Backpressure    *Backpressure `yaml:"backpressure" doc:"queues, shedding and adaptive concurrency. If this section is omitted, connections.max limits concurrency, queues are ordered by priority only, and nothing is shed"`
	ServiceCalls    *ServiceCalls `yaml:"service_calls" sparse:"view" doc:"makes backpressure hold for calls between your services: weir adds a member to the baggage header, from which a call inherits its request's priority, tenant and weight. Write {} at an edge that gets no such calls"`
	Shaping         []Shaping     `yaml:"shaping" doc:"bandwidth limits for each flow (a group of requests, such as all requests from one tenant)"`
	Switches        []Switch      `yaml:"switches" doc:"feature flags for your applications; enabled flags are sent to endpoints in the Weir-Switches header"`
	Cache           Cache         `yaml:"cache" doc:"settings for the in-memory response cache, which is shared by all routes that enable caching"`
	Compress        Compress      `yaml:"compress" doc:"memory limit for response compression, shared by all routes that enable compression"`
	Cluster         Cluster       `yaml:"cluster" doc:"connects gateways so that they share their limits; requires 'enabled'"`
	Control         Control       `yaml:"control" doc:"the control store, which saves changes made through the API; default: control.db in data_dir, for this gateway only"`
	Usage           Usage         `yaml:"usage" doc:"the usage store, which records each customer's usage"`
	Analytics       Analytics     `yaml:"analytics" doc:"anomaly detection and forecasts based on recorded usage"`
	Prices          []Price       `yaml:"prices" doc:"usage prices for weir invoice; for each measure and policy, the first match in file order wins"`
	Invoices        Invoices      `yaml:"invoices" sparse:"hash" doc:"invoice text and due date"`
	Redis           Redis         `yaml:"redis" doc:"the Redis server that stores the counters for policies whose scope is 'strict'"`
	Telemetry       Telemetry     `yaml:"telemetry" doc:"logs and traces"`
	Events          Events        `yaml:"events" doc:"sends events to Kafka and webhooks in the CloudEvents format"`
	Alerts          Alerts        `yaml:"alerts" doc:"notifies you when problems start and when they are resolved"`
	Headers         Headers       `yaml:"headers" doc:"response headers that tell clients about limits"`
	ShutdownTimeout Duration      `yaml:"shutdown_timeout" default:"30s" auto:"plain" doc:"how long to wait for in-flight requests after SIGTERM. If omitted or 'auto', it grows to the longest timeout of a route with 'api'"`
	ShutdownDelay   Duration      `yaml:"shutdown_delay" default:"auto" max:"1h" words:"auto=-1" sparse:"hash" doc:"how long a gateway keeps serving after SIGTERM while reporting not ready, so that load balancers can remove it. shutdown_timeout starts after this delay. 'auto' is 5s in a Kubernetes pod and 0s elsewhere"`

	ErrorPages []ErrorPage `yaml:"error_pages" sparse:"view" doc:"pages that browsers get with the gateway's own errors; the first match wins. The status and Retry-After stay, and other clients still get JSON"`

	Drains map[string]map[string]bool // set through the API: by pool, then by endpoint name or address

	HasGeneratedRoutes bool // See [Source.GeneratedRoutes].

	source *document       // for Pos
	known  *known          // for With
	given  map[string]bool // for Given
}

// Node is this gateway's identity and local resources.
type Node struct {
	Name    string `yaml:"name" doc:"name of this gateway; default: the host name"`
	Zone    string `yaml:"zone" doc:"this gateway's zone. Endpoints in the same zone are preferred, which lowers latency but spreads load less evenly"`
	DataDir string `yaml:"data_dir" default:"./data" doc:"directory for state that survives a restart (ACME certificates, quotas, usage). A relative path lies in $STATE_DIRECTORY if that is set, and otherwise next to this file; \"\" keeps nothing on disk"`

	CopyCounts bool `yaml:"copy_counts" default:"true" sparse:"hash" restart:"true" doc:"keeps a copy of the rate limit and quota counters in the usage.postgres database (or else in control.postgres), so that the counters survive even if every gateway loses its disk. Changing this setting requires a restart"`

	RefuseVanishedFiles bool `yaml:"refuse_vanished_files" sparse:"view" doc:"if true, SIGHUP keeps the last content of a deleted or empty included file that protects a route, as an automatic reload does. weir reload and a restart still drop it"`

	JSONMemory Size `yaml:"json_memory" default:"256MiB" min:"8MiB" sparse:"view" auto:"listed" doc:"memory for all JSON bodies being read or transformed; when it runs short, requests to the pool that holds the most get 503. Bodies that are still arriving can use at most half. The default shrinks to fit a memory limit"`

	BufferDisk Size   `yaml:"buffer_disk" default:"1GiB" min:"1MiB" sparse:"view" doc:"disk space for all request bodies over 64KiB that buffer_requests holds; when it is used up, further large requests get 503. A body that is larger than this gets 413"`
	BufferDir  string `yaml:"buffer_dir" sparse:"view" doc:"directory for buffered request bodies; default: the first writable one of systemd's state directory, TMPDIR, data_dir and the working directory"`

	LimiterMemory Size `yaml:"limiter_memory" default:"256MiB" min:"1MiB" auto:"listed" doc:"memory for all rate limit buckets and counters; the buckets of one policy or override can use half, and a quota three quarters. When this memory is full, new clients share buckets, and clients that are over their limit stay limited. The default is reduced to fit a container's memory limit"`
}

// Admin is the operator's listener.
type Admin struct {
	Address  string  `yaml:"address" default:"127.0.0.1:8080" doc:"address for the admin API, /metrics, /livez and /readyz. A non-loopback address requires 'tokens', plus either 'cert' and 'key' or 'insecure'"`
	Tokens   []Token `yaml:"tokens" opens:"the admin API needs no token" empty:"warn if written" doc:"bearer tokens for the admin API. Without them, it accepts only direct calls on loopback, and on Linux only root, weir's user and its group can make changes"`
	Cert     string  `yaml:"cert" doc:"certificate (PEM file) that enables TLS on the admin address; requires the 'key' setting"`
	Key      string  `yaml:"key" doc:"private key (PEM file) for the certificate in 'cert'"`
	Insecure bool    `yaml:"insecure" doc:"if true, tokens can be sent in plaintext to a non-loopback address"`

	Recording Size `yaml:"recording" default:"16MiB" min:"1MiB" max:"256MiB" words:"off=0" auto:"listed" doc:"memory for the traffic recording, which lets you test other limits against the last hour of traffic"`

	Connections int `yaml:"connections" default:"16384" min:"16" max:"1000000" sparse:"hash" doc:"maximum open connections, capped at two thirds of the open file limit. Beyond that, the longest-idle connection is closed so that probes and scrapes get through"`

	ProbeAddress string `yaml:"probe_address" sparse:"hash" doc:"a second address that serves only /livez, /readyz and /metrics, without a token or TLS, and ignores a PROXY header; default: none"`
}

// Token lets its bearer use the admin API.
type Token struct {
	Name  string `yaml:"name" required:"true" doc:"unique name, shown in the audit log"`
	Token Secret `yaml:"token" required:"true" doc:"token value, at least 16 characters: ${VAR} or file:/path"`
	Role  string `yaml:"role" default:"viewer" enum:"admin,checker,viewer,metrics,customers" doc:"what the token can do. The 'metrics' role can only read /metrics; 'customers' can only manage customers and their keys; 'viewer' can only read; 'checker' can also call POST /api/v1/check; 'admin' can make changes"`
}

// Listener is an address that takes requests.
type Listener struct {
	Name          string         `yaml:"name" required:"true" doc:"unique name; may contain letters, digits, underscores, dots and hyphens"`
	Address       string         `yaml:"address" required:"true" doc:"address to listen on: host:port, [::1]:port or :port"`
	TLS           bool           `yaml:"tls" opens:"clients need no certificate here" doc:"if true, the listener serves TLS, selecting a certificate by SNI from 'virtual_hosts', or else from the top-level tls section"`
	Engine        string         `yaml:"engine" default:"auto" enum:"auto,native,fasthttp" sparse:"hash" doc:"HTTP/1 server implementation; 'auto' is native on Linux and fasthttp elsewhere"`
	HTTP2         bool           `yaml:"http2" default:"true" doc:"also serve HTTP/2, using ALPN over TLS or prior knowledge over plaintext"`
	HTTP3         bool           `yaml:"http3" doc:"also serve HTTP/3 over UDP on the same address, and advertise it in Alt-Svc; requires 'tls'"`
	HTTP3Port     int            `yaml:"http3_port" default:"auto" min:"1" max:"65535" words:"auto=0" sparse:"hash" doc:"UDP port advertised in Alt-Svc; 'auto' uses the port that the connection arrived on"`
	ProxyProtocol bool           `yaml:"proxy_protocol" doc:"enables the PROXY protocol (v1 and v2). Connections from trusted_proxies must use the protocol, and other connections must not"`
	RedirectHTTPS bool           `yaml:"redirect_https" opens:"clients need no certificate here" doc:"redirect requests to https:// with 308, except ACME challenges and requests that reached a trusted proxy over HTTPS"`
	RedirectPort  int            `yaml:"redirect_port" default:"443" min:"1" max:"65535" doc:"port that redirect_https sends clients to"`
	Limits        ListenerLimits `yaml:"limits" doc:"limits on connections and requests"`

	Decide string `yaml:"decide" enum:"nginx,ingress-nginx,traefik,caddy,rls,check" sparse:"view" opens:"the listener proxies requests" empty:"warn" doc:"makes the listener return allow or deny decisions instead of proxying. Use nginx, ingress-nginx, traefik or caddy for the named proxy's forward auth, 'rls' for Envoy's rate limit service, or 'check' for POST /api/v1/check"`

	RefusePreflights bool `yaml:"refuse_preflights" sparse:"view" opens:"preflights need no credential" doc:"if true, forward auth requires a credential for CORS preflights too. Use true when the proxy handles preflights, and false when the application does. It is required if a route has both 'auth' and 'cors'"`

	Allow *[]string `yaml:"allow" sparse:"view" opens:"every address is allowed" doc:"client addresses and CIDR ranges to allow, or file:PATH to read them from a file; all other clients get 403"`
	Deny  *[]string `yaml:"deny" sparse:"view" opens:"no address is denied" empty:"warn" doc:"client addresses and CIDR ranges to reject with 403, or file:PATH to read them from a file; takes precedence over the 'allow' list"`

	VirtualHosts *[]VirtualHost `yaml:"virtual_hosts" sparse:"view" opens:"the listener has no certificates of its own" doc:"host names with their own certificates, up to 10,000. The listener then uses no other certificates, and a request gets 421 if its Host and SNI select different virtual hosts, except a WebSocket if those share a certificate"`
	ClientAuth   *ClientAuth    `yaml:"client_auth" sparse:"view" opens:"clients may need no certificate here" doc:"client certificates (mTLS) for this listener; replaces tls.client_auth, and requires 'mode'"`

	defaulted keySet // keys for which IsDefault is true
}

// VirtualHost binds certificates to a host name on one listener.
type VirtualHost struct {
	Host         string        `yaml:"host" required:"true" doc:"exact name, wildcard such as *.example.com (any depth), or * for all other names and for clients without SNI. The most specific match wins"`
	Certificates []Certificate `yaml:"certificates" required:"true" doc:"certificates for this host, up to 64, regardless of the names in them. Files are reloaded when they change"`
}

// ListenerLimits bounds a listener's connections and requests.
type ListenerLimits struct {
	Connections      int      `yaml:"connections" default:"50000" min:"1" max:"10000000" doc:"maximum open connections; additional connections are closed immediately"`
	ConnectionsPerIP int      `yaml:"connections_per_ip" default:"1024" min:"1" max:"10000000" auto:"listed" doc:"maximum open connections per client address (per prefix for IPv6). With 'auto', the default applies only while the listener is more than half full"`
	IPv6Prefix       int      `yaml:"ipv6_prefix" default:"64" min:"1" max:"128" doc:"IPv6 prefix length that identifies one client for the limits on connections. Policies by 'ip' always use /64; for another length, count by a dimension with a source such as client_ip:32,56"`
	HeaderBytes      Size     `yaml:"header_bytes" default:"32KiB" min:"1KiB" max:"1MiB" auto:"listed" doc:"maximum size of the request line and headers; larger requests get 431"`
	Headers          int      `yaml:"headers" default:"100" min:"1" max:"10000" doc:"maximum number of headers; requests with more get 431"`
	HeaderTimeout    Duration `yaml:"header_timeout" default:"5s" min:"10ms" max:"1h" auto:"listed" doc:"maximum time from the first byte of a request or handshake to the end of the request headers. With 'auto', clients get 60s until the listener is more than half full"`
	IdleTimeout      Duration `yaml:"idle_timeout" default:"75s" min:"10ms" max:"24h" auto:"listed" doc:"how long a connection may stay idle between requests; keep it longer than the idle timeout of a load balancer in front"`
	Body             Size     `yaml:"body" default:"10MiB" auto:"listed" doc:"maximum request body; larger ones get 413; 0 means no limit. The default applies to each message of a gRPC stream"`
	BodyMinRate      Size     `yaml:"body_min_rate" default:"1KiB" auto:"listed" doc:"minimum average rate, in bytes per second, at which a client must send or read a body; 0 means no minimum"`
	BodyGrace        Duration `yaml:"body_grace" default:"auto" min:"1s" max:"1h" words:"auto=0" doc:"how far a client may fall behind body_min_rate. 'auto' is twice body_timeout, or 5s if body_timeout is auto and the rate is over 1KiB"`
	BodyTimeout      Duration `yaml:"body_timeout" default:"auto" min:"10ms" max:"24h" words:"auto=0" doc:"how long a client can stall while sending or reading a body. 'auto' is 60s, or longer in some cases (docs/proxying.md)"`
	Streams          int      `yaml:"streams" default:"100" min:"1" max:"10000" doc:"maximum concurrent HTTP/2 or HTTP/3 requests per connection; additional requests wait, or are refused and can be retried"`
	Resets           int      `yaml:"resets" default:"500" min:"10" max:"10000000" doc:"burst of HTTP/2 requests that a client may cancel before its connection is closed. The allowance refills by 10% per second, plus one for each response"`
	ControlFrames    int      `yaml:"control_frames" default:"2000" min:"100" max:"10000000" doc:"burst of HTTP/2 control frames (pings, settings, resets) that a client may send before its connection is closed. The allowance refills by 50% per second"`
}

// TLS configures the listeners that have tls: true.
type TLS struct {
	MinVersion   string        `yaml:"min_version" default:"1.2" enum:"1.2,1.3" doc:"minimum TLS version"`
	Certificates []Certificate `yaml:"certificates" doc:"server certificates. Host names are read from each certificate, and files are reloaded when they change"`
	ACME         ACME          `yaml:"acme" doc:"automatic certificates from an ACME CA, such as Let's Encrypt"`
	ClientAuth   ClientAuth    `yaml:"client_auth" opens:"clients need no certificate" empty:"warn if written" doc:"client certificates (mTLS)"`
}

// Certificate is a pair of PEM files.
type Certificate struct {
	Cert string `yaml:"cert" required:"true" doc:"certificate and its chain (PEM file)"`
	Key  string `yaml:"key" required:"true" doc:"private key (PEM file)"`
}

// ClientAuth configures client certificates.
type ClientAuth struct {
	Mode string `yaml:"mode" default:"none" enum:"none,request,require,unverified" opens:"clients need no certificate" doc:"with 'request', weir verifies a client certificate if one is sent; with 'require', weir also refuses clients that don't send one. With 'unverified', weir asks for a certificate, accepts every client, and ignores a certificate that 'ca' doesn't verify"`
	CA   string `yaml:"ca" doc:"CA certificates (PEM file) used to verify client certificates; requires 'mode'"`
}

// PoolTLS is TLS towards endpoints.
type PoolTLS struct {
	Enabled            bool   `yaml:"enabled" doc:"if true, weir connects to the endpoints over TLS. A 'tls' section or an endpoint on port 443 requires this key"`
	CA                 string `yaml:"ca" doc:"trusted CA certificates (PEM file); default: the system roots"`
	ServerName         string `yaml:"server_name" doc:"server name to send (SNI) and verify; default: the endpoint's host"`
	InsecureSkipVerify bool   `yaml:"insecure_skip_verify" doc:"if true, weir accepts any certificate from the endpoints; use only for testing"`
	Cert               string `yaml:"cert" doc:"client certificate (PEM file) to present to the endpoint"`
	Key                string `yaml:"key" doc:"private key (PEM file) for the certificate in 'cert'"`

	SubjectAltNames *[]string `yaml:"subject_alt_names" sparse:"view" opens:"the certificate is verified against server_name" doc:"DNS names or URIs, up to 64; the endpoint's certificate must have at least one of them. server_name is then only sent as SNI"`
}

// Dimension is a named property of a request.
type Dimension struct {
	Name    string `yaml:"name" required:"true" doc:"unique name; may contain lowercase letters, digits and underscores"`
	From    string `yaml:"from" required:"true" list:"true" doc:"where the value comes from: client_ip | client_ip:V4,V6 (prefix lengths) | header:N | cookie:N | query:N | form:N | json:PATH | jwt:CLAIM | cert:cn | host | path | path:PARAMETER (of the route's path) | method | route | descriptor | expr: CEL, or a list of header, cookie, query, form and json sources"`
	Default string `yaml:"default" doc:"value to use when the request has none; without a default, the dimension is absent, and policies count a missing header, query parameter or cookie by the client's address"`
	Secret  bool   `yaml:"secret" doc:"if true, the value is hashed in all output, including the usage store. Dimensions that look like credentials are hashed by default everywhere except in the usage store"`
	Public  bool   `yaml:"public" sparse:"view" doc:"if true, the value is shown even if the dimension or its source looks like a credential"`
	Trusted bool   `yaml:"trusted" sparse:"view" opens:"any client can set the dimension" doc:"if true, the value is accepted only from trusted_proxies. Those proxies must overwrite any value that clients send"`

	Values *[]string `yaml:"values" sparse:"view" opens:"clients can invent values" doc:"allowed values, up to 10,000; any other value is replaced with the default, or counts as missing if there is none"`

	Normalize bool `yaml:"normalize" sparse:"view" doc:"if true, the value is trimmed and compared without letter case, after Unicode normalization (NFKC). Use it for user names and e-mail addresses"`
}

// Sources returns the dimension's sources. From holds a single one as it is written, and several as a JSON array.
func (d *Dimension) Sources() []string { return splitList(d.From) }

// splitList returns the items of a string field with the tag list.
func splitList(text string) []string {
	var items []string
	if strings.HasPrefix(text, "[") && json.Unmarshal([]byte(text), &items) == nil && len(items) > 1 {
		return items
	}
	return []string{text}
}

// joinList is the reverse of splitList.
func joinList(items []string) string {
	if len(items) < 2 {
		return strings.Join(items, "")
	}
	text, _ := json.Marshal(items) // Strings always encode.
	return string(text)
}

// JWT configures token verification. Keys may come from several sources at once.
type JWT struct {
	Header   string   `yaml:"header" default:"authorization" doc:"header that carries the token, with or without the Bearer prefix"`
	JWKSFile string   `yaml:"jwks_file" doc:"JSON Web Key Set file that contains the public keys"`
	JWKSURL  string   `yaml:"jwks_url" doc:"URL of the JSON Web Key Set; must use https, or http on loopback"`
	Refresh  Duration `yaml:"refresh" default:"5m" min:"10s" max:"24h" doc:"how often keys are reloaded; a shorter interval drops revoked keys sooner but fetches more often"`
	Secret   Secret   `yaml:"secret" untrimmed:"true" doc:"shared secret for HS256, HS384 and HS512 tokens, at least 32 characters: ${VAR} or file:/path"`
	Issuer   string   `yaml:"issuer" opens:"tokens from any issuer are accepted" empty:"warn if written" doc:"required value of the iss claim; default: any"`
	Audience string   `yaml:"audience" opens:"tokens for any other API are accepted" empty:"warn if written" doc:"required value of the aud claim, or of client_id if the token has no aud. Public keys need it, unless 'any_audience' is set"`

	AnyAudience bool `yaml:"any_audience" sparse:"view" doc:"if true, 'audience' is not needed, and tokens that were issued for other APIs are accepted too"`

	// Headers is a pointer, so that JWT stays comparable.
	Headers *[]OutboundHeader `yaml:"headers" sparse:"hash" doc:"headers sent with every request to jwks_url; at most 32"`

	TokenFile string `yaml:"token_file" sparse:"view" doc:"file containing a bearer token for jwks_url; the file is read for each request"`

	CA         string `yaml:"ca" sparse:"hash" doc:"CA certificates (PEM file) used to verify jwks_url; default: the system roots"`
	Cert       string `yaml:"cert" sparse:"hash" doc:"client certificate for jwks_url (PEM file); requires the 'key' setting"`
	Key        string `yaml:"key" sparse:"hash" doc:"private key (PEM file) for the certificate in 'cert'"`
	ServerName string `yaml:"server_name" sparse:"hash" doc:"server name to verify in the certificate; default: the host"`
}

// Headers selects the response headers that describe limits.
type Headers struct {
	RateLimit string `yaml:"ratelimit" default:"draft10" enum:"draft10,off" doc:"sends the RateLimit and RateLimit-Policy headers defined in draft-ietf-httpapi-ratelimit-headers-10"`
	Legacy    bool   `yaml:"legacy" doc:"also sends X-RateLimit-Limit, X-RateLimit-Remaining and X-RateLimit-Reset"`
	Reason    bool   `yaml:"reason" default:"true" doc:"sends the Weir-Reason header when a request is rejected"`

	LegacyReset string `yaml:"legacy_reset" default:"seconds" enum:"seconds,unix" sparse:"view" doc:"format of X-RateLimit-Reset: the seconds until the reset, or its Unix time as at GitHub"`
}

// Telemetry configures logs and traces.
type Telemetry struct {
	AccessLog AccessLog `yaml:"access_log" doc:"logs one line per request"`
	Influx    Influx    `yaml:"influx" doc:"pushes metrics to InfluxDB, VictoriaMetrics or Telegraf"`
	Log       Log       `yaml:"log" doc:"the gateway's own log, on stderr"`
	Tracing   Tracing   `yaml:"tracing" doc:"exports spans; trace context is propagated even when export is off"`
}

// AccessLog is the log of requests.
type AccessLog struct {
	Output string  `yaml:"output" default:"stdout" auto:"listed" doc:"where to write the access log: stdout, stderr, off or a file path. Under systemd, the default is access.log in the unit's LogsDirectory, if it has one"`
	Format string  `yaml:"format" default:"json" enum:"json" doc:"log format; json writes one object per line"`
	Sample Percent `yaml:"sample" default:"100%" doc:"percentage of requests that are logged; refusals and 5xx are always logged"`

	Fields *[]LogField `yaml:"fields" sparse:"view" doc:"further values to log, in the object 'fields' of each line; at most 32"`
}

// LogField is a value that the operator adds to the access log.
type LogField struct {
	Name string `yaml:"name" required:"true" doc:"unique name; may contain letters, digits, underscores, dots and hyphens"`
	From string `yaml:"from" required:"true" doc:"where the value comes from: header:N | response_header:N (of the endpoint's response) | dimension:N. Secret values are hashed"`
}

// Source returns the two parts of From.
func (f *LogField) Source() (kind, name string) {
	kind, name, _ = strings.Cut(f.From, ":")
	return kind, strings.TrimSpace(name)
}

// Log is the log of the gateway itself.
type Log struct {
	Level  string `yaml:"level" default:"info" enum:"debug,info,warn,error" doc:"lowest severity logged"`
	Format string `yaml:"format" default:"text" enum:"text,json" doc:"log format: text is human-readable, and json is machine-readable"`
}

// Cluster is the fleet that this gateway belongs to.
type Cluster struct {
	Enabled   bool     `yaml:"enabled" doc:"if true, gateways form a cluster, and share their limits unless a scope says otherwise"`
	Name      string   `yaml:"name" default:"weir" doc:"cluster name; gateways with a different name cannot join. Changing this setting requires a restart"`
	Bind      string   `yaml:"bind" default:"127.0.0.1:7946" doc:"IP:port to listen on for cluster traffic (TCP and UDP). A non-loopback address requires a key. Changing this setting requires a restart"`
	Advertise string   `yaml:"advertise" doc:"IP:port that other gateways use to reach this one; default: the 'bind' address. If that is a wildcard, it is the machine's address on the route to 'join', or else a private one. Changing this setting requires a restart"`
	Join      []string `yaml:"join" doc:"host:port of one or more gateways to join; host names are resolved again periodically. If empty, this gateway waits to be contacted"`
	Key       Secret   `yaml:"key" rival:"cluster.keys" doc:"32 bytes in base64, from weir keygen; encrypts traffic between gateways"`
	Keys      []Secret `yaml:"keys" doc:"use instead of 'key' to rotate keys. The first key encrypts, and any key can decrypt. Reload every gateway with [old, new], then [new, old], then [new]"`
	Interval  Duration `yaml:"interval" default:"100ms" min:"20ms" max:"5s" doc:"how often gateways send each other routine usage updates for shared rate limits; a longer interval saves bandwidth but makes shared limits less precise"`
	MaxWait   Duration `yaml:"max_wait" default:"500ms" min:"1ms" max:"10s" sparse:"hash" doc:"how long a request waits for other gateways to decide its shared limits. After this time, the gateway decides by the usage that it knows; only 'window: never', 'prepaid', top-ups and 'on_lost_gateway: wait' respond with 429. A longer wait keeps limits exact on a slow network but adds latency"`
}

// Redis is the store of strict policies.
type Redis struct {
	Addresses []string `yaml:"addresses" doc:"host:port of the Redis server. Multiple addresses are treated as a Redis Cluster, or as Sentinels if 'master' is set"`
	Master    string   `yaml:"master" doc:"name of the master that the Sentinels monitor"`
	Username  string   `yaml:"username" doc:"Redis username; default: none"`
	Password  Secret   `yaml:"password" doc:"Redis password: ${VAR} or file:/path"`
	TLS       bool     `yaml:"tls" doc:"if true, weir connects with TLS 1.2 or later and verifies certificates"`
	CA        string   `yaml:"ca" doc:"CA certificates (PEM file) used to verify certificates; default: the system roots"`
	Timeout   Duration `yaml:"timeout" default:"50ms" min:"1ms" max:"5s" auto:"listed" doc:"how long to wait for Redis before policies fall back to their on_outage setting. 'auto' is 1s, and at most three quarters of the deadline of a call from Envoy"`
	Prefix    string   `yaml:"prefix" default:"weir" doc:"prefix for all Redis keys"`

	Cert       string `yaml:"cert" sparse:"hash" doc:"client certificate (PEM file), which Redis requests by default; requires the 'key' setting"`
	Key        string `yaml:"key" sparse:"hash" doc:"private key (PEM file) for the certificate in 'cert'"`
	ServerName string `yaml:"server_name" sparse:"hash" doc:"server name to verify in the certificate; default: the host"`
}

// Trusted returns trusted_proxies as prefixes. They were checked when c was loaded.
func (c *Config) Trusted() []netip.Prefix {
	prefixes := make([]netip.Prefix, 0, len(c.TrustedProxies))
	for _, s := range c.TrustedProxies {
		prefix, err := netip.ParsePrefix(s)
		if err != nil {
			ip := netip.MustParseAddr(s).Unmap()
			prefix = netip.PrefixFrom(ip, ip.BitLen())
		}
		prefixes = append(prefixes, prefix)
	}
	return prefixes
}

// Pos returns the line and column, from 1, of a path like routes[2].match.path. An omitted key has its nearest ancestor's position. It is
// safe for concurrent use.
func (c *Config) Pos(path string) (line, col int) {
	p := c.source.place(path)
	_, line = c.source.spans.resolve(c.source.name, p.Line)
	return line, p.Col
}

// Given reports whether the file, a flag, a variable or the API sets a key that has a single value and is not inside a list.
// It is false for a key that is auto.
func (c *Config) Given(key string) bool { return c.givenKeys()[key] }

func (c *Config) givenKeys() map[string]bool {
	if b := c.Backpressure; b != nil && b.given != nil {
		return b.given
	}
	return c.given
}

// Where returns the position of the value at path as file:line:col, or the flag or variable that gave it.
func (c *Config) Where(path string) string {
	p := c.source.place(path)
	file, line := c.source.spans.resolve(c.source.name, p.Line)
	return cmp.Or(c.source.overrides[path].from, fmt.Sprintf("%s:%d:%d", file, line, p.Col))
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

// usualCriticalWait is as long as a route's default timeout.
const usualCriticalWait = 30 * time.Second

// CriticalWait returns how long a critical request may wait in p's queue while less important requests hold all permits. It is 0
// if the configuration sets the longest wait, which then holds for every request.
func (c *Config) CriticalWait(p *Pool) time.Duration {
	length, _ := c.Queue(p)
	isSet := p.Connections.QueueTimeout != nil || c.Given("backpressure.queue.max_wait")
	if isSet || length == 0 {
		return 0
	}
	return usualCriticalWait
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
