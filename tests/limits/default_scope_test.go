package limits

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

// unscopedFleet names no scope. A request chooses its policy with X-Counted, and the value all meets every kind of limit.
const unscopedFleet = `
node: {name: "@node", data_dir: "@dir/data"}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, bind: "@cluster", join: [@seeds], key: "@key"}
control: {members: [node-0, node-1, node-2]}
dimensions: [{name: user, from: "header:x-user"}, {name: counted, from: "header:x-counted"}]
pools: [{name: app, demo: {}, connections: {max: 6}}]
routes: [{name: all, pool: app}]
shaping: [{name: downloads, download: 1MiB}]
policies:
  - {name: quota, when: 'counted == "quota"', dimensions: [user], algorithm: quota, limit: 30, window: year}
  - {name: bucket, when: 'counted == "bucket"', dimensions: [user], limit: 10, window: 24h}
  - {name: yearly, when: &all 'counted == "all"', dimensions: [user], algorithm: quota, limit: 3, window: year}
  - {name: trial, when: *all, dimensions: [user], algorithm: quota, limit: 3, window: never}
  - {name: window, when: *all, dimensions: [user], algorithm: sliding_window, limit: 3, window: 1h}
  - {name: small, when: *all, dimensions: [user], limit: 3, window: 1h}
  - {name: seats, when: *all, dimensions: [user], algorithm: concurrency, limit: 3}
  - {name: total, when: *all, limit: 1000, window: 1s}
  - {name: far, when: *all, limit: 1000, window: 1s, sharing: approximate}
`

const unscopedStored = `{"name": "stored", "when": "counted == 'stored'", "dimensions": ["user"],
	"algorithm": "quota", "limit": 20, "window": "year"}`

// passesInTurn sends n requests for a policy to the gateways in turn, and returns how many pass.
func passesInTurn(f *harness.Fleet, policy, user string, n int) (passed int) {
	for i := range n {
		passed += passes(f.Nodes[i%len(f.Nodes)], policy, user, 1)
	}
	return passed
}

func TestClusterSharesByDefault(t *testing.T) {
	t.Parallel()
	f := harness.StartFleetOf(t, nil, unscopedFleet, harness.Bin, harness.Bin, harness.Bin)
	storeEverywhere(f, unscopedStored, "stored")
	for policy, want := range map[string]int{"quota": 30, "bucket": 10, "stored": 20} {
		if got := passesInTurn(f, policy, "ann", 3*want); got != want {
			t.Errorf("%d requests pass the policy %s, want %d", got, policy, want)
		}
	}
	if log := f.Nodes[0].Log.String(); strings.Contains(log, `WARN msg="since 0.10.0`) {
		t.Errorf("a new gateway warns of an upgrade:\n%s", log)
	}
}

func storeEverywhere(f *harness.Fleet, policy, name string) {
	f.Until(20*time.Second, "all gateways have the stored policy", func() bool {
		f.Nodes[0].Admin("POST", "/api/v1/policies", policy)
		for _, w := range f.Nodes {
			if status, _ := w.Admin("GET", "/api/v1/policies/"+name, ""); status != http.StatusOK {
				return false
			}
		}
		return true
	})
}

// modestClients are clients that each send exactly their limit of three requests, to the gateways that are up.
type modestClients struct {
	up     sync.RWMutex // held for reading while requests are in progress
	urls   []string
	served atomic.Int64
}

func (c *modestClients) run(t *testing.T, done <-chan struct{}) {
	for user := 0; ; user++ {
		select {
		case <-done:
			return
		case <-time.After(20 * time.Millisecond):
		}
		c.up.RLock()
		for i := range 3 {
			url := c.urls[(user+i*(user%2))%len(c.urls)] // Every other client stays at one gateway.
			resp, body, err := harness.TryFetch(harness.PlainClient, "GET", url, "", "X-Counted: all", fmt.Sprint("X-User: modest-", user))
			if err != nil || resp.StatusCode != http.StatusOK {
				t.Errorf("request %d of the client %d to %s is not served: %v %s", i+1, user, url, err, body)
			}
			c.served.Add(1)
		}
		c.up.RUnlock()
	}
}

