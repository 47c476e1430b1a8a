package operations

import (
	"net"
	"net/http"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

// TestShutdown sends SIGTERM with requests of 1 s in flight: none is lost, new ones are refused, the exit code is 0.
func TestShutdown(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			time.Sleep(time.Second)
		}
		harness.Say("ok")(w, r)
	})
	w := harness.Start(t, harness.OnePool, map[string]string{"up": up.Addr})
	idle := harness.Dial(t, w.Addr("web"))
	idle.Ask("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
	var wg sync.WaitGroup
	var mu sync.Mutex
	ok := 0
	const n = 50
	for range n {
		c := harness.Dial(t, w.Addr("web"))
		c.Send("GET /slow HTTP/1.1\r\nHost: a.test\r\n\r\n")
		wg.Go(func() {
			r := c.Read(5*time.Second, false)
			mu.Lock()
			defer mu.Unlock()
			if r.Status == 200 && r.Err == nil && string(r.Body) == "ok" {
				ok++
			} else {
				t.Errorf("%s %v", r.Line, r.Err)
			}
		})
	}
	harness.Eventually(t, 10*time.Second, "they are in flight", func() bool { return up.Hits.Load() == n+1 })
	w.Signal(syscall.SIGTERM)
	start := time.Now()
	harness.Eventually(t, 900*time.Millisecond+harness.Leeway(t), "new connections are refused, or answered 503", func() bool {
		c, err := net.DialTimeout("tcp", w.Addr("web"), time.Second)
		if err != nil {
			return true
		}
		defer c.Close()
		r := harness.NewRaw(t, c)
		r.Send("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
		resp := r.Read(time.Second, false)
		return resp.Err != nil || resp.Status == 503
	})
	if err := idle.ClosedWithin(3 * time.Second); err != nil {
		t.Errorf("an idle connection: %v", err)
	}
	wg.Wait()
	if code := w.Wait(5 * time.Second); code != 0 {
		t.Errorf("exit code %d", code)
	}
	if took := time.Since(start); ok != n || took > 4*time.Second {
		t.Errorf("%d of %d requests are served; it took %v", ok, n, took)
	}
}

// TestShutdownKeepAlive sends requests on keep-alive connections all through SIGTERM: a request that was taken is answered.
func TestShutdownKeepAlive(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, harness.Say("ok"))
	w := harness.Start(t, harness.OnePool, map[string]string{"up": up.Addr})
	var wg sync.WaitGroup
	for range 8 {
		c := harness.Dial(t, w.Addr("web"))
		wg.Go(func() {
			for range 10000 {
				c.Send("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
				r := c.Read(5*time.Second, false)
				if r.Err == harness.ErrHeadless || harness.IsReset(r.Err) {
					return // closed between requests
				}
				if r.Err != nil || r.Status != 200 && r.Status != 503 {
					t.Errorf("%s %v", r.Line, r.Err)
					return
				}
				if r.Get("Connection") == "close" {
					return
				}
				time.Sleep(time.Millisecond)
			}
		})
	}
	time.Sleep(300 * time.Millisecond)
	w.Signal(syscall.SIGTERM)
	if code := w.Wait(5 * time.Second); code != 0 {
		t.Errorf("exit code %d", code)
	}
	wg.Wait()
}

// TestShutdownTimeout checks that a request that never ends holds the process no longer than shutdown_timeout.
func TestShutdownTimeout(t *testing.T) {
	t.Parallel()
	u := harness.NewUpstream(t)
	u.Begin(func(r *harness.UpRequest) harness.Answer {
		return harness.Answer{Steps: []harness.Step{{Kind: "hang"}}}
	})
	w := harness.Start(t, harness.OnePool+"shutdown_timeout: 1s\n", map[string]string{"up": u.Addr})
	c := harness.Dial(t, w.Addr("web"))
	c.Send("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
	harness.Eventually(t, 10*time.Second, "it is in flight", func() bool { return u.Open() == 1 })
	start := time.Now()
	w.Signal(syscall.SIGTERM)
	code := w.Wait(6 * time.Second)
	if took := time.Since(start); took < 800*time.Millisecond || took > 3*time.Second {
		t.Errorf("it ended after %v with code %d, shutdown_timeout is 1 s", took, code)
	}
}

// TestKill checks that a gateway killed under way starts again at once on the same addresses.
func TestKill(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, harness.Say("ok"))
	w := harness.Start(t, harness.OnePool, map[string]string{"up": up.Addr})
	for range 20 {
		harness.Dial(t, w.Addr("web")).Ask("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
	}
	w.Kill()
	start := time.Now()
	again := harness.Start(t, harness.OnePool, w.Vars)
	t.Logf("ready %v after the start", time.Since(start))
	if resp, text := harness.Fetch(t, "GET", again.URL("/"), ""); resp.StatusCode != 200 || text != "ok" {
		t.Errorf("%d %q", resp.StatusCode, text)
	}
}
