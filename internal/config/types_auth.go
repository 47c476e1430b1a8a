package config

import (
	"reflect"
	"slices"
)

// Auth is what all routes with auth share.
type Auth struct {
	Issuers       []Issuer `yaml:"issuers" doc:"JWT issuers accepted by routes with 'require: [jwt]', in addition to the top-level jwt section"`
	Failures      int      `yaml:"failures" default:"30" min:"1" max:"1000000" doc:"failed authentication attempts allowed per address in each failure_window. Further failures get 429 instead of 401; valid credentials still work"`
	FailureWindow Duration `yaml:"failure_window" default:"1m" min:"1s" max:"24h" doc:"how long it takes for an address's allowance of failures to refill completely"`

	StrictChecks bool `yaml:"strict_checks" sparse:"view" opens:"checks need no credential" doc:"if true, a request to the check API that omits the credential field is treated as having an empty credential, and a check is rejected if it omits the request's endpoint, method, host or address, unless it only names policies"`
}

// Issuer is an identity provider that signs tokens.
type Issuer struct {
	Name     string `yaml:"name" required:"true" doc:"unique name; may contain letters, digits, underscores, dots and hyphens"`
	Issuer   string `yaml:"issuer" required:"true" doc:"required value of the iss claim. Unless 'jwks_url', 'jwks_file' or 'secret' is set, keys are fetched from this URL with OpenID discovery"`
	Audience string `yaml:"audience" opens:"tokens for any other API are accepted" empty:"warn if written" doc:"required value of the aud claim, or of client_id if the token has no aud. An issuer with public keys needs it, unless 'any_audience' is set"`
	Customer string `yaml:"customer" default:"sub" opens:"the sub claim identifies the customer" doc:"the claim that identifies the customer; dots select nested claims"`
	Prefix   string `yaml:"prefix" opens:"the issuer's tokens can impersonate any customer" empty:"warn if written" doc:"prefix added to the customer claim, so that one issuer can't impersonate another issuer's customers"`

	Tenants []string `yaml:"tenants" sparse:"view" doc:"accepted tenant IDs, for an issuer that contains {tenantid}. Customer names are prefixed with the tenant ID and a slash, unless 'customer' is 'tid'"`

	AnyAudience     bool `yaml:"any_audience" sparse:"view" doc:"if true, the issuer needs no 'audience', and tokens that it issued for other APIs are accepted too"`
	SharesCustomers bool `yaml:"shares_customers" sparse:"view" doc:"if true, this issuer's tokens may name the same customers as another issuer's, so it needs no 'prefix'"`

	JWKSURL  string           `yaml:"jwks_url" doc:"URL of the JSON Web Key Set; must use https, or http on loopback"`
	JWKSFile string           `yaml:"jwks_file" doc:"JSON Web Key Set file that contains the public keys"`
	Secret   Secret           `yaml:"secret" untrimmed:"true" opens:"the signing keys are fetched from the issuer's URL" empty:"warn" doc:"shared secret for HS256, HS384 and HS512 tokens, at least 32 characters: ${VAR} or file:/path"`
	Refresh  Duration         `yaml:"refresh" default:"5m" min:"10s" max:"24h" doc:"how often keys are reloaded; a shorter interval drops revoked keys sooner but fetches more often"`
	Headers  []OutboundHeader `yaml:"headers" doc:"headers sent with every request for the issuer's signing keys; at most 32"`

	TokenFile string `yaml:"token_file" sparse:"view" doc:"file containing a bearer token for fetching keys; the file is read for each request"`

	CA         string `yaml:"ca" doc:"CA certificates (PEM file) used to verify the provider; default: the system roots"`
	Cert       string `yaml:"cert" doc:"client certificate for the provider (PEM file); requires the 'key' setting"`
	Key        string `yaml:"key" doc:"private key (PEM file) for the certificate in 'cert'"`
	ServerName string `yaml:"server_name" doc:"server name to verify in the certificate; default: the host"`
}

// Discovers reports whether the issuer's keys are found by OpenID discovery.
func (i *Issuer) Discovers() bool { return i.JWKSURL == "" && i.JWKSFile == "" && i.Secret == "" }

