package demo

func hierarchy(s *stage) {
	g := s.start(`
pools: [{name: api, endpoints: [{address: "%s"}]}]
routes: [{name: api, pool: api}]
policies:
  - {name: platform, limit: 150, window: 1s, burst: 75}
  - {name: tenant, parent: platform, dimensions: [tenant], limit: 40%%, burst: 30}
  - {name: user, parent: tenant, dimensions: [tenant, user], limit: 25%%, burst: 10}`, s.serve(0).address)
	s.plot(250, nil)
	checkLevel := func(r seen, policy string, rate, burst float64) {
		s.checkLimit("admitted", r.Admitted, r, rate, burst)
		s.check(r.Refusals[policy] > r.Limited/2, "%d of %d refusals name the policy %q (expected most)", r.Refusals[policy], r.Limited, policy)
	}
	demand := load{URLs: urls("", g), Rate: 250, Tenants: mix{{Name: "acme"}}, Keys: 1}

	s.say("The platform allows 150 requests per second. Each tenant is allowed 60, and each user 15.\n" +
		"One user sends 250. Refused requests don't count against the tenant or the platform.")
	checkLevel(s.send(4, demand), "user", 15, 10)

	s.say("The tenant spreads its requests over 25 users. Each is within its limit, but the tenant is not.")
	demand.Keys = 25
	checkLevel(s.send(4, demand), "tenant", 60, 30)

	s.say("Five tenants send 50 requests per second each. All are within their limits, but the platform limit is reached.")
	demand.Tenants = mix{{Name: "acme"}, {Name: "globex"}, {Name: "hooli"}, {Name: "initech"}, {Name: "umbrella"}}
	checkLevel(s.send(4, demand), "platform", 150, 75)
}
