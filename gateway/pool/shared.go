package pool

import (
	"encoding/json"
	"fmt"
	"slices"

	"weir/gateway/pool/load"
	"weir/internal/base/identity"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/shaping"
	"weir/shaping/permits"
)

// This file connects a pool with scope cluster to the permits of the fleet.

// shareWith makes p draw its permits from fleet once it is installed. fleet may be nil.
func (p *Pool) shareWith(fleet *permits.Node, settings *load.Settings) {
	p.fleet = fleet
	p.shared.Servers = serversID(p.Conf)
	p.shared.Signals, p.shared.Shed = settings.ForCoordinator()
	if !p.readsLoad {
		p.shared.Signals.Endpoints = 0
	}
}

// serversID identifies the servers that a pool leads to, whatever their order.
func serversID(c *config.Pool) string {
	var addresses []string
	for _, e := range c.Endpoints {
		addresses = append(addresses, e.Address)
	}
	slices.Sort(addresses)
	source, _ := json.Marshal(c.Discovery)
	return fmt.Sprintf("%x", identity.Of(addresses, string(source)))
}

// shareLocked gives the coordinator the settings that a gate of this gateway's own would have. tuning may be nil.
func (p *Pool) shareLocked(gate shaping.GateConfig, tuning *shaping.EstimatorConfig, now mono.Time) {
	s := p.shared
	s.Limit = gate.Limit
	s.PerEndpoint = p.Conf.Connections.Max
	s.Length = gate.MaxLength
	s.MaxWait = gate.MaxWait
	s.Aging = gate.Aging
	s.ShareTime = gate.ShareTime
	s.LongWait = gate.LongWait
	if tuning != nil && gate.LongWait > 0 {
		s.TestLength = gate.MaxLength
	}
	s.MinIsFloor = gate.Floor == shaping.DefaultMin
	if !s.MinIsFloor {
		s.Floor = gate.Floor
	}
	if tuning != nil {
		s.Adaptive = true
		s.ByGroup = true
		s.Tuning = *tuning
		s.Uncapped = p.tuning.Max == resolved.Uncapped
	}
	if s.Uncapped {
		s.Tuning.Max = min(s.Tuning.Max, shaping.DefaultMax)
	}
	if shared := p.load.Shared(); shared != nil {
		shared.Configure(s, now)
	} else {
		shared = p.fleet.Share(p.Name, p.gate, p.balancer, s, now)
		shared.SetPreemptor(&p.preemptible)
		p.load.SetShared(shared)
	}
}

// endSharing leaves the gate with the permits that it holds, if it has been sharing them.
func (s *state) endSharing(now mono.Time) {
	if shared := s.load.SetShared(nil); shared != nil {
		shared.End(now)
	}
}

// localPools returns the names of the pools whose permits are not shared.
func (s *Set) localPools() (names []string) {
	for _, p := range s.pools {
		if p.fleet == nil {
			names = append(names, p.Name)
		}
	}
	return names
}

// peek forecasts how a request would fare in the queue.
func (p *Pool) peek(c shaping.Class, now mono.Time) shaping.Forecast {
	if shared := p.load.Shared(); shared != nil {
		return shared.Peek(c, now)
	}
	return p.gate.Peek(c, now)
}
