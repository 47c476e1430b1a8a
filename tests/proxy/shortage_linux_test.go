package proxy

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"weir/internal/base/lane"
	"weir/tests/harness"
)

// startWithHungPool starts a gateway whose route /hung gets no response until release is called.
func startWithHungPool(t *testing.T, files, connections, permits int) (w *harness.Weir, release func()) {
	released := make(chan struct{})
	hung := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-released:
		case <-r.Context().Done():
		}
	})
	well := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Connection", "close") })
	config := harness.Base + fmt.Sprintf(`
listeners: [{name: web, address: "@web", limits: {connections: %d}}]
pools:
  - {name: hung, endpoints: [{address: "@hung"}], connections: {max: %d, queue: 5000, queue_timeout: 1m}}
  - {name: well, endpoints: [{address: "@well"}], health: {active: {path: /healthz, interval: 1s, fall: 1}}}
routes: [{name: hung, match: {path: /hung}, pool: hung}, {name: well, pool: well}]
`, connections, permits)
	vars := map[string]string{"hung": hung.Addr, "well": well.Addr}
	w = harness.StartAs(t, config, vars, withOpenFiles(files)...)
	return w, func() { close(released) }
}

func TestHungPoolLeavesConnectionsToOthers(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		files, connections, permits, clients, wantServed int
		shortOf                                          string
	}{
		"room":     {files: 512, connections: 200, permits: 5, clients: 160, wantServed: 160},
		"listener": {files: 512, connections: 200, permits: 5, clients: 300, wantServed: 140, shortOf: "client connections"},
		"address":  {files: 4096, connections: 2000, permits: 5, clients: 1200, wantServed: 850, shortOf: "client connections"},
		"files":    {files: 512, connections: 1000, permits: 180, clients: 400, wantServed: 190, shortOf: "open files"},
		"no queue": {files: 512, connections: 1000, permits: 1000, clients: 400, wantServed: 190, shortOf: "open files"},
	} {
		t.Run(name, func(t *testing.T) {
			w, release := startWithHungPool(t, tt.files, tt.connections, tt.permits)
			regular := harness.Dial(t, w.Addr("web"))
			var waiting []*harness.Raw
			for i := range tt.clients {
				waiting = append(waiting, w.Get(t, "/hung"))
				if r := regular.SendGet("/").Read(10*time.Second, false); r.Status != 200 {
					t.Fatalf("beside %d waiting clients, the healthy pool's got %d %s (%v)", i, r.Status, r.Body, r.Err)
				}
			}
			if _, n := held(t, w.Addr("web"), 20, ""); n != 20 {
				t.Errorf("%d of the healthy pool's 20 new clients were served", n)
			}
			w.StatusSays("is short of "+tt.shortOf, tt.shortOf != "")
			w.StatusSays("the pool is shedding", false)
			release()
			served := 0
			for i, c := range waiting {
				if r := c.Read(10*time.Second, false); r.Status == 200 {
					served++
				} else if r.Status != 503 || !strings.Contains(string(r.Body), "the gateway is short of") {
					t.Fatalf("client %d got %d %s (%v), want 200 or the shortage", i, r.Status, r.Body, r.Err)
				}
			}
			if served < tt.wantServed {
				t.Errorf("%d waiting clients were served, want at least %d", served, tt.wantServed)
			}
		})
	}
}

func TestLackOfFilesMarksNoEndpointDown(t *testing.T) {
	t.Parallel()
	w, _ := startWithHungPool(t, 512, 100, 5)
	c := harness.Dial(t, w.Addr("web"))
	c.SendGet("/").Read(10*time.Second, false)
	clients, _ := held(t, w.Addr("web"), 30, "")
	setLimit := func(files uint64) {
		if err := unix.Prlimit(w.Cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: files, Max: 512}, nil); err != nil {
			t.Fatal(err)
		}
	}
	setLimit(3)
	for i, c := range clients {
		if r := c.SendGet("/").Read(10*time.Second, false); !strings.Contains(string(r.Body), "short of open files") {
			t.Fatalf("request %d got %d %s, want the shortage", i, r.Status, r.Body)
		}
		time.Sleep(100 * time.Millisecond) // Probes and a poll of the configuration file come meanwhile.
	}
	setLimit(512)
	if got := w.Headline(); !strings.Contains(got, "is short of open files") {
		t.Errorf("the status says %q, want the shortage", got)
	}
	if r := c.SendGet("/").Read(10*time.Second, false); r.Status != 200 {
		t.Errorf("after the shortage: got %d %s, want 200", r.Status, r.Body)
	}
}

func TestRefusedUploadsFreeTheirFiles(t *testing.T) {
	t.Parallel()
	w, release := startWithHungPool(t, 512, 1000, 1000)
	defer release()
	for i := range 230 + 2*(lane.Count()-1) { // A lane may not have opened its own files yet.
		harness.Dial(t, w.Addr("web")).Send("POST /hung HTTP/1.1\r\nHost: a.test\r\nContent-Length: 300000\r\n\r\n" + strings.Repeat("x", 70_000))
		if r := w.Get(t, "/", "Connection: close").Read(10*time.Second, false); r.Status != 200 {
			t.Fatalf("beside %d uploads, the healthy pool's client got %d %s (%v)", i, r.Status, r.Body, r.Err)
		}
	}
	w.StatusSays("Pool hung has the most requests", true)
	harness.Eventually(t, 10*time.Second, "only the uploads in progress have a connection", func() bool {
		return w.Metric("weir_connections") == w.Metric("weir_concurrency_inflight", "hung")
	})
}
