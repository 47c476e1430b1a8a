package grpc

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	common "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rls "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	types "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// This file has the forms in which real Envoys call.

func TestEnvoyMayNameAnyAuthority(t *testing.T) {
	d := startDecider(t, shopRules)
	for _, authority := range []string{"outbound|8081||weir.shop.svc.cluster.local", "rate_limit/cluster:0", "kuadrant system"} {
		conn := dialAs(t, d, authority)
		if _, err := rls.NewRateLimitServiceClient(conn).ShouldRateLimit(t.Context(), shop(hits(0, "user", "ann"))); err != nil {
			t.Errorf("a call to %s: %v", authority, err)
		}
		if _, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil {
			t.Errorf("a health check of %s: %v", authority, err)
		}
	}
}

func dialAs(t *testing.T, d *decider, authority string) *grpc.ClientConn {
	conn, err := grpc.NewClient(d.conn.Target(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithAuthority(authority))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func TestLocalEnvoyThatIsATrustedProxy(t *testing.T) {
	for ranges, want := range map[string]codes.Code{
		"allow: [127.0.0.1]":                     codes.OK,
		"allow: [10.0.0.0/8]":                    codes.OK,
		"allow: [192.0.2.0/24]":                  codes.PermissionDenied,
		"allow: [127.0.0.1], deny: [10.0.0.0/8]": codes.PermissionDenied,
	} {
		d := startDecider(t, strings.Replace(shopRules, "decide: rls", "decide: rls, "+ranges, 1)+"trusted_proxies: [127.0.0.1/32]\n")
		ctx := metadata.AppendToOutgoingContext(t.Context(), "x-forwarded-for", "10.1.2.3", "x-envoy-internal", "true")
		if _, err := rls.NewRateLimitServiceClient(d.conn).ShouldRateLimit(ctx, shop(hits(1, "user", "ann"))); status.Code(err) != want {
			t.Errorf("%s: %v, want %v", ranges, err, want)
		}
	}
}

func TestCallsThatLimitNothingAreReported(t *testing.T) {
	d := startDecider(t, shopRules+"alerts: {after: 0s}\n")
	d.want("OK 1", hits(1, "user", "ann"))
	if text := get(t, d.admin+"/api/v1/status"); strings.Contains(text, "Envoy") {
		t.Fatalf("a good call is reported: %s", text)
	}
	reported := func(want string, r *rls.RateLimitRequest) {
		t.Helper()
		for _, path := range []string{"/api/v1/status", "/api/v1/alerts"} {
			until(t, path+" has "+want, func() bool {
				_, _ = d.call(10*time.Second, r)
				return strings.Contains(get(t, d.admin+path), want)
			})
		}
	}
	reported("shop-prod", &rls.RateLimitRequest{Domain: "shop-prod", Descriptors: shop(hits(1, "user", "ann")).Descriptors})
	reported("has no descriptor", shop())
}

func TestOldEnvoyIsToldNoHigherRate(t *testing.T) {
	d := startDecider(t, rlsListener+`
rls: [{domain: shop, rules: [{match: [ten], policy: ten}, {match: [minute], policy: minute}]}]
policies:
  - {name: ten, dimensions: [descriptor], limit: 100, window: 10s}
  - {name: minute, dimensions: [descriptor], limit: 100, window: 1m}
`)
	own := hits(1, "ten", "b")
	own.Limit = &common.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 100, Unit: types.RateLimitUnit_SECOND, UnitMultiplier: wrapperspb.UInt32(10)}
	r := d.want("OK 99, OK 99, OK 99", hits(1, "ten", "a"), hits(1, "minute", "a"), own)
	for i, want := range []string{"100 UNKNOWN 0", "100 MINUTE 0", "100 SECOND 10"} {
		if l := r.Statuses[i].CurrentLimit; fmt.Sprint(l.RequestsPerUnit, " ", l.Unit, " ", l.UnitMultiplier.GetValue()) != want {
			t.Errorf("descriptor %d has the limit %v, want %s", i, l, want)
		}
	}
}

func TestCostAfterTheResponseIsBilled(t *testing.T) {
	for _, policy := range []string{"algorithm: quota, window: month, cost: 0", "window: 24h, cost: 50", "window: 24h, action: queue, max_wait: 1m"} {
		awayFromMidnight()
		d := startDecider(t, rlsListener+`
rls: [{domain: shop, rules: [{match: [customer], policy: tokens, after_response: true}]}]
policies: [{name: tokens, dimensions: [customer], limit: 100, `+policy+`}]
customers: [{name: acme}]
usage: {by: [customer]}
`)
		before := hits(0, "customer", "acme")
		d.want("OK 100", before)
		d.want("OK 40", hits(60, "customer", "acme"))
		d.want("OK 40", before)
		d.want("OK 40", before)
		d.want("OVER_LIMIT 0", hits(70, "customer", "acme"))
		d.want("OVER_LIMIT 0", before)

		// The third request was under way when its customer was blocked.
		d.post("/api/v1/blocks", `{"dimension": "customer", "value": "acme"}`)
		d.want("OVER_LIMIT 0", hits(1, "customer", "acme"))
		until(t, policy+": all is counted", func() bool {
			usage := strings.Join(strings.Fields(get(t, d.admin+"/api/v1/usage?customer=acme")), " ")
			return strings.Contains(usage, `"requests": 3, "refused": 1, "units": 131`)
		})
	}
}

// A cost before the request looks like a report, so the answer to a report must still be true.
func TestReportedCostSwitchesNoLimitOff(t *testing.T) {
	d := startDecider(t, rlsListener+`
rls: [{domain: shop, rules: [{match: [user], policy: tokens, after_response: true}, {match: [remote_address], policy: addresses}]}]
policies:
  - {name: tokens, dimensions: [descriptor], limit: 4, window: 24h}
  - {name: addresses, dimensions: [ip], limit: 1, window: 24h}
`)
	for _, want := range []string{"OK 2", "OK 0", "OVER_LIMIT 0"} {
		d.want(want, hits(2, "user", "ann"))
	}
	d.want("OK 2, OK 0", hits(2, "user", "bob"), hits(1, "remote_address", "192.0.2.1"))
	d.want("OK 0, OVER_LIMIT 0", hits(2, "user", "bob"), hits(1, "remote_address", "192.0.2.1"))
	d.post("/api/v1/blocks", `{"dimension": "descriptor", "value": "shop,user=eve"}`)
	d.want("OVER_LIMIT 2", hits(2, "user", "eve"))
	until(t, "every reported cost is counted", func() bool {
		usage := strings.Join(strings.Fields(get(t, d.admin+"/api/v1/usage?by=route")), " ")
		return strings.Contains(usage, `"requests": 0, "refused": 0, "units": 12`)
	})
}

func TestReportedCostIsBilledWhereItsPolicyDoesNotLimit(t *testing.T) {
	awayFromMidnight()
	d := startDecider(t, rlsListener+`
rls:
  - domain: shop
    rules:
      - {match: [customer], policy: tokens, after_response: true}
      - {match: [customer, trial], policy: trial, after_response: true}
policies:
  - {name: tokens, dimensions: [customer], algorithm: fixed_window, limit: 100, window: 24h, when: 'customer != "vip"'}
  - {name: trial, dimensions: [customer], limit: 100, window: 24h, mode: shadow}
customers: [{name: vip}]
usage: {by: [customer]}
`)
	for _, entries := range [][]string{{"customer", "vip"}, {"customer", "new", "trial", "yes"}} {
		for _, n := range []int64{0, 400} {
			if _, err := d.call(10*time.Second, shop(hits(n, entries...))); err != nil {
				t.Fatal(err)
			}
		}
		until(t, entries[1]+" is billed", func() bool {
			usage := strings.Join(strings.Fields(get(t, d.admin+"/api/v1/usage?customer="+entries[1])), " ")
			return strings.Contains(usage, `"requests": 1, "refused": 0, "units": 400`)
		})
	}

	// With nothing left, no further request of unknown cost begins.
	d.want("OK 0", hits(100, "customer", "acme"))
	d.want("OVER_LIMIT 0", hits(0, "customer", "acme"))

	hourly := hits(300, "customer", "acme")
	hourly.Limit = &common.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 5000, Unit: types.RateLimitUnit_HOUR}
	if _, err := d.call(10*time.Second, shop(hourly)); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("a cost that another policy would count: %v", err)
	}
}

func TestEnvoyIsAnsweredInTimeWhileRedisPauses(t *testing.T) {
	redis := strings.Replace(startRedis(t), ", timeout: 5s", "", 1)
	d := startDecider(t, rlsListener+redis+`
rls: [{domain: shop, rules: [{match: [user], policy: users}]}]
policies: [{name: users, dimensions: [descriptor], limit: 10, window: 1h, scope: strict}]
`)
	d.want("OK 9", hits(1, "user", "ann"))
	address := strings.Split(redis, `"`)[1]
	if out, err := exec.Command("redis-cli", "-u", "redis://"+address, "client", "pause", "5000").CombinedOutput(); err != nil {
		t.Fatalf("pause Redis: %v: %s", err, out)
	}
	// A request without a deadline would wait for a second.
	if r, err := d.call(900*time.Millisecond, shop(hits(1, "user", "bob"))); err != nil || summary(r) != "OK 9" {
		t.Errorf("the call got %v, %v, want OK 9", r, err)
	}
}
