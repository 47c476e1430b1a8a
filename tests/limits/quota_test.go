package limits

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// quotaConfig keeps its quotas in data.
func quotaConfig(data string, limit int) string {
	return strings.Replace(fixtures.Answers("q", "free"), `data_dir: ""`, `data_dir: "`+data+`"`, 1) + fmt.Sprintf(`
dimensions: [{name: key, from: "header:x-key", default: all}]
policies: [{name: q, algorithm: quota, dimensions: [key], limit: %d, window: month, routes: [q]}]
`, limit)
}

// quotaLeft is what explain says is left of the quota q for everybody.
func quotaLeft(w *harness.Weir) int {
	_, body := w.Admin("POST", "/api/v1/explain", `{"method":"GET","url":"http://a.test/q"}`)
	return harness.Number(body, `"remaining":\s*(\d+)`)
}

// TestQuotaSurvives ends the gateway in good order, without and with requests under way: nothing is forgotten.
func TestQuotaSurvives(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, quotaConfig("@dir/data", 600), nil)
	f := func(key string, want int) {
		t.Helper()
		if resp, _ := harness.Fetch(t, "GET", w.URL("/q"), "", "X-Key: "+key); harness.Left(resp, "q") != want {
			harness.WrongCount(t, "%s: %d, %d left, want %d", key, resp.StatusCode, harness.Left(resp, "q"), want)
		}
	}
	for i := range 7 {
		f("a", 599-i)
	}
	f("b", 599)
	w.Stop()
	w = w.Again()
	f("a", 592)
	f("b", 598)
	f("c", 599)
	p := &harness.Pacer{Addr: w.Addr("web"), Path: "/q", Rate: 800, Conns: 4}
	p.Connect(t)
	done := make(chan struct{})
	go func() { p.Run(time.Second); close(done) }()
	harness.Eventually(t, 10*time.Second, "50 requests are admitted", func() bool { return quotaLeft(w) <= 550 })
	w.Stop()
	<-done
	passed, _, unanswered := p.Admitted()
	w = w.Again()
	if spent := 600 - quotaLeft(w); spent < len(passed) || spent > len(passed)+unanswered {
		harness.WrongCount(t, "%d spent after the restart, %d were admitted and %d had no answer", spent, len(passed), unanswered)
	}
}

// forgotten is how much spending a kill may undo: it is written ten times a second, and writing takes time.
const forgotten = 200 * time.Millisecond

// TestQuotaSurvivesKill kills the gateway under load at random moments, again and again. What was acknowledged earlier than 200 ms
// before that is never forgotten, and in all no more is admitted than the limit and what was forgotten.
func TestQuotaSurvivesKill(t *testing.T) { // alone: how long a write takes is a part of what it checks
	const limit = 4000
	w := harness.Start(t, quotaConfig("@dir/data", limit), nil)
	total, lost, sent := 0, 0, 0
	for life := range 4 {
		p := &harness.Pacer{Addr: w.Addr("web"), Path: "/q", Rate: 2000, Conns: 4}
		p.Connect(t)
		done := make(chan struct{})
		lives := 150*time.Millisecond + rand.N(500*time.Millisecond)
		go func() { p.Run(lives); close(done) }()
		time.Sleep(lives - 20*time.Millisecond)
		killed := time.Now()
		w.Kill()
		<-done
		passed, offered, _ := p.Admitted()
		sure := 0
		for _, s := range passed {
			if s.Received.Before(killed.Add(-harness.Patience(forgotten) - harness.Leeway(t))) {
				sure++
			}
		}
		before := total - lost // at least this was kept so far
		total, sent = total+len(passed), sent+offered
		w = w.Again()
		spent := limit - quotaLeft(w)
		t.Logf("life %d of %v: %d admitted, %d of them for sure to be kept, %d spent in all", life, lives, len(passed), sure, spent)
		if spent < before+sure {
			t.Errorf("%d spent after the kill, %d at least were to be kept", spent, before+sure)
		}
		if spent > sent {
			harness.WrongCount(t, "%d spent, %d sent", spent, sent)
		}
		lost = max(lost, total-spent)
	}
	unanswered := sent - total
	harness.Eventually(t, time.Minute, "the quota is used up", func() bool {
		p := &harness.Pacer{Addr: w.Addr("web"), Path: "/q", Rate: 2000, Conns: 4}
		p.Connect(t)
		p.Run(500 * time.Millisecond)
		passed, _, _ := p.Admitted()
		total += len(passed)
		return quotaLeft(w) == 0
	})
	if total > limit+lost || total < limit-unanswered {
		harness.WrongCount(t, "%d admitted in five lives, the limit is %d, %d were forgotten", total, limit, lost)
	}
	// With leeway, the lives above are too short to require that anything is kept.
	time.Sleep(harness.Patience(forgotten) + harness.Leeway(t))
	w.Kill()
	if n := quotaLeft(w.Again()); n != 0 {
		t.Errorf("%d left after the last kill", n)
	}
}

