package gateway

import (
	"cmp"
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

	listenerRanges map[string]*iprange.Filter // by name; nil if no listener has any

	rls        map[string]*rlsDomain // by name
	descriptor int                   // the index of that dimension, if there are domains

	serviceFields []string // in lower case; a request that another proxy describes must not have them

	listeners client.Listeners
	cache     *cache.Cache // nil: no route has one
	noRoute   *telemetry.Route
	judged    map[string]*atomic.Uint64 // by route: see Gateway.Outcomes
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
	policies         *policy.Route
	shaping          *pace.Rule // nil: none
	priority         request.Priority
	priorityFrom     *request.Dimension // nil: all requests have the route's
	mirror, fallback *pool.Pool         // may be nil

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
func (r *Route) pick() *pool.Pool {
	last := len(r.Targets) - 1
	if last > 0 {
		n := rand.Float64()
		for _, t := range r.Targets {
			if n -= t.Share; n < 0 {
				return t.Pool
			}
		}
	}
	return r.Targets[last].Pool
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

// Match is where a request goes.
type Match struct {
	Route     *Route // nil: none matches
	Preflight bool   // a CORS preflight, which the gateway answers and no limit counts
	LastHop   bool   // Max-Forwards has run out, so the gateway answers
}

// Match finds the route of a request. A refusal has a route too if one matches, for its fields and metrics.
func (s *Snapshot) Match(r *request.Request) (m Match, v verdict.Verdict) {
	// A preflight goes by the route of the request that it announces, so a route that matches on methods needs no twin for OPTIONS.
	n, slashed := -1, false
	if r.Method() == "OPTIONS" && r.Next("origin", 0) >= 0 {
		if announced, _ := r.Header("access-control-request-method"); announced != "" {
			n, slashed = r.Match(s.Table, announced)
			m.Preflight = n >= 0 && s.Routes[n].Transform.CORS != nil
		}
	}
	if !m.Preflight {
		n, slashed = r.Match(s.Table, "")
	}
	if n >= 0 {
		m.Route, r.Route = s.Routes[n], s.Routes[n].Conf.Name
	}
	if m.Preflight {
		v = m.Route.Transform.CORS.JudgePreflight(r)
	} else if why := r.Ambiguity(); why != "" {
		v = verdict.Bad(why)
	}
	switch {
	case v.Refuses():
	case slashed && (n < 0 || !m.Route.Conf.EncodedSlash):
		v = verdict.Verdict{Reason: verdict.BadRequest, Detail: "path has an encoded slash (%2F), which only a route with encoded_slash: true allows", Close: true}
	case n < 0:
		v = verdict.Verdict{Reason: verdict.NoRoute, Detail: "no route matches this host, path and method"}
	case m.Preflight, m.Route.Targets == nil: // nothing is forwarded, so hops don't matter
	case r.Hops == request.MaxHops:
		v = verdict.Verdict{Reason: verdict.Loop, Detail: "the request has passed weir 9 times: an endpoint of this route leads back to the gateway"}
	default:
		left, counts := r.MaxForwards()
		m.LastHop = counts && left == 0
	}
	return m, v
}

// Check charges a request that is only described. See [policy.Set.Check].
func (s *Snapshot) Check(q policy.CheckQuestion) policy.CheckAnswer {
	if d, ok := s.Rules.Lookup("customer"); ok && s.Rules.IsCallerDimension(d) {
		q.Customer = cmp.Or(q.Customer, q.Metadata["customer"])
	}
	var m Match
	if q.Customer != "" || q.APIKey != "" {
		q.Admit = func(r *request.Request) verdict.Verdict {
			v := s.Auth.Assume(r, q.Customer, q.APIKey, q.ByCost || q.Tokens > 0)
			if v.Refuses() || m.Route == nil || m.Route.Auth == nil {
				return v
			}
			return s.Policies.ApplyPlan(r, m.Route.Conf)
		}
	}
	if q.Admit == nil && len(q.Headers) > 0 {
		q.Admit = func(r *request.Request) verdict.Verdict { return s.proveByHeaders(r, m.Route) }
	}
	var block *blocklist.Block
	q.Screen = func(r *request.Request) (v verdict.Verdict) {
		if r.Client.IsValid() { // the check names an address
			v, block = s.AdmitAddress(r, m.Route)
		}
		if !v.Refuses() {
			v, block = s.AdmitCaller(r)
		}
		return v
	}
	answer := s.Policies.Check(q, func(r *request.Request) { m, _ = s.Match(r) })
	answer.Block = block.View(s.Rules)
	return answer
}

// proveByHeaders finds the caller of a check in its header fields, as a listener would. route may be nil.
func (s *Snapshot) proveByHeaders(r *request.Request, route *Route) (v verdict.Verdict) {
	if route == nil {
		if s.Policies.ForRoute("").WantsToken {
			v = r.Authenticate()
		}
		return v
	}
	if route.Auth != nil {
		v = route.Auth.Prove(r)
	}
	if !v.Refuses() && route.WantsToken {
		v = r.Authenticate()
	}
	if v.Refuses() {
		return v
	}
	return s.Policies.ApplyPlan(r, route.Conf)
}
