package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"weir/tests/bench/machine"
)

const (
	sizingRate    = 1000 // requests a second to a real fleet
	sizingClients = 10_000
	sizingTail    = 200 * time.Millisecond // After a load, the gateways send and save what is left within this time.
)

// sizingConfig has a route for each kind of limit. tests/sizingsim has the same shared limits.
const sizingConfig = `
node: {name: gateway-%02d, data_dir: %q}
admin: {address: %q}
listeners: [{name: web, address: %q}]
cluster: {enabled: true, bind: %q, join: [%q], key: %q}
redis: {addresses: [%q], timeout: 1s}
pools: [{name: api, endpoints: [{address: %q}]}]
telemetry: {access_log: {output: "off"}, log: {level: warn}}
dimensions: [{name: user_id, from: "header:x-user-id"}]
routes:
  - {name: local, match: {path: /local}, pool: api}
  - {name: rate, match: {path: /rate}, pool: api}
  - {name: quota, match: {path: /quota}, pool: api}
  - {name: redis, match: {path: /redis}, pool: api}
policies:
  - {name: local, routes: [local], dimensions: [user_id], limit: 1000000, window: 1s, scope: local}
  - {name: rate, routes: [rate], dimensions: [user_id], limit: 1000, window: 1s, scope: cluster}
  - {name: quota, routes: [quota], dimensions: [user_id], algorithm: quota, limit: 1000000000, window: month, scope: cluster}
  - {name: redis, routes: [redis], dimensions: [user_id], algorithm: quota, limit: 1000000000, window: month, scope: strict, on_outage: closed}
`

// runSizing measures real fleets, has larger ones simulated, and writes the tables into the page of -out.
func runSizing(ctx context.Context, opt *options) error {
	page, err := os.ReadFile(opt.out)
	if err != nil {
		return err
	}
	s := sizing{real: map[realCase]*realCost{}, perRequest: map[string][]float64{}}
	edge, err := os.ReadFile(filepath.Join(opt.repo, "docs/bench/edge.md"))
	if err != nil {
		return err
	}
	if s.getSeconds, err = getSecondsIn(string(edge), machine.This().CPU); err != nil {
		return err
	}
	for _, size := range realSizes {
		for _, saves := range []bool{false, true} {
			if err := s.measure(ctx, opt, size, saves); err != nil {
				return fmt.Errorf("%d gateways: %w", size, err)
			}
		}
		fmt.Fprintf(os.Stderr, "measured %d gateways\n", size)
	}
	simulation := exec.CommandContext(ctx, opt.simulator, "-rounds", strconv.Itoa(opt.rounds), "3", "10", "30", "100")
	simulation.Stderr = os.Stderr
	out, err := simulation.Output()
	if err == nil {
		err = json.Unmarshal(out, &s.simulated)
	}
	if err != nil {
		return fmt.Errorf("simulation: %w", err)
	}
	filled, err := fillSections(string(page), s.sections(opt))
	if err != nil {
		return fmt.Errorf("%s: %w", opt.out, err)
	}
	return publish(opt, filled)
}

// measure starts a fleet, and loads its routes in turn in each round.
func (s *sizing) measure(ctx context.Context, opt *options, size int, saves bool) error {
	r, err := newRig(ctx, opt, settings{})
	if err != nil {
		return err
	}
	defer r.close()
	f, err := startSizingFleet(ctx, r, size, saves)
	if err != nil {
		return err
	}
	defer func() {
		for _, g := range f.gateways {
			_ = g.server.cmd.Process.Kill() // A graceful stop takes seconds, and nothing needs saving.
		}
	}()
	routes := []string{"local", "rate", "quota", "redis", "idle"}
	if saves {
		routes = []string{"local", "quota"}
	}
	for _, route := range routes {
		s.real[realCase{size, route, saves}] = new(realCost)
		if err := f.round(ctx, route, opt.duration/2, new(realCost)); err != nil { // This warms up.
			return err
		}
	}
	for range opt.rounds {
		for _, route := range routes {
			if err := f.round(ctx, route, opt.duration, s.real[realCase{size, route, saves}]); err != nil {
				return err
			}
		}
	}
	if size != realSizes[0] || saves {
		return nil
	}
	for range opt.rounds {
		for _, route := range []string{"local", "redis"} {
			if err := f.saturate(ctx, opt, route, s.perRequest); err != nil {
				return err
			}
		}
	}
	return nil
}

// sizingFleet is real gateways with one Redis server. No process is pinned to a core.
type sizingFleet struct {
	gateways []*leg
	redis    *server
	client   *http.Client
}

