package billing

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
	"weir/tests/servers"
)

const creditConfig = `
node: {name: g, data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
routes: [{name: api, respond: {body: ok}, auth: {require: [key]}}]
policies: [{name: credit, dimensions: [customer], algorithm: quota, limit: 5, window: never, status: 402}]
plans: [{name: trial}, {name: prepaid, limits: {credit: {limit: 0}}}]
`

// hasCredit spends all that a key has left, and checks how much that was.
func hasCredit(w *harness.Weir, t *testing.T, key string, units int) {
	t.Helper()
	w.KeyGets(t, 200, slices.Repeat([]string{key}, units)...)
	w.KeyGets(t, 402, key)
}

func awaitBalance(w *harness.Weir, t *testing.T, limit, remaining int) {
	t.Helper()
	harness.Eventually(t, time.Minute, fmt.Sprintf("acme has %d of %d units left", remaining, limit), func() bool {
		var c struct {
			Left []struct{ Limit, Remaining int }
		}
		w.DecodeAdmin("GET", "customers/acme", &c)
		return c.Left[0].Limit == limit && c.Left[0].Remaining == remaining
	})
}

func TestTopUpsGiveWhatWasBought(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, creditConfig, nil)
	w.Ctl(t, "customers create acme --plan trial", 0)
	key := w.Output(t, "api-keys create --customer acme")
	w.Ctl(t, "control backup backup.json", 0)
	hasCredit(w, t, key, 5)

	w.Ctl(t, "customers set acme --limit credit=+100 --id mistake", 0)
	w.Ctl(t, "changes revert 3", 0)
	w.Ctl(t, "customers set acme --limit credit=+100 --id mistake", 0, "was canceled")
	w.Ctl(t, "customers set acme --limit credit=+3 --id ''", 2, "empty")
	w.Ctl(t, "customers set acme --limit credit=+3 --plan prepaid", 2, "can't be combined")
	w.Ctl(t, "customers set acme --limit credit=3 --id a/1", 2, "=+NUMBER")
	w.Ctl(t, "customers set acme --limit credit=+3 --id a/1", 0, "credit=+3")
	w.Ctl(t, "changes restore 2", 0, "a/1 of acme")
	w.Ctl(t, "control restore backup.json", 0)
	w.Ctl(t, "customers set acme --plan prepaid", 0)
	w.Stop()
	w = w.Again()
	w.Ctl(t, "customers set acme --limit credit=+3 --id a/1", 0, "nothing was added")
	hasCredit(w, t, key, 3)

	w.Ctl(t, "customers cancel-top-up acme a/1", 0, "canceled", "overdrawn by 3")
	w.Ctl(t, "customers show acme", 0, "0 (overdrawn by 3)")
	w.Ctl(t, "customers set acme --limit credit=1000", 0) // Only a top-up pays off a debt.
	w.Ctl(t, "customers show acme", 0, "(overdrawn by 3)")
	w.Ctl(t, "customers set acme --limit credit=plan", 0)
	w.Ctl(t, "customers set acme --limit credit=+4", 0)
	hasCredit(w, t, key, 1)
}

func TestTopUpAfterALoweredLimit(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, creditConfig, nil)
	w.Ctl(t, "customers create acme --plan prepaid --limit credit=unlimited", 0)
	key := w.Output(t, "api-keys create --customer acme")
	w.KeyGets(t, 200, key, key, key, key)
	w.Ctl(t, "customers set acme --limit credit=plan", 0)
	w.Ctl(t, "customers set acme --limit credit=+3", 0)
	w.Ctl(t, "customers set acme --plan trial", 0)
	w.KeyGets(t, 200, key)
	w.Ctl(t, "customers set acme --plan prepaid", 0)
	hasCredit(w, t, key, 3)
	w.Rewrite(t, "window: never", "window: month")
	w.Ctl(t, "reload", 0)
	w.APIShows("GET", "status", "", 200, "ignores the top-ups that acme bought")
	hasCredit(w, t, key, 0)
}

