// Package pace holds request and response bodies to the bandwidth that the shaping rules allow. It only says when bytes may go: the
// caller does the I/O. A rule's flows survive a reload unless its name, its dimension or the directions it limits change.
//
// A rule's own flows form one class, and each override forms another.
//
// With scope: cluster, bytes first wait for this gateway's part of the fleet's rates, which package bandwidth works out. A flow's
// own rate also applies locally, so no failure of the cluster lets a flow exceed it at one gateway.
package pace

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"weir/gateway/request"
	"weir/internal/base/identity"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/shaping"
	"weir/shaping/bandwidth"
)

const maxFlows = 1 << 16 // that a rule tells apart at once; about 15 MB

// Registry keeps flows across reloads. The zero value is ready, and it is safe for concurrent use.
type Registry struct {
	current atomic.Pointer[Set]
	shared  atomic.Pointer[bandwidth.Node]
}

// Shared returns the node that paces the rules with scope: cluster.
func (r *Registry) Shared() *bandwidth.Node {
	if r.shared.Load() == nil {
		r.shared.CompareAndSwap(nil, new(bandwidth.Node))
	}
	return r.shared.Load()
}

// Set holds the shaping rules of one configuration. It is immutable.
type Set struct {
	rules      []*Rule
	byRoute    map[string]*Rule
	everywhere *Rule
	clustered  bool // the gateway is in a cluster
}

// Rule is a compiled shaping rule.
type Rule struct {
	By int // the dimension that tells flows apart, or -1 for a single flow

	name, identity string
	clusterScope   bool
	classes        []class // the rule's own, and then its overrides
	directions     [2]direction
	countError     func() // for a condition that has failed
}

// direction holds a rule's settings for downloads or for uploads.
type direction struct {
	conf     shaping.PacersConfig // with a tier for each class
	fleetIDs []uint64             // identities of the classes on all gateways
	pacers   *pacers              // nil: unlimited
}

// limits returns the settings of a class for the fleet.
func (d *direction) limits(class int) bandwidth.Limits {
	t := d.conf.Tiers[class]
	l := bandwidth.Limits{Rate: cmp.Or(t.Rate, d.conf.Total), Burst: t.Burst, Total: d.conf.Total, Guarantee: t.Guarantee, Weight: t.Weight}
	if class > 0 {
		l.Parent = d.fleetIDs[0]
	}
	return l
}

// pacers is the state of a direction. It outlives a reload, so that running bodies follow a change of rate or scope.
type pacers struct {
	local *shaping.Pacers
	lanes atomic.Pointer[[]lane] // by class

	// A piece can wait for the fleet's rate, for the cap and for the local pacer. These count it once.
	waits   atomic.Uint64
	waiting atomic.Int64
}

func (p *pacers) stats() shaping.PacersStats {
	st := p.local.Stats()
	st.Waits = p.waits.Load()
	st.Waiting = int(p.waiting.Load())
	return st
}

// Indices of Rule.directions.
const (
	download = iota
	upload
)

var directionNames = [...]string{download: "download", upload: "upload"}

// Compile compiles the shaping rules of conf. It changes nothing that is in force.
func (r *Registry) Compile(conf *config.Config, rules *request.Rules) (s *Set, err error) {
	live := map[string]*Rule{}
	for _, rule := range cmp.Or(r.current.Load(), &Set{}).rules {
		live[rule.identity] = rule
	}
	s = &Set{byRoute: map[string]*Rule{}, clustered: conf.Cluster.Enabled}
	for i := range conf.Shaping {
		c := &conf.Shaping[i]
		rule, err := compileRule(c, rules)
		if err == nil {
			err = rule.continueFrom(live[rule.identity])
		}
		if err != nil {
			return nil, fmt.Errorf("shaping %s: %w", c.Name, err)
		}
		s.rules = append(s.rules, rule)
		if len(c.Routes) == 0 {
			s.everywhere = rule
		}
		for _, route := range c.Routes {
			s.byRoute[route] = rule
		}
	}
	return s, nil
}

func compileRule(c *config.Shaping, rules *request.Rules) (rule *Rule, err error) {
	meaning := ""
	if c.By != "" {
		meaning = rules.Meaning(c.By)
	}
	rule = &Rule{By: rules.Index(c.By), name: c.Name, clusterScope: c.Scope == "cluster", countError: rules.Errors.Inc}
	if rule.classes, err = compileClasses(c, rules); err != nil {
		return nil, err
	}
	for i, name := range directionNames {
		d := &rule.directions[i]
		d.conf = pacersConfig(c, i)
		d.fleetIDs = []uint64{numberOf("shaping", c.Name, meaning, name)}
		for j := 1; j < len(d.conf.Tiers); j++ { // Gateways share an override only if they agree on all of it.
			t := d.conf.Tiers[j]
			d.fleetIDs = append(d.fleetIDs, numberOf(d.fleetIDs[0], rule.classes[j].condition, t.Rate, t.Burst, t.Guarantee, t.Weight))
		}
	}
	rule.identity = identity.Of("shaping", c.Name, meaning, rule.directions[download].conf.Flows > 0, rule.directions[upload].conf.Flows > 0)
	return rule, nil
}