// TestQuotaFiles starts with a directory that another gateway uses, and with damaged files.
func TestQuotaFiles(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, quotaConfig("@dir/data", 1000), nil)
	for i := range 300 {
		harness.Fetch(t, "GET", w.URL("/q"), "", fmt.Sprint("X-Key: k", i))
	}
	other := filepath.Join(t.TempDir(), "config.yaml")
	text := strings.NewReplacer("@dir", w.Dir, "@admin", harness.FreeAddr(t), "@web", harness.FreeAddr(t)).Replace(quotaConfig("@dir/data", 1000))
	harness.NoError(t, os.WriteFile(other, []byte(text), 0o644))
	if out := harness.StartFails(t, other); !strings.Contains(out, "another gateway") || !strings.Contains(out, filepath.Join(w.Dir, "data")) {
		t.Errorf("a directory in use: %s", out)
	}
	if resp, _ := harness.Fetch(t, "GET", w.URL("/q"), ""); resp.StatusCode != 200 {
		t.Errorf("the first gateway: %d", resp.StatusCode)
	}
	w.Stop()
	for _, file := range []string{"quota.db", "secret"} {
		path := filepath.Join(w.Dir, "data", file)
		good, err := os.ReadFile(path)
		harness.NoError(t, err)
		damaged := bytes.Clone(good)
		for i := 2 * 4096; i < len(damaged); i++ { // all but the first pages, which say what is where: others may be in no use
			damaged[i] ^= 0x5a
		}
		for what, bad := range map[string][]byte{"cut": good[:min(len(good)/2, 9000)], "other": []byte(strings.Repeat("not what it was\n", 4096)), "damaged": damaged} {
			if file == "secret" && what == "damaged" {
				continue // any bytes may be a secret
			}
			harness.NoError(t, os.WriteFile(path, bad, 0o600))
			if out := harness.StartFails(t, w.Config); !strings.Contains(out, file) {
				t.Errorf("%s, %s: %s", file, what, out)
			}
			if now, err := os.ReadFile(path); err != nil || !bytes.Equal(now, bad) {
				t.Errorf("%s, %s: it was changed, %v", file, what, err)
			}
		}
		harness.NoError(t, os.WriteFile(path, good, 0o600))
	}
	w = w.Again()
	if resp, _ := harness.Fetch(t, "GET", w.URL("/q"), "", "X-Key: k7"); harness.Left(resp, "q") != 998 {
		harness.WrongCount(t, "with the good files again: %d left, want 998", harness.Left(resp, "q"))
	}
}

// TestQuotaReload changes the limit; what was spent stays spent, also over a restart.
func TestQuotaReload(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, quotaConfig("@dir/data", 10), nil)
	f := func(status, want int) {
		t.Helper()
		if resp, _ := harness.Fetch(t, "GET", w.URL("/q"), ""); resp.StatusCode != status || harness.Left(resp, "q") != want {
			t.Errorf("%d, %d left, want %d and %d", resp.StatusCode, harness.Left(resp, "q"), status, want)
		}
	}
	reload := func(config string) {
		t.Helper()
		w.WriteConfig(config)
		if status, body := w.Admin("POST", "/api/v1/config/reload", ""); status != 200 {
			t.Fatalf("reload: %d %s", status, body)
		}
	}
	for i := range 6 {
		f(200, 9-i)
	}
	reload(quotaConfig("@dir/data", 20))
	f(200, 13)
	reload(quotaConfig("@dir/data", 5))
	f(429, 0)
	w.Stop()
	w = w.Again()
	f(429, 0)
	reload(quotaConfig("@dir/data", 8))
	f(200, 0)
	f(429, 0)
	w.WriteConfig(quotaConfig("@dir/elsewhere", 8))
	if status, body := w.Admin("POST", "/api/v1/config/reload", ""); status == 200 || !strings.Contains(body, "data_dir") {
		t.Errorf("another data_dir: %d %s", status, body)
	}
	f(429, 0)
	w.WriteConfig(strings.Replace(quotaConfig("@dir/data", 8), "algorithm: quota", "mode: \"off\", algorithm: quota", 1)) // out of force and back
	if status, body := w.Admin("POST", "/api/v1/config/reload", ""); status != 200 {
		t.Fatalf("reload: %d %s", status, body)
	}
	f(200, -1)
	reload(quotaConfig("@dir/data", 9))
	f(200, 0)
	f(429, 0)
}

// TestQuotaDirectory: without a quota nobody minds a data_dir that cannot be; with one the reload says so, and whatever it had begun is
// undone.
func TestQuotaDirectory(t *testing.T) {
	t.Parallel()
	inFile := strings.ReplaceAll(quotaConfig("@dir/config.yaml/data", 10), "algorithm: quota", `mode: "off", algorithm: quota`)
	w := harness.Start(t, inFile, nil)
	f := func(config string, want ...string) {
		t.Helper()
		w.WriteConfig(config)
		status, body := w.Admin("POST", "/api/v1/config/reload", "")
		if (status == 200) != (len(want) == 0) {
			t.Fatalf("reload: %d %s, want %q", status, body, want)
		}
		for _, s := range want {
			if !strings.Contains(body, w.Expand(s)) {
				t.Errorf("reload: %s, want %q", body, s)
			}
		}
		if resp, _ := harness.Fetch(t, "GET", w.URL("/q"), ""); resp.StatusCode != 200 {
			t.Errorf("it answers %d", resp.StatusCode)
		}
	}
	f(quotaConfig("@dir/config.yaml/data", 10), "config.yaml/data", "not a directory")
	f(quotaConfig("", 10)) // kept nowhere
	f(inFile)
	busy := harness.ListenFree(t)
	defer busy.Close()
	f(quotaConfig("@dir/rejected", 10)+"admin: {address: \""+busy.Addr().String()+"\"}\n", "admin") // a fault of the file
	f(strings.Replace(quotaConfig("@dir/rejected", 10), "@admin", busy.Addr().String(), 1), "address already in use")
	f(quotaConfig("@dir/data", 10)) // that is, data_dir is not what the rejected file said
	f(quotaConfig("@dir/rejected", 10), "cannot change while quotas are stored in @dir/data")
	f(quotaConfig("@dir/data", 12))
	if n := quotaLeft(w); n != 8 { // four while there was a quota
		t.Errorf("%d left, want 8", n)
	}
	w.Stop()
	if w = w.Again(); quotaLeft(w) != 8 {
		t.Errorf("%d left after the restart, want 8", quotaLeft(w))
	}
}
