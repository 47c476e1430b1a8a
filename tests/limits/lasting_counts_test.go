package limits

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

const lastingConfig = `
node: {name: "@node", data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
dimensions: [{name: user, from: "header:x-user"}, {name: counted, from: "header:x-counted"}]
routes: [{name: all, respond: {body: ok}}]
`

const lastingCluster = "cluster: {enabled: true, bind: '@cluster', join: [@seeds], max_wait: 10s}\n"

// expectLeft waits until acme has so many units left of a policy.
func expectLeft(w *harness.Weir, policy string, want int) {
	w.T.Helper()
	expectAbout(w, policy, want, 0)
}

func expectAbout(w *harness.Weir, policy string, want, tolerance int) {
	w.T.Helper()
	question := `{"url": "/", "headers": {"x-user": "acme"}}`
	got := 0
	defer func() {
		if got != want {
			w.T.Logf("%d are left", got)
		}
	}()
	harness.Eventually(w.T, 10*time.Second, fmt.Sprintf("%d are left of %s at %s", want, policy, w.Vars["node"]), func() bool {
		got = w.ExplainedRemaining(question, policy)
		return max(got-want, want-got) <= tolerance
	})
}

func TestQuotaThatNeverRenews(t *testing.T) {
	t.Parallel()
	for _, scope := range []string{"local", "strict"} {
		t.Run(scope, func(t *testing.T) {
			t.Parallel()
			redis := harness.StartRedis(t)
			w := harness.Start(t, lastingConfig+`
redis: {addresses: ["@redis"], timeout: 5s}
headers: {legacy: true}
policies: [{name: credit, dimensions: [user], algorithm: quota, limit: 3, window: never, status: 402, scope: @scope}]
`, map[string]string{"node": "a", "scope": scope, "redis": redis.Addr})
			harness.Eventually(t, 10*time.Second, "Redis is up", func() bool { return scope == "local" || w.Metric("weir_redis_up") == 1 })
			passes(w, "", "acme", 3)
			resp, body := harness.Fetch(t, "GET", w.URL("/"), "", "X-User: acme")
			if resp.StatusCode != 402 || !strings.Contains(body, "allows 3 in total") || strings.Contains(body, "retry") {
				t.Errorf("%s: %s", resp.Status, body)
			}
			fields := map[string]string{"Retry-After": "", "X-RateLimit-Reset": "", "RateLimit": `"credit";r=0`, "RateLimit-Policy": `"credit";q=3`}
			for name, want := range fields {
				if got := resp.Header.Get(name); got != want {
					t.Errorf("%s: got %q, want %q", name, got, want)
				}
			}
			if scope == "strict" {
				_, port, _ := net.SplitHostPort(redis.Addr)
				const script = `return redis.call('PTTL', redis.call('KEYS', 'weir:{' .. string.rep('?', 32) .. '}:w*')[1])`
				if out, err := exec.Command(need.Program(t, "redis-cli"), "-h", "127.0.0.1", "-p", port, "eval", script, "0").Output(); string(out) != "-1\n" {
					t.Errorf("the key expires: %s, %v", out, err)
				}
			}
			if _, body := w.Admin("DELETE", "/api/v1/keys/acme", ""); !strings.Contains(body, "?policy=credit") {
				t.Errorf("a broad reset: %s", body)
			}
			expectLeft(w, "credit", 0)
			w.API("DELETE", "/api/v1/keys/acme?policy=credit", "", 200)
			w.Stop()
			expectLeft(w.Again(), "credit", 3)
		})
	}
}