func numberOf(parts ...any) uint64 { return binary.BigEndian.Uint64([]byte(identity.Of(parts...))) }

// continueFrom gives r the flows of its predecessor, which may be nil.
func (r *Rule) continueFrom(old *Rule) (err error) {
	for i := range r.directions {
		d := &r.directions[i]
		if old != nil {
			d.pacers = old.directions[i].pacers
		} else if d.conf.Flows > 0 {
			d.pacers = new(pacers)
			if d.pacers.local, err = shaping.NewPacers(d.conf); err != nil {
				return err
			}
			d.pacers.setLanes(r.classes, nil, nil)
		}
	}
	return nil
}

// Install puts s in force, and gives running flows their new rates. An error means that validation has a bug.
func (r *Registry) Install(s *Set, now mono.Time) (err error) {
	if old := r.current.Load(); old != nil {
		err = old.unshareDropped(s, now)
	}
	shared := r.Shared().Install(s.sharedLimits(), now)
	for _, rule := range s.rules {
		for _, d := range rule.directions {
			if d.pacers == nil {
				continue
			}
			local := d.conf
			if shared[d.fleetIDs[0]] != nil { // the fleet divides the total
				local = shaping.PacersConfig{Flows: maxFlows}
				for class := range d.conf.Tiers {
					l := d.limits(class)
					local.Tiers = append(local.Tiers, shaping.Tier{Rate: l.Rate, Burst: l.Burst})
				}
			}
			if e := d.pacers.local.Reshape(local, now); e != nil {
				err = errors.Join(err, fmt.Errorf("shaping %s: %w", rule.name, e))
			}
			d.pacers.setLanes(rule.classes, d.fleetIDs, shared)
		}
	}
	r.current.Store(s)
	return err
}

// unshareDropped makes the shared rules of s local if next doesn't continue them. Their running bodies thus keep a total.
func (s *Set) unshareDropped(next *Set, now mono.Time) (err error) {
	kept := map[*pacers]bool{}
	for _, rule := range next.rules {
		for _, d := range rule.directions {
			kept[d.pacers] = true
		}
	}
	for _, rule := range s.rules {
		for _, d := range rule.directions {
			if d.pacers == nil || kept[d.pacers] || d.pacers.lane(0).shared == nil {
				continue
			}
			if e := d.pacers.local.Reshape(d.conf, now); e != nil {
				err = errors.Join(err, fmt.Errorf("shaping %s: %w", rule.name, e))
			}
			d.pacers.setLanes(rule.classes, nil, nil)
		}
	}
	return err
}

// sharedLimits returns the limits of the directions that the gateways share, by their IDs in the fleet.
func (s *Set) sharedLimits() map[uint64]bandwidth.Limits {
	limits := map[uint64]bandwidth.Limits{}
	for _, rule := range s.rules {
		for _, d := range rule.directions {
			if s.clustered && rule.clusterScope && d.pacers != nil {
				for class, id := range d.fleetIDs {
					limits[id] = d.limits(class)
				}
			}
		}
	}
	return limits
}

// ForRoute returns the rule of a route, or nil.
func (s *Set) ForRoute(name string) *Rule { return cmp.Or(s.byRoute[name], s.everywhere) }

// LimitsDownload reports whether r slows all responses down. A nil rule does not.
func (r *Rule) LimitsDownload() bool {
	return r != nil && !slices.Contains(r.directions[download].conf.Tiers, unlimited)
}

// Apply puts both bodies of a request under r, until their End. It does nothing if r is nil or they are paced already.
func (r *Rule) Apply(req *request.Request, down, up *Body, now mono.Time) {
	if r == nil || down.Paced() || up.Paced() {
		return
	}
	var key shaping.Key
	if r.By >= 0 {
		if v, ok := req.Dimension(r.By); ok {
			h := req.ClusterHash(v) // for local rules too, so that flows survive a change of scope
			key = shaping.Key{Hi: h.Hi, Lo: h.Lo}
		}
	}
	class := r.classOf(req)
	for i, b := range [...]*Body{download: down, upload: up} {
		if d := &r.directions[i]; d.pacers != nil && !d.isUnlimited(class) {
			b.pacers = d.pacers
			b.key = key
			b.class = r.classes[class].classID
			b.follow(now)
		}
	}
}
