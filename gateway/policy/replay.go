package policy

import (
	"regexp"
	"time"

	"weir/config"
	"weir/gateway/request"
	"weir/internal/escrow"
	"weir/limiter"
)

// Limit describes one limiter: a policy with the numbers of one override, or of none.
type Limit struct {
	Policy     string
	Dimensions []string
	Spec       limiter.Spec
	Soft       bool          // it never refuses
	RetriesFor time.Duration // how long a refused request may keep asking
}

// Step is what a request asks of one Limit.
type Step struct {
	Limit          int // an index of Planner.Limits
	Key            limiter.Key
	Units, Settled int64 // up front, and after the response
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
	index map[*variant]int // of Limits
	uses  []use
}

// NewPlanner compiles the policies of a validated configuration.
func NewPlanner(c *config.Config, rules *request.Rules) (*Planner, error) {
	g := &Registry{Counts: escrow.NewNode(0, (*limiter.Budget)(nil).ForCounts())}
	g.current.Store(new(Set))
	set, err := g.Compile(c, rules)
	if err != nil {
		return nil, err
	}
	pl := &Planner{set: set, index: map[*variant]int{}}
	for _, p := range set.policies {
		for _, v := range p.variants {
			pl.index[v] = len(pl.Limits)
			pl.Limits = append(pl.Limits, v.limit())
		}
	}
	return pl, nil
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
		u.estimate(r)
		steps[i] = Step{Limit: pl.index[u.v.listed], Key: u.key, Units: u.needs(), Settled: u.n}
		if u.v.listed.Limit == 0 && u.needs() > 0 {
			steps[i].Units = u.v.listed.spec.Rate.Burst + 1 // no Spec has a limit of 0, so ask for more than it ever has
		}
		if u.p.settle == nil {
			continue
		}
		if a.Cost >= 0 && ReadsContent(u.p.Settle) {
			steps[i].Settled = a.Cost
		} else if n, err := u.p.settle.Cost(r, &response{status: a.Status, bytes: a.Bytes}); err == nil {
			steps[i].Settled = n
		} else {
			r.Rules.Errors.Inc()
		}
	}
	return steps
}

var content = regexp.MustCompile(`\bresponse\s*\.\s*(json|headers|trailers|messages)|\brequest\s*\.\s*messages`)

// ReadsContent reports whether a settle expression needs more of a response than its status and size.
func ReadsContent(settle string) bool { return content.MatchString(settle) }
