package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"weir/tests/bench/stats"
)

const (
	decisionsInFlight = "32"
	decisionsGoal     = 0.35 // of the CPU of an earlier weir's check
)

// decisionsConfig has one policy for each way to ask. They are alike, and never refuse.
const decisionsConfig = `
node: {name: bench, data_dir: ""}
admin: {address: "%s"}
telemetry: {access_log: {output: "off"}}
dimensions: [{name: user, from: "header:x-user"}]
policies:
  - {name: by-user, dimensions: [user], algorithm: fixed_window, limit: 1000000000, window: 8760h}
`

const earlierListeners = `routes: [{name: all, respond: {body: ok}}]
listeners: [{name: web, address: "%s"}]
`

const decidingListeners = `  - {name: by-descriptor, dimensions: [descriptor], algorithm: fixed_window, limit: 1000000000, window: 8760h}
rls: [{domain: shop, rules: [{match: [client], policy: by-descriptor, overdraw: true}]}]
routes: [{name: all}]
trusted_proxies: [127.0.0.1/32]
listeners:
  - {name: rls, address: "%s", decide: rls}
  - {name: auth, address: "%s", decide: nginx}
  - {name: check, address: "%s", decide: check}
`

// entrance is where a gateway is asked.
type entrance int

const (
	byAdmin entrance = iota
	byEnvoy
	byNginx
	byListener
)

// asking is one way to ask for decisions. Each has a gateway of its own.
type asking struct {
	name    string
	earlier bool   // the gateway is the earlier weir
	policy  string // must count each call
	by      entrance
	micros  []float64

	gateway *server
	admin   string   // the gateway's admin address
	load    []string // arguments of h2load
}

// runDecisions measures the CPU of a decision by each interface. It fails if a policy has not counted the calls.
func runDecisions(ctx context.Context, opt *options) error {
	current := []*asking{
		{name: "Envoy's rate limit service", policy: "by-descriptor", by: byEnvoy},
		{name: "Envoy's rate limit service, second copy (control)", policy: "by-descriptor", by: byEnvoy},
		{name: "forward auth", policy: "by-user", by: byNginx},
		{name: "`check` on a listener", policy: "by-user", by: byListener},
		{name: "`check` at the admin address", policy: "by-user", by: byAdmin},
	}
	earlier := &asking{name: legBefore, earlier: true, policy: "by-user", by: byAdmin}
	ways := current
	if opt.before != "" {
		ways = append(ways, earlier)
	}
	for left := opt.rounds; left > 0; left -= roundsPerStart {
		if err := measureDecisions(ctx, opt, ways, min(left, roundsPerStart)); err != nil {
			return err
		}
	}

	if err := publish(opt, renderDecisions(opt, current)); err != nil || opt.before == "" {
		return err
	}
	fmt.Println("The earlier build serves `check` at the admin address.")
	for _, a := range current {
		fmt.Print(comparedWithEarlier(a.name, a.micros, earlier.micros))
	}
	return meetsGoal(current[0].name, current[0].micros, earlier.micros, decisionsGoal)
}

