package harness

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// RSS is the resident memory of the process in bytes.
func (w *Weir) RSS() int64 {
	w.T.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", w.Cmd.Process.Pid))
	if err != nil {
		w.T.Fatal(err)
	}
	m := regexp.MustCompile(`VmRSS:\s+(\d+) kB`).FindSubmatch(text)
	if m == nil {
		w.T.Fatalf("no VmRSS in %s", text)
	}
	kb, _ := strconv.ParseInt(string(m[1]), 10, 64)
	return kb << 10
}

// CPU is the user and system time the process has used.
func (w *Weir) CPU() time.Duration {
	w.T.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", w.Cmd.Process.Pid))
	if err != nil {
		w.T.Fatal(err)
	}
	f := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	user, _ := strconv.Atoi(f[11])
	system, _ := strconv.Atoi(f[12])
	return time.Duration(user+system) * 10 * time.Millisecond
}

// Peak runs f and returns by how much the resident memory of the process grew at its highest.
func (w *Weir) Peak(f func()) int64 {
	before, highest := w.RSS(), atomic.Int64{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	for {
		select {
		case <-done:
			return highest.Load() - before
		case <-time.After(20 * time.Millisecond):
			highest.Store(max(highest.Load(), w.RSS()))
		}
	}
}

// Metric is the sum of all samples of a metric whose labels contain every one of parts; 0 if there is none.
func (w *Weir) Metric(name string, parts ...string) float64 {
	w.T.Helper()
	status, body := w.Admin("GET", "/metrics", "")
	if status != 200 {
		w.T.Fatalf("/metrics answers %d", status)
	}
	sum := 0.0
lines:
	for line := range strings.Lines(body) {
		rest, ok := strings.CutPrefix(strings.TrimSpace(line), name)
		if !ok || rest == "" || (rest[0] != '{' && rest[0] != ' ') {
			continue
		}
		for _, p := range parts {
			if !strings.Contains(rest, p) {
				continue lines
			}
		}
		v, err := strconv.ParseFloat(rest[strings.LastIndexByte(rest, ' ')+1:], 64)
		if err != nil {
			w.T.Fatalf("metric line %q: %v", line, err)
		}
		sum += v
	}
	return sum
}

func (w *Weir) Metrics() string {
	_, text, err := TryFetch(PlainClient, "GET", "http://"+w.Vars["admin"]+"/metrics", "")
	NoError(w.T, err)
	return text
}
