package operations

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// releases have left their data in testdata/released; write.sh there made it.
var releases = []string{"b332318", "c28d375", "1fe6e86", "d5005b3", "f0d251f", "c18e349", "2298b16", "2f15606", "98dd4d7"}

// releasedBilling has the values that depend on when write.sh filled a release's billing directory.
type releasedBilling struct {
	release, month string
	lastUsed       [3]string // when the keys of acme, bob and carol were last used
}

var releasedBillings = []releasedBilling{
	{"1fe6e86", "2026-12", [3]string{"2026-12-26T23:06:23Z", "2026-12-26T23:06:23Z", "2026-12-26T23:06:25Z"}},
	{"d5005b3", "2026-12", [3]string{"2026-12-30T08:13:56Z", "2026-12-30T08:13:56Z", "2026-12-30T08:13:58Z"}},
	{"f0d251f", "2026-12", [3]string{"2026-12-31T15:46:07Z", "2026-12-31T15:46:08Z", "2026-12-31T15:46:10Z"}},
	{"c18e349", "2027-01", [3]string{"2027-01-01T13:39:40Z", "2027-01-01T13:39:40Z", "2027-01-01T13:39:42Z"}},
	{"2298b16", "2027-01", [3]string{"2027-01-02T12:34:15Z", "2027-01-02T12:34:15Z", "2027-01-02T12:34:17Z"}},
	{"2f15606", "2027-01", [3]string{"2027-01-03T05:33:49Z", "2027-01-03T05:33:49Z", "2027-01-03T05:33:51Z"}},
	{"98dd4d7", "2027-01", [3]string{"2027-01-05T20:09:13Z", "2027-01-05T20:09:13Z", "2027-01-05T20:09:15Z"}},
}

// releasedCallers is what each caller spent of each policy, at gateways g1 and g2.
var releasedCallers = []struct {
	tenant, plan string
	limit        int
	spent        [2]int
}{
	{tenant: "bob", plan: "free", limit: 100, spent: [2]int{30, 5}},
	{tenant: "acme", plan: "free", limit: 200, spent: [2]int{50, 6}},  // an override on the policy's dimension
	{tenant: "carol", plan: "gold", limit: 300, spent: [2]int{40, 7}}, // an override on another one
	{tenant: "carol", plan: "free", limit: 100, spent: [2]int{10, 8}},
}

const releasedConfig = `
node: {name: "@node", data_dir: "@data"}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, bind: "@cluster", join: [@seeds]}
redis: {addresses: ["@redis"], timeout: 2s}
`

// TestReleasedData starts two gateways on the disks and the Redis keys of a release. Nothing is refilled or counted twice, neither
// then nor after further restarts.
func TestReleasedData(t *testing.T) {
	t.Parallel()
	// The stored counts are moved into today's periods, which must last for the test.
	if left := time.Until(time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)); left < time.Minute {
		time.Sleep(left + time.Second)
	}
	chosen := need.Size([]string{releases[0], releases[len(releases)-1]}, releases) // CI runs all, in the fleet suite.
	open := func(release, part string, test func(*testing.T)) {
		if slices.Contains(chosen, release) {
			t.Run(release+part, test)
		}
	}
	for _, release := range releases {
		open(release, "", func(t *testing.T) {
			t.Parallel()
			stored := filepath.Join("testdata", "released", release)
			data := t.TempDir()
			harness.NoError(t, os.CopyFS(data, os.DirFS(stored)))
			moveQuotasToThisMonth(t, filepath.Join(data, "g1", "quota.db"))
			moveQuotasToThisMonth(t, filepath.Join(data, "g2", "quota.db"))
			redis := harness.StartRedis(t)
			loadAsOfToday(redis, filepath.Join(stored, "redis.txt"))

			for starts := range 3 {
				f := startOnReleasedData(t, data, redis)
				for _, policy := range []string{"local", "cluster", "strict", "fixed", "sliding"} {
					spendOnReleasedData(t, f, policy, starts)
				}
				for _, w := range f.Nodes {
					w.Signal(syscall.SIGTERM)
				}
				for _, w := range f.Nodes {
					if code := w.Wait(30 * time.Second); code != 0 {
						t.Fatalf("exit code %d after SIGTERM", code)
					}
				}
			}
		})
	}
	for _, stored := range releasedBillings {
		open(stored.release, "-billing", func(t *testing.T) {
			t.Parallel()
			openReleasedBilling(t, stored)
		})
	}
	for release, month := range map[string]string{
		"d5005b3": "2026-12", "f0d251f": "2026-12", "c18e349": "2027-01", "2298b16": "2027-01", "2f15606": "2027-01",
		"98dd4d7": "2027-01",
	} {
		open(release, "-credit", func(t *testing.T) {
			t.Parallel()
			openReleasedCredit(t, release, month)
		})
	}
	for _, release := range []string{"f0d251f", "c18e349", "2298b16", "2f15606", "98dd4d7"} {
		open(release, "-abuse", func(t *testing.T) {
			t.Parallel()
			openReleasedAbuse(t, release)
		})
	}
	for _, release := range []string{"c18e349", "2298b16", "2f15606", "98dd4d7"} {
		open(release, "-crowd", func(t *testing.T) {
			t.Parallel()
			openReleasedCrowd(t, release)
		})
	}
	for release, peak := range map[string]float64{"2f15606": 25.87, "98dd4d7": 24.11} {
		open(release, "-demand", func(t *testing.T) {
			t.Parallel()
			openReleasedDemand(t, release, peak)
		})
	}
}

