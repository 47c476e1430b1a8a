package load

import (
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func writeProc(t *testing.T, dir, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestHostReadings(t *testing.T) {
	root := t.TempDir()
	writeProc(t, root, "stat", "cpu  100 0 100 700 100 0 0 0 50 0\ncpu0 1 2 3\n")
	writeProc(t, root, "meminfo", "MemTotal: 1000 kB\nMemFree: 50 kB\nMemAvailable: 750 kB\nCached: 700 kB\n")
	h := newHost(root)
	if h.read(0, false); h.cpu.Err == nil || h.memory.Err != nil || h.memory.Value != 0.25 {
		t.Errorf("first: CPU %+v and memory %+v, want none and 0.25", h.cpu, h.memory)
	}

	writeProc(t, root, "stat", "cpu  150 0 110 710 120 0 0 10 90 0\n")
	if h.read(mono.Time(TickEvery), false); h.cpu.Err == nil {
		t.Error("the CPU was read early, although it is no signal")
	}
	if h.read(mono.Time(TickEvery), true); h.cpu.Err != nil || math.Abs(h.cpu.Value-0.7) > 1e-9 {
		t.Errorf("CPU %+v, want 0.7 with stolen time and without iowait", h.cpu)
	}

	writeProc(t, root, "stat", "cpu 1 2\n")
	writeProc(t, root, "meminfo", "MemTotal: 1000 kB\n")
	if h.read(mono.Time(time.Second), false); h.cpu.Err == nil || h.memory.Err == nil {
		t.Errorf("incomplete files give %+v and %+v", h.cpu, h.memory)
	}
}

func TestWorkUnderNiceIsFreeCPU(t *testing.T) {
	root := t.TempDir()
	writeProc(t, root, "stat", "cpu  100 0 100 700 0 0 0 0 0 0\n")
	h := newHost(root)
	h.read(0, true)
	writeProc(t, root, "stat", "cpu  106 90 104 700 0 0 0 0 0 0\n")
	if h.read(mono.Time(TickEvery), true); math.Abs(h.cpu.Value-0.1) > 1e-9 {
		t.Errorf("CPU %+v beside a backup under nice, want 0.1", h.cpu)
	}
}
