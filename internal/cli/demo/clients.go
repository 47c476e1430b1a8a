package demo

import (
	"fmt"
	"strings"
	"time"

	"weir/internal/cli/loadgen"
)

type (
	load   = loadgen.Options
	counts = loadgen.Counts
	mix    = []loadgen.Tenant
)

// seen is what the clients of one load saw.
type seen struct {
	loadgen.Result
	elapsed float64 // seconds, until the last response
}

// begin starts a load, and returns a function that waits for its result.
func (s *stage) begin(l load) (wait func() seen) {
	var r seen
	done := make(chan error, 1)
	s.tasks.Go(func() {
		began := time.Now()
		result, err := loadgen.Run(s.ctx, l)
		r = seen{result, time.Since(began).Seconds()}
		done <- err
	})
	return func() seen {
		s.must(<-done)
		if behind := r.Late + r.Unsent; behind*4 > r.Sent {
			fmt.Fprintf(s.Out, "  note %d requests were sent late or not at all. This machine is busy, which can cause a check to fail.\n", behind)
		}
		for url, group := range r.URLs {
			for _, g := range s.gateways {
				if strings.HasPrefix(url, g.url) {
					g.clients.add(group.Counts)
				}
			}
		}
		return r
	}
}

// send runs a load for some seconds, and draws a row of the chart for each.
func (s *stage) send(seconds int, l load) seen {
	s.lastLoad = l
	rows := make(chan counts, seconds)
	l.Duration, l.Progress = time.Duration(seconds)*time.Second, func(second loadgen.Second) { rows <- second.Counts }
	wait := s.begin(l)
	for range seconds {
		select {
		case c := <-rows:
			s.draw(c, s.chart.report())
		case <-s.ctx.Done():
		case <-time.After(patience): // an invalid load reports no progress
			return wait()
		}
	}
	return wait()
}

// sendUntil runs a load until the condition is true, and checks that this happens in time.
func (s *stage) sendUntil(l load, claim string, condition func() bool) {
	l.Duration = time.Second
	ok := condition()
	for end := time.Now().Add(patience); !ok && time.Now().Before(end); {
		wait := s.begin(l)
		time.Sleep(l.Duration * 3 / 4) // ask the gateways during the load: a pause after it would refill their buckets
		ok = condition()
		note := s.chart.report()
		s.draw(wait().Counts, note)
	}
	s.check(ok, "%s", claim)
}

// keep repeats the last load, so that the console has something to show.
func (s *stage) keep() {
	s.say("Traffic will keep running for an hour. Open %s/console/ and press Ctrl-C when you are done.", s.gateways[0].admin)
	s.lastLoad.Duration = time.Hour
	_, s.err = loadgen.Run(s.ctx, s.lastLoad)
}

// responses are the counts that both clients and gateways know.
type responses struct{ all, admitted, limited, errors int }

func (r *responses) add(c counts) {
	*r = responses{r.all + c.Sent, r.admitted + c.Admitted, r.limited + c.Limited, r.errors + c.Shed + c.Other}
}

func (m metrics) responses() responses {
	const name = "weir_http_requests_total"
	return responses{int(m.sum(name)), int(m.sum(name, "2xx")), int(m.sum("weir_refusals_total", "limited")), int(m.sum(name, "5xx"))}
}

// settledMetrics gives a gateway time to count its last responses, which it does after sending them.
func (s *stage) settledMetrics(g *gateway) (m metrics) {
	s.await(2*time.Second, func() bool {
		m = s.metrics(g)
		return m.responses() == g.clients
	})
	return m
}

// compareCounts prints what each gateway reports beside what its clients saw.
func (s *stage) compareCounts() {
	const row = "  %-20s %9v %9v %9v %9v\n"
	fmt.Fprintf(s.Out, "\n"+row, "", "requests", "admitted", "limited", "5xx")
	agree := true
	for _, g := range s.gateways {
		r, c := s.settledMetrics(g).responses(), g.clients
		fmt.Fprintf(s.Out, row, g.name+" reports", r.all, r.admitted, r.limited, r.errors)
		fmt.Fprintf(s.Out, row, "  its clients saw", c.all, c.admitted, c.limited, c.errors)
		agree = agree && r == c && c.all == c.admitted+c.limited+c.errors
	}
	s.check(agree, "every request got a response, and the gateway and client counts match")
}
