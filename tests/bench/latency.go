package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"weir/tests/bench/stats"
)

const direct = "direct to the upstream"

// measureLatency loads every gateway, and the upstream itself, at the same constant rate in turn.
func measureLatency(ctx context.Context, opt *options, rate float64) (*table, error) {
	if opt.rate > 0 {
		rate = opt.rate
	}
	if rate <= 0 {
		return nil, fmt.Errorf("no rate: run the scenario pass first, or give -rate")
	}
	r, err := newRig(ctx, opt, settings{})
	if err != nil {
		return nil, err
	}
	defer r.close()
	legs, err := scenario{legs: without(opt.legs, legTwin)}.start(ctx, r)
	if err != nil {
		return nil, err
	}
	if slices.Contains(opt.legs, "weir") {
		selling, err := r.gateway(ctx, "weir", settings{Edge: true, Key: true})
		if err != nil {
			return nil, err
		}
		selling.name = "weir with a key, a plan and a shared quota"
		legs = slices.Insert(legs, 1, selling)
	}
	legs = append([]*leg{{name: direct, address: local(r.upstream), server: r.servers[0]}}, legs...)
	t := &table{name: "Latency at half load", peer: direct, about: fmt.Sprintf(
		"Requests arrive at a constant %.0f/s on %d connections, which is half the peak rate of the slowest gateway above. "+
			"Latency is measured to the last byte of the response. CPU per request is higher than at peak load, because a gateway "+
			"handles fewer requests each time it wakes up. All figures in this table, including CPU, are measured one gateway at a time.",
		rate, opt.conns)}
	for _, l := range legs {
		t.rows = append(t.rows, &figures{leg: l.name})
	}
	for round := range opt.rounds {
		for i, l := range legs {
			res, err := t.rows[i].add(l, func() (wrkResult, error) { return steady(ctx, opt, l.address, rate) })
			if err != nil {
				return nil, fmt.Errorf("%s, round %d: %w", l.name, round+1, err)
			}
			t.rows[i].addSpeed(res)
			fmt.Fprintf(os.Stderr, "%s %d/%d %-22s p50 %v p99 %v\n", t.name, round+1, opt.rounds, l.name, res.P50, res.P99)
		}
	}
	return t, nil
}

// steady is a constant-rate load in wrk's terms. The first half second warms up and does not count. Anything but 200 is an
// error.
func steady(ctx context.Context, opt *options, address string, rate float64) (wrkResult, error) {
	const warm = 500 * time.Millisecond
	out, err := pacedFrom(ctx, opt.loadCore, paceConfig{Address: address, Request: rawRequest(requestPath), Rate: rate,
		Duration: opt.duration, Conns: opt.conns})
	if err != nil {
		return wrkResult{}, err
	}
	if ok := out.count(200, 200); out.Failed > 0 || ok != len(out.Samples) || ok == 0 {
		return wrkResult{}, fmt.Errorf("%d of %d answers were 200, %d requests failed %s", ok, len(out.Samples), out.Failed, out.Why)
	}
	l := out.latencies(warm, opt.duration)
	return wrkResult{Requests: int64(len(out.Samples)), Elapsed: opt.duration, P50: stats.Quantile(l, 0.50), P99: stats.Quantile(l, 0.99)}, nil
}
