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
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"weir/tests/bench/stats"
)

var tenantsScript = strings.Replace(clientsScript, "i % 100)", "i % 1000)", 1)

// usageTrials is how often the gateways are started. Each trial should last a minute, which is the interval of usage events.
const usageTrials = 4

// contender is one gateway of the usage benchmark.
type contender struct {
	name, leg     string
	set           settings
	micros, rates []float64 // CPU per request and requests per second, by trial
}

// runUsage measures what usage, events and traces add to the CPU per request.
func runUsage(ctx context.Context, opt *options) error {
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the gateway reports a failure
		w.Header().Set("Content-Type", "application/x-protobuf")
	}))
	defer collector.Close()

	off := settings{NoBooks: true, NoRecording: true}
	counting := &contender{name: "usage and events", leg: "weir", set: settings{NoRecording: true}}
	traces := settings{NoRecording: true, OTLP: collector.URL}
	current := []*contender{
		{name: "none (baseline)", leg: "weir", set: off},
		{name: "none, second copy (control)", leg: "weir", set: off},
		counting,
		{name: "usage, events and 1 % traces", leg: "weir", set: traces},
		{name: "usage, events and traffic recording", leg: "weir"},
	}
	earlier := &contender{name: legBefore, leg: legBefore, set: counting.set}
	all := current
	if opt.before != "" {
		all = append(all, earlier)
	}
	for trial := range usageTrials {
		fmt.Fprintf(os.Stderr, "trial %d of %d\n", trial+1, usageTrials)
		if err := usageTrial(ctx, opt, all); err != nil {
			return err
		}
	}
	if opt.before != "" {
		fmt.Print(comparedWithEarlier(counting.name, counting.micros, earlier.micros))
	}
	shares, err := usageShares(ctx, opt, traces)
	if err != nil {
		return fmt.Errorf("profile: %w", err)
	}
	method := fmt.Sprintf(usageMethod, usageTrials, time.Duration(opt.rounds)*opt.duration, stats.Of(counting.rates).Median, versionOfLeg(opt, "weir"))
	return publish(opt, heading(opt, "The cost of usage, events and traces")+usageTable(current)+shares+method)
}

// usageTable compares each contender with the first, trial by trial.
func usageTable(all []*contender) string {
	table := "| features | CPU per request, µs | × baseline | ratio in each trial |\n|---|--:|---|---|\n"
	table += fmt.Sprintf("| %s | %.2f | – | – |\n", all[0].name, stats.Of(all[0].micros).Median)
	for _, c := range all[1:] {
		ratios := pairwise(c.micros, all[0].micros, over)
		mean, each := 0.0, ""
		for _, ratio := range ratios {
			mean += ratio / float64(len(ratios))
			each += fmt.Sprintf("%.3f ", ratio)
		}
		table += fmt.Sprintf("| %s | %.2f | **%.3f** ± %.3f | %s|\n", c.name, stats.Of(c.micros).Median, mean, stats.StandardError(ratios), each)
	}
	return table
}

func newBroker() (*kfake.Cluster, error) {
	return kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "weir.events"))
}

// usageTrial starts all gateways, loads them at the same time on one core, and adds the results to the contenders.
func usageTrial(ctx context.Context, opt *options, all []*contender) error {
	sets := make([]settings, len(all))
	for i, c := range all {
		sets[i] = c.set
		if c.set.NoBooks {
			continue
		}
		broker, err := newBroker() // one each, because the gateways have the same name
		if err != nil {
			return err
		}
		defer broker.Close()
		sets[i].Kafka = broker.ListenAddrs()[0]
	}
	r, err := newRig(ctx, opt, settings{})
	if err != nil {
		return err
	}
	defer r.close()
	script := filepath.Join(r.dir, "requests.lua")
	if err := os.WriteFile(script, []byte(tenantsScript), 0o644); err != nil {
		return err
	}
	accounts := make([]*account, len(all))
	for i, c := range all {
		l, err := r.gateway(ctx, c.leg, sets[i])
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		accounts[i] = &account{leg: l}
	}
	var begin time.Time
	for round := range 1 + opt.rounds {
		if round == 1 { // round 0 warms up
			begin = time.Now()
		}
		// The loads take turns at starting first.
		err := atOnce(accounts, func(i int, _ *account) error { return accounts[(i+round)%len(accounts)].load(ctx, opt, script) })
		if err != nil {
			return err
		}
	}
	loaded := time.Since(begin)
	for i, c := range all {
		a := accounts[i]
		c.micros = append(c.micros, a.perRequest())
		c.rates = append(c.rates, float64(a.total-a.requests[0])/loaded.Seconds())
		if c.set.NoBooks {
			continue
		}
		if err := checkSinks(a.leg, loaded); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	return nil
}

// usageShares profiles a gateway that has a core to itself, and returns a table of where the added time goes.
func usageShares(ctx context.Context, opt *options, set settings) (string, error) {
	broker, err := newBroker()
	if err != nil {
		return "", err
	}
	defer broker.Close()
	set.Kafka = broker.ListenAddrs()[0]
	r, err := newRig(ctx, opt, settings{})
	if err != nil {
		return "", err
	}
	defer r.close()
	profile, err := r.profile(ctx, edgeLoad{settings: set, script: tenantsScript})
	if err != nil {
		return "", err
	}
	table := "\nThe next table comes from a CPU profile of one gateway that saturates a core, with usage, events and 1 % traces:\n\n| work | share of the CPU |\n|---|---:|\n"
	for _, part := range []struct{ name, functions string }{
		{"counting, on the request path", `Bill\)\.(Open|FindPayer|jointRow)$|Set\)\.prices$|exchange\)\.record$|Meter\)\.Prefetch$`},
		{"journal, usage store, events and time series, in the background", `weir/internal/usage/|weir/internal/monitor/events|franz-go`},
		{"creating and exporting spans", `exportSpans|weir/internal/telemetry/otlp|net/http\.\(\*persistConn`},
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

// perRequest returns the µs of CPU per request after the first round.
func (a *account) perRequest() float64 {
	return micros(a.cpu[len(a.cpu)-1]-a.cpu[0]) / float64(a.total-a.requests[0])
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
## Method

All rows use the same binary. The baseline has usage, events, traces and traffic recording turned off. The gateways share one core
and run at the same time, each under full load from its own wrk process, so noise affects them equally.

Even identical processes can differ by a percent or two, so the benchmark runs %d trials of %v, each with new processes. CPU per request
is the median of the trials. The ratio is their mean, ± the standard error. Each row of the profile is based on a few dozen samples,
so it may be off by a few tenths of a percentage point.

The configuration has 20 routes and three token buckets, and there are 10,000 clients in 1,000 tenants. The usage store is a file in
data_dir, with four rows per tenant. Events go to franz-go's in-memory broker, and traces go over OTLP/HTTP to a server that discards them.
The run fails if a sink fails or drops data. One local policy also counts by tenant, so usage counting reuses its hash.
Without such a policy, each request needs one more hash.

CPU time covers the whole process, including the journal, the usage store and the usage events that are sent every minute. This background
work depends on the number of tenants, not on the number of requests. Each gateway here gets only part of a core, and serves about
%.0f requests per second. The overhead per request is lower on a busier gateway, and higher on a quieter one.

- %s

Repeat with ` + "`make bench-usage`.\n"
