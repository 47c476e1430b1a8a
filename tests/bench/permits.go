package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/tests/bench/stats"
)

const permitsGoal = 1.02 // of the CPU of an earlier weir

// permitsConfig has the defaults, and one limit that never refuses.
const permitsConfig = `
node: {name: %s, data_dir: ""}
admin: {address: "%s"}
listeners: [{name: web, address: "%s"}]
telemetry: {access_log: {output: "off"}, log: {level: warn}}
dimensions: [{name: api_key, from: "header:x-api-key"}, {name: tenant, from: "header:x-tenant"}]
pools: [{name: api, endpoints: [{address: "%s"}]}]
routes: [{name: api, pool: api}]
policies: [{name: key, dimensions: [api_key], limit: 1000000, window: 1s}]
`

// permitsCase compares two gateways. One with backpressure is in a cluster of two.
type permitsCase struct {
	name          string
	control       bool   // both gateways are the earlier weir
	earlier, this string // keys of backpressure
}

// The gradient's minimum is above the load's connections, so that its permits stay free.
var permitsCases = []permitsCase{
	{name: "control: the earlier weir twice", control: true},
	{name: "the same file, without backpressure"},
	{
		name:    "`fixed`, `scope: cluster`",
		earlier: "concurrency: {algorithm: fixed}",
		this:    "concurrency: {algorithm: fixed, scope: cluster}",
	},
	{
		name:    "`gradient`, `scope: cluster`, a queue by tenant",
		earlier: "concurrency: {algorithm: gradient, min: 256}, queue: {by: tenant}",
		this:    "concurrency: {algorithm: gradient, min: 256, scope: cluster}, queue: {by: tenant}",
	},
	{
		name:    "the same with `share: time`",
		earlier: "concurrency: {algorithm: gradient, min: 256}, queue: {by: tenant}",
		this:    "concurrency: {algorithm: gradient, min: 256, scope: cluster}, queue: {by: tenant, share: time}",
	},
}

// permitsLeg is a gateway under load, with the other member of its cluster.
type permitsLeg struct {
	*leg
	partner *leg    // nil without a cluster; it gets no requests, and coordinates shared permits
	idle    float64 // the part of a core that the partner uses without any load
}

// permitsCosts are the µs of CPU per request of one gateway, by round.
type permitsCosts struct {
	micros  []float64 // including the partner's
	partner []float64
	rates   []float64 // requests a second

	requests, waited int64 // in all rounds; a request waits if no permit is free
}

// runPermits measures what a request costs while permits are free, beside an earlier weir. It fails if a case misses permitsGoal.
func runPermits(ctx context.Context, opt *options) error {
	if opt.before == "" {
		return errors.New("-before is missing: name the weir to compare with")
	}
	costs := make([]permitsCosts, 2*len(permitsCases)) // for each case, the earlier weir and then this one
	for left := opt.rounds; left > 0; left -= roundsPerStart {
		if err := measurePermits(ctx, opt, min(left, roundsPerStart), costs); err != nil {
			return err
		}
	}
	errs := []error{publish(opt, renderPermits(opt, costs))}
	for i, c := range permitsCases {
		ratio := stats.Of(pairwise(costs[2*i+1].micros, costs[2*i].micros, over)).Median
		if ratio > permitsGoal && !c.control {
			errs = append(errs, fmt.Errorf("%s: a request costs %.3f of the earlier CPU, and the goal is %.2f", c.name, ratio, permitsGoal))
		}
	}
	return errors.Join(errs...)
}

