package tests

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
	"weir/tests/servers"
)

const keyedRoutes = `routes: [{name: all, respond: {body: ok}, auth: {require: [key]}}]
policies: [{name: rate, dimensions: [customer], limit: 1000000, window: 1s, scope: cluster}]
plans: [{name: free}, {name: gold, limits: {rate: {limit: 2000000}}}]`

// startKeyedFleet starts three gateways whose route needs a key. It gets that once all run, since none would be ready alone.
func startKeyedFleet(t *testing.T, nw *network, control string, binaries ...string) *controlFleet {
	t.Helper()
	config := strings.Replace(fleetConfig, `data_dir: ""`, "data_dir: data", 1) + "control: " + control + "\n"
	if binaries == nil {
		binaries = []string{weirBin, weirBin, weirBin}
	}
	f := &controlFleet{fleet: startFleetOf(t, nw, config, binaries...), t: t}
	for i, w := range f.nodes {
		f.await("ok", i)
		w.rewrite(t, "routes: [{name: all, respond: {body: ok}}]", keyedRoutes)
		w.ctl(t, "reload", 0)
		w.waitReady()
	}
	return f
}

// write sends a change to a gateway, and returns the response's members.
func (f *controlFleet) write(i int, method, path, body string) (answer struct{ Key, ID string }) {
	f.t.Helper()
	w := f.nodes[i]
	resp, text, err := tryFetch(w.client(), method, w.adminURL("/api/v1/"+path), body, "Content-Type: application/json")
	if err != nil || resp.StatusCode/100 != 2 {
		f.t.Fatalf("%s %s at node-%d: %v %s", method, path, i, err, text)
	}
	noError(f.t, json.Unmarshal([]byte(text), &answer))
	return answer
}

// keyGets waits until a key gets a status at the gateways.
func (f *controlFleet) keyGets(status int, key string, nodes ...int) {
	f.t.Helper()
	for _, i := range nodes {
		f.until(controlPatience, fmt.Sprintf("the key gets %d at node-%d", status, i), func() bool { return f.nodes[i].statusWithKey(key) == status })
	}
}

// A gateway learns of a revocation from any gateway that it reaches. Alone, it goes on with what it knows, and says so.
func TestLongCustomersCutOff(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := startKeyedFleet(t, newNetwork(t, 3), raftMembers)
	f.write(0, "POST", "customers", `{"name": "acme", "plan": "free"}`)
	var keys [3]struct{ Key, ID string }
	for i := range keys {
		keys[i] = f.write(0, "POST", "api-keys", `{"customer": "acme"}`)
		f.keyGets(200, keys[i].Key, 0, 1, 2)
	}
	leader, second, third := f.roles()

	f.net.rule(third, -1, rule{loss: 1})
	f.write(leader, "POST", "api-keys/"+keys[0].ID+"/revoke", "")
	f.keyGets(401, keys[0].Key, leader, second)
	f.until(controlPatience, "the gateway says that it is cut off", func() bool {
		_, text := f.nodes[third].admin("GET", "/api/v1/status", "")
		return strings.Contains(text, "disconnected from the control store since")
	})
	f.nodes[third].keyGets(t, 200, keys[0].Key, keys[1].Key)

	f.net.rule(third, second, rule{})
	f.keyGets(401, keys[0].Key, third)
	f.net.rule(third, -1, rule{})

	// A gateway that was down refuses the key from its first request.
	f.nodes[third].stop()
	f.write(second, "POST", "api-keys/"+keys[1].ID+"/revoke", "")
	f.nodes[third] = f.nodes[third].again()
	f.nodes[third].keyGets(t, 401, keys[1].Key)

	// The last use outlives the disk of the only gateway that saw it.
	fresh := f.write(second, "POST", "api-keys", `{"customer": "acme"}`)
	f.keyGets(200, fresh.Key, third)
	f.nodes[third].stop()
	if _, text := f.nodes[second].admin("GET", "/api/v1/api-keys/"+fresh.ID, ""); !strings.Contains(text, "last_used") {
		t.Errorf("the last use is lost: %s", text)
	}
}

