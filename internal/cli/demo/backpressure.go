package demo

import (
	"fmt"
	"slices"
	"time"
)

func backpressure(s *stage) {
	steady, flaky := s.serve(100*time.Millisecond), s.serve(100*time.Millisecond)
	fleet, _ := s.startFleet(`
pools:
  - name: api
    endpoints: [{address: "%s"}, {address: "%s"}]
    balance: round_robin
    connections: {max: 8}
    breaker: {failure_threshold: 5, timeout: 2s, max_timeout: 2s}
    health: {passive: {consecutive_failures: 0, error_rate: 0%%}}  # leave failures to the breaker
routes: [{name: api, pool: api, priority: {from: "header:x-priority", default: normal}}]
backpressure:
  concurrency: {scope: cluster}  # 8 permits for each server, for all gateways together
  queue: {by: tenant}
  load_shedding: {}
  signals: {cpu: off, memory: off}`, steady.address, flaky.address)
	breakersAre := func(state float64) bool {
		differs := func(g *gateway) bool { return s.metrics(g).sum("weir_breaker_state", flaky.address) != state }
		return !slices.ContainsFunc(fleet, differs)
	}
	s.plot(400, func() string {
		m := s.metrics(fleet[0])
		return fmt.Sprintf("%2.0f of %.0f permits in use, %3.0f waiting",
			m.sum("weir_concurrency_fleet_inflight"), m.sum("weir_concurrency_fleet_limit"), m.sum("weir_queue_fleet_depth"))
	})
	calm := load{URLs: urls("", fleet...), Rate: 60}

	s.say("Together, two servers can handle 160 requests per second. Clients send 60 through three gateways.")
	s.checkServed("requests", s.send(2, calm).Counts)

	s.say("One server starts returning 503. Each gateway's breaker opens, and the other server takes over.")
	flaky.broken.Store(true)
	s.sendUntil(calm, "the breakers open", func() bool { return breakersAre(breakerOpen) })
	flaky.requests.Store(0)
	s.checkServed("requests", s.send(3, calm).Counts)
	s.checkRange("trial requests to the broken server", float64(flaky.requests.Load()), 0, float64(9*len(fleet)))

	s.say("The server recovers. After a few successful trial requests, it receives traffic again.")
	flaky.broken.Store(false)
	s.sendUntil(calm, "the breakers close", func() bool { return breakersAre(breakerClosed) })

	s.say("Clients send 400 requests per second, and a tenth of them are critical. The fleet sheds low-priority requests.")
	r := s.send(5, load{URLs: calm.URLs, Rate: 400,
		TenantHeader: "X-Priority", Tenants: mix{{Name: "critical"}, {Name: "low", Weight: 9}}})
	s.checkServed("critical requests", r.Tenants["critical"].Counts)
	s.checkRange("requests shed without waiting", float64(r.Reasons["shed"]), 100, float64(r.Tenants["low"].Sent))
	s.checkRange("requests that the servers completed", float64(r.Admitted), 60*r.SendingSeconds, 160*r.elapsed)

	s.say("Tenant 'wide' floods all three gateways, and 'narrow' floods only gateway-3. Each gets half of the permits.\n" +
		"The bars show the traffic from 'narrow'.")
	wide := s.begin(load{URLs: calm.URLs, Rate: 240, Duration: 5 * time.Second,
		TenantHeader: "X-Tenant", Tenants: mix{{Name: "wide"}}})
	narrow := s.send(5, load{URLs: urls("", fleet[2]), Rate: 240, TenantHeader: "X-Tenant", Tenants: mix{{Name: "narrow"}}})
	both := narrow.Admitted + wide().Admitted
	s.checkRange("percentage of served requests that came from 'narrow'", 100*float64(narrow.Admitted)/float64(max(1, both)), 40, 60)

	s.say("The spike ends, and load shedding stops automatically.")
	calm.TenantHeader, calm.Tenants = "X-Priority", mix{{Name: "low"}}
	s.send(2, calm)
	s.sendUntil(calm, "nothing is shed", func() bool { return s.chart.last.Shed == 0 })
	s.checkServed("low-priority requests", s.send(2, calm).Counts)
}

// The values of weir_breaker_state.
const (
	breakerClosed = 0
	breakerOpen   = 2
)