// measurePermits starts all gateways, and adds some rounds to costs.
func measurePermits(ctx context.Context, opt *options, rounds int, costs []permitsCosts) error {
	r, err := newRig(ctx, opt, settings{})
	if err != nil {
		return err
	}
	defer r.close()
	var legs []*permitsLeg
	for _, c := range permitsCases {
		binary := opt.weir
		if c.control {
			binary = opt.before
		}
		earlier, err := r.permitsLeg(ctx, opt.before, c.earlier)
		if err != nil {
			return err
		}
		this, err := r.permitsLeg(ctx, binary, c.this)
		if err != nil {
			return err
		}
		legs = append(legs, earlier, this)
	}

	time.Sleep(time.Second) // the clusters form
	if err := atOnce(legs, func(_ int, l *permitsLeg) error { return l.measureIdle(2 * time.Second) }); err != nil {
		return err
	}
	warmUp := func(_ int, l *permitsLeg) error { return l.load(ctx, opt, time.Second, new(permitsCosts)) }
	if err := atOnce(legs, warmUp); err != nil {
		return err
	}
	for range rounds {
		if err := atOnce(legs, func(i int, l *permitsLeg) error { return l.load(ctx, opt, opt.duration, &costs[i]) }); err != nil {
			return err
		}
	}
	for i, c := range permitsCases {
		if c.this == "" {
			continue
		}
		if err := legs[2*i+1].checkShared(); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	return nil
}

// permitsLeg starts a gateway. With backpressure it also starts a partner, whose name sorts first.
func (r *rig) permitsLeg(ctx context.Context, binary, backpressure string) (*permitsLeg, error) {
	binary, err := r.freshCopy(binary)
	if err != nil {
		return nil, err
	}
	l := new(permitsLeg)
	if backpressure == "" {
		l.leg, err = r.permitsGateway(ctx, binary, "loaded", "")
		return l, err
	}
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	clustered := func(port int) string {
		return fmt.Sprintf("backpressure: {signals: {cpu: \"off\"}, %s}\ncluster: {enabled: true, bind: %q, join: [%q]}\n",
			backpressure, local(port), local(ports[0]))
	}
	if l.partner, err = r.permitsGateway(ctx, binary, "coordinator", clustered(ports[0])); err != nil {
		return nil, err
	}
	l.leg, err = r.permitsGateway(ctx, binary, "loaded", clustered(ports[1]))
	return l, err
}

func (r *rig) permitsGateway(ctx context.Context, binary, name, rest string) (*leg, error) {
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	l := &leg{name: name, address: local(ports[0]), admin: local(ports[1])}
	path := filepath.Join(r.dir, fmt.Sprintf("weir-%d.yaml", ports[0]))
	text := fmt.Sprintf(permitsConfig, name, l.admin, l.address, local(r.upstream)) + rest
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		return nil, err
	}
	l.server, err = r.start(ctx, name, r.opt.gatewayCore, ports[0], []string{"GOMAXPROCS=1"}, binary, "run", "-c", path)
	return l, err
}

func freePorts(n int) ([]int, error) {
	ports := make([]int, n)
	for i := range ports {
		var err error
		if ports[i], err = freePort(); err != nil {
			return nil, err
		}
	}
	return ports, nil
}

// cpuDuring returns the CPU time that the gateway and its partner use while do runs, and how long that takes.
func (l *permitsLeg) cpuDuring(do func() error) (own, partner, took time.Duration, err error) {
	var errs []error
	read := func(g *leg) time.Duration {
		if g == nil {
			return 0
		}
		ns, err := processClock(g.server.pid())
		errs = append(errs, err)
		return ns
	}
	begin := time.Now()
	own = read(l.leg)
	partner = read(l.partner)
	errs = append(errs, do())
	own = read(l.leg) - own
	partner = read(l.partner) - partner
	return own, partner, time.Since(begin), errors.Join(errs...)
}

func (l *permitsLeg) measureIdle(long time.Duration) error {
	_, partner, took, err := l.cpuDuring(func() error {
		time.Sleep(long)
		return nil
	})
	l.idle = partner.Seconds() / took.Seconds()
	return err
}

