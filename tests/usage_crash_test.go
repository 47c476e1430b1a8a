package tests

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// awaitIdle waits until the gateway has written its idle mark. It skips the test where marks prove nothing.
func (w *weir) awaitIdle(t *testing.T) {
	t.Helper()
	read := func(pattern string) string {
		paths, _ := filepath.Glob(filepath.Join(w.vars["data"], "usage-runs", pattern))
		if len(paths) != 1 {
			return ""
		}
		text, _ := os.ReadFile(paths[0])
		return strings.TrimSpace(string(text))
	}
	eventually(t, 30*time.Second, "the idle mark", func() bool {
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
	w.awaitIdle(t)
	w.awaitInvoice(t, "20")
	w.kill()
	w.again().awaitInvoice(t, "20")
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
	w := startWeir(t, config, map[string]string{"node": "one", "data": t.TempDir()})
	w.sell(t, 3)
	w.awaitIdle(t)
	w.awaitInvoice(t, "3")
	dial(t, w.addr("web")).send("GET /slow HTTP/1.1\r\nHost: a\r\nX-Tenant: acme\r\n\r\n")
	eventually(t, 30*time.Second, "the request arrives", func() bool { return len(arrived) > 0 })
	w.kill()
	w = w.again()
	w.awaitInvoice(t, "3 one:killed:0")

	w.rewrite(t, "by: [tenant]", "by: [tenant], accept_crashes: 10m")
	w.ctl(t, "reload", 0)
	w.awaitInvoice(t, "3")
	w.ctl(t, "usage gaps --all", 0, "accepted by usage.accept_crashes")
	w.ctl(t, "invoice close --early --month "+time.Now().UTC().Format("2006-01"), 0)
	w.stop()
	noError(t, os.RemoveAll(filepath.Join(w.vars["data"], "usage-runs")))
	w.again().apiShows("GET", "invoice", "", 200, `"closing"`, `"usage.accept_crashes"`)
}
