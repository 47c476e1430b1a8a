package demo

import (
	"fmt"
	"net/http"
	"time"

	"weir/internal/admin/api"
)

// sharedBurst is a burst of 30, and as much again for the excess that gossip allows.
const sharedBurst = 60

func failure(s *stage) {
	fleet, network := s.startFleet(`
pools: [{name: api, endpoints: [{address: "%s"}]}]
routes: [{name: api, pool: api}]`, s.serve(0).address)
	alive := func() float64 { return s.metrics(fleet[0]).sum("weir_cluster_members", "alive") }
	storeUp := func() bool { return s.metrics(fleet[0]).sum("weir_control_up") == 1 }
	s.plot(240, func() string {
		return fmt.Sprintf("%.0f alive, store %s", alive(), map[bool]string{true: "up", false: "down"}[storeUp()])
	})
	demand := load{URLs: urls("", fleet...), Rate: 240, Keys: 1}
	checkLimit := func() seen {
		r := s.send(2, demand)
		s.checkLimit("admitted", r.Admitted, r, 60, sharedBurst)
		return r
	}

	s.say("A shared limit of 60 requests per second is created through the API and saved in the gateways' control store.")
	s.say("It has `sharing: approximate`, so a partition does not give each side the whole limit.")
	s.createPolicy(fleet, "shared", `"dimensions": ["user"], "limit": 60, "window": "1s", "burst": 30, "scope": "cluster", "sharing": "approximate"`)

	s.say("The control store becomes unreachable. The gateways keep enforcing the limit from their local copies.")
	began := time.Now()
	network.blockTCP()
	checkLimit()

	s.say("Now gateway-3 is cut off from the others, but not from its clients. It gives up most of its share of the limit.")
	network.isolate(2)
	s.sendUntil(demand, "gateway-3 detects that it is in the minority", func() bool {
		return s.metrics(fleet[2]).sum("weir_cluster_share") < 0.5
	})
	s.sendUntil(demand, "gateway-1 reports that the control store and one gateway are down", func() bool { return !storeUp() && alive() == 2 })
	s.say("The other two wait for two seconds, and then take over gateway-3's share.")
	s.send(2, demand)
	split := checkLimit()
	s.checkRange("admitted by gateway-3 alone", float64(split.URLs[demand.URLs[2]].Admitted), 0, 12*split.elapsed)

	s.say("The network is repaired.")
	network.repair(s.ctx)
	s.sendUntil(demand, "all three gateways reconnect to each other and to the control store", s.fleetIsWhole)

	s.say("gateway-2 is killed with kill -9, and its clients move to the other two. Its share of the limit goes unused for a while.")
	s.kill(fleet[1])
	survivors := []*gateway{fleet[0], fleet[2]}
	demand.URLs = urls("", survivors...)
	s.send(6, demand)
	s.sendUntil(demand, "two gateways are left, and they admit the whole limit again", func() bool {
		return s.chart.last.Admitted >= 54 && alive() == 2
	})
	// A minority keeps a tenth of its share, and healing can add a burst.
	admitted, seconds := fleet[0].clients.admitted+fleet[1].clients.admitted+fleet[2].clients.admitted, time.Since(began).Seconds()
	s.checkRange(fmt.Sprintf("admitted during %.0f s of failures", seconds), float64(admitted), 30*seconds, 62*seconds+sharedBurst+30)
	s.createPolicy(survivors, "after-the-crash", `"limit": 1000, "window": "1s"`)
}

// createPolicy sends a policy to the first gateway, and checks that it reaches all of them.
func (s *stage) createPolicy(gateways []*gateway, name, fields string) {
	text := api.ItemText{Body: fmt.Appendf(nil, `{"name": %q, %s}`, name, fields)}
	ok := s.await(patience, func() bool { // the store refuses changes during an election
		reply, err := api.Policies.Create.Send(s.ctx, gateways[0].client(), text)
		if reply.Status == 0 {
			s.must(err)
		}
		return reply.Status < http.StatusInternalServerError
	})
	for _, g := range gateways {
		ok = ok && s.await(patience, func() bool {
			_, err := api.Policies.Get.Call(s.ctx, g.client(), api.ItemQuery{Name: name})
			return err == nil
		})
	}
	s.check(ok, "the new policy %q reaches %d gateways", name, len(gateways))
}
