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
	local, shared string // keys of backpressure
}

// The gradient's minimum is above the load's connections, so that its permits stay free.
var permitsCases = []permitsCase{
	{name: "control: two gateways without backpressure"},
	{
		name:   "`fixed`",
		local:  "concurrency: {algorithm: fixed}",
		shared: "concurrency: {algorithm: fixed, scope: cluster}",
	},
	{
		name:   "`gradient` with a queue by tenant",
		local:  "concurrency: {algorithm: gradient, min: 256}, queue: {by: tenant}",
		shared: "concurrency: {algorithm: gradient, min: 256, scope: cluster}, queue: {by: tenant}",
	},
	{
		name:   "the same with `share: time`",
		local:  "concurrency: {algorithm: gradient, min: 256}, queue: {by: tenant}",
		shared: "concurrency: {algorithm: gradient, min: 256, scope: cluster}, queue: {by: tenant, share: time}",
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

// runPermits measures what a request costs while shared permits are free, compared with local permits.
func runPermits(ctx context.Context, opt *options) error {
	costs := make([]permitsCosts, 3*len(permitsCases)) // local and shared for each case, and then the binary of -before for each
	for left := opt.rounds; left > 0; left -= roundsPerStart {
		if err := measurePermits(ctx, opt, min(left, roundsPerStart), costs); err != nil {
			return err
		}
	}
	errs := []error{publish(opt, renderPermits(opt, costs))}
	if opt.before != "" {
		fmt.Println("The earlier build uses local permits.")
		for i, c := range permitsCases {
			earlier := costs[2*len(permitsCases)+i].micros
			fmt.Print(comparedWithEarlier(c.name+", local", costs[2*i].micros, earlier))
			fmt.Print(comparedWithEarlier(c.name+", shared", costs[2*i+1].micros, earlier))
			errs = append(errs, meetsGoal(c.name, costs[2*i+1].micros, earlier, permitsGoal))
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
		for _, backpressure := range []string{c.local, c.shared} {
			l, err := r.permitsLeg(ctx, opt.weir, backpressure)
			if err != nil {
				return err
			}
			legs = append(legs, l)
		}
	}
	if opt.before != "" {
		for _, c := range permitsCases {
			l, err := r.permitsLeg(ctx, opt.before, c.local)
			if err != nil {
				return err
			}
			legs = append(legs, l)
		}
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
		if c.shared == "" {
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
		return fmt.Sprintf("backpressure: {signals: {cpu: \"off\"}, %s}\ndefault_scope: local\ncluster: {enabled: true, bind: %q, join: [%q]}\n",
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
	b.WriteString(heading(opt, "CPU cost of shared permits"))
	fmt.Fprintf(&b, "Written by `make bench-permits`. %s.\n\n", versionOfLeg(opt, "weir"))
	b.WriteString("The table shows the CPU time per proxied GET while permits are available.\n\n")
	b.WriteString("| Settings | Local, µs | Shared, µs | Coordinator's part, µs | Ratio | Interquartile range | Requests that waited |\n")
	b.WriteString("|---|--:|--:|--:|--:|--:|--:|\n")
	var rates []float64
	for i, c := range permitsCases {
		baseline, shared := costs[2*i], costs[2*i+1]
		ratios := pairwise(shared.micros, baseline.micros, over)
		slices.Sort(ratios)
		coordinator := "–"
		if c.shared != "" {
			coordinator = fmt.Sprintf("%.2f", stats.Of(shared.partner).Median)
		}
		fmt.Fprintf(&b, "| %s | %.2f | %.2f | %s | **%.3f** | %.3f to %.3f | %d of %d |\n",
			c.name, stats.Of(baseline.micros).Median, stats.Of(shared.micros).Median, coordinator, stats.Of(ratios).Median,
			stats.Quantile(ratios, 0.25), stats.Quantile(ratios, 0.75), shared.waited, shared.requests)
		rates = append(rates, shared.rates...)
	}
	fmt.Fprintf(&b, `
## Method

Each row compares two gateways that run the same binary. *Shared* uses `+"`scope: cluster`"+`, and *local* uses the same settings without
`+"`scope`"+` and `+"`share`"+`. The control row shows how much two identical gateways differ.

Each gateway with backpressure forms a cluster with a second gateway, which receives no requests and coordinates any shared permits.
The figures include the CPU time that the second gateway uses above its idle level.

All gateways share one core and are under load at the same time, so noise affects them equally. Each has its own wrk process with
%d connections, and serves about %.0f requests per second. wrk shares another core with the upstream, nginx.
The results reflect a busy host with cold CPU caches.

The figures are medians of %d rounds of %v, and ratios are computed per round. The gateways restart every %d rounds.
`, opt.conns, stats.Of(rates).Median, opt.rounds, opt.duration, roundsPerStart)
	return b.String()
}