const releasedBillingConfig = `
node: {name: billing, data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
events: {webhooks: [{name: billing, url: "http://@hook", types: [limit.reached]}]}
`

// openReleasedBilling starts a gateway on the data directory that write.sh has filled, and checks what each file holds.
func openReleasedBilling(t *testing.T, stored releasedBilling) {
	data := t.TempDir()
	harness.NoError(t, os.CopyFS(data, os.DirFS(filepath.Join("testdata", "released", stored.release, "billing"))))
	harness.NoError(t, os.RemoveAll(filepath.Join(data, "usage-journal"))) // it would refill a usage.db that was not understood
	moveQuotasToThisMonth(t, filepath.Join(data, "quota.db"))
	moveRunsToYesterday(t, filepath.Join(data, "usage-runs", "ledger.json"))
	var delivered harness.LockedBuffer
	hook := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(&delivered, r.Body); err != nil {
			t.Error(err)
		}
	})
	config := releasedBillingConfig + harness.ReadPage(t, "testdata/released/billing.yaml")
	w := harness.Start(t, config, map[string]string{"data": data, "hook": hook.Addr})

	checkReleasedBilling(t, w, stored)
	w.Stop()
	w = w.Again()
	checkReleasedBilling(t, w, stored)

	call := func(customer, tenant string, want int) {
		t.Helper()
		req, err := http.NewRequest("GET", w.URL("/api"), nil)
		harness.NoError(t, err)
		req.Header = http.Header{"X-Api-Key": {customer + "-0123456789abcdef"}, "X-Tenant": {tenant}}
		resp, err := w.Client().Do(req)
		harness.NoError(t, err)
		harness.NoError(t, resp.Body.Close())
		if resp.StatusCode != want {
			t.Errorf("%s as tenant %s gets %s, want %d", customer, tenant, resp.Status, want)
		}
	}
	call("acme", "alice", 200)
	call("acme", "mallory", 403) // blocked
	call("dave", "alice", 403)   // suspended
	call("carol", "alice", 429)
	call("nobody", "alice", 401)

	w.Ctl(t, "events resend --all", 0, "1 delivered")
	if !strings.Contains(delivered.String(), `"subject":"bob"`) {
		t.Errorf("the webhook got %q, want the event of bob", delivered.String())
	}
}

