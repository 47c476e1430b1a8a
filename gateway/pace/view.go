package pace

import (
	"cmp"
	"math"
	"strings"
	"time"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/telemetry"
	"weir/shaping/bandwidth"
)

// View is one direction of a rule, as the admin API shows it. Flows, Waiting and Bytes are those of this gateway.
type View struct {
	Rule      string `json:"rule" doc:"The name of the bandwidth rule."`
	Direction string `json:"direction" doc:"The direction of the traffic: download or upload."`
	Flows     int    `json:"flows" doc:"The number of flows (groups of transfers that share a rate) on this gateway."`
	Waiting   int    `json:"waiting" doc:"The number of transfers waiting for bandwidth on this gateway."`
	Bytes     uint64 `json:"bytes" doc:"The number of bytes transferred under this rule on this gateway."`
	Rate      int64  `json:"rate" doc:"The bytes transferred in the last second on this gateway."`

	Overrides      *[]ClassView `json:"overrides,omitempty" doc:"The flows of each override, followed by those that match none. Present only if the rule has overrides."`
	GuaranteesKept *float64     `json:"guarantees_kept,omitempty" doc:"The share of their guarantees that the busy flows get, from 0 to 1. Present only once the guarantees have not fit in the total for three seconds."`

	// The other fields are set only for a rule with scope: cluster.
	Scope     string `json:"scope,omitempty" doc:"Set to cluster if the rule is shared by the fleet. Omitted for local rules."`
	FleetRate int64  `json:"fleet_rate,omitempty" doc:"The combined rate on all gateways, in bytes per second. Present only for shared rules."`
	FlowRate  int64  `json:"flow_rate,omitempty" doc:"The current limit per flow, in bytes per second. It can be lowered to keep all flows within the rule's total rate. Present only for shared rules."`
	Gateways  int    `json:"gateways,omitempty" doc:"The number of gateways that are transferring data. Present only for shared rules."`
	Unshared  string `json:"unshared,omitempty" doc:"Why a shared rule is not being enforced across the fleet, and how to fix it."`
}

// ClassView is the flows of one override in one direction, at this gateway.
type ClassView struct {
	Name      string `json:"name" doc:"The override's name or position, or default for the flows that match no override."`
	When      string `json:"when,omitempty" doc:"The override's condition."`
	Rate      int64  `json:"rate" doc:"The bytes transferred in the last second on this gateway."`
	Bytes     uint64 `json:"bytes" doc:"The number of bytes transferred on this gateway."`
	BusyFlows int    `json:"busy_flows" doc:"The number of flows that are transferring data on this gateway."`
	FlowRate  int64  `json:"flow_rate" doc:"The current limit per flow, in bytes per second."`
}

// lastingShortfall is longer than the moments in which many short requests overlap.
const lastingShortfall = 3 * time.Second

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

// OverrideStats returns the metrics of each limited direction of each override.
func (s *Set) OverrideStats() (all []telemetry.OverrideStats) {
	for _, v := range s.Views() {
		for _, c := range *cmp.Or(v.Overrides, new([]ClassView)) {
			all = append(all, telemetry.OverrideStats{Rule: v.Rule, Direction: v.Direction, Name: c.Name, Bytes: c.Bytes, BusyFlows: c.BusyFlows})
		}
	}
	return all
}

// Views is Stats for the admin API. It never returns nil.
func (s *Set) Views() []View {
	views := []View{}
	for _, rule := range s.rules {
		for i, name := range directionNames {
			p := rule.directions[i].pacers
			if p == nil {
				continue
			}
			st := p.stats()
			v := View{Rule: rule.name, Direction: name, Flows: st.Flows, Waiting: st.Waiting, Bytes: st.Bytes}
			for _, l := range *p.lanes.Load() {
				_, rate := l.meter.add(0, mono.Now())
				v.Rate += rate
			}
			if classes := rule.classViews(&rule.directions[i], mono.Now()); classes != nil {
				v.Overrides = &classes // A slice would keep programs from comparing views.
			}
			kept, lasted := p.local.Shortfall(mono.Now())
			shared := p.lane(0).shared
			if shared != nil {
				fleet := shared.Status()
				kept, lasted = fleet.Kept, fleet.ShortFor
			}
			if lasted >= lastingShortfall {
				v.GuaranteesKept = new(math.Floor(100*kept) / 100)
			}
			if rule.clusterScope {
				v.addFleet(shared)
			}
			views = append(views, v)
		}
	}
	return views
}

