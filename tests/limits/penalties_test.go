package limits

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/harness"
)

// ruleConfig is a gateway in front of statusServer.
const ruleConfig = `
node: {name: "@node", data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web", limits: {connections_per_ip: 4000}}]
dimensions: [{name: user, from: "header:x-user"}]
pools: [{name: app, endpoints: [{address: "%s"}]}]
routes: [{name: all, pool: app}]
`

// ruleCluster waits long for the other gateways, so that a busy machine looks like no failure.
const ruleCluster = `cluster: {enabled: true, name: test, max_wait: 10s, bind: "@cluster", join: [@seeds], key: "@key"}` + "\n"

// statusServer answers with the status in a request's X-Status header, or else 200. It returns its address.
func statusServer(t *testing.T) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status, err := strconv.Atoi(r.Header.Get("X-Status")); err == nil {
			w.Header().Set("Location", "/")
			w.WriteHeader(status)
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// startInScope starts gateways that enforce policies as one: a lone gateway, a cluster, or gateways that share only Redis.
func startInScope(t *testing.T, scope string, policies ...string) (gateways []*harness.Weir) {
	config := fmt.Sprintf(ruleConfig, statusServer(t)) + "policies:\n"
	for _, keys := range policies {
		config += fmt.Sprintf("  - {scope: %s, %s}\n", scope, keys)
	}
	switch scope {
	case "local":
		return []*harness.Weir{harness.Start(t, config, map[string]string{"node": "alone"})}
	case "cluster":
		return harness.StartFleetOf(t, nil, config+ruleCluster, harness.Bin, harness.Bin, harness.Bin).Nodes
	}
	config += fmt.Sprintf("redis: {addresses: [%q], timeout: 2s}\n", harness.StartRedis(t).Addr)
	for i := range 3 {
		w := harness.Start(t, config, map[string]string{"node": fmt.Sprint("node-", i)})
		harness.Eventually(t, 10*time.Second, "Redis is up", func() bool { return strings.Contains(w.Metrics(), "weir_redis_up 1") })
		gateways = append(gateways, w)
	}
	return gateways
}

func inEachScope(t *testing.T, test func(t *testing.T, scope string)) {
	t.Parallel()
	for _, scope := range []string{"local", "cluster", "strict"} {
		t.Run(scope, func(t *testing.T) {
			t.Parallel()
			test(t, scope)
		})
	}
}

// attempt sends a user's request that the server answers with status. It returns the status that arrives, and Retry-After.
func attempt(w *harness.Weir, user string, status int) (got, retry int) {
	req, err := http.NewRequest("GET", w.URL("/"), nil)
	harness.NoError(w.T, err)
	req.Header = http.Header{"X-User": {user}, "X-Status": {strconv.Itoa(status)}}
	resp, err := keepAliveClient.Transport.RoundTrip(req)
	if err != nil {
		w.T.Error(err)
		return 0, 0
	}
	defer resp.Body.Close()
	retry, _ = strconv.Atoi(resp.Header.Get("Retry-After"))
	return resp.StatusCode, retry
}

// awaitPenalty waits until a gateway lists a user's penalty, and checks that it refuses the user for about that long.
func awaitPenalty(w *harness.Weir, t *testing.T, user string, length time.Duration) {
	t.Helper()
	harness.Eventually(t, 10*time.Second, "the gateway lists the penalty", func() bool {
		_, list := w.Admin("GET", "/api/v1/penalties?search="+user, "")
		return harness.Number(list, `"total": *(\d+)`) == 1
	})
	if status, retry := attempt(w, user, 200); status != 429 || retry > int(length.Seconds()) || retry < int(length.Seconds())-300 {
		harness.WrongCount(t, "%s got %d with Retry-After %d, want 429 for %v", user, status, retry, length)
	}
}

func TestPenaltyHoldsEverywhereUntilItIsLifted(t *testing.T) {
	inEachScope(t, func(t *testing.T, scope string) {
		gateways := startInScope(t, scope, "name: logins, dimensions: [user], limit: 3, window: 1m, penalty: {for: 1h, max: 1d}")
		last := len(gateways) - 1
		var passed atomic.Int64
		var sending sync.WaitGroup
		for i := range 30 {
			sending.Go(func() {
				if status, _ := attempt(gateways[i%len(gateways)], "ann", 200); status == 200 {
					passed.Add(1)
				}
			})
		}
		sending.Wait()
		if passed.Load() != 3 {
			harness.WrongCount(t, "%d requests passed, want 3", passed.Load())
		}
		events := func(kind string) (n int) {
			for _, w := range gateways {
				_, list := w.Admin("GET", "/api/v1/events?type=penalty."+kind, "")
				n += strings.Count(list, `"weir.penalty.`+kind)
			}
			return n
		}
		for _, w := range gateways {
			awaitPenalty(w, t, "ann", time.Hour)
		}
		harness.Eventually(t, 10*time.Second, "one event has been sent", func() bool { return events("imposed") == 1 })
		gateways[last].Ctl(t, "penalties", 0, "ann", "logins")
		gateways[last].Ctl(t, "explain GET / -H 'x-user: ann'", 0, "under a penalty")
		harness.Eventually(t, 5*time.Second, "the metric", func() bool { return gateways[0].Metric("weir_limiter_penalties", "logins") == 1 })

		gateways[last].Ctl(t, "penalties lift bob", 1, "not under a penalty")
		gateways[last].Ctl(t, "penalties lift ann", 0, "lifted the penalties of ann")
		for _, w := range gateways {
			harness.Eventually(t, 10*time.Second, "the penalty is gone", func() bool { return w.Output(t, "penalties") == "no penalties found" })
			if status, _ := attempt(w, "ann", 200); status != 200 {
				harness.WrongCount(t, "after the lift, a request got %d", status)
			}
		}
		harness.Eventually(t, 10*time.Second, "one lift has been announced", func() bool { return events("lifted") == 1 })
	})
}

func TestPenaltySurvivesRestarts(t *testing.T) {
	inEachScope(t, func(t *testing.T, scope string) {
		gateways := startInScope(t, scope, "name: logins, dimensions: [user], limit: 1, window: 1m, penalty: 1h")
		attempt(gateways[0], "ann", 200)
		attempt(gateways[0], "ann", 200)
		for _, w := range gateways {
			awaitPenalty(w, t, "ann", time.Hour)
		}
		for _, w := range gateways {
			w.Stop()
		}

		// Only the first gateway has kept its disk. The others must refuse from their first request.
		for i, w := range gateways {
			if i > 0 {
				w.Rewrite(t, "data_dir: data", "data_dir: empty")
			}
			if status, retry := attempt(w.Again(), "ann", 200); status != 429 || retry < 3000 {
				harness.WrongCount(t, "after the restart, gateway %d answered %d with Retry-After %d", i, status, retry)
			}
		}
	})
}

func TestResetWhenClearsTheKeyEverywhere(t *testing.T) {
	inEachScope(t, func(t *testing.T, scope string) {
		const keys = `dimensions: [user], limit: 3, settle: "response.status == 401 ? 1 : 0", reset_when: "response.status == 302", `
		gateways := startInScope(t, scope, keys+"name: bucket, window: 1h", keys+"name: count, algorithm: sliding_window, window: 1h")
		for _, user := range []string{"ann", "bob", "cy"} {
			var got []int
			for i, status := range []int{401, 401, 302, 401, 401, 401, 401} {
				status, _ = attempt(gateways[i%len(gateways)], user, status)
				got = append(got, status)
			}
			if want := []int{401, 401, 302, 401, 401, 401, 429}; !slices.Equal(got, want) {
				harness.WrongCount(t, "%s got %v, want %v", user, got, want)
			}
		}
	})
}

func TestDistinctIsExact(t *testing.T) {
	inEachScope(t, func(t *testing.T, scope string) {
		gateways := startInScope(t, scope, "name: users, dimensions: [ip], distinct: user, limit: 5, window: 1h")
		var passed [20]atomic.Int64
		var sending sync.WaitGroup
		for i := range 9 * len(passed) {
			sending.Go(func() {
				if status, _ := attempt(gateways[i%len(gateways)], fmt.Sprint(i/9), 200); status == 200 {
					passed[i/9].Add(1)
				}
			})
		}
		sending.Wait()
		for _, w := range gateways {
			w.Stop()
		}
		for i, w := range gateways {
			gateways[i] = w.Again()
		}
		counted := 0
		for user := range passed {
			n := passed[user].Load()
			status, _ := attempt(gateways[user%len(gateways)], fmt.Sprint(user), 200)
			if isCounted := n > 0; isCounted != (status == 200) || isCounted && n != 9 {
				harness.WrongCount(t, "%d of 9 requests of user %d passed, and one after a restart got %d", n, user, status)
			}
			counted += int(min(n, 1))
		}
		if counted != 5 {
			harness.WrongCount(t, "%d users passed, want 5", counted)
		}
	})
}
