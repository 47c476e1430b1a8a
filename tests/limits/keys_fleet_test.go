package limits

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/gateway/policy"
	"weir/tests/harness"
)

// keyPolicies has a policy for each algorithm and scope, which applies to requests that name it. None refills during a test.
func keyPolicies(redis string) (names []string, config string) {
	config = fmt.Sprintf("redis: {addresses: [%q], timeout: 2s}\npolicies:\n", redis)
	for _, scope := range []string{"local", "cluster", "strict"} {
		for _, algorithm := range []string{"token_bucket", "leaky_bucket", "adaptive", "sliding_window", "fixed_window", "quota"} {
			name, window := scope+"-"+algorithm, "8760h"
			if algorithm == "quota" {
				window = "month"
			}
			if name == "strict-adaptive" { // there is none
				continue
			}
			names = append(names, name)
			config += fmt.Sprintf("  - {name: %s, when: 'counted == %[1]q', dimensions: [user], algorithm: %s, window: %s, limit: 30, scope: %s}\n",
				name, algorithm, window, scope)
		}
	}
	return names, config
}

// passes sends n requests under a policy, and returns how many were served.
func passes(w *harness.Weir, policy, user string, n int) (passed int) {
	for range n {
		resp, _, err := harness.TryFetch(harness.PlainClient, "GET", w.URL("/"), "", "X-Counted: "+policy, "X-User: "+user)
		harness.NoError(w.T, err)
		if resp.StatusCode == 200 {
			passed++
		}
	}
	return passed
}

// listedKey is an item of GET /api/v1/keys.
type listedKey struct {
	Key              string
	Limit, Remaining int64
}

func TestKeyIsTheSameAtEveryGateway(t *testing.T) {
	t.Parallel()
	names, policies := keyPolicies(harness.StartRedis(t).Addr)
	f := harness.StartFleet(t, 3, nil, policies)
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, "local") })
	for _, name := range names {
		passes(f.Nodes[1], name, name, 3)
		passes(f.Nodes[2], name, name, 2)
	}
	time.Sleep(time.Second)
	for _, name := range names {
		for i, w := range f.Nodes {
			var u policy.Usage
			w.DecodeAdmin("GET", "metrics?key="+name, &u)
			p := u.Policies[0]
			if got := fmt.Sprint(len(u.Policies), p.Allowed, p.Nodes); got != "1 5 [{node-0 0 0} {node-1 3 0} {node-2 2 0}]" {
				t.Errorf("%s at %d: %s", name, i, got)
			}
			if p.Remaining != 25 && p.Algorithm != "adaptive" {
				t.Errorf("%s at %d: %d left, want 25", name, i, p.Remaining)
			}
			if p.Algorithm == "adaptive" || p.Scope == "cluster" && strings.HasSuffix(name, "bucket") {
				continue
			}
			var keys []listedKey
			w.DecodeAdmin("GET", "keys?policy="+name, &keys)
			if len(keys) != 1 || keys[0] != (listedKey{name, 30, 25}) {
				t.Errorf("%s at %d: keys are %+v", name, i, keys)
			}
		}
	}
}

func TestResetHoldsForAllGateways(t *testing.T) {
	t.Parallel()
	names, policies := keyPolicies(harness.StartRedis(t).Addr)
	secret := strings.Replace(harness.FleetConfig, `"header:x-user"`, `"header:x-user", secret: true`, 1)
	f := harness.StartFleetOf(t, nil, secret+policies, harness.Bin, harness.Bin, harness.Bin)
	stranger, used := f.Nodes[0], f.Nodes[1:]
	for _, name := range names {
		harness.Eventually(t, 20*time.Second, name+" is used up", func() bool { return passes(used[0], name, name, 10)+passes(used[1], name, name, 10) == 0 })
	}
	time.Sleep(time.Second)
	for _, name := range names {
		var keys []listedKey
		harness.Eventually(t, 20*time.Second, name+" lists its key", func() bool { // busy keys are found by sampling
			passes(used[0], name, name, 1)
			used[0].DecodeAdmin("GET", "keys?policy="+name, &keys)
			return len(keys) > 0
		})
		var r policy.KeyReset
		stranger.DecodeAdmin("DELETE", "keys/"+url.PathEscape(keys[0].Key), &r)
		if r.Buckets == 0 || r.Key != keys[0].Key || len(r.Warnings) > 0 {
			t.Errorf("%s: %+v", name, r)
		}
	}
	time.Sleep(2 * time.Second) // what gateways tell each other meanwhile must not undo it
	for _, name := range names {
		var u policy.Usage
		used[1].DecodeAdmin("GET", "metrics?key="+name, &u)
		if left := u.Policies[0].Remaining; left < 30 {
			t.Errorf("%s has %d left", name, left)
		}
		for i, w := range f.Nodes {
			if n := passes(w, name, name, 4); n != 4 {
				t.Errorf("%s at %d: %d of 4 pass", name, i, n)
			}
		}
	}

	used[1].Kill()
	var r policy.KeyReset
	stranger.DecodeAdmin("DELETE", "keys/local-quota", &r)
	if fmt.Sprint(r.Unreachable) != "[node-2]" {
		t.Errorf("after a crash: %+v", r)
	}
}

func TestRaisedQuotaLeavesEveryStatus(t *testing.T) {
	t.Parallel()
	const quota = "policies: [{name: q, dimensions: [user], algorithm: quota, window: month, scope: cluster, limit: 4, overrides: []}]\n"
	f := harness.StartFleet(t, 2, nil, quota)
	says := func(want string) {
		t.Helper()
		for i, w := range f.Nodes {
			harness.Eventually(t, 5*time.Second, fmt.Sprintf("gateway %d says %q", i, want), func() bool {
				var status struct {
					Headline string
					Problems []struct{ Text string }
				}
				w.DecodeAdmin("GET", "status", &status)
				t.Logf("gateway %d says %v", i, status)
				return fmt.Sprint(status) == want
			})
		}
	}
	harness.Eventually(t, 10*time.Second, "the quota is used up", func() bool { return passes(f.Nodes[1], "q", "acme", 5) == 0 })
	says("{All is well [{acme has used up its quota q}]}")
	for _, w := range f.Nodes {
		w.Rewrite(t, "overrides: []", `overrides: [{when: 'user == "acme"', limit: 1000000000}]`)
		w.Ctl(t, "reload", 0)
	}
	passes(f.Nodes[0], "q", "acme", 1)
	says("{All is well []}")
}
