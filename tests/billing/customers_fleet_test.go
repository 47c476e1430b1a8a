package billing

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

const keyedRoutes = `routes: [{name: all, respond: {body: ok}, auth: {require: [key]}}]
policies: [{name: rate, dimensions: [customer], limit: 1000000, window: 1s, scope: cluster}]
plans: [{name: free}, {name: gold, limits: {rate: {limit: 2000000}}}]`

// startKeyedFleet starts three gateways whose route needs a key. It gets that once all run, since none would be ready alone.
func startKeyedFleet(t *testing.T, nw *harness.Network, control string, binaries ...string) *harness.ControlFleet {
	t.Helper()
	config := strings.Replace(harness.FleetConfig, `data_dir: ""`, "data_dir: data", 1) + "control: " + control + "\n"
	if binaries == nil {
		binaries = []string{harness.Bin, harness.Bin, harness.Bin}
	}
	f := &harness.ControlFleet{Fleet: harness.StartFleetOf(t, nw, config, binaries...), T: t}
	for i, w := range f.Nodes {
		f.Await("ok", i)
		w.Rewrite(t, "routes: [{name: all, respond: {body: ok}}]", keyedRoutes)
		w.Ctl(t, "reload", 0)
		w.WaitReady()
	}
	return f
}

// write sends a change to a gateway, and returns the response's members.
func write(f *harness.ControlFleet, i int, method, path, body string) (answer struct{ Key, ID string }) {
	f.T.Helper()
	w := f.Nodes[i]
	resp, text, err := harness.TryFetch(w.Client(), method, w.AdminURL("/api/v1/"+path), body, "Content-Type: application/json")
	if err != nil || resp.StatusCode/100 != 2 {
		f.T.Fatalf("%s %s at node-%d: %v %s", method, path, i, err, text)
	}
	harness.NoError(f.T, json.Unmarshal([]byte(text), &answer))
	return answer
}

// keyGets waits until a key gets a status at the gateways.
func keyGets(f *harness.ControlFleet, status int, key string, nodes ...int) {
	f.T.Helper()
	for _, i := range nodes {
		f.Until(harness.ControlPatience, fmt.Sprintf("the key gets %d at node-%d", status, i), func() bool { return f.Nodes[i].StatusWithKey(key) == status })
	}
}

// A gateway learns of a revocation from any gateway that it reaches. Alone, it goes on with what it knows, and says so.
func TestLongCustomersCutOff(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := startKeyedFleet(t, harness.NewNetwork(t, 3), harness.RaftMembers)
	write(f, 0, "POST", "customers", `{"name": "acme", "plan": "free"}`)
	var keys [3]struct{ Key, ID string }
	for i := range keys {
		keys[i] = write(f, 0, "POST", "api-keys", `{"customer": "acme"}`)
		keyGets(f, 200, keys[i].Key, 0, 1, 2)
	}
	leader, second, third := f.Roles()

	f.Net.Rule(third, -1, harness.Rule{Loss: 1})
	write(f, leader, "POST", "api-keys/"+keys[0].ID+"/revoke", "")
	keyGets(f, 401, keys[0].Key, leader, second)
	f.Until(harness.ControlPatience, "the gateway says that it is cut off", func() bool {
		_, text := f.Nodes[third].Admin("GET", "/api/v1/status", "")
		return strings.Contains(text, "disconnected from the control store since")
	})
	f.Nodes[third].KeyGets(t, 200, keys[0].Key, keys[1].Key)

	f.Net.Rule(third, second, harness.Rule{})
	keyGets(f, 401, keys[0].Key, third)
	f.Net.Rule(third, -1, harness.Rule{})

	// A gateway that was down refuses the key from its first request.
	f.Nodes[third].Stop()
	write(f, second, "POST", "api-keys/"+keys[1].ID+"/revoke", "")
	f.Nodes[third] = f.Nodes[third].Again()
	f.Nodes[third].KeyGets(t, 401, keys[1].Key)

	// The last use outlives the disk of the only gateway that saw it.
	fresh := write(f, second, "POST", "api-keys", `{"customer": "acme"}`)
	keyGets(f, 200, fresh.Key, third)
	f.Nodes[third].Stop()
	if _, text := f.Nodes[second].Admin("GET", "/api/v1/api-keys/"+fresh.ID, ""); !strings.Contains(text, "last_used") {
		t.Errorf("the last use is lost: %s", text)
	}
}