// checkReleasedBilling reads the stored data through the admin API, and changes none of it.
func checkReleasedBilling(t *testing.T, w *harness.Weir, stored releasedBilling) {
	t.Helper()
	expect := func(file, path, list, fields, want string) {
		t.Helper()
		if got := w.ListAt(path, list, fields); got != want {
			t.Errorf("%s: GET %s has %q, want %q", file, path, got, want)
		}
	}
	month, used := stored.month, stored.lastUsed
	recently := fmt.Sprintf("from=%s&to=%s",
		time.Now().AddDate(0, 0, -3).Format(time.DateOnly), time.Now().AddDate(0, 0, 2).Format(time.DateOnly))

	expect("usage.db", "usage?by=customer&month="+month, "rows", "customer requests refused units bytes_out",
		"acme 8 0 8 16, bob 2 1 2 4, carol 2 1 2 4")
	expect("quota.db", "customers/acme", "left", "policy limit remaining", "monthly 70 62")
	expect("quota.db", "customers/bob", "left", "policy limit remaining", "monthly 2 0")
	expect("control.db", "customers", "customers", "name plan suspended",
		"acme gold false, bob free false, carol free false, dave free true")
	expect("control.db", "blocks", "", "dimension value note", "tenant mallory scraper")
	expect("control.db and key-uses", "api-keys", "keys", "customer state last_used",
		fmt.Sprintf("acme active %s, bob active %s, carol active %s, dave active <nil>", used[0], used[1], used[2]))
	expect("usage-runs", "usage?"+recently, "accepted", "gateway kind accepted.note", "billing killed killed on purpose")
	expect("invoices", "invoice?month="+month, "invoices", "payer.customer number total",
		fmt.Sprintf("acme %[1]s-000001 2.00, bob %[1]s-000002 0.50, carol %[1]s-000003 0.50", month))
	expect("events", "events/set-aside", "events", "sink event.type event.subject", "webhook:billing weir.limit.reached bob")
}

