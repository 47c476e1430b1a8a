package tests

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"weir/internal/base/lane"
)

// startWithHungPool starts a gateway whose route /hung gets no response until release is called.
func startWithHungPool(t *testing.T, files, connections, permits int) (w *weir, release func()) {
	released := make(chan struct{})
	hung := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-released:
		case <-r.Context().Done():
		}
	})
	well := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Connection", "close") })
	config := base + fmt.Sprintf(`
listeners: [{name: web, address: "@web", limits: {connections: %d}}]
pools:
  - {name: hung, endpoints: [{address: "@hung"}], connections: {max: %d, queue: 5000, queue_timeout: 1m}}
  - {name: well, endpoints: [{address: "@well"}], health: {active: {path: /healthz, interval: 1s, fall: 1}}}
routes: [{name: hung, match: {path: /hung}, pool: hung}, {name: well, pool: well}]
`, connections, permits)
	vars := map[string]string{"hung": hung.addr, "well": well.addr}
	w = startWeirAs(t, config, vars, withOpenFiles(files)...)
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
			regular := dial(t, w.addr("web"))
			var waiting []*raw
			for i := range tt.clients {
				waiting = append(waiting, w.get(t, "/hung"))
				if r := regular.sendGet("/").read(10*time.Second, false); r.status != 200 {
					t.Fatalf("beside %d waiting clients, the healthy pool's got %d %s (%v)", i, r.status, r.body, r.err)
				}
			}
			if _, n := held(t, w.addr("web"), 20, ""); n != 20 {
				t.Errorf("%d of the healthy pool's 20 new clients were served", n)
			}
			w.statusSays("is short of "+tt.shortOf, tt.shortOf != "")
			w.statusSays("the pool is shedding", false)
			release()
			served := 0
			for i, c := range waiting {
				if r := c.read(10*time.Second, false); r.status == 200 {
					served++
				} else if r.status != 503 || !strings.Contains(string(r.body), "the gateway is short of") {
					t.Fatalf("client %d got %d %s (%v), want 200 or the shortage", i, r.status, r.body, r.err)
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
	c := dial(t, w.addr("web"))
	c.sendGet("/").read(10*time.Second, false)
	clients, _ := held(t, w.addr("web"), 30, "")
	setLimit := func(files uint64) {
		if err := unix.Prlimit(w.cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: files, Max: 512}, nil); err != nil {
			t.Fatal(err)
		}
	}
	setLimit(3)
	for i, c := range clients {
		if r := c.sendGet("/").read(10*time.Second, false); !strings.Contains(string(r.body), "short of open files") {
			t.Fatalf("request %d got %d %s, want the shortage", i, r.status, r.body)
		}
		time.Sleep(100 * time.Millisecond) // Probes and a poll of the configuration file come meanwhile.
	}
	setLimit(512)
	if got := w.headline(); !strings.Contains(got, "is short of open files") {
		t.Errorf("the status says %q, want the shortage", got)
	}
	if r := c.sendGet("/").read(10*time.Second, false); r.status != 200 {
		t.Errorf("after the shortage: got %d %s, want 200", r.status, r.body)
	}
}

func TestRefusedUploadsFreeTheirFiles(t *testing.T) {
	t.Parallel()
	w, release := startWithHungPool(t, 512, 1000, 1000)
	defer release()
	for i := range 230 + 2*(lane.Count()-1) { // A lane may not have opened its own files yet.
		dial(t, w.addr("web")).send("POST /hung HTTP/1.1\r\nHost: a.test\r\nContent-Length: 300000\r\n\r\n" + strings.Repeat("x", 70_000))
		if r := w.get(t, "/", "Connection: close").read(10*time.Second, false); r.status != 200 {
			t.Fatalf("beside %d uploads, the healthy pool's client got %d %s (%v)", i, r.status, r.body, r.err)
		}
	}
	w.statusSays("Pool hung has the most requests", true)
	eventually(t, 10*time.Second, "only the uploads in progress have a connection", func() bool {
		return w.metric("weir_connections") == w.metric("weir_concurrency_inflight", "hung")
	})
}
