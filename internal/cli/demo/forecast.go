package demo

import (
	"fmt"
	"time"

	"weir/internal/admin/api"
)

func forecast(s *stage) {
	const step = 10 * time.Minute
	monday := time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC)
	clock := monday.Add(8 * time.Hour)
	s.env = []string{"WEIR_REPLAY_CLOCK=" + clock.Format(time.RFC3339)}
	server := s.serve(100 * time.Millisecond)
	g := s.start(`
pools: [{name: api, endpoints: [{address: "%s"}], connections: {max: 32}}]
routes: [{name: api, pool: api}]
analytics: {interval: 10m}`, server.address)
	skipTo := func(day int, timeOfDay time.Duration) {
		for end := monday.AddDate(0, 0, day).Add(timeOfDay); clock.Before(end); clock = clock.Add(step) {
			_, err := api.StepReplay.Call(s.ctx, g.client(), api.None{})
			s.must(err)
		}
	}
	expected := func() float64 { return s.metrics(g).sum("weir_pool_demand_forecast") }
	s.plot(150, func() string {
		if permits := expected(); permits > 0 {
			return fmt.Sprintf("%s, forecast %.0f permits", clock.Format("Mon 15:04"), permits)
		}
		return clock.Format("Mon 15:04") + ", no forecast yet"
	})
	quiet, peak := load{URLs: urls("", g), Rate: 50}, load{URLs: urls("", g), Rate: 150}

	s.say("This is a replay: the traffic is real, but the gateway's clock skips through three mornings.\n" +
		"Each request takes 100 ms. Clients send 50 per second, and 150 from 9:00 on. That takes 5 permits, and then 15.")
	for day := range 2 {
		skipTo(day, 8*time.Hour)
		s.send(3, quiet)
		skipTo(day, 9*time.Hour)
		s.send(5, peak)
	}

	s.say("On Wednesday, the gateway has seen the peak twice. Its forecast rises ten minutes early, so an autoscaler has time to act.")
	skipTo(2, 9*time.Hour-2*step)
	s.send(2, quiet)
	s.checkRange("the forecast at 8:40", expected(), 2, 7)
	skipTo(2, 9*time.Hour-step)
	s.send(2, quiet)
	s.checkRange("the forecast at 8:50", expected(), 10, 20)
}