// classViews returns nil for a rule without overrides. It leaves out the classes that have no limit in d.
func (r *Rule) classViews(d *direction, now mono.Time) (views []ClassView) {
	lanes, tiers := *d.pacers.lanes.Load(), d.pacers.local.Tiers(now)
	if len(r.classes) == 1 || len(lanes) != len(r.classes) || len(tiers) != len(lanes) { // A reload may have overtaken r.
		return nil
	}
	for n := range r.classes {
		i := (n + 1) % len(r.classes)
		if d.isUnlimited(i) {
			continue
		}
		v := ClassView{Name: r.classes[i].name, When: r.classes[i].text, BusyFlows: tiers[i].Busy, FlowRate: tiers[i].Rate}
		v.Bytes, v.Rate = lanes[i].meter.add(0, now)
		if lanes[i].shared != nil {
			fleet := lanes[i].shared.Status()
			v.BusyFlows, v.FlowRate = fleet.Busy, fleet.Level
		}
		views = append(views, v)
	}
	return views
}

// Explained is the bandwidth that a request would get. Rates are in bytes per second.
type Explained struct {
	Rule      string `json:"rule" doc:"The name of the bandwidth rule."`
	Override  string `json:"override,omitempty" doc:"The name or position of the first override that the request matches, if any."`
	When      string `json:"when,omitempty" doc:"That override's condition."`
	Download  int64  `json:"download,omitempty" doc:"The flow's highest download rate, in bytes per second. Omitted if there is no limit."`
	Upload    int64  `json:"upload,omitempty" doc:"The flow's highest upload rate, in bytes per second. Omitted if there is no limit."`
	Guarantee int64  `json:"guarantee,omitempty" doc:"The rate that the flow gets first on a full link, in bytes per second."`
	Weight    int64  `json:"weight,omitempty" doc:"The flow's share of what the guarantees leave. Present only if the rule has a total."`
}

// Explain returns the bandwidth of a request's flow, or nil if r is nil.
func (r *Rule) Explain(req *request.Request) *Explained {
	if r == nil {
		return nil
	}
	class := r.classOf(req)
	e := &Explained{Rule: r.name}
	if class > 0 {
		e.Override, e.When = r.classes[class].name, r.classes[class].text
	}
	for i, rate := range [...]*int64{download: &e.Download, upload: &e.Upload} {
		if d := &r.directions[i]; !d.isUnlimited(class) {
			l := d.limits(class)
			*rate = l.Rate
			e.Guarantee = max(e.Guarantee, l.Guarantee)
			e.Weight = max(e.Weight, l.Weight)
		}
	}
	return e
}

// addFleet fills in the fields of a rule with scope: cluster. shared is nil if the gateway is not in a cluster.
func (v *View) addFleet(shared *bandwidth.Rule) {
	v.Scope = "cluster"
	if shared == nil {
		v.Unshared = "this gateway is not in a cluster; set cluster.enabled to true"
		return
	}
	st := shared.Status()
	v.FleetRate = st.Rate
	v.FlowRate = st.Level
	v.Gateways = st.Gateways
	const advice = ": give all gateways the same rule"
	switch {
	case len(st.Unshared) > 0:
		v.Unshared = "the rule is missing, is local or uses a different dimension on " + strings.Join(st.Unshared, ", ") + advice
	case len(st.Different) > 0:
		v.Unshared = "the rule has different rates on " + strings.Join(st.Different, ", ") + advice
	}
}
