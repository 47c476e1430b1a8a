package caching

import (
	"encoding/json"
	"strings"
	"time"

	"weir/gateway/cache"
	"weir/gateway/request"
	"weir/gateway/transform"
	"weir/gateway/transform/recode"
	"weir/gateway/verdict"
	"weir/internal/base/identity"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
)

// Route is the cache of one route. It is immutable.
type Route struct {
	// Pool, if set, names the pool that a request sticks to. Each pool's responses are stored apart.
	Pool func(*request.Request) string

	Key []int // dimensions that tell callers apart

	implied        []int    // further dimensions in the key: trusted ones, and those in headers that the route sets
	trustedHeaders []string // the sources of those trusted dimensions
	keyedHeaders   []keySource
	keyedCookies   []keySource
	keyedNames     []int    // dimensions in the key that hold the common name of the client's certificate
	serviceHeaders []string // the client's headers that the forward-auth service gets
	keyCookie      string   // the cookie that holds an API key, or ""

	sendsAuthorization bool // whether the route sets that header itself

	private  bool // each proven caller has its own responses
	shared   bool // cache.shared
	store    *cache.Cache
	policy   cache.Policy
	identity string // of all that gives a stored response its meaning, so a changed route finds nothing
	timeout  time.Duration
	dropped  *transform.Fields
	recode   *recode.Route
	results  [len(resultNames)]*telemetry.Counter
}

// result is what the cache did for a request.
type result uint8

const (
	hit result = iota
	coalesced
	stale
	rescued
	miss
	revalidated
	passed
	unavailable
)

var resultNames = [...]string{"hit", "coalesced", "stale", "rescued", "miss", "revalidated", "pass", "unavailable"}

// NewRoute compiles the cache of a route; nil if it has none.
func NewRoute(store *cache.Cache, c *config.Route, rules *request.Rules, t *transform.Route, re *recode.Route, hub *telemetry.Hub) *Route {
	k := &c.Cache
	if store == nil || !k.Enabled {
		return nil
	}
	_, tags, _ := strings.Cut(k.Tags, ":")
	r := &Route{store: store, shared: k.Shared, timeout: c.Timeout, dropped: &t.Response, recode: re,
		policy: cache.Policy{MaxObject: int64(k.MaxObject), TTL: k.TTL, StaleWhileRevalidate: k.StaleWhileRevalidate,
			StaleIfError: k.StaleIfError, StaleUnderLoad: k.StaleUnderLoad, Heuristic: float64(k.Heuristic),
			IgnoreClient: k.IgnoreClient, IgnoreCookies: k.IgnoreCookies, Coalesce: k.Coalesce, Tags: strings.ToLower(tags)}}
	dimensions := r.compileKey(c, rules, t)
	if c.Auth != nil {
		r.keyCookie = c.Auth.Key.Cookie
	}
	if c.Auth.Accepts("forward") {
		r.serviceHeaders = c.Auth.Forward.RequestHeaders
	}
	split, _ := json.Marshal(c.Split) // by value, since it has pointers

	changeable := int64(0) // a route that changes JSON stores only what it can change
	if re.ChangesResponse() {
		changeable = re.Response.Limit
	}
	r.identity = identity.Of(c.Name, c.Pool, c.PoolBy, split, c.Rewrite, c.Request, t.Response.Drop, changeable, k.IgnoreCookies, k.Shared,
		rules.Meaning(dimensions...), r.trustedHeaders, c.Auth != nil, r.private)[:16]
	for i, name := range resultNames {
		r.results[i] = hub.CacheRequests(c.Name, name)
	}
	return r
}

// received implements cache.Response. All fields count for caching, but those that the route drops are not stored.
type received struct {
	head    *http1.Head
	dropped *transform.Fields
}

func (r *received) Status() int { return r.head.Status }
func (r *received) Len() int    { return len(r.head.Fields) }

func (r *received) FieldAt(i int) (name, value string) {
	if r.dropped.Drops(r.head.Name(i)) {
		return "connection", "" // which is never stored
	}
	return http1.View(r.head.Name(i)), http1.View(r.head.Value(i))
}

func (r *received) FieldValue(name string, n int) (string, bool) {
	for i := r.head.Next(name, 0); i >= 0; i = r.head.Next(name, i+1) {
		if n--; n < 0 {
			return http1.View(r.head.Value(i)), true
		}
	}
	return "", false
}

// Refresh stores a response that is fetched in the background while a stale one is served. If its JSON can't be changed as the
// route says, the stale one stays.
type Refresh struct {
	route   *Route
	flight  *cache.Flight
	changes bool
	filling bool
}

// Head takes the head of the response.
func (r *Refresh) Head(h *http1.Head, at mono.Time) {
	var v verdict.Verdict
	if re := r.route.recode; re.ChangesResponse() && !http1.NoBody(h.Status) {
		r.changes, v = re.Response.Concerns(h, h.Length)
	}
	q := cache.Query{Policy: &r.route.policy, Now: at}
	r.filling = !v.Refuses() && r.flight.Begin(&q, &received{h, r.route.dropped}, time.Now()) == cache.Stores
}

// Piece takes a piece of its body.
func (r *Refresh) Piece(p []byte) { r.filling = r.filling && r.flight.Fill(p) }

// End stores the response, which has arrived whole.
func (r *Refresh) End() {
	if r.filling && r.changes {
		c := r.route.recode.Acquire()
		defer c.Release()
		r.filling = !c.ChangeResponse(r.flight.Body(), nil).Refuses()
	}
	if r.filling {
		r.flight.Commit()
	}
}

// Done must always be called last.
func (r *Refresh) Done() { r.flight.Abort() }
