package demo

func distributed(s *stage) {
	fleet, _ := s.startFleet(`
pools: [{name: api, endpoints: [{address: "%s"}]}]
routes:
  - {name: separate, match: {path: /separate}, pool: api}
  - {name: shared, pool: api}
policies:
  - {name: separate, routes: [separate], dimensions: [user], limit: 60, window: 1s, burst: 30, scope: local}
  - {name: shared, routes: [shared], dimensions: [user], limit: 60, window: 1s, burst: 30}`,
		s.serve(0).address)
	s.plot(300, nil)

	s.say("A user is allowed 60 requests per second but sends 300. Gateways that count separately admit 3 × 60.")
	r := s.send(3, load{URLs: urls("separate", fleet...), Rate: 300, Keys: 1})
	s.checkLimit("admitted", r.Admitted, r, 3*60, 3*30)

	s.say("In a cluster, the gateways enforce one limit together, without a database.")
	r = s.send(5, load{URLs: urls("shared", fleet...), Rate: 300, Keys: 1})
	s.checkLimit("admitted", r.Admitted, r, 60, 30)

	s.say("The user moves to gateway-3. That gateway now gets the user's whole limit, not just a third.")
	r = s.send(4, load{URLs: urls("shared", fleet[2]), Rate: 300, Keys: 1})
	s.checkLimit("admitted", r.Admitted, r, 60, 30)
}
