package billing

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// awaitIdle waits until the gateway has written its idle mark. It skips the test where marks prove nothing.
func awaitIdle(w *harness.Weir, t *testing.T) {
	t.Helper()
	read := func(pattern string) string {
		paths, _ := filepath.Glob(filepath.Join(w.Vars["data"], "usage-runs", pattern))
		if len(paths) != 1 {
			return ""
		}
		text, _ := os.ReadFile(paths[0])
		return strings.TrimSpace(string(text))
	}
	harness.Eventually(t, 30*time.Second, "the idle mark", func() bool {
		if run := read("*.run"); run != "" && !strings.Contains(run, "birth") {
			t.Skip("this file system keeps no time of creation")
		}
		mark := read("*.idle")
		return mark != "" && !strings.HasSuffix(mark, " 0") // the mark of the start has no records
	})
}

func TestKilledWhileIdle(t *testing.T) {
	t.Parallel()
	w := startSelling(t, fileUsage, 20, map[string]string{})
	awaitIdle(w, t)
	awaitInvoice(w, t, "20")
	w.Kill()
	awaitInvoice(w.Again(), t, "20")
}

func TestKilledDuringARequest(t *testing.T) {
	t.Parallel()
	arrived := make(chan struct{}, 1)
	app := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		arrived <- struct{}{}
		<-r.Context().Done()
	}))
	t.Cleanup(app.Close)
	config := strings.Replace(gapsConfig, "routes: [", "routes: [{name: slow, match: {path: /slow}, pool: app}, ", 1) +
		fileUsage + fmt.Sprintf("pools: [{name: app, endpoints: [{address: %q}]}]\n", app.Listener.Addr().String())
	w := harness.Start(t, config, map[string]string{"node": "one", "data": t.TempDir()})
	sell(w, t, 3)
	awaitIdle(w, t)
	awaitInvoice(w, t, "3")
	harness.Dial(t, w.Addr("web")).Send("GET /slow HTTP/1.1\r\nHost: a\r\nX-Tenant: acme\r\n\r\n")
	harness.Eventually(t, 30*time.Second, "the request arrives", func() bool { return len(arrived) > 0 })
	w.Kill()
	w = w.Again()
	awaitInvoice(w, t, "3 one:killed:0")

	w.Rewrite(t, "by: [tenant]", "by: [tenant], accept_crashes: 10m")
	w.Ctl(t, "reload", 0)
	awaitInvoice(w, t, "3")
	w.Ctl(t, "usage gaps --all", 0, "accepted by usage.accept_crashes")
	w.Ctl(t, "invoice close --early --month "+time.Now().UTC().Format("2006-01"), 0)
	w.Stop()
	harness.NoError(t, os.RemoveAll(filepath.Join(w.Vars["data"], "usage-runs")))
	w.Again().APIShows("GET", "invoice", "", 200, `"closing"`, `"usage.accept_crashes"`)
}