func TestRestartAndRenameRefillNothing(t *testing.T) {
	t.Parallel()
	if left := time.Until(time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)); left < time.Minute {
		time.Sleep(left + time.Second) // the periods must last for the test
	}
	kinds := []string{"token_bucket, window: 2400h", "leaky_bucket, window: 2400h", "fixed_window, window: 8760h", "sliding_window, window: 1h",
		"quota, window: month, timezone: @zone", "quota, window: year, timezone: @zone", "quota, window: never, timezone: @zone"}
	scopes := []string{"local", "cluster", "strict"}
	config := func(prefix, former, zone string) string {
		text := lastingConfig + lastingCluster + "redis: {addresses: ['@redis'], timeout: 5s}\npolicies:\n"
		for i := range len(kinds) * len(scopes) {
			text += fmt.Sprintf("- {name: %s%d, former_names: [%s%[2]d], dimensions: [user], limit: 10, algorithm: %[4]s, scope: %s}\n",
				prefix, i, former, kinds[i/len(scopes)], scopes[i%len(scopes)])
		}
		return strings.ReplaceAll(text, "@zone", zone)
	}
	// These zones have the same midnight as UTC.
	w := harness.Start(t, config("a", "x", "Africa/Abidjan"), map[string]string{"node": "a", "seeds": "", "redis": harness.StartRedis(t).Addr})
	for round, edit := range [][3]string{{"a", "x", "Atlantic/Reykjavik"}, {"b", "a", "UTC"}, {"b", "a", "Africa/Abidjan"}} {
		harness.Eventually(t, 10*time.Second, "Redis is up", func() bool { return w.Metric("weir_redis_up") == 1 })
		passes(w, "", "acme", 2)
		w.Stop()
		w.WriteConfig(config(edit[0], edit[1], edit[2]))
		w = w.Again()
		for i := range len(kinds) * len(scopes) {
			expectLeft(w, fmt.Sprint(edit[0], i), 8-2*round)
		}
		if strings.Contains(w.Log.String(), "counters are reset") {
			t.Errorf("round %d reports a reset: %s", round, w.Log.String())
		}
	}
	w.Stop()
	w.WriteConfig(config("c", "x", "UTC"))
	harness.NoError(t, os.Truncate(filepath.Join(w.Dir, "data", "buckets.state"), 10))
	w = w.Again()
	w.AwaitLog("policy c0: counters are reset, because they are stored under the old name b0")
	w.Warns("slow-refilling rate limit buckets were reset", true)
}

// joinLasting starts a gateway with an empty disk, which joins seed unless that is nil.
func joinLasting(t *testing.T, config, name string, seed *harness.Weir) *harness.Weir {
	t.Helper()
	vars := map[string]string{"node": name, "seeds": ""}
	if seed != nil {
		vars["seeds"] = fmt.Sprintf("%q", seed.Addr("cluster"))
	}
	return harness.Start(t, lastingConfig+lastingCluster+config, vars)
}

func TestSharedSlowBucketOutlastsItsGateways(t *testing.T) {
	t.Parallel()
	const config = "policies: [{name: slow, dimensions: [user], limit: 1000, window: 8760h, scope: cluster}]\n"
	t.Run("exact", func(t *testing.T) { outlastGateways(t, config, 0) })
	t.Run("approximate", func(t *testing.T) {
		outlastGateways(t, strings.Replace(config, "}]", ", sharing: approximate}]", 1), 15)
	})
}

func outlastGateways(t *testing.T, config string, tolerance int) {
	t.Parallel()
	a := joinLasting(t, config, "a", nil)
	b := joinLasting(t, config, "b", a)
	f := &harness.Fleet{T: t, Nodes: []*harness.Weir{a, b}}
	harness.Eventually(t, 15*time.Second, "the gateways hear each other", func() bool { return f.View(0).Complete(2) && f.View(1).Complete(2) })
	passes(b, "", "acme", 40) // too few for the gateways to tell each other
	b.Stop()
	expectAbout(a, "slow", 960, tolerance)
	b = b.Again()
	expectAbout(b, "slow", 960, tolerance)
	for range 60 { // A gateway reserves units for the rate that it sees, and a fast burst would reserve more than the tolerance.
		passes(a, "", "acme", 1)
		time.Sleep(20 * time.Millisecond)
	}
	expectAbout(b, "slow", 900, tolerance)
	b.Stop()
	a.Stop()
	a = a.Again()
	expectAbout(b.Again(), "slow", 900, tolerance)
	expectAbout(a, "slow", 900, tolerance)
	expectAbout(joinLasting(t, config, "c", a), "slow", 900, tolerance)
}

func TestCountsSurviveTheLossOfEveryDisk(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"usage", "control"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			pg := servers.StartPostgres(t)
			config := store + ": {postgres: '" + pg.DSN + "'}\n" +
				"policies: [{name: credit, dimensions: [user], algorithm: quota, limit: 100, window: never, scope: cluster}]\n"
			holds := func(condition string) {
				t.Helper()
				harness.Eventually(t, 30*time.Second, condition, func() bool { return strings.TrimSpace(pg.SQL("SELECT "+condition)) == "t" })
			}
			a := joinLasting(t, config, "a", nil)
			b := joinLasting(t, config, "b", a)
			a.API("POST", fmt.Sprint("/api/v1/customers?local=", store != "control"), `{"name": "acme"}`, 201)
			passes(a, "", "acme", 3)
			passes(b, "", "acme", 4)
			holds("to_regclass('weir_counts') IS NOT NULL")
			a.Stop()
			b.Stop()

			c := joinLasting(t, config, "c", nil)
			expectLeft(c, "credit", 93)
			c.Warns("caused usage counters to be lost", false)
			passes(c, "", "acme", 3)
			pg.SQL("DELETE FROM weir_counts; DELETE FROM weir_count_writers") // as an old dump does
			holds("count(*) > 0 FROM weir_count_writers WHERE saves > 2")
			c.Signal(syscall.SIGKILL)
			c.Wait(10 * time.Second)

			d := joinLasting(t, config, "d", nil)
			expectLeft(d, "credit", 90)
			d.Warns("caused usage counters to be lost", true)
			d.Stop()
			a = a.Again() // its disk and the copy have some of the same units
			expectLeft(a, "credit", 90)
			a.Stop()

			if store == "control" {
				pg.SQL("DROP TABLE weir_counts, weir_count_writers")
				joinLasting(t, config, "e", nil).Warns("caused usage counters to be lost", true)
			}
		})
	}
}

