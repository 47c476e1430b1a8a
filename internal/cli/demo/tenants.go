package demo

import "time"

func tenants(s *stage) {
	g := s.start(`
pools:
  - {name: api, endpoints: [{address: "%s"}]}
  - {name: reports, endpoints: [{address: "%s"}], connections: {max: 10}}
routes:
  - {name: reports, match: {path: /reports}, pool: reports}
  - {name: vendor, match: {path: /vendor}, pool: api}
  - {name: api, pool: api}
policies:
  - {name: vendor, routes: [vendor], algorithm: leaky_bucket, limit: 50, window: 1s, burst: 50,
     action: queue, max_wait: 1s, order: fair}
  - name: plan
    routes: [api]
    dimensions: [tenant]
    limit: 20
    window: 1s
    overrides: [{when: tenant == "gold", limit: 80, burst: 40}]
backpressure: {queue: {by: tenant, weights: [{value: gold, weight: 3}], max_wait: 1s}}`,
		s.serve(0).address, s.serve(100*time.Millisecond).address)
	s.plot(310, nil)
	everyone := mix{{Name: "noisy", Weight: 180}, {Name: "gold", Weight: 120}, {Name: "quiet", Weight: 10}}

	s.say("Each second, tenant 'noisy' sends 180 requests, 'gold' sends 120 and 'quiet' sends 10. Their plans allow 20, 80 and 20.")
	r := s.send(5, load{URLs: urls("", g), Rate: 310, Tenants: everyone})
	s.checkLimit("admitted for tenant 'noisy'", r.Tenants["noisy"].Admitted, r, 20, 20)
	s.checkLimit("admitted for tenant 'gold'", r.Tenants["gold"].Admitted, r, 80, 40)
	s.checkServed("quiet", r.Tenants["quiet"].Counts)

	s.say("The tenants move to a route without limits, whose server can handle only 100 requests per second.\n" +
		"The queue is fair: all requests from 'quiet' are served, and 'gold' is served three times as often as 'noisy'.")
	checkFairShares(s, s.send(6, load{URLs: urls("reports", g), Rate: 310, Tenants: everyone}))

	s.say("Now they call a vendor that allows 50 requests per second in all. The limit's queue shares that rate in the same way.")
	r = s.send(6, load{URLs: urls("vendor", g), Rate: 310, Tenants: everyone})
	checkFairShares(s, r)
	s.checkLimit("admitted for all tenants", r.Admitted, r, 50, 1)
}

func checkFairShares(s *stage, r seen) {
	s.checkServed("quiet", r.Tenants["quiet"].Counts)
	gold, noisy := r.Tenants["gold"].Admitted, r.Tenants["noisy"].Admitted
	s.check(2*noisy < gold && gold < 4*noisy, "%d requests were served for 'gold' and %d for 'noisy' (expected 2 to 4 times as many for 'gold')", gold, noisy)
}
