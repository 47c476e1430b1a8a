package demo

import (
	"fmt"
	"time"
)

func backpressure(s *stage) {
	steady, flaky := s.serve(100*time.Millisecond), s.serve(100*time.Millisecond)
	g := s.start(`
pools:
  - name: api
    endpoints: [{address: "%s"}, {address: "%s"}]
    balance: round_robin
    connections: {max: 8}
    breaker: {failure_threshold: 5, timeout: 2s, max_timeout: 2s}
    health: {passive: {consecutive_failures: 0, error_rate: 0%%}}  # leave failures to the breaker
routes: [{name: api, pool: api, priority: {from: "header:x-priority", default: normal}}]
backpressure: {load_shedding: {}, signals: {cpu: off, memory: off}}`, steady.address, flaky.address)
	breaker := func() string {
		return []string{"closed", "half open", "open"}[int(s.metrics(g).sum("weir_breaker_state", flaky.address))]
	}
	s.plot(400, func() string {
		return fmt.Sprintf("load %.1f, breaker %s", s.metrics(g).sum("weir_load", "all"), breaker())
	})
	calm := load{URLs: urls("", g), Rate: 40}

	s.say("Two servers can take 160 requests a second together. Clients send 40.")
	s.checkServed("requests", s.send(2, calm).Counts)

	s.say("One server starts to answer 503. Its breaker opens, and the other server takes over.")
	flaky.broken.Store(true)
	s.sendUntil(calm, "the breaker opens", func() bool { return breaker() == "open" })
	flaky.requests.Store(0)
	s.checkServed("requests", s.send(3, calm).Counts)
	s.checkRange("trial requests to the broken server", float64(flaky.requests.Load()), 0, 9)

	s.say("The server is repaired. A few trial requests succeed, and it is back in use.")
	flaky.broken.Store(false)
	s.sendUntil(calm, "the breaker closes", func() bool { return breaker() == "closed" })

	s.say("Clients send 400 a second, and a tenth of that is critical. The gateway sheds the low priority.")
	r := s.send(5, load{URLs: calm.URLs, Rate: 400,
		TenantHeader: "X-Priority", Tenants: mix{{Name: "critical"}, {Name: "low", Weight: 9}}})
	s.checkServed("critical requests", r.Tenants["critical"].Counts)
	s.checkRange("requests shed without waiting", float64(r.Reasons["shed"]), 100, float64(r.Tenants["low"].Sent))
	s.checkRange("requests that the servers completed", float64(r.Admitted), 60*r.SendingSeconds, 160*r.elapsed)

	s.say("The rush ends, and shedding stops by itself.")
	calm.TenantHeader, calm.Tenants = "X-Priority", mix{{Name: "low"}}
	s.send(2, calm)
	s.sendUntil(calm, "nothing is shed", func() bool { return s.chart.last.Shed == 0 })
	s.checkServed("low-priority requests", s.send(2, calm).Counts)
}
