package policy

import (
	"regexp"
	"time"

	"weir/gateway/request"
	"weir/gateway/request/cost"
	"weir/internal/config"
	"weir/limiter"
	"weir/limiter/escrow"
)

// Limit describes one limiter: a policy with the numbers of one override, or of none.
type Limit struct {
	Policy     string
	Dimensions []string
	Spec       limiter.Spec
	Soft       bool            // it never refuses
	RetriesFor time.Duration   // how long a refused request may keep asking
	Distinct   string          // the dimension whose values it counts, or ""
	Penalty    *config.Penalty // nil: none
	Fair       bool            // whether its queue has order: fair, which a replay ignores
}

// Step is what a request asks of one Limit.
type Step struct {
	Limit          int // an index of Planner.Limits
	Key            limiter.Key
	Units, Settled int64       // up front, and after the response
	Value          limiter.Key // With Limit.Distinct, it stands for the key and the value.
	Settles        bool        // The policy has a settle expression.
	Probes         bool        // The request returns its Units at once.
	Exempt         bool
	Resets         bool // The response resets the key.
	ByAddress      bool // The client's address stands in for a dimension in Key.
}

// Answer is what a record says about a response.
type Answer struct {
	Status int
	Bytes  int64
	Cost   int64 // replaces a settle expression that needs more than status and bytes; negative if unknown
}

// Planner says what requests would be charged, so that they can be replayed in virtual time. It charges nothing, does no I/O, and
// belongs to one goroutine.
type Planner struct {
	Limits []Limit

	set   *Set
	index map[numbered]int // of Limits
	uses  []use
}

// numbered identifies a variant of a policy's table with some caller's numbers.
type numbered struct {
	listed *variant
	config.Numbers
}

// offlineRegistry returns a registry that can compile policies, but not install them.
func offlineRegistry() *Registry {
	g := &Registry{Counts: escrow.NewNode(0, (*limiter.Budget)(nil).ForCounts())}
	g.current.Store(new(Set))
	return g
}

// NewPlanner compiles the policies of a validated configuration.
func NewPlanner(c *config.Config, rules *request.Rules) (*Planner, error) {
	set, err := offlineRegistry().Compile(c, rules)
	if err != nil {
		return nil, err
	}
	pl := &Planner{set: set}
	pl.list(nil)
	return pl, nil
}

// AddPlans gives Limits the numbers of each plan, so that a request is replayed under its caller's. Call it before Plan.
func (pl *Planner) AddPlans() { pl.list(pl.set.conf.Plans) }

// list fills Limits, policy by policy.
func (pl *Planner) list(plans []config.Plan) {
	pl.Limits, pl.index = nil, map[numbered]int{}
	add := func(v *variant) {
		id := numbered{v.listed, v.declared}
		if _, listed := pl.index[id]; !listed {
			pl.index[id] = len(pl.Limits)
			pl.Limits = append(pl.Limits, v.limit())
		}
	}
	for _, p := range pl.set.policies {
		for _, v := range p.variants {
			add(v)
			for i := range plans {
				if planned := pl.set.variantFor(v, pl.set.entitlementOf(plans[i].Name, nil), 0); !planned.exempt {
					add(planned)
				}
			}
		}
	}
}

// Plan returns the steps of a request, in the order in which a Bill takes them. If named, only policies that name its route apply.
func (pl *Planner) Plan(r *request.Request, named bool, a Answer) []Step {
	route := pl.set.ForRoute(r.Route)
	if named {
		route = route.Named()
	}
	pl.uses = route.plan(pl.uses[:0], r)
	steps := make([]Step, len(pl.uses))
	for i, u := range pl.uses {
		if u.p.cost.ReadsTokens() { // A log has no bodies, so the logged cost stands in for the estimate.
			u.n = max(0, a.Cost)
		} else {
			u.estimate(r)
		}
		v := u.v
		if _, listed := pl.index[numbered{v.listed, v.declared}]; !listed {
			v = v.listed
		}
		steps[i] = Step{Limit: pl.index[numbered{v.listed, v.declared}], Key: u.key, Units: u.needs(), Settled: u.n}
		steps[i].Settles = u.p.settle != nil
		steps[i].Probes = u.probes
		steps[i].ByAddress = u.omitted != 0
		steps[i].Exempt = u.v.exempt
		if u.v.exempt {
			steps[i].Units, steps[i].Settled = 0, 0
			continue
		}
		if v.Limit == 0 && u.needs() > 0 {
			steps[i].Units = v.spec.Rate.Burst + 1 // no Spec has a limit of 0, so ask for more than it ever has
		}
		if u.p.distinct != nil {
			steps[i].Value = u.p.distinct.markOf(&u).key
		}
		if u.p.resetWhen != nil && !ReadsContent(u.p.ResetWhen) {
			isDue, _ := u.p.resetWhen.Cost(r, responseOf(a.Status, a.Bytes)) // An error counts as false.
			steps[i].Resets = isDue > 0
		}
		if u.p.settle == nil {
			continue
		}
		if a.Cost >= 0 && ReadsContent(u.p.Settle) {
			steps[i].Settled = a.Cost
		} else if n, err := u.p.settle.Cost(r, responseOf(a.Status, a.Bytes)); err == nil {
			steps[i].Settled = n
		} else {
			r.Rules.Errors.Inc()
		}
	}
	return steps
}

// responseOf returns a response of which only the status and the size are known.
func responseOf(status int, bytes int64) *cost.Response {
	r := &cost.Response{Sent: bytes, Waited: -1}
	r.Received.Store(-1)
	r.Begin(status, nil)
	return r
}

var content = regexp.MustCompile(`\bresponse\s*\.\s*(json|headers|trailers|messages|server_ms|tokens|price)|\brequest\s*\.\s*(bytes|messages|tokens|price)`)

// ReadsContent reports whether a settle expression needs more of a response than its status and size.
func ReadsContent(settle string) bool { return content.MatchString(settle) }