// RouteAuth says how the callers of a route prove who they are.
type RouteAuth struct {
	Require       []string `yaml:"require" required:"true" doc:"accepted credential types: key, jwt, mtls, basic or forward. A request needs any one of them"`
	Optional      bool     `yaml:"optional" doc:"if true, requests without a credential are allowed as anonymous and identified by IP address. An invalid credential still gets 401"`
	AnonymousPlan string   `yaml:"anonymous_plan" opens:"no plan restricts anonymous clients" empty:"warn if written" doc:"plan for anonymous clients; default: none"`
	Scopes        []string `yaml:"scopes" opens:"no scopes are required" empty:"warn if written" doc:"required scopes; an API key or JWT that is missing any of them gets 403"`
	WithoutScopes string   `yaml:"without_scopes" enum:"allow,deny" sparse:"view" doc:"how a route with scopes treats passwords, certificates and forward auth, which carry no scopes. 'allow' accepts these credentials, and 'deny' returns 403. A route that accepts them must set it"`
	WithoutClaims string   `yaml:"without_claims" enum:"allow" sparse:"view" doc:"with 'allow', a route whose claims have values also accepts the other credentials in 'require', which carry no claims. A route with 'scopes' doesn't need it"`

	UnknownCustomer string `yaml:"unknown_customer" default:"allow" enum:"allow,deny" opens:"unknown customers are allowed" doc:"what to do when a JWT, certificate, user or auth service identifies a customer that does not exist. 'allow' accepts the request under that name, and 'deny' returns 403"`
	DefaultPlan     string `yaml:"default_plan" opens:"clients without a plan are unrestricted" empty:"warn if written" doc:"plan for unknown customers and for customers without a plan"`
	KeepCredentials bool   `yaml:"keep_credentials" doc:"if true, the API key or password is forwarded to the endpoint"`

	Key     KeyAuth      `yaml:"key" doc:"where to read the API key; default: X-Api-Key, or a bearer token"`
	JWT     TokenAuth    `yaml:"jwt" opens:"every valid token is accepted" empty:"warn if written" doc:"which tokens are accepted"`
	MTLS    CertAuth     `yaml:"mtls" opens:"the common name identifies the customer" empty:"warn if written" doc:"how a client certificate identifies the customer; certificate verification is configured in tls.client_auth"`
	Basic   *BasicAuth   `yaml:"basic" doc:"HTTP basic authentication; the username identifies the customer"`
	Forward *ForwardAuth `yaml:"forward" doc:"delegates authentication to an external service"`
}

// Accepts reports whether a route takes a kind of proof. a may be nil.
func (a *RouteAuth) Accepts(proof string) bool { return a != nil && slices.Contains(a.Require, proof) }

// admitsAnonymous reports whether requests can pass without a credential.
func (a *RouteAuth) admitsAnonymous() bool {
	return a.Optional || a.Forward != nil && a.Forward.OnOutage == "open"
}

// admitsUnknown reports whether a caller can pass under a name that is no customer's. a may be nil.
func (a *RouteAuth) admitsUnknown() bool {
	isNamed := func(proof string) bool { return proof != "key" }
	return a != nil && a.UnknownCustomer != "deny" && slices.ContainsFunc(a.Require, isNamed)
}

// KeyAuth says where API keys are. The first place that a request fills counts.
type KeyAuth struct {
	Header string `yaml:"header" doc:"header that carries the API key; with Authorization, the scheme is optional and ignored"`
	Query  string `yaml:"query" doc:"query parameter that carries the API key"`
	Cookie string `yaml:"cookie" doc:"cookie that carries the API key"`
}

// TokenAuth narrows the tokens that a route accepts.
type TokenAuth struct {
	Issuers  []string `yaml:"issuers" opens:"every issuer's tokens are accepted" doc:"issuers to accept, as names from auth.issuers or 'jwt' for the top-level jwt section; default: all issuers"`
	Claims   []Claim  `yaml:"claims" opens:"no claims are required" doc:"required claims; a token that is missing any of them gets 403"`
	Customer string   `yaml:"customer" opens:"the issuer's claim identifies the customer" empty:"warn if written" doc:"the claim that identifies the customer; default: the issuer's 'customer' setting, or 'sub'"`
}

// Claim is a claim that a token must have.
type Claim struct {
	Name   string   `yaml:"name" required:"true" doc:"claim name; dots select nested claims, as in realm_access.roles"`
	Values []string `yaml:"values" opens:"any value of the claim is accepted" doc:"accepted values; if the claim is a list, it must contain at least one. Default: any value"`
}

// CertAuth says how a client certificate names the customer.
type CertAuth struct {
	Customer string `yaml:"customer" default:"cn" enum:"cn,o,ou,dns,email,uri" opens:"the common name identifies the customer" doc:"certificate field that identifies the customer: a subject field or a type of subject alternative name (the first name of that type is used)"`
}

// BasicAuth configures HTTP basic authentication.
type BasicAuth struct {
	File  string `yaml:"file" required:"true" doc:"htpasswd file, preferably created with -B; at most 16MiB. It is reloaded when it changes"`
	Realm string `yaml:"realm" default:"weir" doc:"realm that browsers show in the password prompt"`
}