// Keys and revocations in etcd outlast records of the largest size, trims, a restore, an outage and a lost disk.
func TestLongCustomersInEtcd(t *testing.T) {
	need.Long(t)
	t.Parallel()
	server := servers.StartEtcd(t, 1)[0]
	f := startKeyedFleet(t, nil, fmt.Sprintf("{etcd: [%q], history: 10}", server.URL))
	f.Create(0, "early")
	keys := make([]string, 10_000)
	table := []byte("customer,key\n")
	for i := range keys {
		keys[i] = rand.Text()
		table = fmt.Appendf(table, "customer-%d,%s\n", i, keys[i])
	}
	harness.NoError(t, os.WriteFile(filepath.Join(f.Nodes[0].Dir, "keys.csv"), table, 0o600))
	f.Nodes[0].Output(t, "api-keys import keys.csv --plan free")
	f.Nodes[1].Ctl(t, "control backup backup.json", 0)
	revoked, valid := keys[:8], keys[len(keys)-8:]
	for i, key := range revoked {
		write(f, i%3, "POST", "api-keys/"+harness.KeyIDOf(key)+"/revoke", "")
	}
	f.Until(harness.ControlPatience, "the import is trimmed", func() bool {
		status, _ := f.Nodes[2].Admin("GET", "/api/v1/changes/2", "")
		return status == 404
	})
	f.Nodes[2].Ctl(t, "changes show 1", 0, "p-early")
	f.Nodes[1].Ctl(t, "control restore backup.json", 0)
	late := write(f, 0, "POST", "api-keys", `{"customer": "customer-0"}`)
	keyGets(f, 200, late.Key, 0, 1, 2)

	server.Kill()
	f.Nodes[2].Stop()
	harness.NoError(t, os.RemoveAll(filepath.Join(f.Nodes[2].Dir, "data")))
	f.Nodes[2] = f.Nodes[2].Again()
	for _, w := range f.Nodes {
		w.KeyGets(t, 200, valid...)
		w.KeyGets(t, 401, revoked...)
	}
}

// A gateway of the last release shares the store. Neither its trims nor its restore lose a key, a revocation or a policy's history.
func TestLongCustomersBesideTheLastRelease(t *testing.T) {
	need.Long(t)
	released := servers.LastRelease(t)
	t.Parallel()
	f := startKeyedFleet(t, nil, fmt.Sprintf("{postgres: %q, history: 40}", servers.StartPostgres(t).DSN), harness.Bin, harness.Bin, released)
	f.Create(0, "early")
	write(f, 0, "POST", "customers", `{"name": "acme", "plan": "free"}`)
	var keys []struct{ Key, ID string }
	for i := range 120 {
		keys = append(keys, write(f, i%2, "POST", "api-keys", `{"customer": "acme"}`))
		if i%20 == 0 {
			f.Create(2, fmt.Sprint("n", i))
		}
	}
	f.Nodes[0].Ctl(t, "changes show 1", 0, "p-early")
	for i := range 60 { // only the old gateway trims now
		f.Nodes[2].Admin("PUT", "/api/v1/policies/p-early", fmt.Sprintf(`{"limit": %d}`, 10_000+i))
	}
	f.Until(harness.ControlPatience, "the old gateway has trimmed", func() bool {
		status, _ := f.Nodes[2].Admin("GET", "/api/v1/changes/129", "")
		return status == 404
	})
	f.Nodes[2].Ctl(t, "control backup backup.json", 0)
	write(f, 0, "POST", "api-keys/"+keys[0].ID+"/revoke", "")
	keyGets(f, 401, keys[0].Key, 0, 1, 2)
	revision := f.State(0).Revision
	f.Nodes[2].Ctl(t, "control restore backup.json", 0, "revocations and rotations still apply to")
	f.Until(harness.ControlPatience, "the restore has arrived", func() bool { return f.State(1).Revision > revision })
	keyGets(f, 401, keys[0].Key, 0, 1, 2)

	f.Nodes[1].Stop()
	harness.NoError(t, os.RemoveAll(filepath.Join(f.Nodes[1].Dir, "data")))
	f.Nodes[1] = f.Nodes[1].Again()
	for _, w := range f.Nodes[:2] {
		w.KeyGets(t, 401, keys[0].Key)
		for _, k := range keys[1:] {
			w.KeyGets(t, 200, k.Key)
		}
		w.Ctl(t, "control backup backup.json", 0)
	}
	f.Nodes[1].Ctl(t, "control restore backup.json", 0)
}

