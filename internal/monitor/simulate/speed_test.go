//go:build unix

package simulate

import (
	"bytes"
	"compress/gzip"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/base/printable"
)

var reportFile = flag.String("report", "", "measure the speed and write it to this file")

func cpuTime() time.Duration {
	var u syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func TestSpeedReport(t *testing.T) {
	if *reportFile == "" {
		need.Target(t, "bench-simulate")
	}
	const copies = 20
	dir, text := t.TempDir(), string(must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(must(os.ReadFile(sites))))))))
	for i := range copies {
		var years []string
		for y := 2024; y <= 2026; y++ {
			years = append(years, fmt.Sprintf("/%d:", y), fmt.Sprintf("/%d:", y+30-3*i))
		}
		moved, name := []byte(strings.NewReplacer(years...).Replace(text)), filepath.Join(dir, fmt.Sprint(i))
		var packed bytes.Buffer
		z := must(gzip.NewWriterLevel(&packed, 3))
		must(must(z.Write(moved)), z.Close())
		must(0, os.WriteFile(name+".log", moved, 0o600))
		must(0, os.WriteFile(name+".gz", packed.Bytes(), 0o600))
	}
	lines, cpu := copies*strings.Count(text, "\n"), runtime.GOARCH
	info, _ := os.ReadFile("/proc/cpuinfo")
	if _, rest, ok := strings.Cut(string(info), "model name\t: "); ok {
		cpu, _, _ = strings.Cut(rest, "\n")
	}
	out := fmt.Sprintf("# Speed of weir simulate\n\nWritten by `make bench-simulate` on %s, with %s and the same PGO profile as the binary.\n\n"+
		"The input is %s lines in the combined format: a real log, copied into %d files with different years.\n"+
		"A run reads and sorts the lines, replays them four times (½×, 1×, 2× and 4×), and writes the report.\n"+
		"Results are the median of five runs, and count the user and system CPU time of all threads.\n\n"+
		"| Case | Million lines per CPU-second |\n|---|---|\n", cpu, runtime.Version(), printable.Number(lines), copies)
	for i, c := range [][3]string{
		{"token bucket by address", "*.log", perClient},
		{"token bucket by address, gzipped input", "*.gz", perClient},
		{"sliding window by address", "*.log", "{dimensions: [ip], limit: 60, window: 1m, algorithm: sliding_window}"},
		{"two levels, with a condition on the path", "*.log", `[{name: all, limit: 50}, {name: each, parent: all, limit: 10%, dimensions: [ip], when: '!path.endsWith(".css")'}]`},
	} {
		var speeds []float64
		for range 5 {
			began := cpuTime()
			if r := run(input(filepath.Join(dir, c[1]), c[2])); r.Text(10) == "" || r.Requests != lines {
				t.Fatalf("read %d of %d lines", r.Requests, lines)
			}
			speeds = append(speeds, float64(lines)/1e6/(cpuTime()-began).Seconds())
		}
		slices.Sort(speeds)
		if out += fmt.Sprintf("| %s | %.2f |\n", c[0], speeds[2]); i == 0 && speeds[2] < 1 {
			t.Errorf("%s: %.2f million lines per CPU-second, want 1", c[0], speeds[2])
		}
	}
	must(0, os.WriteFile(*reportFile, []byte(out), 0o644))
}