func TestCallsUnderAHigherLimitLeaveTopUpsAlone(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, creditConfig, nil)
	w.Ctl(t, "customers create acme --plan prepaid", 0)
	key := w.Output(t, "api-keys create --customer acme")
	w.Ctl(t, "customers set acme --limit credit=+3", 0)
	w.KeyGets(t, 200, key, key)

	w.Ctl(t, "customers set acme --limit credit=unlimited --until 1d", 0)
	w.KeyGets(t, 200, key, key, key, key)
	w.Ctl(t, "customers set acme --limit credit=+1", 0)
	w.KeyGets(t, 200, key)
	w.Ctl(t, "customers set acme --limit credit=plan", 0)
	hasCredit(w, t, key, 2)

	w.Ctl(t, "customers set acme --limit credit=+3", 0)
	w.Ctl(t, "customers set acme --limit credit=100", 0)
	w.Rewrite(t, "{limit: 0}", "{limit: 100}")
	w.Ctl(t, "reload", 0)
	w.Ctl(t, "customers set acme --limit credit=plan", 0)
	w.KeyGets(t, 200, key, key)
	w.Rewrite(t, "{limit: 100}", "{limit: 0}")
	w.Ctl(t, "reload", 0)
	harness.Eventually(t, time.Minute, "the file's lower limit applies", func() bool {
		var c struct{ Left []struct{ Remaining int } }
		w.DecodeAdmin("GET", "customers/acme", &c)
		return c.Left[0].Remaining == 3
	})
	w.KeyGets(t, 200, key)

	// A reset gives a new trial, and only the top-ups that were left.
	w.API("DELETE", "/api/v1/customers/acme", "", 200)
	w.API("DELETE", "/api/v1/keys/acme?policy=credit", "", 200)
	w.Ctl(t, "customers create acme --plan trial", 0)
	hasCredit(w, t, w.Output(t, "api-keys create --customer acme"), 5+2)
}

func TestTopUpsAndOwnLimitsFollowARename(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, strings.Replace(creditConfig, ", limits: {credit: {limit: 0}}", "", 1), nil)
	w.Ctl(t, "customers create acme --plan trial --limit credit=1", 0)
	key := w.Output(t, "api-keys create --customer acme")
	w.Ctl(t, "customers set acme --limit credit=+3 --id a", 0)
	w.KeyGets(t, 200, key, key)
	w.Rewrite(t, "name: credit,", "name: wallet, former_names: [credit],")
	w.Ctl(t, "reload", 0)
	w.Ctl(t, "customers set acme --limit wallet=+3 --id a", 0, "nothing was added")
	hasCredit(w, t, key, 2)
	w.Ctl(t, "customers set acme --limit wallet=2", 0)
	hasCredit(w, t, key, 1)
}

// startCreditFleet starts three gateways with a quota of 10, whose events are written to the returned buffer.
// A request for /slow is estimated at 9 units, and costs 1. Only a 200 can be settled. edits are pairs of old and new text.
func startCreditFleet(t *testing.T, scope string, upstream http.HandlerFunc, edits ...string) (*harness.ControlFleet, *harness.LockedBuffer) {
	received := new(harness.LockedBuffer)
	hook := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		var e struct {
			Type, Subject string
			Data          struct{ Used int }
		}
		json.NewDecoder(r.Body).Decode(&e)
		fmt.Fprintln(received, e.Type, e.Subject, e.Data.Used)
	})
	config := fmt.Sprintf(`routes: [{name: all, pool: app, auth: {require: [key]}}]
pools: [{name: app, endpoints: [{address: %q}]}]
policies:
  - {name: credit, dimensions: [customer], algorithm: quota, limit: 10, window: never, scope: %s,
     cost: 'request.path == "/slow" ? 9 : 1', settle: "response.status == 200 ? 1 : response.json.cost"}
plans: [{name: trial}, {name: prepaid, limits: {credit: {limit: 0}}}]
events: {quota_thresholds: [80%%], webhooks: [{name: shop, url: "http://%s", types: [quota.threshold, key.expired]}]}
control: {postgres: %q}`, harness.Serve(t, upstream).Addr, scope, hook.Addr, servers.StartPostgres(t).DSN)
	if scope == "strict" {
		config += fmt.Sprintf("\nredis: {addresses: [%q], timeout: 5s}", harness.StartRedis(t).Addr)
	}
	config = strings.NewReplacer(edits...).Replace(config)
	config = strings.NewReplacer(`data_dir: ""`, "data_dir: data", "routes: [{name: all, respond: {body: ok}}]", config).Replace(harness.FleetConfig)
	return &harness.ControlFleet{Fleet: harness.StartFleetOf(t, nil, config, harness.Bin, harness.Bin, harness.Bin), T: t}, received
}