func startSizingFleet(ctx context.Context, r *rig, size int, saves bool) (*sizingFleet, error) {
	key, err := exec.CommandContext(ctx, r.opt.weir, "keygen").Output()
	if err != nil {
		return nil, fmt.Errorf("weir keygen: %w", err)
	}
	redis, err := freePort()
	if err != nil {
		return nil, err
	}
	f := &sizingFleet{client: &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 32}}}
	f.redis, err = r.start(ctx, "redis", -1, redis, nil,
		"redis-server", "--bind", "127.0.0.1", "--port", strconv.Itoa(redis), "--save", "", "--dir", r.dir)
	if err != nil {
		return nil, err
	}
	var seed, dataDir string
	for i := range size {
		ports, err := freePorts(3)
		if err != nil {
			return nil, err
		}
		g := &leg{address: local(ports[0]), admin: local(ports[1])}
		if i == 0 {
			seed = local(ports[2])
		}
		if saves {
			dataDir = filepath.Join(r.dir, strconv.Itoa(i))
		}
		path := filepath.Join(r.dir, fmt.Sprintf("weir-%d.yaml", i))
		text := fmt.Sprintf(sizingConfig, i, dataDir, g.admin, g.address, local(ports[2]), seed,
			strings.TrimSpace(string(key)), local(redis), local(r.upstream))
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return nil, err
		}
		if g.server, err = r.start(ctx, "weir", -1, ports[0], nil, r.opt.weir, "run", "-c", path); err != nil {
			return nil, err
		}
		f.gateways = append(f.gateways, g)
	}
	time.Sleep(5 * time.Second) // A fleet sends more heartbeats while its members are new.
	for _, g := range f.gateways {
		if v, err := fleetView(g.admin); err != nil || v.Heard != size {
			return nil, errors.Join(fmt.Errorf("a gateway hears only %d of them", v.Heard), err)
		}
	}
	return f, nil
}

// round loads a route, and adds what that has cost each gateway to cost.
func (f *sizingFleet) round(ctx context.Context, route string, d time.Duration, cost *realCost) error {
	sentBefore, err1 := f.sent(ctx) // A scrape takes CPU, so it stays outside the readings of CPU.
	cpuBefore, redisBefore, err2 := f.cpu()
	var err3 error
	span := d
	if route == "idle" {
		time.Sleep(d)
		span += sizingTail
	} else {
		err3 = f.load(ctx, route, d)
	}
	time.Sleep(sizingTail)
	cpu, redis, err4 := f.cpu()
	sent, err5 := f.sent(ctx)
	resident, err6 := residentMiB(f.gateways[0].server.pid())

	gatewaySeconds := span.Seconds() * float64(len(f.gateways))
	if route == "redis" {
		cpu += redis - redisBefore
	}
	cost.cores = append(cost.cores, (cpu-cpuBefore).Seconds()/gatewaySeconds)
	cost.bytes = append(cost.bytes, (sent-sentBefore)/gatewaySeconds)
	cost.residentMiB = append(cost.residentMiB, resident)
	return errors.Join(err1, err2, err3, err4, err5, err6)
}

// load sends requests of random clients to random gateways, at sizingRate.
func (f *sizingFleet) load(ctx context.Context, route string, d time.Duration) error {
	const senders = 25
	began := time.Now()
	return atOnce(make([]struct{}, senders), func(sender int, _ struct{}) error {
		for due := time.Duration(sender) * time.Second / sizingRate; due < d; due += senders * time.Second / sizingRate {
			time.Sleep(due - time.Since(began))
			if _, err := f.get(ctx, f.gateways[rand.IntN(len(f.gateways))].address+"/"+route); err != nil {
				return err
			}
		}
		return nil
	})
}

// saturate loads one gateway as hard as wrk can, and adds the CPU seconds per request to costs.
func (f *sizingFleet) saturate(ctx context.Context, opt *options, route string, costs map[string][]float64) error {
	cpuBefore, redisBefore, err1 := f.cpu()
	result, err2 := runWrk(ctx, opt.loadCore, "http://"+f.gateways[0].address+"/"+route, opt.conns, time.Second, "")
	cpu, redis, err3 := f.cpu()
	costs[route] = append(costs[route], (cpu-cpuBefore).Seconds()/float64(result.Requests))
	costs[route+" server"] = append(costs[route+" server"], (redis-redisBefore).Seconds()/float64(result.Requests))
	return errors.Join(err1, err2, err3, noErrors(result))
}

// cpu returns the CPU time that all gateways have used so far, and that of Redis.
func (f *sizingFleet) cpu() (gateways, redis time.Duration, err error) {
	for _, g := range f.gateways {
		used, err := processClock(g.server.pid())
		if err != nil {
			return 0, 0, err
		}
		gateways += used
	}
	redis, err = processClock(f.redis.pid())
	return gateways, redis, err
}

var sentMetric = regexp.MustCompile(`(?m)^weir_cluster_bytes_total\{direction="sent"\} (\S+)$`)

// sent returns the bytes that all gateways have sent to each other so far.
func (f *sizingFleet) sent(ctx context.Context) (sum float64, err error) {
	for _, g := range f.gateways {
		text, err := f.get(ctx, g.admin+"/metrics")
		m := sentMetric.FindSubmatch(text)
		if m == nil {
			return 0, errors.Join(errors.New("a gateway does not report weir_cluster_bytes_total"), err)
		}
		bytes, err := strconv.ParseFloat(string(m[1]), 64)
		if err != nil {
			return 0, err
		}
		sum += bytes
	}
	return sum, nil
}

// get makes a request as a random client. Any status but 200 is an error.
func (f *sizingFleet) get(ctx context.Context, target string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+target, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("X-User-Id", strconv.Itoa(rand.IntN(sizingClients)))
	resp, err := f.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s", target, resp.Status)
	}
	return io.ReadAll(resp.Body)
}
