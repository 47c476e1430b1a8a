package demo

import (
	"fmt"
	"time"
)

func shaping(s *stage) {
	api := s.serve(0)
	g := s.start(`
pools: [{name: api, endpoints: [{address: "%s"}]}]
routes:
  - {name: files, match: {path: /file}, pool: api}
  - {name: jobs, pool: api}
policies:
  - {name: smooth, routes: [jobs], algorithm: leaky_bucket, limit: 20, window: 1s, burst: 100,
     action: queue, max_wait: 5s}
shaping:
  - {name: files, routes: [files], by: tenant, download: 512KiB, total_download: 640KiB, burst: 64KiB,
     overrides: [{when: 'tenant == "gold"', guarantee: 384KiB}]}`, api.address)
	s.plot(40, nil)
	download := func(tenant string, connections int) load {
		return load{URLs: urls("file", g), Tenants: mix{{Name: tenant}}, Unpaced: true, Connections: connections, Duration: 5 * time.Second}
	}

	s.say("Clients send 40 jobs per second for 2 s. The gateway accepts them all and forwards 20 per second.")
	r := s.send(2, load{URLs: urls("jobs", g), Rate: 40})
	s.checkServed("jobs", r.Counts)
	s.checkRange("jobs per second at the server", float64(api.requests.Load())/r.elapsed, 14, 21)

	s.say("A tenant downloads files of %d KiB over 4 connections. Together they get 512 KiB per second.", fileKiB)
	s.chart.note = func() string {
		return fmt.Sprintf("%.1f MiB shaped so far", s.metrics(g).sum("weir_shaping_bytes_total")/(1<<20))
	}
	r = s.send(4, download("acme", 4))
	s.checkLimit("KiB", r.Admitted*fileKiB, r, 512, 64+fileKiB)

	s.say("A second tenant opens 12 connections. Each tenant gets half of the total of 640 KiB per second.\n" +
		"The bars still show the first tenant.")
	wait := s.begin(download("greedy", 12))
	r = s.send(5, download("acme", 4))
	greedy := wait()
	s.checkRange("KiB per second over 4 connections", float64(r.Admitted*fileKiB)/r.elapsed, 240, 400)
	s.checkRange("KiB per second over 12 connections", float64(greedy.Admitted*fileKiB)/greedy.elapsed, 240, 400)

	s.say("The tenant gold has a guarantee of 384 KiB per second. Beside three others, it gets that and a quarter of the rest.\n" +
		"The bars now show gold.")
	others := download("", 12)
	others.Tenants = mix{{Name: "acme"}, {Name: "globex"}, {Name: "initech"}}
	wait = s.begin(others)
	r = s.send(5, download("gold", 4))
	wait()
	s.checkRange("KiB per second for gold", float64(r.Admitted*fileKiB)/r.elapsed, 384, 512)
}