// Keys and revocations in etcd outlast records of the largest size, trims, a restore, an outage and a lost disk.
func TestLongCustomersInEtcd(t *testing.T) {
	need.Long(t)
	t.Parallel()
	server := servers.StartEtcd(t, 1)[0]
	f := startKeyedFleet(t, nil, fmt.Sprintf("{etcd: [%q], history: 10}", server.URL))
	f.create(0, "early")
	keys := make([]string, 10_000)
	table := []byte("customer,key\n")
	for i := range keys {
		keys[i] = rand.Text()
		table = fmt.Appendf(table, "customer-%d,%s\n", i, keys[i])
	}
	noError(t, os.WriteFile(filepath.Join(f.nodes[0].dir, "keys.csv"), table, 0o600))
	f.nodes[0].output(t, "api-keys import keys.csv --plan free")
	f.nodes[1].ctl(t, "control backup backup.json", 0)
	revoked, valid := keys[:8], keys[len(keys)-8:]
	for i, key := range revoked {
		f.write(i%3, "POST", "api-keys/"+keyIDOf(key)+"/revoke", "")
	}
	f.until(controlPatience, "the import is trimmed", func() bool {
		status, _ := f.nodes[2].admin("GET", "/api/v1/changes/2", "")
		return status == 404
	})
	f.nodes[2].ctl(t, "changes show 1", 0, "p-early")
	f.nodes[1].ctl(t, "control restore backup.json", 0)
	late := f.write(0, "POST", "api-keys", `{"customer": "customer-0"}`)
	f.keyGets(200, late.Key, 0, 1, 2)

	server.Kill()
	f.nodes[2].stop()
	noError(t, os.RemoveAll(filepath.Join(f.nodes[2].dir, "data")))
	f.nodes[2] = f.nodes[2].again()
	for _, w := range f.nodes {
		w.keyGets(t, 200, valid...)
		w.keyGets(t, 401, revoked...)
	}
}

// A gateway of the last release shares the store. Neither its trims nor its restore lose a key, a revocation or a policy's history.
func TestLongCustomersBesideTheLastRelease(t *testing.T) {
	need.Long(t)
	released := servers.LastRelease(t)
	t.Parallel()
	f := startKeyedFleet(t, nil, fmt.Sprintf("{postgres: %q, history: 40}", servers.StartPostgres(t).DSN), weirBin, weirBin, released)
	f.create(0, "early")
	f.write(0, "POST", "customers", `{"name": "acme", "plan": "free"}`)
	var keys []struct{ Key, ID string }
	for i := range 120 {
		keys = append(keys, f.write(i%2, "POST", "api-keys", `{"customer": "acme"}`))
		if i%20 == 0 {
			f.create(2, fmt.Sprint("n", i))
		}
	}
	f.nodes[0].ctl(t, "changes show 1", 0, "p-early")
	for i := range 60 { // only the old gateway trims now
		f.nodes[2].admin("PUT", "/api/v1/policies/p-early", fmt.Sprintf(`{"limit": %d}`, 10_000+i))
	}
	f.until(controlPatience, "the old gateway has trimmed", func() bool {
		status, _ := f.nodes[2].admin("GET", "/api/v1/changes/129", "")
		return status == 404
	})
	f.nodes[2].ctl(t, "control backup backup.json", 0)
	f.write(0, "POST", "api-keys/"+keys[0].ID+"/revoke", "")
	f.keyGets(401, keys[0].Key, 0, 1, 2)
	revision := f.state(0).Revision
	f.nodes[2].ctl(t, "control restore backup.json", 0, "revocations and rotations still apply to")
	f.until(controlPatience, "the restore has arrived", func() bool { return f.state(1).Revision > revision })
	f.keyGets(401, keys[0].Key, 0, 1, 2)

	f.nodes[1].stop()
	noError(t, os.RemoveAll(filepath.Join(f.nodes[1].dir, "data")))
	f.nodes[1] = f.nodes[1].again()
	for _, w := range f.nodes[:2] {
		w.keyGets(t, 401, keys[0].Key)
		for _, k := range keys[1:] {
			w.keyGets(t, 200, k.Key)
		}
		w.ctl(t, "control backup backup.json", 0)
	}
	f.nodes[1].ctl(t, "control restore backup.json", 0)
}

