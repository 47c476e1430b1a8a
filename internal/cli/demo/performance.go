package demo

import "time"

func performance(s *stage) {
	api := s.serve(0)
	g := s.start(`
pools: [{name: api, endpoints: [{address: "%s"}]}]
routes: [{name: api, pool: api}]
policies:
  - {name: platform, limit: 10000000, window: 1s}
  - {name: user, dimensions: [user], limit: 10000, window: 1m, algorithm: sliding_window}`, api.address)
	s.plot(200, nil)
	cpu := func() float64 { return s.metrics(g).sum("process_cpu_seconds_total") }

	s.say("32 connections send as fast as they can, for 10,000 users. Each request passes two limits.\n" +
		"Clients, gateway and server share this machine, so the gateway's CPU time is a better measure than throughput.")
	before := cpu()
	r := s.send(2, load{URLs: urls("", g), Unpaced: true, Connections: 32, Keys: 10_000})
	each := (cpu() - before) / float64(r.Sent)
	s.check(r.Sent > 0 && r.Admitted == r.Sent, "%d of %d requests were served (expected all)", r.Admitted, r.Sent)
	s.check(each > 0 && each < 250e-6, "CPU per request: %.0f µs, or %.0f requests per second per core (expected under 250 µs)", each*1e6, 1/each)
	s.checkRange("MiB of memory", s.metrics(g).sum("process_resident_memory_bytes")/(1<<20), 1, 200)

	s.say("Clients send 200 requests per second through the gateway, and another 200 directly to the server.")
	wait := s.begin(load{URLs: []string{"http://" + api.address}, Rate: 200, Duration: 6 * time.Second})
	through := s.send(6, load{URLs: urls("", g), Rate: 200, Keys: 10_000})
	direct := wait()
	ms := func(r seen, quantile float64) float64 { return r.Latency.Quantile(quantile).Seconds() * 1000 }
	s.say("  straight to the server   median %6.2f ms   p99 %6.2f ms\n  through the gateway      median %6.2f ms   p99 %6.2f ms",
		ms(direct, 0.5), ms(direct, 0.99), ms(through, 0.5), ms(through, 0.99))
	s.checkServed("requests", through.Counts)
	// On a busy machine every hop waits for a core. The slower direct requests show how long.
	added, allowed := ms(through, 0.5)-ms(direct, 0.5), min(2+3*ms(direct, 0.9), 100)
	s.check(added < allowed, "the gateway adds %.2f ms to the median (expected under %.1f ms on this machine)", added, allowed)
}
