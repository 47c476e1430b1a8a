package harness

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// ReplayStart is a Monday.
var ReplayStart = time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)

// OnReplayClock returns a program that runs weir on the replay clock.
func OnReplayClock(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "weir")
	syscall.ForkLock.RLock() // a child that inherits the open file would make it busy
	defer syscall.ForkLock.RUnlock()
	NoError(t, os.WriteFile(path, []byte("#!/bin/sh\nWEIR_REPLAY_CLOCK="+ReplayStart.Format(time.RFC3339)+" exec '"+Bin+"' \"$@\"\n"), 0o755))
	return path
}

func CloseInterval(nodes ...*Weir) {
	for _, w := range nodes {
		if status, body := w.Admin("POST", "/api/v1/analytics/step", ""); status != 204 {
			w.T.Fatalf("step: %d %s", status, body)
		}
	}
}

// RestartOnReplayClock stops the gateway, deletes the given files of its data_dir, and starts it again.
func (w *Weir) RestartOnReplayClock(t *testing.T, lost ...string) *Weir {
	w.Signal(syscall.SIGTERM)
	w.Wait(Patience(20 * time.Second))
	for _, name := range lost {
		NoError(t, os.Remove(filepath.Join(w.Dir, "data", name)))
	}
	next := &Weir{T: t, Dir: w.Dir, Vars: w.Vars, Config: w.Config, Exited: make(chan struct{})}
	next.Launch(OnReplayClock(t))
	next.WaitReady()
	return next
}
