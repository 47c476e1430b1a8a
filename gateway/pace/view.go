package pace

import (
	"strings"

	"weir/internal/fleet/bandwidth"
)

// View is one direction of a rule, as the admin API shows it. Flows, Waiting and Bytes are those of this gateway.
type View struct {
	Rule      string `json:"rule" doc:"The name of the bandwidth rule."`
	Direction string `json:"direction" doc:"The direction of the traffic: download or upload."`
	Flows     int    `json:"flows" doc:"The number of flows (groups of transfers that share a rate) on this gateway."`
	Waiting   int    `json:"waiting" doc:"The number of transfers waiting for bandwidth on this gateway."`
	Bytes     uint64 `json:"bytes" doc:"The number of bytes transferred under this rule on this gateway."`

	// The other fields are set only for a rule with scope: cluster.
	Scope     string `json:"scope,omitempty" doc:"Set to cluster if the rule is shared by the fleet. Omitted for local rules."`
	FleetRate int64  `json:"fleet_rate,omitempty" doc:"The combined rate on all gateways, in bytes per second. Present only for shared rules."`
	FlowRate  int64  `json:"flow_rate,omitempty" doc:"The current limit per flow, in bytes per second. It can be lowered to keep all flows within the rule's total rate. Present only for shared rules."`
	Gateways  int    `json:"gateways,omitempty" doc:"The number of gateways that are transferring data. Present only for shared rules."`
	Unshared  string `json:"unshared,omitempty" doc:"Why a shared rule is not being enforced across the fleet, and how to fix it."`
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
			if rule.clusterScope {
				v.addFleet(p.shared.Load())
			}
			views = append(views, v)
		}
	}
	return views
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