func TestTopUpDuringARollingRenameCountsAtEveryGateway(t *testing.T) {
	t.Parallel()
	f, _ := startCreditFleet(t, "cluster", func(http.ResponseWriter, *http.Request) {}, ", limits: {credit: {limit: 0}}", "")
	write(f, 0, "POST", "customers", `{"name": "acme"}`)
	f.Nodes[0].Rewrite(t, "name: credit,", "name: wallet, former_names: [credit],")
	f.Nodes[0].Ctl(t, "reload", 0)
	write(f, 0, "POST", "customers/acme/top-ups", `{"policy": "wallet", "units": 3}`)
	for _, w := range f.Nodes {
		awaitBalance(w, t, 13, 13)
	}
	write(f, 0, "PATCH", "customers/acme", `{"limits": {"wallet": {"limit": 20}}}`)
	for _, w := range f.Nodes {
		awaitBalance(w, t, 23, 23)
	}
}

func TestResetWaitsForARollingRename(t *testing.T) {
	t.Parallel()
	f, _ := startCreditFleet(t, "cluster", func(http.ResponseWriter, *http.Request) {}, ", limits: {credit: {limit: 0}}", "")
	write(f, 0, "POST", "customers", `{"name": "acme"}`)
	key := write(f, 0, "POST", "api-keys", `{"customer": "acme"}`).Key
	keyGets(f, 200, key, 0, 1, 2)
	for i, w := range f.Nodes {
		if i > 0 {
			f.Nodes[0].APIShows("DELETE", "keys/acme?policy=wallet", "", 503, "is being renamed")
			w.APIShows("DELETE", "keys/acme?policy=credit", "", 503, "is being renamed")
		}
		w.Rewrite(t, "name: credit,", "name: wallet, former_names: [credit],")
		w.Ctl(t, "reload", 0)
	}
	f.Nodes[0].APIShows("DELETE", "keys/acme?policy=nosuch", "", 400, "there is no policy")
	f.Nodes[0].APIShows("DELETE", "keys/acme?policy=credit", "", 200)
	for _, w := range f.Nodes {
		awaitBalance(w, t, 10, 10)
	}
}

func TestThresholdsAreSentOnceForTheFleet(t *testing.T) {
	t.Parallel()
	for _, scope := range []string{"cluster", "strict"} {
		t.Run(scope, func(t *testing.T) {
			t.Parallel()
			var upstreamSaw harness.LockedBuffer
			slow := make(chan struct{})
			release := sync.OnceFunc(func() { close(slow) })
			defer release()
			f, received := startCreditFleet(t, scope, func(_ http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/slow" {
					fmt.Fprint(&upstreamSaw, "slow")
					<-slow
				}
			})
			var want string
			expect := func(line string) {
				t.Helper()
				want += line + "\n"
				harness.Eventually(t, time.Minute, line, func() bool { return len(received.String()) >= len(want) })
				if got := received.String(); got != want {
					t.Fatalf("the events are\n%swant\n%s", got, want)
				}
			}
			write(f, 0, "POST", "customers", `{"name": "acme"}`)
			key := write(f, 0, "POST", "api-keys", `{"customer": "acme"}`).Key

			var request sync.WaitGroup
			request.Go(func() { harness.TryFetch(http.DefaultClient, "GET", f.Nodes[0].URL("/slow"), "", "X-Api-Key: "+key) })
			harness.Eventually(t, time.Minute, "the estimate is charged", func() bool { return upstreamSaw.String() != "" })
			write(f, 0, "POST", "api-keys", `{"customer": "acme", "expires": "1s"}`)
			expect("weir.key.expired acme 0")
			release()
			request.Wait()

			keyGets(f, 200, key, 0, 1, 2, 0, 1, 2, 0)
			expect("weir.quota.threshold acme 8")
			write(f, 0, "DELETE", "keys/acme?policy=credit", "")
			keyGets(f, 200, key, 0, 1, 2, 0, 1, 2, 0, 1)
			expect("weir.quota.threshold acme 8")
			f.Nodes[0].Stop()
			f.Nodes[0] = f.Nodes[0].Again()
			write(f, 0, "POST", "customers/acme/top-ups", `{"policy": "credit", "units": 3}`)
			keyGets(f, 200, key, 0, 1, 2, 0)
			expect("weir.quota.threshold acme 12")
		})
	}
}