// TestLongCustomersAtScale measures three gateways with many keys. Only make bench-customers has 100,000, and checks the bounds.
func TestLongCustomersAtScale(t *testing.T) {
	need.Long(t)
	sizes := [][2]int{{12_000, 1200}}
	if harness.InFull {
		sizes = [][2]int{{100_000, 10_000}, {100_000, 100_000}}
	} else {
		t.Parallel()
	}
	for _, size := range sizes {
		name := fmt.Sprintf("%d keys for %d customers", size[0], size[1])
		t.Run(name, func(t *testing.T) { measureKeys(t, name, size[0], size[1]) })
	}
}

func measureKeys(t *testing.T, title string, keyCount, customers int) {
	const heap = "go_memstats_heap_alloc_bytes"
	f := startKeyedFleet(t, nil, harness.RaftMembers)
	figure := func(what string, value, bound float64, unit string) {
		t.Helper()
		promised := "–"
		if bound > 0 {
			promised = fmt.Sprint(bound, " ", unit)
		}
		harness.Record(t, title, "measurement | result | target", what, fmt.Sprintf("%.0f %s", value, unit), promised)
		if harness.InFull && bound > 0 && value > bound {
			t.Errorf("%s: %.0f %s, want at most %s", what, value, unit, promised)
		}
	}
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	restart := func(wipe bool) time.Duration {
		f.Nodes[2].Stop()
		if wipe {
			harness.NoError(t, os.RemoveAll(filepath.Join(f.Nodes[2].Dir, "data")))
		}
		began := time.Now()
		f.Nodes[2] = f.Nodes[2].Again()
		return time.Since(began)
	}
	importTable := func(table []byte) {
		harness.NoError(t, os.WriteFile(filepath.Join(f.Nodes[0].Dir, "keys.csv"), table, 0o600))
		f.Nodes[0].Output(t, "api-keys import keys.csv --plan free")
	}
	f.Create(0, "early")
	restart(false)
	emptyResident, emptyHeap := f.Nodes[2].RSS(), f.Nodes[2].Metric(heap)

	table := []byte("customer\n")
	for i := range customers {
		table = fmt.Appendf(table, "customer-%d\n", i)
	}
	importTable(table)
	awaitQuietStore(f)
	restart(false)
	keylessHeap := f.Nodes[2].Metric(heap)

	keys := make([]string, keyCount)
	table = []byte("customer,key\n")
	for i := range keys {
		keys[i] = rand.Text()
		table = fmt.Appendf(table, "customer-%d,%s\n", i%customers, keys[i])
	}
	began := time.Now()
	importTable(table)
	keyGets(f, 200, keys[keyCount-1], 0, 1, 2)
	figure("import, until the last key works everywhere", ms(time.Since(began)), 0, "ms")
	awaitQuietStore(f)

	figure("startup, until ready", ms(restart(false)), 3000, "ms")
	fullHeap := f.Nodes[2].Metric(heap)
	figure("heap for keys, after startup", (fullHeap-keylessHeap)/1e6, 60, "MB")
	figure("heap for keys and customers, after startup", (fullHeap-emptyHeap)/1e6, 0, "MB")
	figure("resident memory for keys and customers, after startup", float64(f.Nodes[2].RSS()-emptyResident)/1e6, 0, "MB")
	f.Nodes[2].KeyGets(t, 200, keys[0], keys[keyCount-1])
	figure("startup with an empty disk, until ready", ms(restart(true)), 0, "ms")
	f.Await("ok", 0, 1, 2)
	awaitQuietStore(f)
	restart(false)

	stop := loadWithKeys(f, keys)
	for _, change := range timeChanges(f) {
		slices.Sort(change.times)
		figure(change.what+" reaches all gateways, median", ms(change.times[len(change.times)/2]), 0, "ms")
		figure(change.what+" reaches all gateways, worst", ms(slices.Max(change.times)), 1000, "ms")
	}
	figure("load with valid keys, none refused", stop(), 0, "requests/s")
	figure("resident memory for keys and customers, after the load test", float64(f.Nodes[2].RSS()-emptyResident)/1e6, 0, "MB")
	f.Nodes[2].Ctl(t, "changes show 1", 0, "p-early")
}

