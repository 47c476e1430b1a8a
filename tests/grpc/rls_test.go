package grpc

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	common "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rls "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	types "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// decider is a gateway with a listener for Envoy, and a client that is Envoy's generated code.
type decider struct {
	t       *testing.T
	conn    *grpc.ClientConn
	admin   string
	file    string
	process *os.Process
	config  func(rest string) string
}

const rlsListener = "listeners: [{name: rls, address: \"127.0.0.1:8081\", decide: rls}]\n"

// startDecider runs a configuration whose listener is at 127.0.0.1:8081, on a free port instead.
func startDecider(t *testing.T, config string) *decider {
	dir, ports := t.TempDir(), freePorts(t, 2)
	address := fmt.Sprintf("127.0.0.1:%d", ports[1])
	d := &decider{t: t, admin: fmt.Sprintf("http://127.0.0.1:%d", ports[0]), file: filepath.Join(dir, "weir.yaml")}
	d.config = func(rest string) string {
		return fmt.Sprintf("node: {name: n%d}\nadmin: {address: \"127.0.0.1:%[1]d\"}\n", ports[0]) + strings.Replace(rest, "127.0.0.1:8081", address, 1)
	}
	d.write(config)
	d.process = start(t, dir, d.file)
	var err error
	if d.conn, err = grpc.NewClient("passthrough:"+address, grpc.WithTransportCredentials(insecure.NewCredentials())); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.conn.Close() })
	until(t, "the gateway is ready", func() bool {
		d.conn.ResetConnectBackoff()
		health, err := healthpb.NewHealthClient(d.conn).Check(t.Context(), &healthpb.HealthCheckRequest{})
		return err == nil && health.Status == healthpb.HealthCheckResponse_SERVING
	})
	return d
}

func (d *decider) write(config string) {
	if err := os.WriteFile(d.file, []byte(d.config(config)), 0o600); err != nil {
		d.t.Fatal(err)
	}
}

