// Package switches decides which of the applications' feature toggles are on for a request. It takes no lock and allocates nothing.
//
// A hash of the switch's name and the caller's value gives each caller a position from 0 to 1, and a share covers the positions
// below it. So gateways agree without talking, a larger share contains a smaller one, and two switches pick independently.
package switches

import (
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/config"
)

// Set holds the switches of one configuration. It is safe for concurrent use.
type Set struct {
	all      []*toggle // by name
	rules    *request.Rules
	defaults map[string]string // of the dimensions
}

type toggle struct {
	*config.Switch
	by   int // the dimension; -1: none
	seed uint64
	load *overload
}

// Compile compiles the switches of c. A switch that load has turned off in old, which may be nil, stays off.
func Compile(c *config.Config, rules *request.Rules, old *Set) *Set {
	s := &Set{rules: rules, defaults: map[string]string{}}
	for _, d := range c.Dimensions {
		s.defaults[d.Name] = d.Default
	}
	byName := func(a, b *toggle) int { return strings.Compare(a.Name, b.Name) }
	for i := range c.Switches {
		conf := &c.Switches[i]
		t := &toggle{Switch: conf, by: rules.Index(conf.By), seed: hash(conf.Name), load: &overload{since: mono.Never}}
		if old != nil && t.OffAbove > 0 {
			if j, found := slices.BinarySearchFunc(old.all, t, byName); found {
				t.load = old.all[j].load
			}
		}
		s.all = append(s.all, t)
	}
	slices.SortFunc(s.all, byName)
	return s
}

// Route holds the switches that can be on for a route. It is nil if there are none.
type Route []*toggle

// ForRoute returns the switches of the route with that name.
func (s *Set) ForRoute(name string) (r Route) {
	for _, t := range s.all {
		if t.State == "on" && t.covers(name) {
			r = append(r, t)
		}
	}
	return r
}

func (t *toggle) covers(route string) bool {
	return len(t.Routes) == 0 || slices.Contains(t.Routes, route)
}

// Decide sets req.Switches. Call it once, so that the cache, retries and the mirror all see the same switches.
func (r Route) Decide(req *request.Request) {
	for _, t := range r {
		if t.load.off.Load() || t.Share < 1 && !t.includes(t.caller(req)) {
			continue
		}
		if len(req.Switches) > 0 {
			req.Switches = append(req.Switches, ',')
		}
		req.Switches = append(req.Switches, t.Name...)
	}
}

func (t *toggle) caller(req *request.Request) (value string) {
	if t.by >= 0 {
		value, _ = req.SentDimension(t.by)
	}
	return value
}

// includes reports whether a caller is in the share. The formula must never change, or an upgrade would move callers.
func (t *toggle) includes(caller string) bool {
	return caller != "" && float64(mix(t.seed+hash(caller))>>11) < float64(t.Share)*(1<<53)
}

// hash is FNV-1a, mixed so that similar strings end far apart.
func hash(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return mix(h)
}

// mix is the finalizer of SplitMix64.
func mix(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}

// People see these features come and go, so a switch waits longer than the gateway's own degraded features.
const (
	offAfter = 500 * time.Millisecond
	onAfter  = 5 * time.Second
	onBelow  = 0.9 // times off_above
)

// overload says whether load has turned a switch off. It outlives a reload.
type overload struct {
	off   atomic.Bool
	since mono.Time // when the load began to call for the other state, or mono.Never
}

// Tick turns switches off and on by the load, and logs each change. Calls must not overlap, even on different sets.
func (s *Set) Tick(now mono.Time, load float64, log *slog.Logger) {
	for _, t := range s.all {
		l, limit := t.load, float64(t.OffAbove)
		off, crossed, wait := l.off.Load(), limit > 0 && load >= limit, offAfter
		if off {
			crossed, wait = load < onBelow*limit, onAfter
		}
		switch {
		case !crossed:
			l.since = mono.Never
		case l.since == mono.Never:
			l.since = now
		case now.Sub(l.since) >= wait:
			l.since = mono.Never
			l.off.Store(!off)
			if t.State == "on" {
				log.Info("feature flag changed because of load", "switch", t.Name, "on", off, "load", math.Round(100*load)/100, "off_above", limit)
			}
		}
	}
}