// awaitQuietStore waits until the trims after an import have ended.
func awaitQuietStore(f *harness.ControlFleet) {
	var last string
	f.Until(harness.ControlPatience, "the store is quiet", func() bool {
		time.Sleep(time.Second)
		_, now := f.Nodes[0].Admin("GET", "/api/v1/control?local=true", "")
		same := now == last
		last = now
		return same
	})
}

// loadWithKeys sends requests with all keys to all gateways, until stop returns their rate. Each must pass.
func loadWithKeys(f *harness.ControlFleet, keys []string) (stop func() float64) {
	const workers = 4 // for each gateway
	every := 100 * time.Millisecond
	if harness.InFull {
		every = workers * time.Second / 500
	}
	var sent, refused atomic.Int64
	var done atomic.Bool
	var clients sync.WaitGroup
	began := time.Now()
	for i := range workers * len(f.Nodes) {
		w := f.Nodes[i%len(f.Nodes)]
		clients.Go(func() {
			tick := time.NewTicker(every)
			defer tick.Stop()
			for ; !done.Load(); <-tick.C {
				if w.StatusWithKey(keys[sent.Add(1)*7919%int64(len(keys))]) != 200 {
					refused.Add(1)
				}
			}
		})
	}
	stop = sync.OnceValue(func() float64 {
		done.Store(true)
		clients.Wait()
		if refused.Load() > 0 {
			f.T.Errorf("%d of %d requests with valid keys failed", refused.Load(), sent.Load())
		}
		return float64(sent.Load()) / time.Since(began).Seconds()
	})
	f.T.Cleanup(func() { stop() })
	return stop
}

type timedChange struct {
	what  string
	times []time.Duration
}

// timeChanges measures from sending each change until clients see it at all gateways.
func timeChanges(f *harness.ControlFleet) []*timedChange {
	rounds := 3
	if harness.InFull {
		rounds = 60
	}
	create, plan := &timedChange{what: "a new key"}, &timedChange{what: "a plan change"}
	suspend, revoke := &timedChange{what: "a suspension"}, &timedChange{what: "a revocation"}
	for round := range rounds {
		at, name := round%3, fmt.Sprint("probe-", round)
		var key struct{ Key, ID string }
		measure := func(c *timedChange, change func(), holds func(status int, policy string) bool) {
			time.Sleep(50 * time.Millisecond)
			began := time.Now()
			change()
			for _, w := range f.Nodes {
				f.Until(harness.ControlPatience, c.what, func() bool {
					resp, _, err := harness.TryFetch(w.Client(), "GET", w.URL("/"), "", "X-Api-Key: "+key.Key)
					return err == nil && holds(resp.StatusCode, resp.Header.Get("RateLimit-Policy"))
				})
			}
			c.times = append(c.times, time.Since(began))
		}
		gets := func(want int) func(int, string) bool {
			return func(status int, _ string) bool { return status == want }
		}
		write(f, at, "POST", "customers", `{"name": "`+name+`", "plan": "free"}`)
		measure(create, func() { key = write(f, at, "POST", "api-keys", `{"customer": "`+name+`"}`) }, gets(200))
		measure(plan, func() { write(f, at, "PATCH", "customers/"+name, `{"plan": "gold"}`) },
			func(_ int, policy string) bool { return strings.Contains(policy, "q=2000000") })
		measure(suspend, func() { write(f, at, "PATCH", "customers/"+name, `{"suspended": true}`) }, gets(403))
		measure(revoke, func() { write(f, at, "POST", "api-keys/"+key.ID+"/revoke", "") }, gets(401))
	}
	return []*timedChange{create, plan, suspend, revoke}
}

func TestStatusWarnsOfKeysThatAClusterDoesNotShare(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, `
node: {name: test, data_dir: "@dir/data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, bind: "@gossip"}
`+keyedRoutes, nil)
	warns := func() bool {
		_, status := w.Admin("GET", "/api/v1/status", "")
		return strings.Contains(status, "are not shared with the rest of the cluster")
	}
	if warns() {
		t.Error("it warns before any change")
	}
	w.ExpectCall(201, "POST customers", `{"name": "acme", "plan": "free"}`)
	harness.Eventually(t, 10*time.Second, "it warns", warns)
}
