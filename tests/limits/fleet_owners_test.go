package limits

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

// everydayLimit is a shared limit for each user, on the path of its name.
type everydayLimit struct {
	algorithm string
	units     int
	window    time.Duration
}

func (l everydayLimit) name() string { return fmt.Sprintf("%s-%d-%v", l.algorithm, l.units, l.window) }

// most returns what one gateway can grant a new user between two times.
func (l everydayLimit) most(from, to time.Time) int {
	from = from.Add(-5 * time.Millisecond) // The clocks of two processes differ a little.
	switch l.algorithm {
	case "sliding_window":
		return l.units * (1 + int(to.Sub(from)/l.window))
	case "fixed_window":
		return l.units * int(1+(to.UnixNano()+5e6)/int64(l.window)-from.UnixNano()/int64(l.window))
	}
	return l.units + int(to.Sub(from)*time.Duration(l.units)/l.window)
}

// startEverydayFleet starts gateways with these limits. They wait long for each other, so that a busy machine looks like no failure.
func startEverydayFleet(t *testing.T, size int, limits ...everydayLimit) *harness.Fleet {
	config := strings.Replace(harness.FleetConfig, "name: test,", "name: test, max_wait: 10s,", 1) + "policies:\n"
	for _, l := range limits {
		config += fmt.Sprintf("  - {name: %s, when: 'request.path == \"/%[1]s\"', dimensions: [user], algorithm: %s, limit: %d, window: %v, scope: cluster}\n",
			l.name(), l.algorithm, l.units, l.window)
	}
	return harness.StartFleetOf(t, nil, config, slices.Repeat([]string{harness.Bin}, size)...)
}

// everydayClient is a way of sending requests.
type everydayClient struct {
	name             string
	parallel, sticky bool
}

var everydayClients = []everydayClient{
	{name: "one after another"},
	{name: "at once to one gateway", parallel: true, sticky: true},
	{name: "at once to all gateways", parallel: true},
}

var keepAliveClient = &http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 200}}

// passesAs sends one request of a user, and reports whether it got 200.
func passesAs(t *testing.T, w *harness.Weir, path, user string) bool {
	req, err := http.NewRequest("GET", w.URL("/"+path), nil)
	harness.NoError(t, err)
	req.Header.Set("X-User", user)
	resp, err := keepAliveClient.Do(req)
	if err != nil {
		t.Error(err)
		return false
	}
	defer resp.Body.Close()
	io.Copy(io.Discard, resp.Body)
	return resp.StatusCode == http.StatusOK
}

// try has a new user send requests, and returns how many passed. It fails the test unless one gateway could have done the same.
func (c everydayClient) try(t *testing.T, f *harness.Fleet, l everydayLimit, user, requests int) int {
	var passed atomic.Int64
	var sending sync.WaitGroup
	from := time.Now()
	for i := range requests {
		w := f.Nodes[(user+i)%len(f.Nodes)]
		if c.sticky {
			w = f.Nodes[user%len(f.Nodes)]
		}
		sending.Go(func() {
			if passesAs(t, w, l.name(), fmt.Sprint(c.name, requests, user)) {
				passed.Add(1)
			}
		})
		if !c.parallel {
			sending.Wait()
		}
	}
	sending.Wait()
	n := int(passed.Load())
	if most := l.most(from, time.Now()); n < l.units || n > most {
		harness.WrongCount(t, "%s on %d gateways: %d of %d requests passed %s, want %d to %d", l.name(), len(f.Nodes), n, requests, c.name, l.units, most)
	}
	return n
}

func TestEverydayLimitsAreExact(t *testing.T) {
	t.Parallel()
	limits := []everydayLimit{
		{"token_bucket", 3, time.Hour},
		{"token_bucket", 20, time.Minute},
		{"leaky_bucket", 5, time.Minute},
		{"sliding_window", 20, 30 * time.Second},
		{"fixed_window", 10, 30 * time.Second},
	}
	f := startEverydayFleet(t, 3, limits...)
	for _, l := range limits {
		for _, c := range everydayClients {
			for user := range 3 {
				c.try(t, f, l, user, l.units)
				c.try(t, f, l, user, 2*l.units)
			}
		}
	}
}