func TestRequestDuringADowngradeLeavesTopUpsAlone(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		scope, label string
		edits        []string
		buysFirst    bool
		status, cost int
	}{
		{scope: "cluster", status: 200, cost: 1},
		{scope: "strict", buysFirst: true, status: 200, cost: 1},
		{scope: "strict", label: " no events", edits: []string{"\nevents:", "\n#"}, buysFirst: true, status: 200, cost: 1},
		{scope: "cluster", label: " yearly", edits: []string{"window: never", "window: year"}, buysFirst: true, status: 200, cost: 1},
		{scope: "cluster", buysFirst: true, status: 202, cost: 9},
	} {
		t.Run(fmt.Sprint(row.scope, row.status, row.label), func(t *testing.T) {
			t.Parallel()
			var upstreamSaw harness.LockedBuffer
			slow := make(chan struct{})
			release := sync.OnceFunc(func() { close(slow) })
			defer release()
			f, _ := startCreditFleet(t, row.scope, func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprint(&upstreamSaw, "slow")
				<-slow
				w.WriteHeader(row.status)
			}, row.edits...)
			write(f, 0, "POST", "customers", `{"name": "acme"}`)
			key := write(f, 0, "POST", "api-keys", `{"customer": "acme"}`).Key
			buy := sync.OnceFunc(func() { write(f, 0, "POST", "customers/acme/top-ups", `{"policy": "credit", "units": 3}`) })
			if row.buysFirst {
				buy()
			}
			var request sync.WaitGroup
			request.Go(func() { harness.TryFetch(http.DefaultClient, "GET", f.Nodes[0].URL("/slow"), "", "X-Api-Key: "+key) })
			harness.Eventually(t, time.Minute, "the estimate is charged", func() bool { return upstreamSaw.String() != "" })
			write(f, 0, "PATCH", "customers/acme", `{"limits": {"credit": {"limit": 0}}}`)
			buy()
			release()
			request.Wait()
			awaitBalance(f.Nodes[0], t, 3+row.cost, 3)
		})
	}
}

func TestDowngradeUnderSteadyTrafficLeavesWhatWasBought(t *testing.T) {
	t.Parallel()
	for _, scope := range []string{"cluster", "strict"} {
		t.Run(scope, func(t *testing.T) {
			t.Parallel()
			const bought, high = 100_000, 1_000_000
			f, _ := startCreditFleet(t, scope, func(http.ResponseWriter, *http.Request) {}, "limit: 10,", fmt.Sprintf("limit: %d,", high))
			write(f, 0, "POST", "customers", `{"name": "acme"}`)
			key := write(f, 0, "POST", "api-keys", `{"customer": "acme"}`).Key
			write(f, 0, "POST", "customers/acme/top-ups", fmt.Sprintf(`{"policy": "credit", "units": %d}`, bought))
			keyGets(f, 200, key, 0, 1, 2)

			// Each client stops at its first request under the lower limit. Only that one costs a top-up.
			var clients sync.WaitGroup
			for _, w := range slices.Repeat(f.Nodes, 2) {
				clients.Go(func() {
					for range bought {
						resp, _, err := harness.TryFetch(http.DefaultClient, "GET", w.URL("/slow"), "", "X-Api-Key: "+key)
						if err != nil || resp.StatusCode != http.StatusOK {
							t.Errorf("a request gets %v and %v", resp, err)
							return
						}
						if !strings.Contains(resp.Header.Get("RateLimit-Policy"), fmt.Sprint("q=", high+bought)) {
							return
						}
					}
				})
			}
			write(f, 0, "PATCH", "customers/acme", `{"plan": "prepaid"}`)
			clients.Wait()
			harness.Eventually(t, time.Minute, "each client has spent one unit of the top-up", func() bool {
				var c struct{ Left []struct{ Remaining int } }
				f.Nodes[0].DecodeAdmin("GET", "customers/acme", &c)
				return c.Left[0].Remaining == bought-2*len(f.Nodes)
			})
		})
	}
}

