package weirconf

import (
	"slices"
	"strings"
)

// These types are the part of weir's configuration that the controller generates. They differ from those in package config,
// because an omitted key must stay omitted: it then takes its value from route_settings or from weir's defaults.

// Listener is one port of a Gateway.
type Listener struct {
	Name         string        `json:"name"`
	Address      string        `json:"address"`
	TLS          bool          `json:"tls,omitempty"`
	VirtualHosts []VirtualHost `json:"virtual_hosts,omitempty"`
	ClientAuth   *ClientAuth   `json:"client_auth,omitempty"`
}

// VirtualHost binds certificates to a host name.
type VirtualHost struct {
	Host         string        `json:"host"`
	Certificates []Certificate `json:"certificates"`
}

// Certificate names two files of a bundle.
type Certificate struct {
	Cert string `json:"cert"`
	Key  string `json:"key"`
}

// ClientAuth asks a listener's clients for certificates.
type ClientAuth struct {
	Mode string `json:"mode"`
	CA   string `json:"ca,omitempty"`
}

// Pool is one port of a Service.
type Pool struct {
	Name      string    `json:"name"`
	Discovery Discovery `json:"discovery,omitzero"`
	Demo      *Respond  `json:"demo,omitempty"`
	Protocol  string    `json:"protocol,omitempty"`
	TLS       *PoolTLS  `json:"tls,omitempty"`

	// Values from Policies, which weir validates.
	Connections    any `json:"connections,omitempty"`
	Balance        any `json:"balance,omitempty"`
	HashOn         any `json:"hash_on,omitempty"`
	AffinityCookie any `json:"affinity_cookie,omitempty"`
}

// Discovery says where a pool's endpoints come from.
type Discovery struct {
	Kubernetes ServicePort `json:"kubernetes"`
}

// ServicePort names a port of a Service.
type ServicePort struct {
	Namespace string `json:"namespace"`
	Service   string `json:"service"`
	Port      string `json:"port,omitempty"`
}

// PoolTLS is TLS towards endpoints.
type PoolTLS struct {
	Enabled         bool     `json:"enabled"`
	ServerName      string   `json:"server_name"`
	CA              string   `json:"ca,omitempty"`
	SubjectAltNames []string `json:"subject_alt_names,omitempty"`
	Cert            string   `json:"cert,omitempty"`
	Key             string   `json:"key,omitempty"`
}

// Route is one match of a rule.
type Route struct {
	Name     string    `json:"name"`
	Match    Match     `json:"match"`
	Pool     string    `json:"pool,omitempty"`
	Split    []Split   `json:"split,omitempty"`
	Respond  *Respond  `json:"respond,omitempty"`
	Redirect *Redirect `json:"redirect,omitempty"`

	Headers
	Rewrite Rewrite  `json:"rewrite,omitzero"`
	Mirrors []Mirror `json:"mirrors,omitempty"`
	CORS    *CORS    `json:"cors,omitempty"`

	Timeout        string `json:"timeout,omitempty"`
	AttemptTimeout string `json:"attempt_timeout,omitempty"`
	Retry          *Retry `json:"retry,omitempty"`
	Stream         Stream `json:"stream,omitzero"`
	Body           string `json:"body,omitempty"`
	EncodedSlash   bool   `json:"encoded_slash,omitempty"`

	Priority string   `json:"priority,omitempty"`
	Use      []string `json:"use,omitempty"`
	GuardsOf []string `json:"guards_of,omitempty"`
}

// Stream bounds WebSockets and streamed responses.
type Stream struct {
	IdleTimeout string `json:"idle_timeout"`
}

// Match holds a route's conditions.
type Match struct {
	Listeners     []string     `json:"listeners"`
	Internal      bool         `json:"internal"`
	Hosts         []string     `json:"hosts,omitempty"`
	Path          string       `json:"path,omitempty"`
	Methods       []string     `json:"methods,omitempty"`
	Headers       []FieldMatch `json:"headers,omitempty"`
	Query         []FieldMatch `json:"query,omitempty"`
	When          string       `json:"when,omitempty"`
	ExactSpelling bool         `json:"exact_spelling,omitempty"`
}

// FieldMatch is a header or query parameter that a request must have.
type FieldMatch struct {
	Name  string `json:"name"`
	Value string `json:"value,omitempty"`
	Regex string `json:"regex,omitempty"`
}

// Split is a share of a route's requests.
type Split struct {
	Pool    string   `json:"pool,omitempty"`
	Respond *Respond `json:"respond,omitempty"`
	Weight  int32    `json:"weight"`
	Headers
}

// Respond is a fixed response.
type Respond struct {
	Status  int      `json:"status"`
	Body    string   `json:"body,omitempty"`
	Headers []Header `json:"headers,omitempty"`
}

// Redirect sends the client elsewhere.
type Redirect struct {
	Status      int      `json:"status"`
	To          Template `json:"to"`
	Path        string   `json:"path,omitempty"`
	StripPrefix string   `json:"strip_prefix,omitempty"`
	Prefix      string   `json:"prefix,omitempty"`
}

// Headers holds the changes to both messages' headers.
type Headers struct {
	Request  *HeaderChanges `json:"request,omitempty"`
	Response *HeaderChanges `json:"response,omitempty"`
}

// HeaderChanges holds the changes to one message's headers.
type HeaderChanges struct {
	Set    []Header `json:"set,omitempty"`
	Add    []Header `json:"add,omitempty"`
	Remove []string `json:"remove,omitempty"`
}

// Changes reports whether c sets, adds or removes a header. c may be nil.
func (c *HeaderChanges) Changes(name string) bool {
	if c == nil {
		return false
	}
	isName := func(other string) bool { return strings.EqualFold(other, name) }
	return slices.ContainsFunc(c.Remove, isName) ||
		slices.ContainsFunc(slices.Concat(c.Set, c.Add), func(h Header) bool { return isName(h.Name) })
}

// Header is a header field.
type Header struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Rewrite changes the host and path that an endpoint sees.
type Rewrite struct {
	Host        string `json:"host,omitempty"`
	StripPrefix string `json:"strip_prefix,omitempty"`
	Prefix      string `json:"prefix,omitempty"`
	Regex       string `json:"regex,omitempty"`
	To          string `json:"to,omitempty"`
}

// Mirror copies requests to a pool.
type Mirror struct {
	Pool    string `json:"pool"`
	Percent string `json:"percent"`
}

// CORS says which other origins may use a route.
type CORS struct {
	Origins       []string `json:"origins"`
	Methods       []string `json:"methods"`
	Headers       []string `json:"headers"`
	ExposeHeaders []string `json:"expose_headers,omitempty"`
	Credentials   bool     `json:"credentials,omitempty"`
	MaxAge        string   `json:"max_age"`
}

// Retry says when a failed attempt is repeated.
type Retry struct {
	Attempts int      `json:"attempts,omitempty"`
	On       []string `json:"on"`
	Backoff  string   `json:"backoff,omitempty"`
}

// Limit is an item of weir's policies.
type Limit map[string]any