// Checks, explanations and the usage of a key give the same answer at every gateway, and a reset applies at all of them.
func TestEveryGatewayKnowsWhatIsLeftOfABucket(t *testing.T) {
	t.Parallel()
	l := everydayLimit{"token_bucket", 5, 8760 * time.Hour}
	f := startEverydayFleet(t, 3, l)
	for _, user := range []string{"ann", "bob", "cy", "dee"} {
		check := func(w *harness.Weir, tokens int) int {
			question := fmt.Sprintf(`{"key": "k", "tokens": %d, "metadata": {"user": %q, "endpoint": "/%s"}}`, tokens, user, l.name())
			_, body := w.Admin("POST", "/api/v1/check", question)
			return harness.Number(body, `"remaining": *(\d+)`)
		}
		passesAs(t, f.Nodes[0], l.name(), user)
		check(f.Nodes[1], 2)
		for i, w := range f.Nodes {
			_, usage := w.Admin("GET", "/api/v1/metrics?key="+user, "")
			explained := w.ExplainedRemaining(fmt.Sprintf(`{"url": "/%s", "headers": {"x-user": %q}}`, l.name(), user), l.name())
			if got := []int{check(w, 0), explained, harness.Number(usage, `"remaining": *(\d+)`)}; !slices.Equal(got, []int{2, 2, 2}) {
				harness.WrongCount(t, "gateway %d says that %s has %v left by check, explain and metrics, want 2", i, user, got)
			}
		}
		f.Nodes[2].API("DELETE", "/api/v1/keys/"+user, "", 200)
		if left := check(f.Nodes[0], 1); left != 4 {
			harness.WrongCount(t, "%s has %d left after a reset and a request, want 4", user, left)
		}
	}
}

const slowBucket = "policies: [{name: slow, dimensions: [user], limit: 100, window: 8760h, scope: cluster}]\n"

// startSpentFleet starts three gateways with disks, at which acme has spent 30 of slowBucket.
func startSpentFleet(t *testing.T) *harness.Fleet {
	config := strings.Replace(harness.FleetConfig, `data_dir: ""`, "data_dir: data", 1)
	f := harness.StartFleetOf(t, nil, config+slowBucket, harness.Bin, harness.Bin, harness.Bin)
	for _, w := range f.Nodes {
		passes(w, "", "acme", 10)
	}
	expectAbout(f.Nodes[0], "slow", 70, 0)
	return f
}

func TestAGatewayThatReturnsDoesNotUndoAReset(t *testing.T) {
	t.Parallel()
	f := startSpentFleet(t)
	f.Nodes[2].Stop()
	f.Nodes[0].API("DELETE", "/api/v1/keys/acme", "", 200)
	f.Nodes[2] = f.Nodes[2].Again()
	if n := harness.SpendAt(t, 110, "acme", f.Nodes...); n < 100 {
		harness.WrongCount(t, "%d requests passed after a reset, want 100", n)
	}
}

// Gateways are rolled back to the last release and upgraded again, one at a time. A bucket's usage must neither vanish nor count twice.
func TestLongBucketsThroughARollback(t *testing.T) {
	need.Long(t)
	released := servers.LastRelease(t)
	t.Parallel()
	f := startSpentFleet(t)
	for _, binary := range []string{released, harness.Bin} {
		for i, w := range f.Nodes {
			w.Stop()
			f.Nodes[i] = w.AgainAs(binary)
			f.Until(15*time.Second, "the gateways hear each other", f.Together)
			for _, w := range f.Nodes {
				expectAbout(w, "slow", 70, 0)
			}
		}
	}
	if bound, _ := f.Excess("slow"); bound != 0 {
		t.Errorf("after the upgrade, the limit has the error bound %v", bound)
	}
}

func TestAnApproximateLimitNeverWaits(t *testing.T) {
	t.Parallel()
	f := harness.StartFleet(t, 2, nil, "policies: [{name: far, dimensions: [user], limit: 2, window: 1h, scope: cluster, sharing: approximate}]\n")
	for user := range 10 {
		harness.SpendAt(t, 6, strconv.Itoa(user), f.Nodes...)
	}
	bound, _ := f.Excess("far")
	if waits := sum(f, "weir_cluster_owner_waits_total"); waits > 0 || bound == 0 {
		t.Errorf("%v requests waited, and the error bound is %v", waits, bound)
	}
}