// ForwardAuth configures a service that decides about requests.
type ForwardAuth struct {
	URL             string   `yaml:"url" required:"true" doc:"URL of the auth service, which receives a GET for each request. A 2xx allows the request; 3xx and 4xx responses are returned to the client"`
	Timeout         Duration `yaml:"timeout" default:"2s" min:"10ms" max:"1m" doc:"timeout for each call to the auth service; after a timeout, the on_outage setting applies"`
	Cache           Duration `yaml:"cache" default:"0s" max:"1h" doc:"how long a 2xx response is cached for identical calls. A longer time saves calls but delays logouts"`
	OnOutage        string   `yaml:"on_outage" default:"closed" enum:"closed,open" doc:"what to do when the service is down or returns 5xx. 'closed' rejects the request with 503, and 'open' allows it as anonymous"`
	RequestHeaders  []string `yaml:"request_headers" default:"Authorization,Cookie,X-Api-Key,Accept,User-Agent,X-Requested-With" doc:"client request headers to forward to the auth service"`
	ResponseHeaders []string `yaml:"response_headers" opens:"clients can forge the auth service's headers" empty:"warn" doc:"headers to copy from the auth service's 2xx response to the upstream request; clients can't set them"`
	Customer        string   `yaml:"customer" opens:"no customer's plan or suspension applies" empty:"warn if written" doc:"header in the auth service's 2xx response that identifies the customer; if omitted, clients are identified by IP address"`

	Headers []OutboundHeader `yaml:"headers" doc:"headers sent with every call to the auth service; at most 32"`

	CA         string `yaml:"ca" doc:"CA certificates (PEM file) used to verify the service; default: the system roots"`
	Cert       string `yaml:"cert" doc:"client certificate for the service (PEM file); requires the 'key' setting"`
	Key        string `yaml:"key" doc:"private key (PEM file) for the certificate in 'cert'"`
	ServerName string `yaml:"server_name" doc:"server name to verify in the certificate; default: the host"`
}

// AuthSettings returns the auth section, or its defaults if the file has none.
func (c *Config) AuthSettings() Auth {
	if c.Auth != nil {
		return *c.Auth
	}
	return layoutOf(reflect.TypeFor[Auth]()).defaults.Interface().(Auth)
}

// AdmitsUnknownCustomers reports whether some route lets a caller pass under a name that is no customer's.
func (c *Config) AdmitsUnknownCustomers() bool {
	return slices.ContainsFunc(c.Routes, func(r Route) bool { return r.Auth.admitsUnknown() })
}

// topLevelIssuer is what routes call the top-level jwt section, unless one of auth.issuers has that name.
const topLevelIssuer = "jwt"

// tokenIssuers returns auth.issuers, and then the top-level jwt section if it has keys. Of that, only the names are filled in.
func (c *Config) tokenIssuers() []Issuer {
	all := c.AuthSettings().Issuers
	if c.JWT.HasKeys() {
		all = append(slices.Clip(all), Issuer{Name: topLevelIssuer, Issuer: c.JWT.Issuer})
	}
	return all
}

// AcceptsIssuer reports whether a route takes the tokens of one of auth.issuers, or with "" those of the top-level jwt section.
func (c *Config) AcceptsIssuer(a *RouteAuth, name string) bool {
	if !a.Accepts("jwt") {
		return false
	}
	isTaken := func(s Issuer) bool { return s.Name == topLevelIssuer }
	if name == "" && !slices.ContainsFunc(c.AuthSettings().Issuers, isTaken) {
		name = topLevelIssuer
	}
	return len(a.JWT.Issuers) == 0 || slices.Contains(a.JWT.Issuers, name)
}

// HasTokenKeys reports whether the top-level jwt section can verify tokens.
func (c *Config) HasTokenKeys() bool { return c.JWT.HasKeys() }

// CallerDimensions describe a proven caller. A file that defines one of these names keeps its own meaning of it.
var CallerDimensions = []string{"customer", "plan", "key_id"}

// TrustsCustomer reports whether the file's own dimension customer is trusted, so that a proxy selects the customer and its plan.
func (c *Config) TrustsCustomer() bool {
	return slices.ContainsFunc(c.Dimensions, func(d Dimension) bool { return d.Name == CustomerDimension && d.Trusted })
}

// NeedsAuth reports whether a dimension is built in, and only requests on routes with auth have it.
func (c *Config) NeedsAuth(dimension string) bool {
	if !slices.Contains(CallerDimensions, dimension) || (dimension == "plan" && c.TrustsCustomer()) {
		return false
	}
	return slices.Contains(c.CallerDimensions(), dimension)
}

// CallerDimensions returns the built-in dimensions that c has besides [BuiltinDimensions]. There are none without plans, customers
// or a route with auth.
func (c *Config) CallerDimensions() []string {
	hasAuth := slices.ContainsFunc(c.Routes, func(r Route) bool { return r.Auth != nil })
	if !hasAuth && len(c.Plans) == 0 && len(c.Customers) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(CallerDimensions), func(name string) bool {
		return slices.ContainsFunc(c.Dimensions, func(d Dimension) bool { return d.Name == name })
	})
}
