package operations

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"weir/tests/harness"
)

const releasedAbuseConfig = `
node: {name: abuse, data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, bind: "@cluster"}
redis: {addresses: ["@redis"], timeout: 2s}
`

// openReleasedAbuse starts gateways on the files and Redis keys of a killed gateway with penalties, distinct values and
// recent counts. Strict penalties are in both places, so each case loads them from only one.
func openReleasedAbuse(t *testing.T, release string) {
	stored := filepath.Join("testdata", "released", release)
	config := releasedAbuseConfig + harness.ReadPage(t, "testdata/released/abuse.yaml")
	var redisPenalties, redisCounts string
	for line := range strings.Lines(harness.ReadPage(t, filepath.Join(stored, "abuse-redis.txt"))) {
		if strings.Contains(line, "{penalties}") {
			redisPenalties += line
		} else {
			redisCounts += line
		}
	}
	restore := func(t *testing.T, commands string) (vars map[string]string) {
		data := t.TempDir()
		harness.NoError(t, os.CopyFS(data, os.DirFS(filepath.Join(stored, "abuse"))))
		redis := harness.StartRedis(t)
		runCommands(redis, commands)
		return map[string]string{"data": data, "redis": redis.Addr}
	}

	t.Run("penalties in the file", func(t *testing.T) {
		t.Parallel()
		vars := restore(t, redisCounts)
		moveBucketsToNow(t, filepath.Join(vars["data"], "buckets.state"))
		policies := []string{"penalty-cluster", "penalty-local", "penalty-strict"}
		w := harness.Start(t, config, vars)
		checkReleasedPenalties(t, w, "buckets.state", policies...)
		w.Stop()
		checkReleasedPenalties(t, w.Again(), "buckets.state", policies...)
	})
	t.Run("penalties in Redis", func(t *testing.T) {
		t.Parallel()
		vars := restore(t, redisCounts+movePenaltiesToNow(t, redisPenalties))
		harness.NoError(t, os.Remove(filepath.Join(vars["data"], "buckets.state")))
		checkReleasedPenalties(t, harness.Start(t, config, vars), "Redis", "penalty-strict")
	})
	t.Run("distinct values", func(t *testing.T) {
		t.Parallel()
		w := harness.Start(t, config, restore(t, redisCounts))
		checkReleasedDistinctValues(t, w)
		w.Stop()
		checkReleasedDistinctValues(t, w.Again())
	})
	t.Run("recent counts", func(t *testing.T) {
		t.Parallel()
		vars := restore(t, redisCounts)
		requireRecentCounts(t, filepath.Join(vars["data"], "quota.db"))
		w := harness.Start(t, config, vars)
		checkReleasedRecentCounts(t, w)
		w.Stop()
		checkReleasedRecentCounts(t, w.Again())
	})
}

// checkReleasedPenalties checks that mallory has a penalty of an hour in each of the sorted policies.
// bob's penalties were lifted, so they must not be listed.
func checkReleasedPenalties(t *testing.T, w *harness.Weir, source string, policies ...string) {
	t.Helper()
	var rows []string
	for _, policy := range policies {
		rows = append(rows, policy+" mallory 1")
	}
	awaitList(w, source, "penalties", "penalties", "policy key strikes", strings.Join(rows, ", "))
	for _, policy := range policies {
		header := expectTenantGets(w, "mallory", "/"+policy, 429)
		seconds, err := strconv.Atoi(header.Get("Retry-After"))
		harness.NoError(t, err)
		if seconds < 3300 || seconds > 3660 {
			t.Errorf("%s: the penalty of %s ends in %d s, want about an hour", source, policy, seconds)
		}
	}
}

// checkReleasedDistinctValues checks that acme has used the items 1 to 3, under a limit of four items.
// It fills the limit first, so that only stored values can pass afterwards.
func checkReleasedDistinctValues(t *testing.T, w *harness.Weir) {
	t.Helper()
	for _, scope := range []string{"local", "cluster", "strict"} {
		path := "/distinct-" + scope + "?item="
		expectTenantGets(w, "acme", path+"4", 200)
		expectTenantGets(w, "acme", path+"5", 429)
		for _, item := range []string{"1", "2", "3"} {
			expectTenantGets(w, "acme", path+item, 200)
		}
	}
}

// checkReleasedRecentCounts checks 20 counts in the bucket "recent". The first five replace older ones in "counts".
func checkReleasedRecentCounts(t *testing.T, w *harness.Weir) {
	t.Helper()
	for item := 1; item <= 20; item++ {
		want := 9
		if item <= 5 {
			want = 8
		}
		question := fmt.Sprintf(`{"url": "/downloads?item=%d"}`, item)
		if got := w.ExplainedRemaining(question, "downloads"); got != want {
			t.Errorf("quota.db: item %d has %d downloads left, want %d", item, got, want)
		}
	}
}

// requireRecentCounts fails the test unless a quota.db has the bucket "recent".
// It opens the file read-only, because any other writer invalidates that bucket.
func requireRecentCounts(t *testing.T, path string) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
	harness.NoError(t, err)
	defer db.Close()
	harness.NoError(t, db.View(func(tx *bbolt.Tx) error {
		if tx.Bucket([]byte("recent")) == nil {
			return fmt.Errorf("%s has no recent counts: run write.sh again", path)
		}
		return nil
	}))
}

// expectTenantGets checks the status of a tenant's request, and returns the response headers.
func expectTenantGets(w *harness.Weir, tenant, path string, want int) http.Header {
	w.T.Helper()
	req, err := http.NewRequest("GET", w.URL(path), nil)
	harness.NoError(w.T, err)
	req.Header.Set("X-Tenant", tenant)
	resp, err := w.Client().Do(req)
	harness.NoError(w.T, err)
	harness.NoError(w.T, resp.Body.Close())
	if resp.StatusCode != want {
		w.T.Fatalf("%s gets %s for %s, want %d", tenant, resp.Status, path, want)
	}
	return resp.Header
}

var storedMicroseconds = regexp.MustCompile(`\b\d{16}\b`)

// movePenaltiesToNow shifts all times in Redis commands by the same amount, as if the last change had just happened.
// That change is the first time in the commands.
func movePenaltiesToNow(t *testing.T, commands string) string {
	parse := func(text string) int64 {
		at, err := strconv.ParseInt(text, 10, 64)
		harness.NoError(t, err)
		return at
	}
	shift := time.Now().UnixMicro() - parse(storedMicroseconds.FindString(commands))
	return storedMicroseconds.ReplaceAllStringFunc(commands, func(text string) string {
		return strconv.FormatInt(parse(text)+shift, 10)
	})
}
