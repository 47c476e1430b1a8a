package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/tests/bench/stats"
)

const (
	direct      = "direct to the upstream"
	latencyKey  = "latency"
	latencyRate = 5000 // requests a second
)

// measureLatency returns the section about latency. It loads each gateway, and the upstream itself, at a constant rate in turn.
func measureLatency(ctx context.Context, opt *options) (string, error) {
	if !opt.wants(latencyKey) {
		return "", nil
	}
	set := settings{Edge: true}
	r, err := newRig(ctx, opt, set)
	if err != nil {
		return "", err
	}
	defer r.close()
	legs, err := scenario{settings: set, legs: without(opt.legs, legTwin)}.start(ctx, r)
	if err != nil {
		return "", err
	}
	legs = slices.Insert(legs, 0, &leg{name: direct, address: local(r.upstream)})
	rows := make([]*figures, len(legs))
	for i, l := range legs {
		rows[i] = &figures{leg: l.name}
	}
	rate := cmp.Or(opt.rate, latencyRate)
	for range opt.rounds {
		for i, l := range legs {
			res, err := steady(ctx, opt, l.address, rate)
			if err != nil {
				return "", fmt.Errorf("latency of %s: %w", l.name, err)
			}
			rows[i].p50 = append(rows[i].p50, micros(res.P50))
			rows[i].p99 = append(rows[i].p99, micros(res.P99))
		}
	}
	about := fmt.Sprintf("Each gateway runs alone, and gets a constant %.0f GETs a second on %d connections. "+
		"The table shows what it adds to a direct request, up to the last byte of the response.", rate, opt.conns)
	return "\n## Added latency\n\n" + about + "\n\n" + latencyTable(rows[0], rows[1:]), nil
}

// latencyTable compares each gateway with the upstream, round by round.
func latencyTable(upstream *figures, gateways []*figures) string {
	added := func(through, direct []float64) string {
		s := stats.Of(pairwise(through, direct, minus))
		return fmt.Sprintf("%s (%s–%s)", inMicros(s.Median), inMicros(s.Min), inMicros(s.Max))
	}
	var b strings.Builder
	b.WriteString("| | p50 | p99 |\n|---|--:|--:|\n")
	for _, f := range gateways {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", titleOf(f.leg), added(f.p50, upstream.p50), added(f.p99, upstream.p99))
	}
	return b.String()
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
