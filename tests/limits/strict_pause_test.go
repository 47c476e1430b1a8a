package limits

import (
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

// pause stops the server until resume is called.
func pause(r *harness.RedisServer) (resume func()) {
	process := r.Cmd.Process
	harness.NoError(r.T, process.Signal(syscall.SIGSTOP))
	return func() { _ = process.Signal(syscall.SIGCONT) } // It may have been killed.
}

func awaitRedis(w *harness.Weir, up string) {
	harness.Eventually(w.T, 10*time.Second, "weir_redis_up "+up, func() bool { return strings.Contains(w.Metrics(), "weir_redis_up "+up) })
}

const strictCredit = `{name: credit, dimensions: [user], algorithm: quota, window: never, limit: 10, scope: strict}`

func TestStrictWaitsThroughAPauseByDefault(t *testing.T) {
	t.Parallel()
	r := harness.StartRedis(t)
	w := harness.StartWithRedis(t, r, strings.Replace(harness.StrictConfig(strictCredit), ", timeout: 500ms", "", 1))
	time.AfterFunc(300*time.Millisecond, pause(r))
	if n := harness.SpendAt(t, 10, "ann", w); n != 10 {
		harness.WrongCount(t, "%d of 10 passed a limit of 10 while Redis paused", n)
	}
}

func TestStrictRefundsALateCharge(t *testing.T) {
	t.Parallel()
	r := harness.StartRedis(t)
	w := harness.StartStrict(t, r, strictCredit)
	resume := pause(r)
	if resp, _ := harness.Fetch(t, "GET", "http://"+w.Vars["web"]+"/", "", "X-User: ann"); resp.StatusCode != 503 {
		t.Fatalf("a request for credit got %d while Redis paused, want 503", resp.StatusCode)
	}
	awaitRedis(w, "0")
	resume()
	awaitRedis(w, "1")
	served := 0
	harness.Eventually(t, 10*time.Second, "all 10 units to be served", func() bool {
		served += harness.SpendAt(t, 1, "ann", w)
		return served == 10
	})
}

func TestStrictRemembersUsedUpKeysUntilAReset(t *testing.T) {
	t.Parallel()
	r := harness.StartRedis(t)
	w := harness.StartStrict(t, r, `{name: monthly, dimensions: [user], algorithm: quota, window: month, limit: 5, scope: strict}`)
	harness.SpendAt(t, 6, "ann", w)
	harness.SpendAt(t, 6, "bob", w)
	harness.Fetch(t, "DELETE", "http://"+w.Vars["admin"]+"/api/v1/keys/bob", "")
	r.Kill()
	awaitRedis(w, "0")
	for user, want := range map[string]int{"ann": 0, "bob": 5, "new": 5} {
		if n := harness.SpendAt(t, 10, user, w); n != want {
			harness.WrongCount(t, "%s was served %d times in the outage, want %d", user, n, want)
		}
	}
}

func TestStrictFloodSparesRedis(t *testing.T) {
	t.Parallel()
	w := harness.StartStrict(t, harness.StartRedis(t), strictCredit)
	for range 300 {
		harness.Fetch(t, "GET", "http://"+w.Vars["web"]+"/", "", "X-User: ann")
	}
	calls := regexp.MustCompile(`weir_redis_call_duration_seconds_count (\d+)`).FindStringSubmatch(w.Metrics())
	if n, _ := strconv.Atoi(calls[1]); n <= 10 || n > 150 {
		t.Errorf("10 admitted and 290 refused requests made %d calls to Redis, want 11 to 150", n)
	}
}
