package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"weir/tests/bench/stats"
)

var tenantsScript = strings.Replace(clientsScript, "i % 100)", "i % 1000)", 1)

// contender is a gateway that is compared with the build before, or with itself without books.
type contender struct {
	name, leg, beside string
	set               settings
	rounds            int
}

// runUsage measures what books, events and traces add to the CPU per request.
func runUsage(ctx context.Context, opt *options) error {
	if opt.before == "" {
		return errors.New("usage needs -before: a build without books")
	}
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "weir.events"))
	if err != nil {
		return err
	}
	defer broker.Close()
	kafka := broker.ListenAddrs()[0]
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the gateway reports a failure
		w.Header().Set("Content-Type", "application/x-protobuf")
	}))
	defer collector.Close()

	few, books, traces := max(2, opt.rounds/4), settings{Kafka: kafka}, settings{Kafka: kafka, OTLP: collector.URL}
	report := heading(opt, "The cost of usage, events and traces") +
		"| gateway | CPU µs/request | the other, meanwhile | ratio | requests/s | MiB | measured for |\n|---|---:|---:|---|---:|---:|---:|\n"
	for _, c := range []contender{
		{"the build before (control)", legBefore, legBefore, settings{}, few},
		{"books off", "weir", legBefore, settings{NoBooks: true}, few},
		{"books and events", "weir", legBefore, books, opt.rounds},
		{"books, events and 1 % traces", "weir", legBefore, traces, opt.rounds},
		{"nginx", "nginx", legBefore, settings{}, max(2, few/2)},
		{"books and events, beside this build with books off", "weir", "weir", books, opt.rounds},
	} {
		row, err := c.measure(ctx, opt)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		fmt.Fprint(os.Stderr, row)
		report += row
	}
	shares, err := usageShares(ctx, opt, traces)
	if err != nil {
		return fmt.Errorf("profile: %w", err)
	}
	report += shares + usageMethod
	for _, name := range []string{"weir", legBefore, "nginx"} {
		report += "- " + versionOfLeg(opt, name) + "\n"
	}
	return publish(opt, report)
}

// measure loads c and the other gateway at the same time on one core, and returns c's row of the table.
func (c contender) measure(ctx context.Context, opt *options) (string, error) {
	r, err := newRig(ctx, opt, settings{})
	if r != nil {
		defer r.close()
	}
	if err != nil {
		return "", err
	}
	script := filepath.Join(r.dir, "requests.lua")
	own, errOwn := r.gateway(ctx, c.leg, c.set)
	before, errBefore := r.gateway(ctx, c.beside, settings{NoBooks: c.beside != legBefore})
	if err := errors.Join(errOwn, errBefore, os.WriteFile(script, []byte(tenantsScript), 0o644)); err != nil {
		return "", err
	}
	a, b := &account{leg: own}, &account{leg: before}
	var begin time.Time
	for round := range 1 + c.rounds {
		if round == 1 { // round 0 warms up
			begin = time.Now()
		}
		var errs [2]error
		var both sync.WaitGroup
		for i := range errs {
			both.Go(func() { errs[i] = []*account{a, b}[(i+round)%2].load(ctx, opt, script) })
		}
		both.Wait()
		if err := errors.Join(errs[:]...); err != nil {
			return "", err
		}
	}
	if c.set.Kafka != "" {
		if err := checkSinks(own, time.Since(begin)); err != nil {
			return "", err
		}
	}
	var ratios []float64
	for i := range c.rounds {
		ratios = append(ratios, a.perRequest(i, i+1)/b.perRequest(i, i+1))
	}
	cpu, base, long := a.perRequest(0, c.rounds), b.perRequest(0, c.rounds), time.Since(begin)
	resident, err := residentMiB(own.server.pid())
	return fmt.Sprintf("| %s | %.2f | %.2f | **%.3f** ± %.3f | %.0f | %.0f | %.0f s |\n", c.name, cpu, base, cpu/base, stats.StandardError(ratios),
		float64(a.requests[c.rounds]-a.requests[0])/long.Seconds(), resident, long.Seconds()), err
}