// measureDecisions starts the gateways, and loads them at the same time for some rounds.
func measureDecisions(ctx context.Context, opt *options, ways []*asking, rounds int) error {
	r, err := newRig(ctx, opt, settings{})
	if err != nil {
		return err
	}
	defer r.close()
	for _, a := range ways {
		if err := a.start(ctx, r); err != nil {
			return err
		}
	}
	for round := -1; round < rounds; round++ { // the first warms up
		err := atOnce(ways, func(_ int, a *asking) error {
			micros, err := a.measure(ctx, opt)
			if err != nil {
				return fmt.Errorf("%s: %w", a.name, err)
			}
			if round >= 0 {
				a.micros = append(a.micros, micros)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// start starts the gateway, and writes the body of its calls.
func (a *asking) start(ctx context.Context, r *rig) error {
	ports, err := freePorts(4) // by entrance
	if err != nil {
		return err
	}
	a.admin = local(ports[byAdmin])
	binary := r.opt.weir
	config := fmt.Sprintf(decisionsConfig+decidingListeners, a.admin, local(ports[byEnvoy]), local(ports[byNginx]), local(ports[byListener]))
	if a.earlier {
		binary = r.opt.before
		config = fmt.Sprintf(decisionsConfig+earlierListeners, a.admin, local(ports[byListener]))
	}
	if binary, err = r.freshCopy(binary); err != nil {
		return err
	}
	configFile := filepath.Join(filepath.Dir(binary), "weir.yaml")
	bodyFile := filepath.Join(filepath.Dir(binary), "body")

	url := "http://" + local(ports[a.by])
	body := `{"key": "ann", "metadata": {"user": "ann"}}`
	switch a.by {
	case byEnvoy:
		body = rateLimitRequest("shop", "client", "ann")
		a.load = []string{"-c1", "-m", decisionsInFlight, "-d", bodyFile, "-H", "content-type: application/grpc",
			"-H", "te: trailers", "-H", "grpc-timeout: 1S", url + "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit"}
	case byNginx:
		a.load = []string{"--h1", "-c", decisionsInFlight, "-H", "x-original-method: GET", "-H", "x-original-uri: /orders",
			"-H", "x-forwarded-for: 192.0.2.1", "-H", "x-user: ann", url + "/"}
	case byAdmin, byListener:
		a.load = []string{"--h1", "-c", decisionsInFlight, "-d", bodyFile, "-H", "content-type: application/json", url + "/api/v1/check"}
	}
	if err := errors.Join(os.WriteFile(configFile, []byte(config), 0o600), os.WriteFile(bodyFile, []byte(body), 0o600)); err != nil {
		return err
	}
	a.gateway, err = r.start(ctx, a.name, r.opt.gatewayCore, ports[byAdmin], nil, binary, "run", "-c", configFile)
	return err
}

// rateLimitRequest is the body of a gRPC call with one descriptor of one entry. Its parts must be short.
func rateLimitRequest(domain, key, value string) string {
	field := func(number byte, content string) string {
		return string([]byte{number<<3 | 2, byte(len(content))}) + content
	}
	m := field(1, domain) + field(2, field(1, field(1, key)+field(2, value)))
	return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(m)))) + m
}

// measure runs the load once, and returns the gateway's CPU time for a decision.
func (a *asking) measure(ctx context.Context, opt *options) (micros float64, err error) {
	countBefore, err := a.allowed()
	if err != nil {
		return 0, err
	}
	before, err := readCPU(a.gateway.pid())
	if err != nil {
		return 0, err
	}
	var out bytes.Buffer
	cmd := pinned(ctx, opt.loadCore, append([]string{"h2load", "-t1", "-D" + wrkSeconds(opt.duration)}, a.load...)...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := startPreferred(cmd); err != nil {
		return 0, err
	}
	if err := cmd.Wait(); err != nil {
		return 0, fmt.Errorf("h2load: %w: %s", err, out.String())
	}
	after, cpuErr := readCPU(a.gateway.pid())
	result, loadErr := parseH2load(out.String(), opt.duration)
	countAfter, countErr := a.allowed()
	if err := cmp.Or(cpuErr, loadErr, countErr); err != nil {
		return 0, err
	}
	if counted := countAfter - countBefore; result.NonOK+result.SocketErrors > 0 || counted < result.Requests {
		return 0, fmt.Errorf("the policy allowed %d of %d calls: %s", counted, result.Requests, out.String())
	}
	return after.Sub(before).Total.Seconds() * 1e6 / float64(result.Requests), nil
}

// allowed returns how many calls the policy has allowed.
func (a *asking) allowed() (int64, error) {
	resp, err := http.Get("http://" + a.admin + "/api/v1/metrics")
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	var summary struct {
		Policies []struct {
			Policy  string
			Allowed int64
		}
	}
	if err := json.NewDecoder(resp.Body).Decode(&summary); err != nil {
		return 0, err
	}
	for _, p := range summary.Policies {
		if p.Policy == a.policy {
			return p.Allowed, nil
		}
	}
	return 0, fmt.Errorf("the gateway shows no policy %s", a.policy)
}

func renderDecisions(opt *options, ways []*asking) string {
	var b strings.Builder
	b.WriteString(heading(opt, "Rate limit decisions for other proxies"))
	fmt.Fprintf(&b, "Written by `make bench-decisions`. %s.\n\n", versionOfLeg(opt, "weir"))
	b.WriteString("| Interface | CPU per decision, µs | Range | Relative to the first row |\n|---|--:|--:|--:|\n")
	for _, a := range ways {
		spread := stats.Of(a.micros)
		share := stats.Of(pairwise(a.micros, ways[0].micros, over)).Median
		fmt.Fprintf(&b, "| %s | %.1f | %.1f to %.1f | %.2f |\n", a.name, spread.Median, spread.Min, spread.Max, share)
	}
	fmt.Fprintf(&b, `
## Method

The table shows the gateway's user and kernel time, as the median of %d rounds of %v. Ratios are computed per round. Each row has its own
gateway. All gateways share one core and are under load at the same time, while h2load runs on another core.

Every call checks the same key of a fixed-window policy, with %s calls in flight. Envoy calls share one HTTP/2 connection, and the other
interfaces use one HTTP/1.1 connection per in-flight call. Responses include the RateLimit headers, and the access log is off.
The run fails unless the policy counts every call.
`, opt.rounds, opt.duration.Round(time.Second), decisionsInFlight)
	return b.String()
}