var storedTime = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z|\b\d{19}\b`)

// moveRunsToYesterday shifts all times in a ledger by the same whole hours, because weir forgets runs after two years.
func moveRunsToYesterday(t *testing.T, path string) {
	var shift time.Duration
	moved := storedTime.ReplaceAllStringFunc(harness.ReadPage(t, path), func(text string) string {
		at, err := time.Parse(time.RFC3339Nano, text)
		isNumber := err != nil
		if isNumber {
			nanoseconds, err := strconv.ParseInt(text, 10, 64)
			harness.NoError(t, err)
			at = time.Unix(0, nanoseconds)
		}
		shift = cmp.Or(shift, time.Since(at).Truncate(time.Hour)-24*time.Hour)
		if isNumber {
			return strconv.FormatInt(at.Add(shift).UnixNano(), 10)
		}
		return at.Add(shift).Format(time.RFC3339Nano)
	})
	harness.NoError(t, os.WriteFile(path, []byte(moved), 0o600))
}

func startOnReleasedData(t *testing.T, data string, redis *harness.RedisServer) *harness.Fleet {
	config := releasedConfig + harness.ReadPage(t, "testdata/released/policies.yaml")
	addrs := []string{harness.FreeAddr(t), harness.FreeAddr(t)}
	f := &harness.Fleet{T: t}
	for i, name := range []string{"g1", "g2"} {
		f.Nodes = append(f.Nodes, harness.Start(t, config, map[string]string{
			"node": name, "data": filepath.Join(data, name), "redis": redis.Addr,
			"cluster": addrs[i], "seeds": fmt.Sprintf("%q, %q", addrs[0], addrs[1]),
		}))
	}
	for i := range f.Nodes {
		harness.Eventually(t, 15*time.Second, "the gateways hear each other", func() bool { return f.View(i).Complete(2) })
	}
	return f
}

// spendOnReleasedData checks what each caller has left at each gateway, and then spends a unit at each. earlier is how often that
// was done before.
func spendOnReleasedData(t *testing.T, f *harness.Fleet, policy string, earlier int) {
	t.Helper()
	for _, c := range releasedCallers {
		for i, w := range f.Nodes {
			want := c.limit - c.spent[0] - c.spent[1] - 2*earlier
			if policy == "local" {
				want = c.limit - c.spent[i] - earlier
			}
			question := fmt.Sprintf(`{"url": "/%s", "headers": {"x-tenant": %q, "x-plan": %q}}`, policy, c.tenant, c.plan)
			var got int
			for end := time.Now().Add(harness.Patience(3 * time.Second)); ; time.Sleep(20 * time.Millisecond) {
				if got = w.ExplainedRemaining(question, policy); got == want || time.Now().After(end) {
					break
				}
			}
			if got != want {
				t.Fatalf("start %d, policy %s, g%d: %s on plan %s has %d left, want %d", earlier+1, policy, i+1, c.tenant, c.plan, got, want)
			}
		}
		for _, w := range f.Nodes {
			req, err := http.NewRequest("GET", w.URL("/"+policy), nil)
			harness.NoError(t, err)
			req.Header = http.Header{"X-Tenant": {c.tenant}, "X-Plan": {c.plan}}
			resp, err := w.Client().Do(req)
			harness.NoError(t, err)
			resp.Body.Close()
			if resp.StatusCode != 200 {
				t.Fatalf("start %d, policy %s: %s on plan %s gets %s", earlier+1, policy, c.tenant, c.plan, resp.Status)
			}
		}
	}
}

func thisMonth() time.Time {
	now := time.Now().UTC()
	return time.Date(now.Year(), now.Month(), 1, 0, 0, 0, 0, time.UTC)
}

// moveQuotasToThisMonth changes the period of each record and count in a quota.db of format 1, and nothing else.
func moveQuotasToThisMonth(t *testing.T, path string) {
	db, err := bbolt.Open(path, 0o600, nil)
	harness.NoError(t, err)
	defer db.Close()
	harness.NoError(t, db.Update(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			if string(name) == "meta" || string(name) == "notes" {
				return nil
			}
			moved := map[string][]byte{}
			var oldKeys [][]byte
			harness.NoError(t, b.ForEach(func(key, value []byte) error {
				if string(name) == "counts" { // the key begins with the time of expiry, and the value with the end of the period
					end := thisMonth().AddDate(0, 1, 0)
					moved[string(withStart(key, end.AddDate(0, 2, 0).UnixNano()))] = withStart(value, end.UnixNano())
					oldKeys = append(oldKeys, slices.Clone(key))
				} else {
					moved[string(key)] = withStart(value, thisMonth().Unix())
				}
				return nil
			}))
			for _, key := range oldKeys {
				harness.NoError(t, b.Delete(key))
			}
			for key, value := range moved {
				harness.NoError(t, b.Put([]byte(key), value))
			}
			return nil
		})
	}))
}

// withStart returns a copy of b whose first eight bytes are n.
func withStart(b []byte, n int64) []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(n)), b[8:]...)
}

var (
	storedWindow  = regexp.MustCompile(`^SET (\S+) (\d+) (\d+) (\d+)$`)
	storedSliding = regexp.MustCompile(`^HSET (\S+) .*\bt (\d+) v (\d+) (\d+) (\d+)`)
)

// loadAsOfToday writes the keys of a redis.txt as if they had been spent just now.
func loadAsOfToday(r *harness.RedisServer, path string) {
	const day = 24 * time.Hour
	number := func(text string) int64 {
		n, err := strconv.ParseInt(text, 10, 64)
		harness.NoError(r.T, err)
		return n
	}
	text, err := os.ReadFile(path)
	harness.NoError(r.T, err)
	var commands strings.Builder
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		if m := storedWindow.FindStringSubmatch(line); m != nil {
			start, stop := thisMonth(), thisMonth().AddDate(0, 1, 0)
			if number(m[3])-number(m[2]) == day.Microseconds() {
				start = time.Now().Truncate(day)
				stop = start.Add(day)
			}
			fmt.Fprintf(&commands, "SET %s '%d %d %s'\n", m[1], start.UnixMicro(), stop.UnixMicro(), m[4])
		} else if m := storedSliding.FindStringSubmatch(line); m != nil {
			newest := time.Now().UnixMicro() * number(m[3]) / number(m[4])
			cell := newest % (number(m[5]) + 1)
			fmt.Fprintf(&commands, "HSET %s %d %s n %d t %[3]s v '%[5]s'\n", m[1], cell, m[2], newest, strings.Join(m[3:], " "))
		} else {
			r.T.Fatalf("%s: cannot read %q", path, line)
		}
	}
	runCommands(r, commands.String())
}

// runCommands sends each line to Redis as a command.
func runCommands(r *harness.RedisServer, commands string) {
	_, port, _ := net.SplitHostPort(r.Addr)
	cli := exec.Command("redis-cli", "-h", "127.0.0.1", "-p", port)
	cli.Stdin = strings.NewReader(commands)
	harness.NoError(r.T, cli.Run())
}
