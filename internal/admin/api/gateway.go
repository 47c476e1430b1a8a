package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/netip"
	"net/url"
	"strings"

	"weir/gateway/explain"
	"weir/gateway/pool"
	"weir/internal/config"
	"weir/internal/fleet"
)

// The endpoints about routes, pools, the cluster, Redis and the cache.
var (
	ListRoutes = endpoint[None, []explain.RouteView](Spec{
		Pattern: "GET /api/v1/routes",
		Role:    Viewer,
		Summary: "List the routes",
	})

	ListPools = endpoint[PoolsQuery, []pool.View](Spec{
		Pattern: "GET /api/v1/pools",
		Role:    Viewer,
		Summary: "List the pools with their endpoints",
		Lenient: true,
	})

	GetCluster = endpoint[None, fleet.View](Spec{
		Pattern: "GET /api/v1/cluster",
		Role:    Viewer,
		Summary: "Show the gateways in the cluster",
	})

	GetRedis = endpoint[None, RedisView](Spec{
		Pattern: "GET /api/v1/redis",
		Role:    Viewer,
		Summary: "Show the Redis servers used for strict limits",
	})

	Explain = endpoint[ExplainCall, *explain.Explanation](Spec{
		Pattern: "POST /api/v1/explain",
		Role:    Viewer,
		Summary: "Explain how a request would be handled, without side effects",
	})

	PurgeCache = endpoint[Purge, Purged](Spec{
		Pattern: "DELETE /api/v1/cache",
		Role:    Admin,
		Summary: "Remove cached responses on all gateways",
		Audit:   "purge cache",
	})
)

// PoolsQuery selects pools.
type PoolsQuery struct {
	All bool `query:"all" doc:"Also list the pools and endpoints that this gateway lacks: those of other gateways, and removed ones that still have requests or streams. Such an endpoint has the state absent, and only fleet figures."`
}

// RedisView is the response to GET /api/v1/redis.
type RedisView struct {
	Enabled bool              `json:"enabled" doc:"Whether Redis is configured."`
	Up      bool              `json:"up" doc:"Whether Redis is available."`
	Mode    string            `json:"mode,omitempty" doc:"The type of Redis deployment: standalone, sentinel or cluster. Omitted until it is known."`
	Error   string            `json:"error,omitempty" doc:"The current Redis error, if any."`
	Servers []RedisServerView `json:"servers" doc:"The status of each Redis server."`
}

// EvictionWarnings names the servers that may evict keys.
func (v RedisView) EvictionWarnings() (all []string) {
	for _, s := range v.Servers {
		if s.Eviction != "" && s.Eviction != "noeviction" {
			all = append(all, "redis "+s.Address+" has maxmemory-policy "+s.Eviction+
				", and an evicted key resets a rate limit counter: set maxmemory-policy noeviction")
		}
	}
	return all
}

// RedisServerView is one server in a RedisView.
type RedisServerView struct {
	Address  string `json:"address" doc:"The Redis server's address."`
	Up       bool   `json:"up" doc:"Whether the Redis server is available."`
	Eviction string `json:"maxmemory_policy,omitempty" doc:"The server's eviction policy, which should be noeviction. Omitted if unknown."`
}

// ExplainCall asks what would happen to a request.
type ExplainCall struct {
	Body ExplainRequest `body:"json"`
}

// ExplainRequest describes a request to explain. Method defaults to GET. URL is absolute or a path. Remote is the client's
// address and defaults to the caller's.
type ExplainRequest struct {
	Method  string            `json:"method" doc:"The HTTP method. Defaults to GET."`
	URL     string            `json:"url" doc:"An absolute URL, or a path that starts with a slash."`
	Headers map[string]Values `json:"headers" doc:"The request headers. Each value is a string or a list of strings."`
	Remote  string            `json:"remote" doc:"The client's IP address, with an optional port. Defaults to your own address."`
	Body    string            `json:"body,omitempty" doc:"The request's JSON or form body, as a string."`

	Listener string `json:"listener,omitempty" doc:"The listener that receives the request. Defaults to the listener on the URL's port, or else the first listener."`

	// One of these, if set, stands in for the request's proof.
	Customer string `json:"customer,omitempty" doc:"Treat the request as coming from this customer, without requiring a credential."`
	APIKey   string `json:"api_key,omitempty" doc:"An API key to use as the request's credential."`
}

func (e *ExplainCall) validate(c *Call) error {
	x := &e.Body
	x.Method = cmp.Or(x.Method, "GET")
	x.Remote = cmp.Or(x.Remote, c.r.RemoteAddr)
	var faults []config.Fault
	escaped := strings.ReplaceAll(x.URL, "%", "%25") // Whether a stray % is valid depends on the routes.
	if u, err := url.Parse(escaped); err != nil || u.Host == "" && !strings.HasPrefix(u.Path, "/") {
		message := "must be a URL or a path that begins with /, not " + Quote(x.URL)
		faults = append(faults, config.Fault{Path: "url", Message: message})
	}
	if !isAddress(x.Remote) {
		message := "must be an IP address with an optional port, not " + Quote(x.Remote)
		faults = append(faults, config.Fault{Path: "remote", Message: message})
	}
	if len(faults) > 0 {
		return BadRequest("The request to explain is invalid.", faults...)
	}
	return nil
}

func isAddress(s string) bool {
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	_, err := netip.ParseAddrPort(s)
	return err == nil
}

// Values holds a header's values. In JSON, a single value needs no brackets.
type Values []string

// UnmarshalJSON takes a string or a list of strings.
func (v *Values) UnmarshalJSON(b []byte) error {
	var one string
	if json.Unmarshal(b, &one) == nil {
		*v = Values{one}
		return nil
	}
	var many []string
	if err := json.Unmarshal(b, &many); err != nil {
		return errors.New("a header value must be a string or a list of strings")
	}
	*v = many
	return nil
}

// Purge names what to remove from the cache. Exactly one parameter is set.
type Purge struct {
	URL    string `query:"url" doc:"Purge this URL, such as http://host/path. Specify exactly one of 'url', 'prefix', 'tag' and 'all'."`
	Prefix string `query:"prefix" doc:"Purge all URLs that start with this prefix."`
	Tag    string `query:"tag" doc:"Purge all responses that have this tag."`
	All    string `query:"all" doc:"Set to true to purge the entire cache."`

	By, Value string // the parameter that is set; the server fills them in
}

func (p *Purge) validate(c *Call) error {
	query := c.r.URL.Query()
	query.Del("note")
	for name, values := range query {
		p.By = name
		p.Value = values[0]
		switch {
		case len(query) > 1 || len(values) > 1:
			return BadRequest("Specify only one of `url`, `prefix`, `tag` or `all`.")
		case name == "all" && p.Value != "true":
			return BadRequest("Use all=true to purge everything.")
		case p.Value == "":
			return BadRequest(Quote(name) + " is empty.")
		}
	}
	if p.By == "" {
		return BadRequest("Specify what to purge: url=http://host/path, prefix=http://host/pa, tag=name, or all=true.")
	}
	c.Audit("by", p.By, "value", p.Value)
	return nil
}

// Purged is the response to a purge.
type Purged struct {
	Purged int `json:"purged" doc:"The number of cached responses removed from this gateway."`
}
