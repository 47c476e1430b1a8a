package pace

import (
	"strings"

	"weir/internal/bandwidth"
)

// View is one direction of a rule, as the admin API shows it. Flows, Waiting and Bytes are those of this gateway.
type View struct {
	Rule      string `json:"rule"`
	Direction string `json:"direction"`
	Flows     int    `json:"flows"`
	Waiting   int    `json:"waiting"`
	Bytes     uint64 `json:"bytes"`

	// The other fields are set only for a rule with scope: cluster.
	Scope     string `json:"scope,omitempty"`
	FleetRate int64  `json:"fleet_rate,omitempty"` // bytes per second at all gateways together
	FlowRate  int64  `json:"flow_rate,omitempty"`  // bytes per second that one flow may have now; a total can lower it
	Gateways  int    `json:"gateways,omitempty"`   // the number of gateways at which bytes flow
	Unshared  string `json:"unshared,omitempty"`   // why the rates don't hold for the fleet, and what to do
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
		v.Unshared = "this gateway is not in a cluster: write cluster: {enabled: true}"
		return
	}
	st := shared.Status()
	v.FleetRate = st.Rate
	v.FlowRate = st.Level
	v.Gateways = st.Gateways
	const advice = ": give all gateways the same rule"
	switch {
	case len(st.Unshared) > 0:
		v.Unshared = "the rule is missing, is local or has another dimension at " + strings.Join(st.Unshared, ", ") + advice
	case len(st.Different) > 0:
		v.Unshared = "the rule has other rates at " + strings.Join(st.Different, ", ") + advice
	}
}