func TestRotatedKeysShareTheirQuota(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, strings.Replace(lastingConfig, "respond:", "auth: {require: [key]}, respond:", 1)+`
policies:
  - {name: per-key, dimensions: [key_id], algorithm: quota, limit: 3, window: never}
  - {name: credit, dimensions: [customer], algorithm: quota, limit: 100, window: never}
`, map[string]string{"node": "a"})
	w.API("POST", "/api/v1/customers", `{"name": "acme"}`, 201)
	var key struct{ ID, Key string }
	issue := func(path, body string, want int) {
		t.Helper()
		_, answer := w.Admin("POST", "/api/v1/api-keys"+path, body)
		harness.NoError(t, json.Unmarshal([]byte(answer), &key))
		if resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-Api-Key: "+key.Key); resp.StatusCode != want {
			t.Fatalf("%s after %s, want %d", resp.Status, answer, want)
		}
	}
	issue("", `{"customer": "acme"}`, 200)
	for _, want := range []int{200, 200, 429} {
		issue("/"+key.ID+"/rotate", "{}", want)
	}
	w.API("DELETE", "/api/v1/keys/"+key.ID+"?policy=per-key", "", 200)
	issue("/"+key.ID+"/rotate", "{}", 200)

	w.API("DELETE", "/api/v1/customers/acme", "", 200)
	var reset struct{ Buckets int }
	w.DecodeAdmin("DELETE", "keys/acme?policy=credit", &reset)
	if reset.Buckets != 1 {
		t.Errorf("%d counts of the deleted customer were dropped", reset.Buckets)
	}
}

func TestClusterKeyThatIsReplacedInOneStepReportsLostCounts(t *testing.T) {
	t.Parallel()
	config := lastingConfig + strings.Replace(lastingCluster, "}", ", key: '@key'}", 1) +
		"policies: [{name: calls, dimensions: [user], algorithm: quota, limit: 10, window: month, scope: cluster}]\n"
	old := harness.Start(t, config, map[string]string{"node": "old", "seeds": "", "key": harness.FleetKey})
	vars := map[string]string{"node": "new", "seeds": "'" + old.Addr("cluster") + "'", "key": strings.Replace(harness.FleetKey, "c2", "d2", 1)}
	harness.Start(t, config, vars).AwaitStatus("the other gateways have a different cluster.key", true)
}

func TestRenamedQuotaIsLoggedOnceAndNeedsNoAttention(t *testing.T) {
	t.Parallel()
	const reset = "policy monthly: counters are reset"
	config := func(policy string) string {
		return lastingConfig + "policies: [{name: " + policy + ", dimensions: [user], algorithm: quota, limit: 10, window: month}]\n"
	}
	w := harness.Start(t, config("calls"), map[string]string{"node": "a"})
	passes(w, "", "acme", 1)
	w.Stop()
	w.WriteConfig(config("monthly"))
	w = w.Again()
	w.AwaitLog(reset)
	w.Ctl(t, "status --fail-on notice", 0, "All is well")
	w.Stop()
	w = w.Again()
	w.Stop()
	if strings.Contains(w.Log.String(), reset) {
		t.Errorf("the next start repeats the warning: %s", w.Log.String())
	}
}

func TestFirstQuotaOfAGatewayWithCustomersIsNoLoss(t *testing.T) {
	t.Parallel()
	config := lastingConfig + "control: {postgres: '" + servers.StartPostgres(t).DSN + "'}\n"
	w := harness.Start(t, config, map[string]string{"node": "a"})
	w.API("POST", "/api/v1/customers", `{"name": "acme"}`, 201)
	w.Stop()
	w.WriteConfig(config + "policies: [{name: calls, dimensions: [user], algorithm: quota, limit: 10, window: month}]\n")
	w = w.Again()
	w.Stop()
	if strings.Contains(w.Log.String(), "usage counters are missing") {
		t.Errorf("the start reports a loss: %s", w.Log.String())
	}
}