func (d *decider) post(path, body string) {
	d.t.Helper()
	resp, err := http.Post(d.admin+path, "application/json", strings.NewReader(body))
	if err != nil {
		d.t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode >= 300 {
		d.t.Fatalf("POST %s: %s", path, resp.Status)
	}
}

func (d *decider) call(timeout time.Duration, r *rls.RateLimitRequest) (*rls.RateLimitResponse, error) {
	ctx, cancel := context.WithTimeout(d.t.Context(), timeout)
	defer cancel()
	return rls.NewRateLimitServiceClient(d.conn).ShouldRateLimit(ctx, r)
}

func shop(descriptors ...*common.RateLimitDescriptor) *rls.RateLimitRequest {
	return &rls.RateLimitRequest{Domain: "shop", Descriptors: descriptors}
}

// hits returns a descriptor with these keys and values. A negative n gives units back.
func hits(n int64, entries ...string) *common.RateLimitDescriptor {
	d := &common.RateLimitDescriptor{HitsAddend: wrapperspb.UInt64(uint64(max(n, -n))), IsNegativeHits: n < 0}
	for i := 0; i < len(entries); i += 2 {
		d.Entries = append(d.Entries, &common.RateLimitDescriptor_Entry{Key: entries[i], Value: entries[i+1]})
	}
	return d
}

// summary writes each status as its code and remainder: "OK 2, OVER_LIMIT 0".
func summary(r *rls.RateLimitResponse) string {
	var all []string
	for _, s := range r.GetStatuses() {
		all = append(all, fmt.Sprint(s.Code, " ", s.LimitRemaining))
	}
	return strings.Join(all, ", ")
}

func (d *decider) want(want string, descriptors ...*common.RateLimitDescriptor) *rls.RateLimitResponse {
	d.t.Helper()
	r, err := d.call(10*time.Second, shop(descriptors...))
	if got := summary(r); err != nil || got != want {
		d.t.Fatalf("%v: got %q (%v), want %q", descriptors, got, err, want)
	}
	return r
}

// settles looks at a key until it stands so. Corrections reach Redis and other gateways a moment after the call.
func (d *decider) settles(want string, entries ...string) {
	d.t.Helper()
	until(d.t, fmt.Sprint(entries, " stands at ", want), func() bool {
		r, _ := d.call(10*time.Second, shop(hits(0, entries...)))
		return summary(r) == want
	})
}

// awayFromMidnight keeps a test's windows of a day from ending under it.
func awayFromMidnight() {
	const day = 24 * time.Hour
	if left := time.Until(time.Now().Truncate(day).Add(day)); left < time.Minute {
		time.Sleep(left)
	}
}

// startRedis returns the section of a configuration for a Redis server that ends with the test.
func startRedis(t *testing.T) string {
	// This module cannot import weir/internal/base/need, so it repeats that package's rule.
	if _, err := exec.LookPath("redis-server"); err != nil && os.Getenv("CI") == "" {
		t.Skip("redis-server is missing: `make deps` installs it")
	}
	port := fmt.Sprint(freePorts(t, 1)[0])
	cmd := exec.Command("redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", t.TempDir())
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	until(t, "Redis listens", func() bool {
		c, err := net.Dial("tcp", "127.0.0.1:"+port)
		return err == nil && c.Close() == nil
	})
	return "redis: {addresses: [\"127.0.0.1:" + port + "\"], timeout: 5s}\n"
}

func clusterAt(port int, join ...int) string {
	var others []string
	for _, p := range join {
		others = append(others, fmt.Sprintf(`"127.0.0.1:%d"`, p))
	}
	return fmt.Sprintf("cluster: {enabled: true, max_wait: 5s, bind: \"127.0.0.1:%d\", join: [%s]}\n", port, strings.Join(others, ", "))
}

// TestRecordedCalls replays what envoyproxy/ratelimit (f2fb157) answered under testdata/rls-limits.yaml, less the times until reset.
func TestRecordedCalls(t *testing.T) {
	imported, err := exec.Command(binary, "import", "ratelimit", "testdata/rls-limits.yaml").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, imported)
	}
	recorded, err := os.ReadFile("testdata/rls-answers.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	awayFromMidnight()
	d := startDecider(t, strings.Replace(string(imported), "cluster: {enabled: true}", clusterAt(freePorts(t, 1)[0]), 1))
	calls := 0
	for line := range strings.Lines(string(recorded)) {
		calls++
		var c struct {
			What              string
			Request, Response json.RawMessage
		}
		request, want := new(rls.RateLimitRequest), new(rls.RateLimitResponse)
		if err := json.Unmarshal([]byte(line), &c); err != nil {
			t.Fatal(err)
		}
		if err := protojson.Unmarshal(c.Request, request); err != nil {
			t.Fatal(err)
		}
		got, err := d.call(10*time.Second, request)
		if string(c.Response) == `"error"` {
			if status.Code(err) != codes.InvalidArgument {
				t.Errorf("%s: got %v, %v, want an error", c.What, got, err)
			}
			continue
		}
		if err := protojson.Unmarshal(c.Response, want); err != nil {
			t.Fatal(err)
		}
		for _, s := range got.GetStatuses() {
			if s.CurrentLimit.GetUnit() == rls.RateLimitResponse_RateLimit_DAY {
				reset := time.Now().Add(s.DurationUntilReset.AsDuration())
				if off := reset.Sub(reset.Round(24 * time.Hour)).Abs(); off > 10*time.Second {
					t.Errorf("%s: the day ends at %v", c.What, reset)
				}
			}
			s.DurationUntilReset = nil
		}
		if err != nil || !proto.Equal(got, want) {
			t.Errorf("%s: %v\n got %v\nwant %v", c.What, err, got, want)
		}
	}
	if calls != 36 {
		t.Errorf("%d calls were replayed", calls)
	}
}

var algorithms = map[string]string{
	"token_bucket":   "window: 24h",
	"leaky_bucket":   "window: 24h",
	"adaptive":       "window: 8760h",
	"sliding_window": "window: 24h",
	"fixed_window":   "window: 24h",
	"quota":          "window: month",
}