// sum adds up a metric of all gateways.
func sum(f *harness.Fleet, metric string) (total float64) {
	for _, w := range f.Nodes {
		total += w.Metric(metric)
	}
	return total
}

func TestFleetEverydayLimits(t *testing.T) {
	need.Long(t)
	login := everydayLimit{"token_bucket", 5, time.Minute}
	page := everydayLimit{"token_bucket", 20, time.Minute}
	api := everydayLimit{"token_bucket", 100, time.Minute}
	window := everydayLimit{"sliding_window", 20, 10 * time.Second}
	rows := []struct {
		limit    everydayLimit
		client   everydayClient
		requests int
		cells    []any
	}{
		{limit: login, client: everydayClients[0], requests: 20},
		{limit: page, client: everydayClients[1], requests: 20},
		{limit: api, client: everydayClients[2], requests: 200},
		{limit: window, client: everydayClients[2], requests: 60},
	}
	for _, size := range []int{1, 2, 5, 10} {
		f := startEverydayFleet(t, size, login, page, api, window)
		for i := range rows {
			r := &rows[i]
			var passed []int
			for user := range 20 {
				passed = append(passed, r.client.try(t, f, r.limit, user, r.requests))
			}
			r.cells = append(r.cells, strings.Join(slices.Compact([]string{strconv.Itoa(slices.Min(passed)), strconv.Itoa(slices.Max(passed))}), " to "))
		}
		f.Stop()
	}
	for _, r := range rows {
		about := []any{fmt.Sprintf("%s, %d per %.0f s", r.limit.algorithm, r.limit.units, r.limit.window.Seconds()), fmt.Sprint(r.requests, " ", r.client.name)}
		harness.Record(t, "Everyday limits", "limit | a client sends | 1 gateway | 2 | 5 | 10", append(about, r.cells...)...)
	}
}

// TestFleetOwnerFailures has 200 users with an empty bucket ask two gateways, while the third one fails.
func TestFleetOwnerFailures(t *testing.T) {
	need.Long(t)
	const users, limit, maxWait = 200, 5, 500 * time.Millisecond
	for _, c := range []struct {
		name string
		fail func(*harness.Weir)
	}{
		{"stops", (*harness.Weir).Stop},
		{"is killed", (*harness.Weir).Kill},
		{"is paused", func(w *harness.Weir) { w.Signal(syscall.SIGSTOP) }},
	} {
		f := harness.StartFleet(t, 3, nil, fmt.Sprintf("policies: [{name: slow, dimensions: [user], limit: %d, window: 1h, scope: cluster}]\n", limit))
		for user := range users {
			for i := range limit {
				passesAs(t, f.Nodes[(user+i)%3], "", strconv.Itoa(user))
			}
		}
		var mu sync.Mutex
		var longest, delayedFor time.Duration
		extra := make([]int, users)
		var sending sync.WaitGroup
		began := time.Now()
		sending.Go(func() { c.fail(f.Nodes[2]) })
		for i := range 10 * users {
			sending.Go(func() {
				sent := time.Now()
				passed := passesAs(t, f.Nodes[i/users%2], "", strconv.Itoa(i%users))
				mu.Lock()
				defer mu.Unlock()
				if took := time.Since(sent); took > maxWait/5 {
					delayedFor = time.Since(began)
				}
				longest = max(longest, time.Since(sent))
				if passed {
					extra[i%users]++
				}
			})
			time.Sleep(2 * time.Millisecond)
		}
		sending.Wait()
		harness.Record(t, "A gateway that owns keys fails", "one of three gateways | longest request | requests over 100 ms ended within | most units that a key regained",
			c.name, longest.Round(time.Millisecond), delayedFor.Round(time.Millisecond), slices.Max(extra))
		if slices.Max(extra) > limit || c.name == "stops" && slices.Max(extra) > 0 {
			harness.WrongCount(t, "when a gateway %s, a key regains %d units", c.name, slices.Max(extra))
		}
		if longest > maxWait+100*time.Millisecond || delayedFor > 2*time.Second {
			t.Errorf("when a gateway %s, requests take up to %v, for %v", c.name, longest, delayedFor)
		}
		if c.name == "is paused" {
			f.Nodes[2].Kill()
		}
		f.Nodes = f.Nodes[:2]
		f.Stop()
	}
}