// usageShares profiles a gateway that has a core to itself, and returns a table of where the added time goes.
func usageShares(ctx context.Context, opt *options, set settings) (string, error) {
	r, err := newRig(ctx, opt, settings{})
	if r != nil {
		defer r.close()
	}
	if err != nil {
		return "", err
	}
	profile, err := r.profile(ctx, set, tenantsScript)
	if err != nil {
		return "", err
	}
	table := "\nIn a profile of one gateway on a saturated core, with books, events and 1 % traces:\n\n| work | share of the CPU |\n|---|---:|\n"
	for _, part := range []struct{ name, functions string }{
		{"counting, on the request path", `Bill\)\.(Open|record)$|exchange\)\.used$|Meter\)\.(Locate|Prefetch)$`},
		{"journal, books, events and series, in the background", `weir/usage/|weir/events|franz-go`},
		{"making and sending spans", `exportSpans|weir/telemetry/otlp|net/http\.\(\*persistConn`},
	} {
		out, err := exec.CommandContext(ctx, "go", "tool", "pprof", "-top", "-nodefraction=0", "-focus="+part.functions, profile).Output()
		share := regexp.MustCompile(`accounting for \S+, ([\d.]+)%`).FindSubmatch(out)
		if share == nil {
			return "", errors.Join(fmt.Errorf("go tool pprof printed %q", out), err)
		}
		table += fmt.Sprintf("| %s | %s %% |\n", part.name, share[1])
	}
	return table, nil
}

// account holds a gateway's running totals after each round, so that work between the rounds counts too.
type account struct {
	leg      *leg
	cpu      []time.Duration
	requests []int64
	total    int64
}

func (a *account) load(ctx context.Context, opt *options, script string) error {
	res, err := runWrk(ctx, opt.loadCore, "http://"+a.leg.address+requestPath, opt.conns, opt.duration, script)
	if err != nil {
		return err
	}
	used, err := readCPU(a.leg.server.pid())
	a.total += res.Requests
	a.cpu, a.requests = append(a.cpu, used.Total), append(a.requests, a.total)
	return errors.Join(err, noErrors(res))
}

// perRequest returns the µs of CPU per request between the ends of two rounds.
func (a *account) perRequest(from, to int) float64 {
	return micros(a.cpu[to]-a.cpu[from]) / float64(a.requests[to]-a.requests[from])
}

// checkSinks fails if the gateway saved work by not delivering.
func checkSinks(l *leg, loaded time.Duration) error {
	resp, err := http.Get("http://" + l.admin + "/api/v1/sinks")
	if err != nil {
		return err
	}
	defer resp.Body.Close() //nolint:errcheck // read only
	var state struct {
		Warnings []string
		Sinks    []struct {
			Name        string
			LastSuccess string `json:"last_success"`
		}
	}
	if err := json.NewDecoder(resp.Body).Decode(&state); err != nil {
		return err
	}
	for _, s := range state.Sinks {
		if s.LastSuccess == "" && loaded >= time.Minute {
			state.Warnings = append(state.Warnings, "sink "+s.Name+" got nothing")
		}
	}
	if len(state.Warnings) > 0 {
		return errors.New(strings.Join(state.Warnings, "; "))
	}
	return nil
}

const usageMethod = `
## How it is measured

Each gateway runs at the same time as the build before, unless its row names another. Both are pinned to the same core, each under its own wrk at full speed.
They therefore meet the same noise. Compare the ratios between rows, not the microseconds. ± is the standard error over the rounds. The control shows how much two equal
processes differ.

The setup is that of [HTTP/1.1](h1.md), with 10,000 clients in 1,000 tenants. The books are a file in data_dir, with four rows per tenant. Events go
to franz-go's in-memory broker, and traces by OTLP/HTTP to a server that discards them. A sink that fails or drops anything fails the run.

CPU is all the time of the process, including the journal, the books and the minute's usage events. That work depends on the number of tenants,
not of requests. Each gateway has half a core here: the work weighs half as much on a saturated core, and more on an idle one.

Repeat with ` + "`make bench-usage`.\n\n"