// sendTo makes the clients use all gateways but one, as a load balancer would.
func (c *modestClients) sendTo(f *harness.Fleet, except *harness.Weir) {
	c.up.Lock()
	defer c.up.Unlock()
	c.urls = nil
	for _, w := range f.Nodes {
		if w != except {
			c.urls = append(c.urls, w.URL("/"))
		}
	}
}

func TestLongUpgradeSharesUnscopedLimits(t *testing.T) {
	need.Long(t)
	released := servers.Release(t, "98dd4d7")
	t.Parallel()
	f := harness.StartFleetOf(t, nil, unscopedFleet, released, released, released)
	storeEverywhere(f, unscopedStored, "stored")
	for i, w := range f.Nodes {
		passes(w, "quota", "ann", 4+i)
		passes(w, "stored", "ann", 3)
		passes(w, "bucket", "ann", 2)
	}

	var clients modestClients
	clients.sendTo(f, nil)
	done := make(chan struct{})
	var traffic sync.WaitGroup
	traffic.Go(func() { clients.run(t, done) })
	stopTraffic := sync.OnceFunc(func() {
		close(done)
		traffic.Wait()
	})
	defer stopTraffic()
	for _, i := range []int{2, 0, 1} { // The first name coordinates the permits, so each release does that for a while.
		w := f.Nodes[i]
		clients.sendTo(f, w)
		w.Stop()
		f.Nodes[i] = w.AgainAs(harness.Bin)
		clients.sendTo(f, nil)
		f.Until(15*time.Second, "the gateways hear each other", f.Together)
		enough := clients.served.Load() + 300
		f.Until(time.Minute, "the mixed fleet has served more requests", func() bool { return clients.served.Load() >= enough })
		passesInTurn(f, "quota", "ann", 3)
		for policy, limit := range map[string]int{"quota": 30, "bucket": 10, "stored": 20} {
			atOne, atAll := passes(f.Nodes[i], policy, fmt.Sprint("one-", i), limit), passesInTurn(f, policy, fmt.Sprint("all-", i), limit)
			if atOne != limit || atAll != limit {
				t.Errorf("after upgrading node-%d, %d requests pass the policy %s at it and %d at all gateways, want %d",
					i, atOne, policy, atAll, limit)
			}
		}
	}
	stopTraffic()

	for _, w := range f.Nodes {
		for _, text := range []string{"default_scope: local", "policy quota", "policy stored", "shaping rule downloads", "pool app"} {
			w.AwaitLog(text)
		}
		w.AwaitLog(`policies="quota, bucket, yearly, trial, window, small, seats, stored"`)
	}
	for policy, want := range map[string]int{"quota": 30 - (4 + 5 + 6) - 3*3, "stored": 20 - 3*3} {
		if got := passesInTurn(f, policy, "ann", 60); got != want {
			t.Errorf("after the upgrade, ann has %d requests left of the policy %s, want %d", got, policy, want)
		}
	}
	if got := passesInTurn(f, "bucket", "ann", 30); got < 4 || got > 10 {
		t.Errorf("after the upgrade, ann has %d requests left of the bucket, want 4 to 10", got)
	}
	for policy, want := range map[string]int{"quota": 30, "bucket": 10, "stored": 20} {
		if got := passesInTurn(f, policy, "bob", 3*want); got != want {
			t.Errorf("%d requests of a new client pass the policy %s, want %d", got, policy, want)
		}
	}

	f.Nodes[0].Stop()
	if log := f.Nodes[0].AgainAs(harness.Bin).Log.String(); strings.Contains(log, "since 0.10.0") {
		t.Errorf("the second start names the limits again:\n%s", log)
	}
}
