package limits

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

// hearsSignals checks that it is not the first thread that waits for the disk: signals to the process would wait with it.
func hearsSignals(w *harness.Weir) {
	w.T.Helper()
	if stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/stat", w.Cmd.Process.Pid)); err != nil || bytes.Contains(stat, []byte(") D ")) {
		w.T.Errorf("the first thread: %s %v", stat, err)
	}
}

// TestQuotaFrozenDisk freezes the disk: traffic goes on, the API answers, what it shows is in force, and SIGTERM ends the gateway.
func TestQuotaFrozenDisk(t *testing.T) {
	// It runs alone, because it tells a blocked call from a free one by its duration.
	d := harness.NewDisk(t)
	w := harness.Start(t, quotaConfig(d.Dir, 1000)+"shutdown_timeout: 2s\n", nil)
	t.Cleanup(d.Thaw) // before weir is waited for
	ask := func(want int) {
		t.Helper()
		begin := time.Now()
		if resp, _ := harness.Fetch(t, "GET", w.URL("/q"), ""); resp.StatusCode != 200 || harness.Left(resp, "q") != want || time.Since(begin) > harness.Patience(500*time.Millisecond)+harness.Leeway(t) {
			t.Errorf("%d, %d left after %v, want %d", resp.StatusCode, harness.Left(resp, "q"), time.Since(begin), want)
		}
	}
	admin := func(method, path, body string, most time.Duration) (int, string) {
		t.Helper()
		begin := time.Now()
		status, answer := w.Admin(method, path, body)
		if took := time.Since(begin); took > harness.Patience(most)+harness.Leeway(t) {
			t.Errorf("%s %s took %v", method, path, took)
		}
		return status, answer
	}
	quota := func(name string, most time.Duration) {
		t.Helper()
		status, body := admin("POST", "/api/v1/policies", `{"name":"`+name+`","algorithm":"quota","limit":1,"window":"month","routes":["q"]}`, most)
		if status < 400 || !strings.Contains(body, "has not responded") {
			t.Errorf("a new quota: %d %s", status, body)
		}
		if _, body := admin("GET", "/api/v1/policies", "", time.Second); strings.Contains(body, name) {
			t.Errorf("a quota that was refused is shown: %s", body)
		}
	}
	ask(999)
	time.Sleep(harness.Patience(300 * time.Millisecond))
	d.Freeze()
	for i := range 20 {
		ask(998 - i)
		time.Sleep(10 * time.Millisecond)
	}
	time.Sleep(300 * time.Millisecond)
	for _, path := range []string{"/metrics", "/readyz", "/api/v1/policies", "/api/v1/pools"} {
		if status, _ := admin("GET", path, "", time.Second); status != 200 {
			t.Errorf("%s: %d", path, status)
		}
	}
	hearsSignals(w)
	quota("slow", 6*time.Second)
	quota("quick", time.Second)
	if status, body := admin("POST", "/api/v1/policies", `{"name":"other","limit":1000,"window":"1s","routes":["q"]}`, 3*time.Second); status != 201 || !strings.Contains(body, `"durable": false`) {
		t.Errorf("a policy that is no quota: %d %s", status, body)
	}
	ask(978)
	if resp, _ := harness.Fetch(t, "GET", w.URL("/q"), ""); harness.Left(resp, "other") < 0 {
		t.Error("the policy that was added is not in force")
	}
	if !strings.Contains(w.Log.String(), "is not responding") {
		t.Error("the log does not say that the disk hangs")
	}
	w.Signal(syscall.SIGTERM)
	w.EndsWithin(3 * time.Second)
	if log := w.Log.String(); !strings.Contains(log, "are lost") {
		t.Error("the log does not say what is forgotten")
	}
	d.Thaw()
	if code := w.Wait(10 * time.Second); code != 1 {
		t.Errorf("exit %d, want 1", code)
	}
	if w = w.Again(); quotaLeft(w) < 977 || quotaLeft(w) > 999 {
		t.Errorf("%d left after the restart", quotaLeft(w))
	}
	w.Stop()
}

// TestQuotaFrozenReload sends SIGTERM while a reload waits for a frozen disk: the listeners close at once.
func TestQuotaFrozenReload(t *testing.T) {
	t.Parallel()
	d := harness.NewDisk(t)
	w := harness.Start(t, quotaConfig(d.Dir, 1000)+"shutdown_timeout: 2s\n", nil)
	t.Cleanup(d.Thaw)
	d.Freeze()
	harness.Fetch(t, "GET", w.URL("/q"), "")
	time.Sleep(300 * time.Millisecond)
	answered := make(chan int, 1)
	go func() {
		status := 0
		defer func() { answered <- status }() // admin may fail the test, and end this goroutine
		status, _ = w.Admin("POST", "/api/v1/policies", `{"name":"more","algorithm":"quota","limit":1,"window":"month","routes":["q"]}`)
	}()
	time.Sleep(300 * time.Millisecond)
	hearsSignals(w)
	w.Signal(syscall.SIGTERM)
	begin := time.Now()
	harness.Eventually(t, 300*time.Millisecond+harness.Leeway(t), "the listener is closed", func() bool {
		c, err := net.DialTimeout("tcp", w.Addr("web"), time.Second)
		if err == nil {
			c.Close()
		}
		return err != nil
	})
	if resp, _, err := harness.TryFetch(harness.PlainClient, "GET", w.AdminURL("/readyz"), ""); err == nil && resp.StatusCode != 503 { // it may have ended
		t.Errorf("/readyz says %d", resp.StatusCode)
	}
	if status := <-answered; status < 400 || time.Since(begin) > harness.Patience(time.Second)+harness.Leeway(t) {
		t.Errorf("the reload was answered %d after %v", status, time.Since(begin))
	}
	w.EndsWithin(3*time.Second - time.Since(begin))
	d.Thaw()
	if code := w.Wait(10 * time.Second); code != 1 {
		t.Errorf("exit %d, want 1", code)
	}
}

// TestQuotaFrozenStart starts with a frozen disk: that ends with an error that says so.
func TestQuotaFrozenStart(t *testing.T) {
	t.Parallel()
	d := harness.NewDisk(t)
	config := filepath.Join(t.TempDir(), "config.yaml")
	text := strings.NewReplacer("@admin", harness.FreeAddr(t), "@web", harness.FreeAddr(t)).Replace(quotaConfig(filepath.Join(d.Dir, "data"), 1000))
	harness.NoError(t, os.WriteFile(config, []byte(text), 0o644))
	d.Freeze()
	begin := time.Now()
	w := &harness.Weir{T: t, Exited: make(chan struct{})}
	w.Cmd = exec.Command(harness.Bin, "run", "-c", config)
	w.Cmd.Stdout, w.Cmd.Stderr = &w.Log, &w.Log
	w.Cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	harness.NoError(t, w.Cmd.Start())
	go func() { w.Cmd.Wait(); close(w.Exited) }()
	// Wait for the message first: a process that is still being read from disk looks like one that has ended.
	harness.Eventually(t, 8*time.Second, "the error", func() bool { return strings.Contains(w.Log.String(), "is not responding") })
	w.EndsWithin(2 * time.Second)
	d.Thaw()
	if code := w.Wait(10 * time.Second); code != 1 || !strings.Contains(w.Log.String(), "is not responding") {
		t.Errorf("exit %d after %v: %s", code, time.Since(begin), w.Log.String())
	}
}
