package demo

import (
	"fmt"
	"time"
)

func adaptive(s *stage) {
	api := s.serve(60 * time.Millisecond)
	g := s.start(`
pools: [{name: api, endpoints: [{address: "%s"}], connections: {max: 32}}]
routes: [{name: api, pool: api}]
policies: [{name: adaptive, algorithm: adaptive, limit: 60, window: 1s, burst: 10}]`, api.address)
	limit := func() float64 { return 60 * s.metrics(g).sum("weir_limiter_adaptive_factor") }
	var lowest float64
	s.plot(150, func() string {
		now := limit()
		lowest = min(lowest, now)
		return fmt.Sprintf("limit %.0f/s", now)
	})
	demand := load{URLs: urls("", g), Rate: 150}

	s.say("The limit is 60 requests per second, and clients send 150. The server has spare capacity, so the limit grows.")
	s.send(4, demand)
	s.sendUntil(demand, "the limit rises above 80", func() bool { return limit() > 80 })
	r := s.send(2, demand)
	s.checkRange("admitted in 2 s", float64(r.Admitted), 2*60+10, 120*r.elapsed+20)

	s.say("The server slows down from 60 ms to 1 s. The gateway detects this and admits fewer requests.")
	api.setDelay(time.Second)
	lowest = limit()
	r = s.send(8, demand)
	s.checkRange("the lowest limit", lowest, 15, 45)
	passed := 0
	for _, second := range r.Seconds[5:8] {
		passed += second.Sent - second.Limited
	}
	s.checkRange("requests per second that the limit allowed in the last 3 s", float64(passed)/3, 10, 50)

	s.say("The server recovers, and so does the limit.")
	api.setDelay(60 * time.Millisecond)
	s.send(3, demand)
	s.sendUntil(demand, "the limit is back at 60 or more", func() bool { return limit() >= 60 })
}
