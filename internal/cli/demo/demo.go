// Package demo shows the product's promises with real gateways, and checks that they come true.
//
// Each demonstration is a script in a file of its own name. Its gateways are child processes on loopback, and its clients and
// upstream servers run in this process. Upper bounds in checks follow from the configuration and the measured time.
// Lower bounds leave room for a busy machine.
package demo

import (
	"context"
	"fmt"
	"io"
	"time"
)

// Demo is one demonstration.
type Demo struct {
	Name, Promise string
	script        func(*stage)
}

// All lists the demonstrations.
var All = []Demo{
	{"distributed", "three gateways enforce one limit", distributed},
	{"adaptive", "a limit adapts to the server's capacity", adaptive},
	{"backpressure", "three gateways work together to protect the servers", backpressure},
	{"cascade", "an overloaded service doesn't take its callers down", cascade},
	{"tenants", "a noisy tenant hurts only itself", tenants},
	{"customers", "a customer changes plans, and its usage carries over", customers},
	{"hierarchy", "limits nest: user, tenant, platform", hierarchy},
	{"shaping", "bursts are smoothed, and bandwidth is shared", shaping},
	{"forecast", "the demand forecast rises before the morning peak", forecast},
	{"failure", "a limit survives a store outage, a network partition and a crash", failure},
	{"performance", "the gateway adds little overhead per request", performance},
}

// Options configure a run.
type Options struct {
	Gateway []string // the command that starts a gateway, without its -c flag
	Sweeper []string // a command that calls Sweep
	Out     io.Writer
	Keep    bool // go on with the last load until the context ends, for an hour at most
}

// Outcome counts the checks of a run.
type Outcome struct {
	Passed, Failed int
	Took           time.Duration
}

// Run plays the demonstration and cleans up. An error means that it did not reach its end.
func (d Demo) Run(ctx context.Context, o Options) (Outcome, error) {
	room, err := newSandbox(o.Sweeper)
	if err != nil {
		return Outcome{}, err
	}
	defer room.close()
	ctx, cancel := context.WithCancel(ctx)
	s := &stage{Options: o, ctx: ctx, sandbox: room, began: time.Now()}
	defer s.tasks.Wait()
	defer cancel()

	fmt.Fprintf(o.Out, "== %s: %s\n", d.Name, d.Promise)
	done := make(chan struct{})
	go func() { // stage.must may end this goroutine
		defer close(done)
		d.script(s)
		if !s.hasInnerListener { // Otherwise the gateways also count the services' calls.
			s.compareCounts()
		}
		s.outcome.Took = time.Since(s.began)
		s.say("%d of %d checks passed in %.0f s.", s.outcome.Passed, s.outcome.Passed+s.outcome.Failed, s.outcome.Took.Seconds())
		if o.Keep {
			s.keep()
		}
	}()
	<-done
	return s.outcome, s.err
}
