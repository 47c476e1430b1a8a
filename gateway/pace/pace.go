// Package pace holds request and response bodies to the bandwidth that the shaping rules allow. It only says when bytes may go: the
// caller does the I/O. A rule's flows survive a reload unless its name, its dimension or the directions it limits change.
package pace

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"weir/config"
	"weir/gateway/request"
	"weir/internal/identity"
	"weir/internal/mono"
	"weir/shaping"
	"weir/telemetry"
)

const (
	maxFlows  = 1 << 16               // that a rule tells apart at once; about 15 MB
	pollEvery = 50 * time.Millisecond // how often a waiting body checks that it is still wanted
)

// Registry keeps flows across reloads. The zero value is ready, and it is safe for concurrent use.
type Registry struct{ current atomic.Pointer[Set] }

// Set holds the shaping rules of one configuration. It is immutable.
type Set struct {
	rules      []*Rule
	byRoute    map[string]*Rule
	everywhere *Rule
}

// Rule is a compiled shaping rule.
type Rule struct {
	By int // the dimension that tells flows apart, or -1 for a single flow

	name, identity string
	directions     [2]struct {
		conf   shaping.PacersConfig
		pacers *shaping.Pacers // nil: unlimited
	}
}

// Indices of Rule.directions.
const (
	download = iota
	upload
)

// Compile compiles the shaping rules of conf. It changes nothing that is in force.
func (r *Registry) Compile(conf *config.Config, rules *request.Rules) (s *Set, err error) {
	live := map[string]*Rule{}
	for _, rule := range cmp.Or(r.current.Load(), &Set{}).rules {
		live[rule.identity] = rule
	}
	s = &Set{byRoute: map[string]*Rule{}}
	for i := range conf.Shaping {
		c, meaning := &conf.Shaping[i], ""
		if c.By != "" {
			meaning = rules.Meaning(c.By)
		}
		down, up := pacersConfig(c, c.Download, c.TotalDownload), pacersConfig(c, c.Upload, c.TotalUpload)
		rule := &Rule{By: rules.Index(c.By), name: c.Name, identity: identity.Of("shaping", c.Name, meaning, down.Flows > 0, up.Flows > 0)}
		rule.directions[download].conf, rule.directions[upload].conf = down, up
		for j := range rule.directions {
			if d, old := &rule.directions[j], live[rule.identity]; old != nil {
				d.pacers = old.directions[j].pacers
			} else if d.conf.Flows > 0 {
				if d.pacers, err = shaping.NewPacers(d.conf); err != nil {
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
	for _, rule := range s.rules {
		for _, d := range rule.directions {
			if d.pacers == nil {
				continue
			}
			if e := d.pacers.Reshape(d.conf, now); e != nil {
				err = errors.Join(err, fmt.Errorf("shaping %s: %w", rule.name, e))
			}
		}
	}
	r.current.Store(s)
	return err
}

// ForRoute returns the rule of a route, or nil.
func (s *Set) ForRoute(name string) *Rule { return cmp.Or(s.byRoute[name], s.everywhere) }

// Stats returns the metrics of each limited direction of each rule.
func (s *Set) Stats() (all []telemetry.PacingStats) {
	for _, rule := range s.rules {
		for i, name := range [...]string{download: "download", upload: "upload"} {
			if p := rule.directions[i].pacers; p != nil {
				all = append(all, telemetry.PacingStats{Rule: rule.name, Direction: name, PacersStats: p.Stats()})
			}
		}
	}
	return all
}

// View is one direction of a rule, as the admin API shows it.
type View struct {
	Rule      string `json:"rule"`
	Direction string `json:"direction"`
	Flows     int    `json:"flows"`
	Waiting   int    `json:"waiting"`
	Bytes     uint64 `json:"bytes"`
}

// Views is Stats for the admin API. It never returns nil.
func (s *Set) Views() []View {
	views := []View{}
	for _, st := range s.Stats() {
		views = append(views, View{st.Rule, st.Direction, st.Flows, st.Waiting, st.Bytes})
	}
	return views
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
			h := req.Hash(v)
			key = shaping.Key{Hi: h.Hi, Lo: h.Lo}
		}
	}
	for i, b := range [...]*Body{download: down, upload: up} {
		if p := r.directions[i].pacers; p != nil {
			b.flow = p.Hold(key, 0, now)
		}
	}
}

// Body paces one body, or one direction of a tunnel. The zero value never waits. It belongs to one goroutine at a time.
type Body struct {
	Waited time.Duration // in Next, so far

	flow *shaping.Flow
	turn shaping.Turn
}

// Paced reports whether a rule limits b.
func (b *Body) Paced() bool { return b.flow != nil }

// Next waits until some of n bytes may go, and returns how many. If it has to wait, it first calls before, which may be nil, and
// then polls gone. It gives up and returns 0 if before returns false or gone returns true.
func (b *Body) Next(n int, before, gone func() bool) int {
	if b.flow == nil {
		return n
	}
	now := mono.Now()
	n = min(n, b.flow.Chunk(now))
	wait := b.flow.Reserve(&b.turn, n, now)
	if wait > 0 && before != nil && !before() {
		b.turn.Cancel(n, mono.Now())
		return 0
	}
	for ; wait > 0; wait = b.turn.Wait(now) {
		began := now
		time.Sleep(min(wait, pollEvery))
		now = mono.Now()
		b.Waited += now.Sub(began)
		if wait > pollEvery && gone() {
			b.turn.Cancel(n, now)
			return 0
		}
	}
	return n
}

// End releases the flow and resets b.
func (b *Body) End(now mono.Time) {
	if b.flow != nil {
		b.turn.Cancel(0, now)
		b.flow.Release(now)
		*b = Body{}
	}
}