func TestEveryAlgorithmAndScope(t *testing.T) {
	for _, scope := range []string{"local", "cluster", "strict"} {
		t.Run(scope, func(t *testing.T) {
			algorithms := maps.Clone(algorithms)
			config := rlsListener + "telemetry: {access_log: {output: \"off\"}}\n"
			switch scope {
			case "cluster":
				config += clusterAt(freePorts(t, 1)[0])
			case "strict":
				config += startRedis(t)
				delete(algorithms, "adaptive") // it has no strict form
			}
			rules := "{match: [seats], policy: seats}"
			policies := "{name: seats, dimensions: [descriptor], algorithm: concurrency, limit: 5, scope: " + scope + "}"
			for name, window := range algorithms {
				rules += fmt.Sprintf(", {match: [%[1]s], policy: %[1]s}, {match: [%[1]s, owes], policy: %[1]s, overdraw: true}", name)
				policies += fmt.Sprintf(", {name: %[1]s, dimensions: [descriptor], algorithm: %[1]s, limit: 5, scope: %s, %s}", name, scope, window)
			}
			awayFromMidnight()
			d := startDecider(t, config+"rls: [{domain: shop, rules: ["+rules+"]}]\npolicies: ["+policies+"]\n")
			d.want("OK 0", hits(5, "seats", "a"))
			d.want("OVER_LIMIT 5", hits(6, "seats", "b"))
			for name := range algorithms {
				// All or nothing.
				d.want("OK 2", hits(3, name, "a"))
				d.want("OK 5, OVER_LIMIT 2", hits(1, name, "b"), hits(3, name, "a"))
				d.settles("OK 5", name, "b")
				d.want("OK 0", hits(2, name, "a"))
				d.want("OK 0", hits(0, name, "a"))

				// Negative hits return what was spent, and no more.
				d.want("OK 2", hits(-2, name, "a"))
				d.settles("OK 2", name, "a")
				d.want("OK 5", hits(-100, name, "a"))
				d.settles("OK 5", name, "a")

				// An overdraft.
				d.want("OK 1", hits(4, name, "a", "owes", "1"))
				d.want("OVER_LIMIT 0", hits(4, name, "a", "owes", "1"))
				d.settles("OVER_LIMIT 0", name, "a", "owes", "1")
			}
		})
	}
}

const shopRules = rlsListener + `
telemetry: {access_log: {output: "off"}}
rls:
  - domain: shop
    unit_multiplier: true
    rules:
      - {match: [user], policy: users}
      - {match: [customer], policy: monthly}
      - {match: [slow], policy: queued}
      - {match: [remote_address], policy: addresses}
policies:
  - {name: users, dimensions: [descriptor], algorithm: fixed_window, limit: 2, window: 48h}
  - {name: monthly, dimensions: [customer], algorithm: quota, window: month, limit: 1, cost: 2}
  - {name: queued, dimensions: [descriptor], limit: 1, window: 30s, action: queue, max_wait: 1m}
  - {name: addresses, dimensions: [ip], limit: 3, window: 24h}
plans: [{name: pro, limits: {monthly: {limit: 10}}}]
customers: [{name: acme, plan: pro}, {name: late, plan: pro, suspended: true}]
`

// TestRulesAreOrdinaryPolicies: plans, blocks, header fields, views, metrics, usage and reloads work for Envoy's calls.
func TestRulesAreOrdinaryPolicies(t *testing.T) {
	awayFromMidnight()
	d := startDecider(t, shopRules)
	d.want("OK 8, OK 1", hits(1, "customer", "acme"), hits(1, "user", "ann"))
	d.want("OVER_LIMIT 1", hits(1, "customer", "stranger"))
	d.want("OVER_LIMIT 0", hits(1, "customer", "late"))
	d.want("OK 2", hits(1, "remote_address", "2001:db8::1"))
	d.want("OK 1", hits(1, "remote_address", "2001:db8::2"))
	d.post("/api/v1/blocks", `{"dimension": "ip", "value": "192.0.2.1"}`)
	d.want("OVER_LIMIT 0, OK 1", hits(1, "remote_address", "192.0.2.1"), hits(1, "user", "ann"))
	d.want("OK 0", hits(1, "slow", "a"))
	d.want("OVER_LIMIT 0", hits(1, "slow", "a"))

	d.want("OK 0", hits(1, "user", "ann"))
	refusal := d.want("OVER_LIMIT 0", hits(1, "user", "ann"))
	if l := refusal.Statuses[0].CurrentLimit; l.RequestsPerUnit != 2 || l.Unit != rls.RateLimitResponse_RateLimit_DAY || l.UnitMultiplier.GetValue() != 2 {
		t.Errorf("the limit is %v", l)
	}
	fields := map[string]string{}
	for _, f := range refusal.ResponseHeadersToAdd {
		fields[f.Key] = f.Value
	}
	if !strings.HasPrefix(fields["RateLimit"], `"users";r=0;t=`) || fields["RateLimit-Policy"] != `"users";q=2;w=172800` || fields["Retry-After"] == "" {
		t.Errorf("the header fields are %v", fields)
	}

	d.want("OK 6, OK 4", hits(1, "customer", "acme"), hits(1, "customer", "acme"))
	for path, want := range map[string]string{
		"/api/v1/metrics?key=shop,user=ann": `"policy": "users"`,
		"/metrics":                          `route="rls:shop"`,
		"/api/v1/usage?customer=acme":       `"units": 6`,
	} {
		until(t, path+" has "+want, func() bool { return strings.Contains(get(t, d.admin+path), want) })
	}

	d.write(strings.Replace(shopRules, "limit: 2,", "limit: 5,", 1))
	d.post("/api/v1/config/reload", "")
	d.want("OK 2", hits(1, "user", "ann"))
}

