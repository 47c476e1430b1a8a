package switches

import (
	"cmp"
	"fmt"

	"weir/gateway/request"
	"weir/internal/telemetry"
)

// State says whether a switch is on for one caller. Why is for people, and never holds the caller's value.
type State struct {
	On  bool   `json:"on" doc:"Whether the feature flag is on for this client."`
	Why string `json:"why" doc:"Why the feature flag is on or off."`

	ByLoad bool `json:"by_load,omitempty" doc:"Whether the feature flag is off because the load has reached off_above."`
}

// state explains what Decide does. An empty route stands for any of the switch's routes.
func (t *toggle) state(route, caller string) State {
	switch {
	case t.State != "on":
		return State{Why: "the flag is turned off"}
	case route != "" && !t.covers(route):
		return State{Why: "not enabled for this route"}
	case t.load.off.Load():
		return State{Why: fmt.Sprintf("load reached %g", float64(t.OffAbove)), ByLoad: true}
	case t.Share == 1:
		return State{On: true, Why: "enabled for every caller"}
	case t.Share == 0:
		return State{Why: "the rollout is at 0%"}
	case caller == "":
		return State{Why: fmt.Sprintf("the %v rollout requires a value for %s", t.Share, t.By)}
	case t.includes(caller):
		return State{On: true, Why: fmt.Sprintf("this %s is in the %v rollout", t.By, t.Share)}
	}
	return State{Why: fmt.Sprintf("this %s is outside the %v rollout", t.By, t.Share)}
}

// States evaluates every switch for a caller with those values of dimensions. The error names an unknown dimension.
func (s *Set) States(values map[string]string) (map[string]State, error) {
	for name := range values {
		if _, ok := s.rules.Lookup(name); !ok {
			return nil, fmt.Errorf("there is no dimension %q: use one from the configuration, or ip, host, path, method or route", name)
		}
	}
	states := make(map[string]State, len(s.all))
	for _, t := range s.all {
		states[t.Name] = t.state(values["route"], cmp.Or(values[t.By], s.defaults[t.By]))
	}
	return states, nil
}

// Explain evaluates every switch for a request that has its route.
func (s *Set) Explain(req *request.Request) map[string]State {
	states := make(map[string]State, len(s.all))
	for _, t := range s.all {
		states[t.Name] = t.state(req.Route, t.caller(req))
	}
	return states
}

// Stats returns the switches' metrics.
func (s *Set) Stats() []telemetry.SwitchStats {
	all := make([]telemetry.SwitchStats, len(s.all))
	for i, t := range s.all {
		all[i].Name = t.Name
		if t.State != "on" {
			continue
		}
		if all[i].Degraded = t.load.off.Load(); !all[i].Degraded {
			all[i].Share = float64(t.Share)
		}
	}
	return all
}