func TestUpgradeWhileAGatewayIsLostWarnsOfTheBalance(t *testing.T) {
	t.Parallel()
	f, _ := startCreditFleet(t, "cluster", func(http.ResponseWriter, *http.Request) {})
	write(f, 0, "POST", "customers", `{"name": "acme", "plan": "prepaid"}`)
	write(f, 0, "POST", "customers/acme/top-ups", `{"policy": "credit", "units": 2}`)
	f.Nodes[1].Signal(syscall.SIGSTOP)
	defer f.Nodes[1].Signal(syscall.SIGCONT)
	harness.Eventually(t, time.Minute, "the gateway counts as dead", func() bool {
		return strings.Contains(f.Nodes[0].Log.String(), "lost contact with a gateway")
	})
	const warning = "the credit balance may be wrong"
	f.Nodes[0].APIShows("PATCH", "customers/acme", `{"plan": "trial"}`, 200, warning)
	harness.Eventually(t, time.Minute, "the status names the customer", func() bool {
		_, status := f.Nodes[2].Admin("GET", "/api/v1/status", "")
		return strings.Contains(status, "balances of acme may be wrong")
	})
	f.Nodes[2].Ctl(t, "customers show acme", 0, warning)
	f.Nodes[2].Ctl(t, "customers list", 0, "acme: "+warning)
}

func TestLateCostOutlastsACrashWhileTheStoreIsDown(t *testing.T) {
	t.Parallel()
	store := servers.StartPostgres(t)
	var upstreamSaw harness.LockedBuffer
	slow := make(chan struct{})
	release := sync.OnceFunc(func() { close(slow) })
	defer release()
	f, _ := startCreditFleet(t, "cluster", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(&upstreamSaw, "slow")
		<-slow
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusAccepted)
		fmt.Fprint(w, `{"cost": 40}`)
	}, "limit: 10,", "limit: 100,", "control: {", fmt.Sprintf("control: {postgres: %q} #", store.DSN))
	write(f, 0, "POST", "customers", `{"name": "acme"}`)
	key := write(f, 0, "POST", "api-keys", `{"customer": "acme"}`).Key
	write(f, 0, "POST", "customers/acme/top-ups", `{"policy": "credit", "units": 50}`)
	var request sync.WaitGroup
	request.Go(func() { harness.TryFetch(http.DefaultClient, "GET", f.Nodes[0].URL("/slow"), "", "X-Api-Key: "+key) })
	harness.Eventually(t, time.Minute, "the estimate is charged", func() bool { return upstreamSaw.String() != "" })
	write(f, 0, "PATCH", "customers/acme", `{"plan": "prepaid"}`)

	store.Kill()
	release()
	request.Wait()
	awaitBalance(f.Nodes[1], t, 50, 10)
	harness.Eventually(t, time.Minute, "another gateway has a copy of the final cost", func() bool {
		reports, _ := os.ReadFile(filepath.Join(f.Nodes[1].Dir, "data", "late-costs.json")) // Earlier reports may come first.
		return strings.Contains(string(reports), `"settled":40`)
	})
	f.Nodes[0].Kill()
	store.Start()
	awaitBalance(f.Nodes[1], t, 40+50, 50)
}