func TestCallsThatCannotBeServed(t *testing.T) {
	d := startDecider(t, shopRules)
	odd := hits(1, "user", "a")
	odd.Limit = &common.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 1, Unit: types.RateLimitUnit_SECOND, UnitMultiplier: wrapperspb.UInt32(7)}
	for want, r := range map[codes.Code]*rls.RateLimitRequest{
		codes.FailedPrecondition: shop(hits(1, "user", "a"), odd),
		codes.ResourceExhausted:  shop(hits(1, "user", strings.Repeat("a", 256<<10))),
	} {
		if _, err := d.call(10*time.Second, r); status.Code(err) != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	d.want("OK 2", hits(0, "user", "a"))
	huge := hits(0, "user", "a")
	huge.HitsAddend.Value--
	d.want("OVER_LIMIT 2", huge)

	for service, want := range map[string]codes.Code{"envoy.service.ratelimit.v3.RateLimitService": codes.OK, "ratelimit": codes.OK, "other": codes.NotFound} {
		if _, err := healthpb.NewHealthClient(d.conn).Check(t.Context(), &healthpb.HealthCheckRequest{Service: service}); status.Code(err) != want {
			t.Errorf("health of %s: %v", service, err)
		}
	}
	if err := d.conn.Invoke(t.Context(), "/other.Service/Method", shop(), shop()); status.Code(err) != codes.Unimplemented {
		t.Errorf("another method: %v", err)
	}

	// A probe comes from an address that may not spend.
	d = startDecider(t, strings.Replace(shopRules, "decide: rls", "decide: rls, allow: [192.0.2.0/24]", 1))
	if _, err := d.call(10*time.Second, shop(hits(1, "user", "a"))); status.Code(err) != codes.PermissionDenied {
		t.Errorf("from outside allow: %v", err)
	}
}

func TestFleetSharesDescriptors(t *testing.T) {
	const config = rlsListener + `
telemetry: {access_log: {output: "off"}}
rls: [{domain: shop, rules: [{match: [user], policy: users}, {match: [rate], policy: rate}]}]
policies:
  - {name: users, dimensions: [descriptor], algorithm: fixed_window, limit: 100, window: 24h, scope: cluster}
  - {name: rate, dimensions: [descriptor], limit: 100, window: 24h, scope: cluster}
`
	awayFromMidnight()
	ports := freePorts(t, 2)
	a, b := startDecider(t, config+clusterAt(ports[0])), startDecider(t, config+clusterAt(ports[1], ports[0]))
	a.want("OK 99", hits(1, "user", "first"))
	b.settles("OK 99", "user", "first")

	var passed atomic.Int32
	var clients sync.WaitGroup
	for _, d := range []*decider{a, b, a, b} {
		clients.Go(func() {
			for range 50 {
				r, err := d.call(10*time.Second, shop(hits(1, "user", "ann")))
				if err != nil {
					t.Error(err)
				}
				if r.GetOverallCode() == rls.RateLimitResponse_OK {
					passed.Add(1)
				}
			}
		})
	}
	clients.Wait()
	if passed.Load() != 100 {
		t.Errorf("%d of 200 calls passed a limit of 100", passed.Load())
	}

	// One gateway gives back what the other has charged.
	b.want("OK 100", hits(-1, "user", "first"))
	a.settles("OK 100", "user", "first")

	// A shared rate gets back what was spent, and no more.
	spendRate := func(calls int) (passed int) {
		for range calls {
			if r, _ := a.call(10*time.Second, shop(hits(1, "rate", "a"))); r.GetOverallCode() == rls.RateLimitResponse_OK {
				passed++
			}
		}
		return passed
	}
	spent := 0
	until(t, "most of the rate is spent", func() bool {
		spent += spendRate(1)
		return spent == 80
	})
	if _, err := a.call(10*time.Second, shop(hits(-1000, "rate", "a"))); err != nil {
		t.Fatal(err)
	}
	if n := spendRate(300); n < 50 || n > 110 {
		t.Errorf("%d calls passed a rate of 100 that was given back", n)
	}

	// A gateway that does not answer delays no call beyond its timeout, and the call is counted.
	if err := b.process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	r, err := a.call(time.Second, shop(hits(95, "user", "bob")))
	if err := b.process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	if summary(r) != "OK 5" {
		t.Errorf("beside a paused gateway: %v, %v", r, err)
	}
	b.settles("OK 5", "user", "bob")
}
