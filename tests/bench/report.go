package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/tests/bench/machine"
)

func wrkVersion() string {
	return strings.TrimSpace(strings.SplitAfter(machine.Version("wrk", "-v"), "]")[0])
}

// heading is a report's title, with when and where it was measured.
func heading(opt *options, title string) string {
	m := machine.This()
	return fmt.Sprintf("# %s\n\n%s, %s. %s, %s, %s. Load average before the run: %s.\n\n",
		title, time.Now().UTC().Format(time.DateOnly), machine.Release(opt.repo), m.CPU, m.Kernel, m.OS, opt.loadBefore)
}

// publish prints a report, and writes it to the file of -out.
func publish(opt *options, report string) error {
	fmt.Print(report)
	if opt.out == "" {
		return nil
	}
	return os.WriteFile(opt.out, []byte(report), 0o644)
}

func versionOfLeg(opt *options, name string) string {
	kind, binary, other := strings.Cut(name, "=")
	switch {
	case name == legBefore:
		return name + " (" + filepath.Base(opt.before) + "): " + machine.Build(opt.before)
	case other:
		return name + ": " + machine.Build(binary, "github.com/valyala/fasthttp")
	case kind == "nginx":
		return machine.Version("nginx", "-v")
	case kind == "haproxy":
		return machine.Version("haproxy", "-v")
	}
	return "weir: " + machine.Build(opt.weir)
}

func (t *table) row(name string) *figures {
	i := slices.IndexFunc(t.rows, func(f *figures) bool { return f.leg == name })
	if i < 0 {
		return nil
	}
	return t.rows[i]
}

func minus(a, b float64) float64 { return a - b }
func over(a, b float64) float64  { return a / b }

// pairwise applies op to the elements of a and b that belong to the same round.
func pairwise(a, b []float64, op func(a, b float64) float64) []float64 {
	out := make([]float64, len(a))
	for i := range a {
		out[i] = op(a[i], b[i])
	}
	return out
}

// inMicros writes µs for people.
func inMicros(us float64) string {
	if us >= 1000 || us <= -1000 {
		return fmt.Sprintf("%.2f ms", us/1000)
	}
	return fmt.Sprintf("%.0f µs", us)
}