func TestRefundDuringADowngradeAddsNoCredit(t *testing.T) {
	t.Parallel()
	const pace = "policies: [{name: pace, algorithm: leaky_bucket, limit: 1, window: 1m, burst: 2, action: queue, max_wait: 1m}, "
	w := harness.Start(t, strings.Replace(creditConfig, "policies: [", pace, 1), nil)
	w.Ctl(t, "customers create acme --plan trial", 0)
	w.Ctl(t, "customers set acme --limit credit=+3", 0)
	key := w.Output(t, "api-keys create --customer acme")
	w.KeyGets(t, 200, key)

	waiting, leave := context.WithCancel(t.Context())
	defer leave()
	request, _ := http.NewRequestWithContext(waiting, "GET", w.URL("/"), nil)
	request.Header.Set("X-Api-Key", key)
	go http.DefaultClient.Do(request)
	creditIs := func(limit, remaining int) func() bool {
		return func() bool {
			var c struct {
				Left []struct{ Limit, Remaining int }
			}
			w.DecodeAdmin("GET", "customers/acme", &c)
			return slices.Contains(c.Left, struct{ Limit, Remaining int }{limit, remaining})
		}
	}
	harness.Eventually(t, time.Minute, "the waiting request is charged", creditIs(5+3, 6))
	w.Ctl(t, "customers set acme --plan prepaid", 0)
	harness.Eventually(t, time.Minute, "the trial has covered both requests", creditIs(2+3, 3))
	leave()
	harness.Eventually(t, time.Minute, "the refund leaves the top-up as it was", creditIs(1+3, 3))
}

func TestDowngradeWhileAGatewayIsAwayLeavesTopUpsAlone(t *testing.T) {
	t.Parallel()
	for _, steps := range []string{
		"stop downgrade retry",
		"buy pause downgrade buy resume",
		"buy pause downgrade buy lose resume",
		"buy stop downgrade buy",
		"buy downgrade buy stop",
		"buy downgrade buy alone stop replace",
	} {
		t.Run(steps, func(t *testing.T) {
			t.Parallel()
			var upstreamSaw harness.LockedBuffer
			slow := make(chan struct{})
			release := sync.OnceFunc(func() { close(slow) })
			defer release()
			f, _ := startCreditFleet(t, "cluster", func(http.ResponseWriter, *http.Request) {
				fmt.Fprint(&upstreamSaw, "slow")
				<-slow
			})
			away := f.Nodes[1]
			write(f, 1, "POST", "customers", `{"name": "acme", "plan": "trial"}`)
			key := write(f, 1, "POST", "api-keys", `{"customer": "acme"}`).Key
			var request sync.WaitGroup
			request.Go(func() { harness.TryFetch(http.DefaultClient, "GET", away.URL("/slow"), "", "X-Api-Key: "+key) })
			harness.Eventually(t, time.Minute, "the estimate is charged", func() bool { return upstreamSaw.String() != "" })
			admin := 1
			for step := range strings.FieldsSeq(steps) {
				switch step {
				case "pause":
					away.Signal(syscall.SIGSTOP)
					release()
					admin = 0
				case "lose":
					harness.Eventually(t, time.Minute, "the gateway counts as dead", func() bool {
						return strings.Contains(f.Nodes[0].Log.String(), "lost contact with a gateway")
					})
				case "resume":
					away.Signal(syscall.SIGCONT)
				case "stop":
					away.Signal(syscall.SIGTERM)
					harness.Eventually(t, time.Minute, "the gateway drains", func() bool { return strings.Contains(away.Log.String(), "msg=stopping") })
					admin = 0
				case "alone":
					f.Nodes[0].Stop()
					f.Nodes[2].Stop()
				case "replace":
					release()
					away.Wait(time.Minute)
					harness.NoError(t, os.RemoveAll(f.Nodes[0].DataFile("")))
					f.Nodes[0] = f.Nodes[0].Again()
				case "retry":
					pay := func() int {
						resp, _, err := harness.TryFetch(http.DefaultClient, "POST", f.Nodes[0].AdminURL("/api/v1/customers/acme/top-ups"),
							`{"policy": "credit", "units": 4}`, "Content-Type: application/json")
						harness.NoError(t, err)
						return resp.StatusCode
					}
					if status := pay(); status != http.StatusServiceUnavailable {
						t.Fatalf("a first top-up must wait for the request, but got %d", status)
					}
					release()
					harness.Eventually(t, time.Minute, "the top-up is accepted", func() bool { return pay()/100 == 2 })
				case "downgrade":
					write(f, admin, "PATCH", "customers/acme", `{"plan": "prepaid"}`)
				case "buy":
					write(f, admin, "POST", "customers/acme/top-ups", `{"policy": "credit", "units": 2}`)
				}
			}
			release()
			request.Wait()
			if strings.Contains(steps, "stop") {
				away.Wait(time.Minute)
			}
			awaitBalance(f.Nodes[0], t, 5, 4)
		})
	}
}