// TestLongCustomersAtScale measures three gateways with many keys. Only make bench-customers has 100,000, and checks the bounds.
func TestLongCustomersAtScale(t *testing.T) {
	need.Long(t)
	sizes := [][2]int{{12_000, 1200}}
	if inFull {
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
	f := startKeyedFleet(t, nil, raftMembers)
	figure := func(what string, value, bound float64, unit string) {
		t.Helper()
		promised := "–"
		if bound > 0 {
			promised = fmt.Sprint(bound, " ", unit)
		}
		record(t, title, "measurement | result | target", what, fmt.Sprintf("%.0f %s", value, unit), promised)
		if inFull && bound > 0 && value > bound {
			t.Errorf("%s: %.0f %s, want at most %s", what, value, unit, promised)
		}
	}
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	restart := func(wipe bool) time.Duration {
		f.nodes[2].stop()
		if wipe {
			noError(t, os.RemoveAll(filepath.Join(f.nodes[2].dir, "data")))
		}
		began := time.Now()
		f.nodes[2] = f.nodes[2].again()
		return time.Since(began)
	}
	importTable := func(table []byte) {
		noError(t, os.WriteFile(filepath.Join(f.nodes[0].dir, "keys.csv"), table, 0o600))
		f.nodes[0].output(t, "api-keys import keys.csv --plan free")
	}
	f.create(0, "early")
	restart(false)
	emptyResident, emptyHeap := f.nodes[2].rss(), f.nodes[2].metric(heap)

	table := []byte("customer\n")
	for i := range customers {
		table = fmt.Appendf(table, "customer-%d\n", i)
	}
	importTable(table)
	f.awaitQuietStore()
	restart(false)
	keylessHeap := f.nodes[2].metric(heap)

	keys := make([]string, keyCount)
	table = []byte("customer,key\n")
	for i := range keys {
		keys[i] = rand.Text()
		table = fmt.Appendf(table, "customer-%d,%s\n", i%customers, keys[i])
	}
	began := time.Now()
	importTable(table)
	f.keyGets(200, keys[keyCount-1], 0, 1, 2)
	figure("import, until the last key works everywhere", ms(time.Since(began)), 0, "ms")
	f.awaitQuietStore()

	figure("startup, until ready", ms(restart(false)), 3000, "ms")
	fullHeap := f.nodes[2].metric(heap)
	figure("heap for keys, after startup", (fullHeap-keylessHeap)/1e6, 60, "MB")
	figure("heap for keys and customers, after startup", (fullHeap-emptyHeap)/1e6, 0, "MB")
	figure("resident memory for keys and customers, after startup", float64(f.nodes[2].rss()-emptyResident)/1e6, 0, "MB")
	f.nodes[2].keyGets(t, 200, keys[0], keys[keyCount-1])
	figure("startup with an empty disk, until ready", ms(restart(true)), 0, "ms")
	f.await("ok", 0, 1, 2)
	f.awaitQuietStore()
	restart(false)

	stop := f.loadWithKeys(keys)
	for _, change := range f.timeChanges() {
		slices.Sort(change.times)
		figure(change.what+" reaches all gateways, median", ms(change.times[len(change.times)/2]), 0, "ms")
		figure(change.what+" reaches all gateways, worst", ms(slices.Max(change.times)), 1000, "ms")
	}
	figure("load with valid keys, none refused", stop(), 0, "requests/s")
	figure("resident memory for keys and customers, after the load test", float64(f.nodes[2].rss()-emptyResident)/1e6, 0, "MB")
	f.nodes[2].ctl(t, "changes show 1", 0, "p-early")
}

// awaitQuietStore waits until the trims after an import have ended.
func (f *controlFleet) awaitQuietStore() {
	var last string
	f.until(controlPatience, "the store is quiet", func() bool {
		time.Sleep(time.Second)
		_, now := f.nodes[0].admin("GET", "/api/v1/control?local=true", "")
		same := now == last
		last = now
		return same
	})
}

// loadWithKeys sends requests with all keys to all gateways, until stop returns their rate. Each must pass.
func (f *controlFleet) loadWithKeys(keys []string) (stop func() float64) {
	const workers = 4 // for each gateway
	every := 100 * time.Millisecond
	if inFull {
		every = workers * time.Second / 500
	}
	var sent, refused atomic.Int64
	var done atomic.Bool
	var clients sync.WaitGroup
	began := time.Now()
	for i := range workers * len(f.nodes) {
		w := f.nodes[i%len(f.nodes)]
		clients.Go(func() {
			tick := time.NewTicker(every)
			defer tick.Stop()
			for ; !done.Load(); <-tick.C {
				if w.statusWithKey(keys[sent.Add(1)*7919%int64(len(keys))]) != 200 {
					refused.Add(1)
				}
			}
		})
	}
	stop = sync.OnceValue(func() float64 {
		done.Store(true)
		clients.Wait()
		if refused.Load() > 0 {
			f.t.Errorf("%d of %d requests with valid keys failed", refused.Load(), sent.Load())
		}
		return float64(sent.Load()) / time.Since(began).Seconds()
	})
	f.t.Cleanup(func() { stop() })
	return stop
}

type timedChange struct {
	what  string
	times []time.Duration
}

// timeChanges measures from sending each change until clients see it at all gateways.
func (f *controlFleet) timeChanges() []*timedChange {
	rounds := 3
	if inFull {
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
			for _, w := range f.nodes {
				f.until(controlPatience, c.what, func() bool {
					resp, _, err := tryFetch(w.client(), "GET", w.url("/"), "", "X-Api-Key: "+key.Key)
					return err == nil && holds(resp.StatusCode, resp.Header.Get("RateLimit-Policy"))
				})
			}
			c.times = append(c.times, time.Since(began))
		}
		gets := func(want int) func(int, string) bool {
			return func(status int, _ string) bool { return status == want }
		}
		f.write(at, "POST", "customers", `{"name": "`+name+`", "plan": "free"}`)
		measure(create, func() { key = f.write(at, "POST", "api-keys", `{"customer": "`+name+`"}`) }, gets(200))
		measure(plan, func() { f.write(at, "PATCH", "customers/"+name, `{"plan": "gold"}`) },
			func(_ int, policy string) bool { return strings.Contains(policy, "q=2000000") })
		measure(suspend, func() { f.write(at, "PATCH", "customers/"+name, `{"suspended": true}`) }, gets(403))
		measure(revoke, func() { f.write(at, "POST", "api-keys/"+key.ID+"/revoke", "") }, gets(401))
	}
	return []*timedChange{create, plan, suspend, revoke}
}

func TestStatusWarnsOfKeysThatAClusterDoesNotShare(t *testing.T) {
	t.Parallel()
	w := startWeir(t, `
node: {name: test, data_dir: "@dir/data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, bind: "@gossip"}
`+keyedRoutes, nil)
	warns := func() bool {
		_, status := w.admin("GET", "/api/v1/status", "")
		return strings.Contains(status, "are not shared with the rest of the cluster")
	}
	if warns() {
		t.Error("it warns before any change")
	}
	w.expectCall(201, "POST customers", `{"name": "acme", "plan": "free"}`)
	eventually(t, 10*time.Second, "it warns", warns)
}
