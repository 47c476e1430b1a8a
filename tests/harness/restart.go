package harness

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Stop ends weir with SIGTERM.
func (w *Weir) Stop() {
	w.T.Helper()
	w.Signal(syscall.SIGTERM)
	if c := w.Wait(20 * time.Second); c != 0 {
		w.T.Errorf("exit %d after SIGTERM", c)
	}
}

// Again runs weir once more with the same config and addresses, after it has ended.
func (w *Weir) Again() *Weir {
	w.T.Helper()
	return w.AgainAs(Bin)
}

// AgainAs is again with another binary.
func (w *Weir) AgainAs(binary string) *Weir {
	w.T.Helper()
	n := &Weir{T: w.T, Dir: w.Dir, Config: w.Config, Vars: w.Vars, In: w.In, Exited: make(chan struct{})}
	n.Launch(binary)
	n.WaitReady()
	return n
}

// AgainUnready starts the gateway once more, and expects /readyz to refuse with these texts.
func (w *Weir) AgainUnready(texts ...string) *Weir {
	w.T.Helper()
	n := &Weir{T: w.T, Dir: w.Dir, Config: w.Config, Vars: w.Vars, Exited: make(chan struct{})}
	n.Launch(Bin)
	Eventually(w.T, 15*time.Second, "the gateway listens", func() bool { return strings.Contains(n.Log.String(), "msg=listening") })
	status, why := n.Admin("GET", "/readyz", "")
	for _, text := range texts {
		if status != 503 || !strings.Contains(why, text) {
			w.T.Fatalf("/readyz: %d %s, want %q", status, why, text)
		}
	}
	return n
}

// StartFails runs weir with a config and returns what it says; it must exit 1 within ten seconds.
func StartFails(t *testing.T, config string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience(10*time.Second))
	defer cancel()
	cmd := exec.CommandContext(ctx, Bin, "run", "-c", config)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != 1 {
		t.Errorf("exit %d, %v, want 1: %s", cmd.ProcessState.ExitCode(), err, out)
	}
	if bytes.Contains(out, []byte("goroutine ")) || bytes.Contains(out, []byte("panic")) {
		t.Errorf("no clear error: %s", out)
	}
	return string(out)
}

// Rewrite replaces text in the gateway's configuration file.
func (w *Weir) Rewrite(t *testing.T, from, to string) {
	t.Helper()
	NoError(t, os.WriteFile(w.Config+".new", []byte(strings.Replace(ReadPage(t, w.Config), from, to, 1)), 0o644))
	NoError(t, os.Rename(w.Config+".new", w.Config))
}

func (w *Weir) DataFile(name string) string { return filepath.Join(w.Dir, "data", name) }

// EndsWithin waits until the process has ended but for threads that the kernel keeps until the disk answers.
func (w *Weir) EndsWithin(d time.Duration) {
	w.T.Helper()
	begin := time.Now()
	for ; ; time.Sleep(5 * time.Millisecond) {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", w.Cmd.Process.Pid))
		ended := true
		for _, path := range threads {
			stat, err := os.ReadFile(path)
			ended = ended && (err != nil || bytes.Contains(stat, []byte(") Z ")) || bytes.Contains(stat, []byte(") D ")))
		}
		if ended {
			w.T.Logf("ended after %v", time.Since(begin))
			return
		}
		if time.Since(begin) > Patience(d)+Leeway(w.T) {
			w.T.Errorf("weir still runs after %v", time.Since(begin))
			return
		}
	}
}
