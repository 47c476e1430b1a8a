package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"
)

// bench cores measures throughput on 1, 2, 4 and more cores. Unlike in bench edge, each gateway runs alone.

const (
	connsPerCore = 64
	mostConns    = 960 // The usual limit on open files is 1,024.
)

// legPeer is a gateway of weir's fleet that gets no requests.
const legPeer = "peer"

// coresLoad is one table of the report.
type coresLoad struct {
	key, name string
	settings  settings
}

var coresLoads = []coresLoad{
	{key: "get", name: "GET from 10,000 clients"},
	{key: "grpc", name: "Unary gRPC", settings: settings{HTTP2: true, GRPC: true}},
	{key: "fleet", name: "The README's fleet", settings: settings{Fleet: true}},
}

// throughput is one gateway's result on some cores.
type throughput struct {
	rate        float64 // requests a second
	gatewayBusy float64 // share of its cores' time
	loadBusy    float64 // the same for the cores of the load and the upstream
}

// coresRow is the results on one number of cores.
type coresRow struct {
	cpuSplit
	weir, nginx throughput
}

func runCores(ctx context.Context, opt *options) error {
	cpus, err := allowedCPUs()
	if err != nil {
		return err
	}
	counts, err := coreCounts(opt.cores, len(cpus))
	if err != nil {
		return err
	}
	for _, key := range opt.scenarios {
		if !slices.ContainsFunc(coresLoads, func(l coresLoad) bool { return l.key == key }) {
			return fmt.Errorf("no scenario is called %q: use get, grpc or fleet", key)
		}
	}
	report := heading(opt, "Throughput by number of cores")
	for _, l := range coresLoads {
		if !opt.wants(l.key) {
			continue
		}
		var rows []coresRow
		for _, n := range counts {
			row, err := l.measureRow(ctx, *opt, splitCPUs(cpus, n))
			if err != nil {
				return fmt.Errorf("%s, cores: %d: %w", l.name, n, err)
			}
			fmt.Fprintf(os.Stderr, "%s, cores: %d; weir %.0f, nginx %.0f a second\n", l.name, n, row.weir.rate, row.nginx.rate)
			rows = append(rows, row)
		}
		report += coresTable(l.name, rows)
	}
	return publish(opt, report+coresMethod(opt, len(cpus)))
}

// coreCounts returns the numbers of cores to measure. By default, they double up to half of the machine, but reach at least 2.
func coreCounts(given []string, available int) (counts []int, err error) {
	for _, text := range given {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > available {
			return nil, fmt.Errorf("-cores has %q: use numbers from 1 to %d", text, available)
		}
		counts = append(counts, n)
	}
	if len(counts) > 0 {
		return counts, nil
	}
	most := max(available/2, min(2, available))
	for n := 1; n < most; n *= 2 {
		counts = append(counts, n)
	}
	return append(counts, most), nil
}

func (l coresLoad) measureRow(ctx context.Context, opt options, split cpuSplit) (row coresRow, err error) {
	opt.split = &split
	row.cpuSplit = split
	row.weir, err = l.measure(ctx, &opt, "weir")
	if err == nil {
		row.nginx, err = l.measure(ctx, &opt, "nginx")
	}
	return row, err
}

// measure returns the round with the median rate.
func (l coresLoad) measure(ctx context.Context, opt *options, name string) (throughput, error) {
	set := l.settings
	set.Edge = true
	set.Crowd = true
	set.Threads = len(opt.split.gateway)
	set.LoadThreads = len(opt.split.load)
	r, err := newRig(ctx, opt, set)
	if err != nil {
		return throughput{}, err
	}
	defer r.close()
	gateway, err := r.gatewayWithIdlePeers(ctx, name, set)
	if err != nil {
		return throughput{}, err
	}
	load, err := l.loader(r)
	if err != nil {
		return throughput{}, err
	}
	if _, err := load(ctx, opt, gateway, usualWarmUp); err != nil {
		return throughput{}, fmt.Errorf("%s: warm up: %w", name, err)
	}
	var rounds []throughput
	for range max(1, opt.rounds) {
		round, err := measureThroughput(ctx, opt, gateway, load)
		if err != nil {
			return throughput{}, fmt.Errorf("%s: %w", name, err)
		}
		rounds = append(rounds, round)
	}
	slices.SortFunc(rounds, func(a, b throughput) int { return int(a.rate - b.rate) })
	return rounds[len(rounds)/2], nil
}

// gatewayWithIdlePeers starts a gateway. In a fleet, its peers get no requests, and run on the load's cores.
func (r *rig) gatewayWithIdlePeers(ctx context.Context, name string, set settings) (*leg, error) {
	if !set.Fleet || name != "weir" {
		return r.gateway(ctx, name, set)
	}
	ports, err := freePorts(trio)
	if err != nil {
		return nil, err
	}
	var first *leg
	for _, port := range ports {
		id := fmt.Sprint("-", port)
		set.Member = member{Name: id, DataDir: filepath.Join(r.dir, "data"+id), Bind: local(port), Seed: local(ports[0])}
		l, err := r.gateway(ctx, name, set)
		if err != nil {
			return nil, err
		}
		if first == nil {
			first = l
			name = legPeer
		}
	}
	return first, awaitCluster(first.admin, trio)
}

// loader runs one generator for each of the load's cores.
func (l coresLoad) loader(r *rig) (loader, error) {
	file, content := filepath.Join(r.dir, "load"), []byte(clientsScript)
	if l.settings.GRPC {
		content = message()
	}
	if err := os.WriteFile(file, content, 0o644); err != nil {
		return nil, err
	}
	return func(ctx context.Context, opt *options, to *leg, d time.Duration) (sum wrkResult, err error) {
		url := "http://" + to.address + requestPath
		cores := opt.split.load
		conns := max(1, min(connsPerCore*len(opt.split.gateway), mostConns)/len(cores))
		var mu sync.Mutex
		err = atOnce(cores, func(_, core int) (err error) {
			var res wrkResult
			if l.settings.GRPC {
				res, err = runH2load(ctx, core, url, file, d, "-c", strconv.Itoa(max(1, conns/h2Streams)), "-H", fmt.Sprint("x-client: ", core))
			} else {
				res, err = runWrk(ctx, core, url, conns, d, file)
			}
			mu.Lock()
			defer mu.Unlock()
			sum.Requests += res.Requests
			sum.NonOK += res.NonOK
			sum.SocketErrors += res.SocketErrors
			sum.Elapsed = max(sum.Elapsed, res.Elapsed)
			return err
		})
		return sum, err
	}, nil
}

func measureThroughput(ctx context.Context, opt *options, gateway *leg, load loader) (throughput, error) {
	cpuBefore, err1 := gateway.cpu()
	ticksBefore, err2 := readTicks(opt.split.load)
	res, err3 := load(ctx, opt, gateway, opt.duration)
	cpuAfter, err4 := gateway.cpu()
	ticksAfter, err5 := readTicks(opt.split.load)
	if err := errors.Join(err1, err2, err3, err4, err5, noErrors(res)); err != nil {
		return throughput{}, err
	}
	return throughput{
		rate:        res.RPS(),
		gatewayBusy: (cpuAfter - cpuBefore).Seconds() / res.Elapsed.Seconds() / float64(len(opt.split.gateway)),
		loadBusy:    ticksAfter.busyShareSince(ticksBefore),
	}, nil
}