// TestFleetOwnerCost compares shared buckets with local ones on the same three gateways.
func TestFleetOwnerCost(t *testing.T) {
	need.Long(t)
	config := strings.Replace(harness.FleetConfig, "respond: {body: ok}", "pool: up", 1)
	config += fmt.Sprintf("pools: [{name: up, endpoints: [{address: %q}]}]\npolicies:\n", harness.Serve(t, func(http.ResponseWriter, *http.Request) {}).Addr)
	for _, scope := range []string{"local", "cluster"} {
		for size, limit := range map[string]int{"small": 5, "large": 1000} {
			config += fmt.Sprintf("  - {name: %s-%s, when: 'request.path == \"/%[1]s-%[2]s\"', dimensions: [user], limit: %d, scope: %[2]s}\n", size, scope, limit)
		}
	}
	f := harness.StartFleetOf(t, nil, config, harness.Bin, harness.Bin, harness.Bin)
	const table, columns = "The cost of sharing a bucket", "measure | local | cluster | difference"

	// A burst of 5 leaves three gateways no allowance, so a request asks unless its gateway owns the key.
	latencies := map[string][]time.Duration{}
	for i := range 1500 {
		for _, scope := range []string{"local", "cluster"} {
			w, sent := f.Nodes[i%3], time.Now()
			passesAs(t, w, "small-"+scope, strconv.Itoa(i))
			latencies[scope] = append(latencies[scope], time.Since(sent))
		}
	}
	asked := int(sum(f, "weir_cluster_owner_waits_total"))
	slices.Sort(latencies["local"])
	slices.Sort(latencies["cluster"])
	local, shared := latencies["local"][1500/2], latencies["cluster"][1500-asked/2] // Those that asked are the slowest.
	harness.Record(t, table, columns, "median time of a request that asks the owner", local.Round(time.Microsecond), shared.Round(time.Microsecond),
		(shared - local).Round(time.Microsecond))
	if asked < 750 || shared-local > time.Millisecond {
		t.Errorf("%d requests asked, which added %v at the median", asked, shared-local)
	}

	// Short rounds take turns, so that both scopes meet the same noise.
	const rounds = 60
	var localCPU, sharedCPU float64
	for range rounds {
		localCPU += cpuPerRequest(f, t, "large-local") / rounds
		sharedCPU += cpuPerRequest(f, t, "large-cluster") / rounds
	}
	harness.Record(t, table, columns, "CPU of all gateways for a request, with 10,000 keys far below their limits",
		fmt.Sprintf("%.1fµs", localCPU), fmt.Sprintf("%.1fµs", sharedCPU), harness.Percent(sharedCPU/localCPU-1))
	if sharedCPU > 1.1*localCPU {
		t.Errorf("a shared bucket costs %.2f times as much as a local one", sharedCPU/localCPU)
	}
}

// cpuPerRequest sends requests of 10,000 users to all gateways, and returns the µs that the gateways took for each.
func cpuPerRequest(f *harness.Fleet, t *testing.T, path string) float64 {
	const requests, connections = 4000, 30
	used := func() (sum time.Duration) {
		for _, w := range f.Nodes {
			sum += w.CPU()
		}
		return sum
	}
	before := used()
	var next atomic.Int64
	var sending sync.WaitGroup
	for c := range connections {
		sending.Go(func() {
			for i := next.Add(1); i <= requests; i = next.Add(1) {
				if !passesAs(t, f.Nodes[c%len(f.Nodes)], path, strconv.Itoa(rand.IntN(10_000))) {
					t.Errorf("request %d was refused", i)
					return
				}
			}
		})
	}
	sending.Wait()
	return float64((used() - before).Microseconds()) / requests
}
