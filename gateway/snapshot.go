package gateway

import (
	"math/rand/v2"
	"sync/atomic"

	"weir/config"
	"weir/gateway/cache"
	"weir/gateway/caching"
	"weir/gateway/client"
	"weir/gateway/internal/auth"
	"weir/gateway/pace"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/recode"
	"weir/gateway/relay"
	"weir/gateway/request"
	"weir/gateway/route"
	"weir/gateway/switches"
	"weir/gateway/verdict"
	"weir/internal/blocklist"
	"weir/internal/iprange"
	"weir/telemetry"
)

// Snapshot is one compiled configuration. It is immutable: whatever changes belongs to the gateway's registries.
type Snapshot struct {
	Conf     *config.Config
	Rules    *request.Rules
	Auth     *auth.Set
	Table    *route.Table
	Routes   []*Route // in the order of Table's rules
	Policies *policy.Set
	Pools    *pool.Set
	Shaping  *pace.Set
	Switches *switches.Set
	Blocks   *blocklist.List // the gateway's, which changes without a new snapshot

	spellings      *route.Spellings           // of the routes that are guarded or limited; nil: none is
	internal       *internalPaths             // nil: no route is tied to listeners
	listenerRanges map[string]*iprange.Filter // by name; nil if no listener has any

	rls        map[string]*rlsDomain // by name
	descriptor int                   // the index of that dimension, if there are domains

	serviceFields []string // in lower case; a request that another proxy describes must not have them

	bodyReaders  policy.BodyReaders
	bodyReader   *recode.Route // gives the memory for bodies
	unroutedBody *bodyRules    // for checks without a route; may be nil

	listeners client.Listeners
	cache     *cache.Cache // nil: no route has one
	noRoute   *telemetry.Route
	judged    map[string]*atomic.Uint64 // by route: see Gateway.Outcomes

	splits map[string]map[string]*splitCounters // by route and pool
}

// Discard frees a snapshot that will not be installed.
func (s *Snapshot) Discard() { s.Pools.Discard() }

// Route is a compiled route.
type Route struct {
	relay.Route
	Auth       *auth.Route    // nil: the route is open to all
	Targets    []Target       // none: the route answers by itself
	Cache      *caching.Route // nil: none
	Switches   switches.Route // nil: none
	HoldsSeat  bool           // until the response is sent, not only until it begins
	WantsToken bool           // something depends on a token, so a bad one is refused
	FallsBack  [verdict.Reasons]bool

	onlyDecides      bool            // it has no target
	ranges           *iprange.Filter // nil: every address
	newPathGuard     *newPathGuard   // nil: only the client's path is judged
	policies         *policy.Route
	shaping          *pace.Rule // nil: none
	priority         request.Priority
	priorityFrom     *request.Dimension // nil: all requests have the route's
	mirror, fallback *pool.Pool         // may be nil

	body   *bodyRules  // nil: nothing reads the body
	choice *poolChoice // nil: the route has no pool_by

	stickyBy int                       // the index of the dimension, if the split is sticky
	byPool   map[string]*splitCounters // nil: the route has no split

	judged *atomic.Uint64 // see Gateway.Outcomes
}

// Target is a pool of a route, with its share of the requests.
type Target struct {
	Pool  *pool.Pool
	Share float64
}

// fallsBackOn is FallsBack for any reason. A caller who may not call gets no fallback.
func (r *Route) fallsBackOn(reason verdict.Reason) bool {
	return reason < verdict.Reasons && r.FallsBack[reason]
}

// pick chooses a pool by share.
func (r *Route) pick(req *request.Request) *pool.Pool {
	targets := r.TargetsFor(req)
	last := len(targets) - 1
	if last > 0 {
		n := rand.Float64()
		for _, t := range targets {
			if n -= t.Share; n < 0 {
				return t.Pool
			}
		}
	}
	return targets[last].Pool
}

// Priority returns what the route, and the request if the route lets it, say of a request's priority. Policies may raise it.
func (r *Route) Priority(req *request.Request) request.Priority {
	if r.priorityFrom != nil {
		if p := request.ParsePriority(req.Value(r.priorityFrom)); p != request.Unspecified {
			return p
		}
	}
	return r.priority
}
