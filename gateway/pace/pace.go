// Package pace holds request and response bodies to the bandwidth that the shaping rules allow. It only says when bytes may go: the
// caller does the I/O. A rule's flows survive a reload unless its name, its dimension or the directions it limits change.
//
// With scope: cluster, bytes first wait for this gateway's part of the fleet's rates, which package bandwidth works out. A flow's
// own rate also applies locally, so no failure of the cluster lets a flow exceed it at one gateway.
package pace

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"weir/config"
	"weir/gateway/request"
	"weir/internal/base/identity"
	"weir/internal/base/mono"
	"weir/internal/fleet/bandwidth"
	"weir/shaping"
	"weir/telemetry"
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
	directions     [2]direction
}

// direction holds a rule's settings for downloads or for uploads.
type direction struct {
	conf    shaping.PacersConfig
	fleetID uint64  // identifies it on all gateways
	pacers  *pacers // nil: unlimited
}

// limits returns the settings of a limited direction for the fleet. Equal shares satisfy every guarantee that fits in the total.
func (d *direction) limits() bandwidth.Limits {
	t := d.conf.Tiers[0]
	return bandwidth.Limits{Rate: cmp.Or(t.Rate, d.conf.Total), Burst: t.Burst, Total: d.conf.Total}
}

// pacers is the state of a direction. It outlives a reload, so that running bodies follow a change of rate or scope.
type pacers struct {
	local  *shaping.Pacers
	shared atomic.Pointer[bandwidth.Rule] // nil unless the gateways share the rule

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
		c, meaning := &conf.Shaping[i], ""
		if c.By != "" {
			meaning = rules.Meaning(c.By)
		}
		down, up := pacersConfig(c, c.Download, c.TotalDownload), pacersConfig(c, c.Upload, c.TotalUpload)
		rule := &Rule{By: rules.Index(c.By), name: c.Name, identity: identity.Of("shaping", c.Name, meaning, down.Flows > 0, up.Flows > 0)}
		rule.directions[download].conf, rule.directions[upload].conf = down, up
		rule.clusterScope = c.Scope == "cluster"
		for j := range rule.directions {
			d := &rule.directions[j]
			d.fleetID = binary.BigEndian.Uint64([]byte(identity.Of("shaping", c.Name, meaning, directionNames[j])))
			if old := live[rule.identity]; old != nil {
				d.pacers = old.directions[j].pacers
			} else if d.conf.Flows > 0 {
				d.pacers = new(pacers)
				if d.pacers.local, err = shaping.NewPacers(d.conf); err != nil {
					return nil, fmt.Errorf("shaping %s: %w", c.Name, err)
				}
			}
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

// pacersConfig describes one direction. An unlimited one has no flows.
func pacersConfig(c *config.Shaping, rate, total config.Size) shaping.PacersConfig {
	if rate == 0 && total == 0 {
		return shaping.PacersConfig{}
	}
	t := shaping.Tier{Rate: int64(rate), Burst: int64(c.BurstOf(cmp.Or(rate, total)))}
	if total > 0 {
		t.Guarantee = int64(c.Guarantee)
	}
	return shaping.PacersConfig{Tiers: []shaping.Tier{t}, Total: int64(total), Flows: maxFlows}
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
			d.pacers.shared.Store(shared[d.fleetID])
			local := d.conf
			if shared[d.fleetID] != nil { // the fleet divides the total
				l := d.limits()
				local = shaping.PacersConfig{Tiers: []shaping.Tier{{Rate: l.Rate, Burst: l.Burst}}, Flows: maxFlows}
			}
			if e := d.pacers.local.Reshape(local, now); e != nil {
				err = errors.Join(err, fmt.Errorf("shaping %s: %w", rule.name, e))
			}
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
			if d.pacers == nil || kept[d.pacers] || d.pacers.shared.Load() == nil {
				continue
			}
			if e := d.pacers.local.Reshape(d.conf, now); e != nil {
				err = errors.Join(err, fmt.Errorf("shaping %s: %w", rule.name, e))
			}
			d.pacers.shared.Store(nil)
		}
	}
	return err
}

// sharedLimits returns the limits of the directions that the gateways share, by their fleetID.
func (s *Set) sharedLimits() map[uint64]bandwidth.Limits {
	limits := map[uint64]bandwidth.Limits{}
	for _, rule := range s.rules {
		for _, d := range rule.directions {
			if s.clustered && rule.clusterScope && d.pacers != nil {
				limits[d.fleetID] = d.limits()
			}
		}
	}
	return limits
}

// ForRoute returns the rule of a route, or nil.
func (s *Set) ForRoute(name string) *Rule { return cmp.Or(s.byRoute[name], s.everywhere) }

// Stats returns the metrics of each limited direction of each rule.
func (s *Set) Stats() (all []telemetry.PacingStats) {
	for _, rule := range s.rules {
		for i, name := range directionNames {
			if p := rule.directions[i].pacers; p != nil {
				all = append(all, telemetry.PacingStats{Rule: rule.name, Direction: name, PacersStats: p.stats()})
			}
		}
	}
	return all
}

// LimitsDownload reports whether r slows responses down. A nil rule does not.
func (r *Rule) LimitsDownload() bool { return r != nil && r.directions[download].pacers != nil }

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
	for i, b := range [...]*Body{download: down, upload: up} {
		if p := r.directions[i].pacers; p != nil {
			b.pacers = p
			b.key = key.Lo
			b.flow = p.local.Hold(key, 0, now)
		}
	}
}
