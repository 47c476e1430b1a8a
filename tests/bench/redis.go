package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/redis/go-redis/v9"

	"weir/tests/bench/stats"
)

const redisClients = 3000

// redisConfig has a route for each algorithm. No limit is reached, and an outage fails the run.
const redisConfig = `
node: {data_dir: ""}
admin: {address: %q}
listeners: [{name: web, address: %q}]
redis: {addresses: [%q], timeout: 5s}
telemetry: {access_log: {output: "off"}, log: {level: warn}}
analytics: {enabled: false}
dimensions: [{name: user, from: "query:user"}]
routes:
  - {name: a, match: {path: /token_bucket}, respond: {body: ok}}
  - {name: b, match: {path: /sliding_window}, respond: {body: ok}}
  - {name: c, match: {path: /fixed_window}, respond: {body: ok}}
  - {name: d, match: {path: /quota}, respond: {body: ok}}
policies:
  - &a {name: a, routes: [a], dimensions: [user], limit: 6000, window: 1m, scope: strict, on_outage: closed}
  - {<<: *a, name: b, routes: [b], algorithm: sliding_window}
  - {<<: *a, name: c, routes: [c], algorithm: fixed_window}
  - {<<: *a, name: d, routes: [d], algorithm: quota, window: month}
`

// redisLeg is one limiter with a Redis server of its own.
type redisLeg struct {
	redis  *server
	load   func(algorithm string) (decisions int64, err error)
	micros []float64 // Redis's CPU per decision, by round
}

// runRedis compares the CPU that Redis spends on a decision.
func runRedis(ctx context.Context, opt *options) error {
	var b strings.Builder
	b.WriteString(heading(opt, "Redis's CPU per decision"))
	b.WriteString("Written by `make bench-redis`.\n\n")
	b.WriteString("| Redis | Algorithm | weir, µs | redis_rate, µs |\n|---|---|--:|--:|\n")
	for _, mode := range []string{"standalone", "cluster"} {
		if err := measureRedis(ctx, opt, mode, &b); err != nil {
			return err
		}
	}
	fmt.Fprintf(&b, `
## Method

Each limiter has its own Redis server. The servers share one core, and are under load at the same time. Each limiter gets
%d concurrent requests from %d clients. The figures include the kernel's time, and are medians of %d rounds of %v.

go-redis/redis_rate has only a token bucket, which it uses in every row, and sends each call on its own. The cluster has one node.
`, opt.conns, redisClients, opt.rounds, opt.duration)
	return publish(opt, b.String())
}

// measureRedis writes a row for each algorithm.
func measureRedis(ctx context.Context, opt *options, mode string, rows *strings.Builder) error {
	r, err := newRig(ctx, opt, settings{})
	if err != nil {
		return err
	}
	defer r.close()
	binaries := []string{opt.weir, ""} // The empty one stands for redis_rate.
	if opt.before != "" {
		binaries = append(binaries, opt.before)
	}
	var legs []*redisLeg
	for _, binary := range binaries {
		server, client, err := r.startRedis(ctx, mode)
		if err != nil {
			return err
		}
		defer func() { _ = client.Close() }() // The server ends anyway.
		l := &redisLeg{redis: server, load: func(string) (int64, error) { return loadRedisRate(ctx, opt, client) }}
		if binary != "" {
			if l.load, err = r.startStrictGateway(ctx, binary, client.Options().Addr); err != nil {
				return err
			}
		}
		legs = append(legs, l)
	}
	for _, algorithm := range []string{"token_bucket", "sliding_window", "fixed_window", "quota"} {
		for range 1 + opt.rounds { // The first round creates the keys.
			if err := atOnce(legs, func(_ int, l *redisLeg) error { return l.round(algorithm) }); err != nil {
				return err
			}
		}
		last := func(leg int) []float64 { return legs[leg].micros[len(legs[leg].micros)-opt.rounds:] }
		fmt.Fprintf(rows, "| %s | `%s` | %.0f | %.0f |\n", mode, algorithm, stats.Of(last(0)).Median, stats.Of(last(1)).Median)
		if opt.before != "" {
			fmt.Print(comparedWithEarlier(mode+" "+algorithm, last(0), last(2)))
		}
	}
	return nil
}

func (l *redisLeg) round(algorithm string) error {
	before, err1 := processClock(l.redis.pid())
	decisions, err2 := l.load(algorithm)
	after, err3 := processClock(l.redis.pid())
	l.micros = append(l.micros, float64((after-before).Microseconds())/float64(decisions))
	return errors.Join(err1, err2, err3)
}

func (r *rig) startRedis(ctx context.Context, mode string) (*server, *redis.Client, error) {
	ports, err := freePorts(2)
	if err != nil {
		return nil, nil, err
	}
	port := strconv.Itoa(ports[0])
	args := []string{"redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", r.dir}
	if mode == "cluster" {
		args = append(args, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(ports[1]), "--cluster-config-file", port+".conf")
	}
	s, err := r.start(ctx, "redis", r.opt.gatewayCore, ports[0], nil, args...)
	if err != nil {
		return nil, nil, err
	}
	client := redis.NewClient(&redis.Options{Addr: local(ports[0]), PoolSize: r.opt.conns})
	if mode == "cluster" {
		err = client.ClusterAddSlotsRange(ctx, 0, 16383).Err()
		time.Sleep(3 * time.Second) // A new node refuses writes for two seconds.
	}
	return s, client, err
}

// startStrictGateway returns a function that loads the gateway for one round.
func (r *rig) startStrictGateway(ctx context.Context, binary, store string) (func(string) (int64, error), error) {
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	file, script := filepath.Join(r.dir, fmt.Sprintf("weir-%d.yaml", ports[0])), filepath.Join(r.dir, "clients.lua")
	const requests = `function request() return "GET " .. wrk.path .. "?user=" .. math.random(%d) .. " HTTP/1.1\r\nHost: a\r\n\r\n" end`
	err1 := os.WriteFile(file, fmt.Appendf(nil, redisConfig, local(ports[1]), local(ports[0]), store), 0o600)
	err2 := os.WriteFile(script, fmt.Appendf(nil, requests, redisClients), 0o600)
	_, err3 := r.start(ctx, "weir", r.opt.loadCore, ports[0], nil, binary, "run", "-c", file)
	return func(algorithm string) (int64, error) {
		result, err := runWrk(ctx, r.opt.loadCore, "http://"+local(ports[0])+"/"+algorithm, r.opt.conns, r.opt.duration, script)
		return result.Requests, errors.Join(err, noErrors(result))
	}, errors.Join(err1, err2, err3)
}

func loadRedisRate(ctx context.Context, opt *options, client *redis.Client) (int64, error) {
	limiter := redis_rate.NewLimiter(client)
	end := time.Now().Add(opt.duration)
	var decisions atomic.Int64
	err := atOnce(make([]struct{}, opt.conns), func(int, struct{}) error {
		for time.Now().Before(end) {
			if _, err := limiter.Allow(ctx, strconv.Itoa(rand.IntN(redisClients)), redis_rate.PerMinute(6000)); err != nil {
				return err
			}
			decisions.Add(1)
		}
		return nil
	})
	return decisions.Load(), err
}
