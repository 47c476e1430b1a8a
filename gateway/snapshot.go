package gateway

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"weir/gateway/auth"
	"weir/gateway/cache"
	"weir/gateway/cache/caching"
	"weir/gateway/client"
	"weir/gateway/jsoncall"
	"weir/gateway/logfields"
	"weir/gateway/pace"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/relay"
	"weir/gateway/request"
	"weir/gateway/request/blocklist"
	"weir/gateway/request/modelapi"
	"weir/gateway/request/servicecall"
	"weir/gateway/request/switches"
	"weir/gateway/request/tenant"
	"weir/gateway/transform/recode"
	"weir/gateway/verdict"
	"weir/internal/base/budget"
	"weir/internal/config"
	"weir/internal/match/route"
	"weir/internal/match/routing"
	"weir/internal/net/iprange"
	"weir/internal/telemetry"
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

	router         *routing.Router            // Table is router.Table.
	destinations   *route.Table               // Table for the targets of redirects; nil if no route has fix_location
	changesTags    bool                       // whether a route may change the entity tags of responses
	routeChoices   routeChoices               // what a check must say about its request
	listenerRanges map[string]*iprange.Filter // by name; nil if no listener has any
	addressSets    iprange.Sets               // of listeners and routes

	rls        map[string]*rlsDomain // by name
	descriptor int                   // the index of that dimension, if there are domains

	serviceFields []string // in lower case; a request that another proxy describes must not have them

	logFields    logfields.List
	secretCaller struct{ customer, plan, keyID bool } // names that logs and traces show as hashes

	callerDimensions uint64 // a bit for each dimension that says who calls or pays, on every route

	bodyReaders  policy.BodyReaders
	bodyReader   *recode.Route   // gives the memory for bodies
	unroutedBody *jsoncall.Rules // for checks without a route; may be nil

	serviceCalls [servicecall.Sources]*telemetry.Counter // nil for the sources that are no calls

	listeners client.Listeners
	cache     *cache.Cache // nil: no route has one
	noRoute   *telemetry.Route

	lean       *Snapshot // see lean.go
	compiledAt time.Time
}

// Discard frees a snapshot that will not be installed.
func (s *Snapshot) Discard() { s.Pools.Discard() }

// Route is a compiled route.
type Route struct {
	relay.Route
	Auth       *auth.Route     // nil: the route is open to all
	Targets    []Target        // none: the route answers by itself
	Cache      *caching.Route  // nil: none
	Overrides  *pool.Overrides // nil: the route has its pools' retries and timeouts
	Switches   switches.Route  // nil: none
	nameHash   uint32          // see overload.RouteHash
	freesEarly bool            // whether hold releases the permit before the body
	HoldsSeat  bool            // until the response is sent, not only until it begins
	WantsToken bool            // something depends on a token, so a bad one is refused
	readsToken bool            // The route itself depends on a token, and not only some of its policies.
	FallsBack  [verdict.Reasons]bool

	pausesFirst      bool // Requests wait for a paused pool before the limits, as nothing else could answer them.
	picksFirst       bool // Some entry of the split has a fixed response or changes headers, so the cache depends on the pick.
	mayRecharge      bool // One of its pools may pause; see awaitPauseAndRecharge.
	fallsBackOnPause bool
	changesAccount   bool                  // whether requests begin in another account than their pool's
	onlyDecides      bool                  // it has no target
	routing          *routing.Route        // This is the route's entry in the router.
	limits           []int                 // See limitsByRoute.
	limitsReadPath   bool                  // The route has raw_path, and a limit or a price depends on its paths.
	ranges           *iprange.Filter       // nil: every address
	guardsOf         []*Route              // routes whose guards a request must pass too
	newPathGuard     *routing.NewPathGuard // nil: only the client's path is judged
	policies         *policy.Route
	shaping          *pace.Rule         // nil: none
	priority         request.Priority   // Unspecified: inherited
	priorityFrom     *request.Dimension // nil: all requests have the route's
	targetRecord     *telemetry.Target  // nil: neither the route nor a plan has a latency target
	fallback         *pool.Pool         // may be nil
	mirrors          []mirror

	reads  uint64          // a bit for each dimension that the route itself depends on
	body   *jsoncall.Rules // nil: nothing reads the body
	choice *poolChoice     // nil: the route has no pool_by

	apis   modelapi.Set              // nil: the route has no api
	byCall map[*modelapi.Call]*Route // its copies for the metered calls

	stickyBy int // the index of the dimension, if the split is sticky

	cells   []poolCell
	account *budget.Account // see Gateway.firstAccount

	lean *Route // see lean.go; nil without Targets
}

// mirror is a pool that gets copies of a share of a route's requests.
type mirror struct {
	pool    *pool.Pool
	account *budget.Account
	share   float64
}

// fallsBackOn is FallsBack for any reason. A caller who may not call gets no fallback.
func (r *Route) fallsBackOn(reason verdict.Reason) bool {
	if reason == verdict.Paused {
		return r.fallsBackOnPause
	}
	return reason < verdict.Reasons && r.FallsBack[reason]
}

// pick chooses a target by share.
func (r *Route) pick(req *request.Request) *Target {
	targets := r.TargetsFor(req)
	last := len(targets) - 1
	if last > 0 {
		n := rand.Float64()
		for i := range targets {
			if n -= targets[i].Share; n < 0 {
				return &targets[i]
			}
		}
	}
	return &targets[last]
}

// Priority returns what the route, and the request if the route lets it, say of a request's priority. Policies may raise it.
func (r *Route) Priority(req *request.Request) request.Priority {
	if r.priorityFrom != nil {
		if p := request.ParsePriority(req.Value(r.priorityFrom)); p != request.Unspecified {
			return p
		}
	}
	switch {
	case r.priority != request.Unspecified:
		return r.priority
	case req.Chain.Source == servicecall.Inherited:
		return tenant.Priority(req.Chain.Class.Band)
	}
	return request.Normal
}

// TargetsFor returns the pools that may get a request. The caller must not change them.
func (r *Route) TargetsFor(req *request.Request) []Target {
	if r.Conf.Sticky != "" {
		return r.stick(req, r.group(req))
	}
	return r.group(req)
}

// group returns the pools that pool_by leaves for a request.
func (r *Route) group(req *request.Request) []Target {
	if r.choice == nil {
		return r.Targets
	}
	value, _ := req.SentDimension(r.choice.dimension)
	group := r.choice.groupOf(value)
	if group == nil && req.Caller.Proof == request.Preflight { // it has neither a caller nor a body
		return r.Targets
	}
	return group
}

// CertainRefusal returns a fixed response of the split, if every entry that may get a request turns it away. Otherwise it returns
// nil. It is for the entrances that only decide, and so pick no entry.
func (r *Route) CertainRefusal(req *request.Request) *config.Respond {
	if !r.picksFirst {
		return nil
	}
	targets := r.TargetsFor(req)
	passes := func(t Target) bool { return t.Respond == nil || t.Respond.Status < http.StatusMultipleChoices }
	if len(targets) == 0 || slices.ContainsFunc(targets, passes) {
		return nil
	}
	return targets[0].Respond
}

// RequirePool refuses a request for which pool_by finds no pool.
func (r *Route) RequirePool(req *request.Request) verdict.Verdict {
	if r.choice == nil || len(r.group(req)) > 0 {
		return verdict.Verdict{}
	}
	return verdict.Verdict{Reason: verdict.NoRoute, Detail: "the route has no pool for this " + r.Conf.PoolBy}
}
