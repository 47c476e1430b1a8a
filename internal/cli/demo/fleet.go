package demo

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
)

const fleetConfig = `
cluster: {enabled: true, bind: "%s", advertise: "%s", join: ["%s", "%s"], key: "%s"}
control: {members: [gateway-1, gateway-2, gateway-3]}`

// startFleet shows a configuration and runs three gateways with it. They reach each other only through the relay.
func (s *stage) startFleet(config string, a ...any) ([]*gateway, *relay) {
	config = s.showConfig(config, a...)
	r, err := newRelay(s.ctx, &s.tasks, 3)
	s.must(err)
	key := make([]byte, 32)
	_, _ = rand.Read(key) // it never fails
	for i, p := range r.ports {
		s.launch(config + fmt.Sprintf(fleetConfig, p.behind, p.address, r.ports[(i+1)%3].address, r.ports[(i+2)%3].address,
			base64.StdEncoding.EncodeToString(key)))
	}
	s.awaitGateways()
	if !s.await(patience, s.fleetIsWhole) {
		s.must(errors.New("the gateways did not form a fleet in time: the machine is too busy, or a firewall blocks TCP or UDP on 127.0.0.1"))
	}
	return s.gateways, r
}

// fleetIsWhole reports whether every gateway reaches all others and the control store.
func (s *stage) fleetIsWhole() bool {
	return !slices.ContainsFunc(s.gateways, func(g *gateway) bool {
		m := s.metrics(g)
		return m.sum("weir_cluster_members", "alive") != 3 || m.sum("weir_cluster_share") != 1 || m.sum("weir_control_up") != 1
	})
}

func urls(path string, gateways ...*gateway) (list []string) {
	for _, g := range gateways {
		list = append(list, g.url+path)
	}
	return list
}