// load runs one round, and adds it to costs.
func (l *permitsLeg) load(ctx context.Context, opt *options, long time.Duration, costs *permitsCosts) error {
	waitedBefore, err := l.waited()
	if err != nil {
		return err
	}
	var result wrkResult
	own, partner, took, err := l.cpuDuring(func() (err error) {
		result, err = runWrk(ctx, opt.loadCore, "http://"+l.address+requestPath, opt.conns, long, "")
		return err
	})
	if err != nil {
		return err
	}
	if failed := result.NonOK + result.SocketErrors; failed > 0 {
		return fmt.Errorf("%d of %d requests failed", failed, result.Requests)
	}
	waited, err := l.waited()
	if err != nil {
		return err
	}
	costs.waited += waited - waitedBefore
	costs.requests += result.Requests
	perRequest := 1e6 / float64(result.Requests)
	extra := (partner.Seconds() - l.idle*took.Seconds()) * perRequest
	costs.micros = append(costs.micros, own.Seconds()*perRequest+extra)
	costs.partner = append(costs.partner, extra)
	costs.rates = append(costs.rates, result.RPS())
	return nil
}

var waitedMetric = regexp.MustCompile(`(?m)^weir_queue_wait_seconds_count\{pool="api"\} (\S+)$`)

// waited returns how many requests have waited for a permit.
func (l *permitsLeg) waited() (int64, error) {
	resp, err := http.Get("http://" + l.admin + "/metrics")
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	m := waitedMetric.FindSubmatch(text)
	if err != nil || m == nil {
		return 0, err
	}
	count, err := strconv.ParseFloat(string(m[1]), 64)
	return int64(count), err
}

// checkShared returns an error unless the gateway gets its permits from its partner.
func (l *permitsLeg) checkShared() error {
	resp, err := http.Get("http://" + l.admin + "/api/v1/backpressure")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var view struct {
		Queues []struct{ Fleet struct{ Coordinator string } }
	}
	if err := json.NewDecoder(resp.Body).Decode(&view); err != nil {
		return err
	}
	if len(view.Queues) != 1 || view.Queues[0].Fleet.Coordinator != l.partner.name {
		return fmt.Errorf("the permits are not shared: %+v", view)
	}
	return nil
}

func renderPermits(opt *options, costs []permitsCosts) string {
	var b strings.Builder
	b.WriteString(heading(opt, "What free permits cost"))
	fmt.Fprintf(&b, "Written by `make bench-permits`. %s; %s.\n\n", versionOfLeg(opt, "weir"), versionOfLeg(opt, legBefore))
	fmt.Fprintf(&b, "The figures are µs of CPU for a proxied GET. The goal is a ratio of at most %.2f.\n\n", permitsGoal)
	b.WriteString("| Settings | Earlier weir | This weir | Of that, the coordinator | Ratio | Middle half of the rounds | Requests that waited |\n")
	b.WriteString("|---|--:|--:|--:|--:|--:|--:|\n")
	var rates []float64
	for i, c := range permitsCases {
		earlier, this := costs[2*i], costs[2*i+1]
		ratios := pairwise(this.micros, earlier.micros, over)
		slices.Sort(ratios)
		coordinator := "–"
		if c.this != "" {
			coordinator = fmt.Sprintf("%.2f", stats.Of(this.partner).Median)
		}
		fmt.Fprintf(&b, "| %s | %.2f | %.2f | %s | **%.3f** | %.3f to %.3f | %d of %d |\n",
			c.name, stats.Of(earlier.micros).Median, stats.Of(this.micros).Median, coordinator, stats.Of(ratios).Median,
			stats.Quantile(ratios, 0.25), stats.Quantile(ratios, 0.75), this.waited, this.requests)
		rates = append(rates, this.rates...)
	}
	fmt.Fprintf(&b, `
All gateways run on one core and are loaded at the same time, so they meet the same noise. Each has a wrk of its own with %d connections,
and serves about %.0f requests a second. The load and the upstream, nginx, share another core. This is the cost on a busy host, whose caches are cold.

The figures are medians of %d rounds of %v, and ratios are taken within each round. The gateways are started again every %d rounds.
The control shows how much two copies of one binary differ.

The earlier weir has the same settings without `+"`scope` and `share`"+`. A gateway with backpressure is in a cluster with a second one, which gets no
requests and coordinates the shared permits. What the second one uses beyond its idle CPU is counted too.
`, opt.conns, stats.Of(rates).Median, opt.rounds, opt.duration, roundsPerStart)
	return b.String()
}
