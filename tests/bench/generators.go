package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"weir/tests/bench/machine"
	"weir/tests/bench/stats"
)

// generator is a load generator under test, with its results by round.
type generator struct {
	name              string
	args              []string
	succeeded         func(stdout []byte) (int64, error)
	perSecond, perCPU []float64
}

// runGenerators compares weir load with wrk and vegeta.
func runGenerators(ctx context.Context, opt *options) error {
	r, err := newRig(ctx, opt, settings{})
	if err != nil {
		return err
	}
	defer r.close()
	url, conns, duration := "http://"+local(r.upstream)+requestPath, strconv.Itoa(opt.conns), wrkSeconds(opt.duration)
	targets, results := filepath.Join(r.dir, "targets"), filepath.Join(r.dir, "results")
	if err := os.WriteFile(targets, []byte("GET "+url+"\n"), 0o644); err != nil {
		return err
	}
	all := []*generator{{
		name: "wrk", args: []string{"wrk", "-t1", "-c", conns, "-d", duration, url},
		succeeded: func(out []byte) (int64, error) {
			w, err := parseWrk(string(out))
			return w.Requests - w.NonOK, err
		},
	}, {
		name: "weir load", args: []string{opt.weir, "load", "--rate", "max", "-c", conns, "-d", duration, "--json", url},
		succeeded: func(out []byte) (int64, error) {
			var report struct{ Admitted int64 }
			err := json.Unmarshal(out, &report)
			return report.Admitted, err
		},
	}, {
		name: "vegeta", args: []string{opt.vegeta, "attack", "-rate=0", "-max-body=0", "-workers", conns, "-max-workers", conns,
			"-duration", duration, "-targets", targets, "-output", results},
		succeeded: func([]byte) (int64, error) {
			var report struct {
				Statuses map[int]int64 `json:"status_codes"`
			}
			out, err := exec.CommandContext(ctx, opt.vegeta, "report", "-type=json", results).Output()
			if err == nil {
				err = json.Unmarshal(out, &report)
			}
			return report.Statuses[200], err
		},
	}}
	for range opt.rounds {
		for _, g := range all {
			if err := g.measure(ctx, opt.gatewayCore); err != nil {
				return fmt.Errorf("%s: %w", g.name, err)
			}
		}
	}
	return publish(opt, heading(opt, "Load generators on one core")+generatorTable(all)+fmt.Sprintf(`
The figures are medians of %d rounds of %s, with the range in parentheses. Each generator sends as fast as it can on %s connections, pinned to one core.
One nginx worker responds from another core. It can become the bottleneck, so the table also gives requests per CPU-second.
Both figures cover the generator's whole process, including startup. vegeta's separate report step is not counted.

- weir: %s
- %s
- vegeta: the version in the Makefile

Repeat with %s.
`, opt.rounds, duration, conns, machine.Build(opt.weir, "github.com/valyala/fasthttp"), wrkVersion(), "`make bench-load`"))
}

func (g *generator) measure(ctx context.Context, core int) error {
	var out bytes.Buffer
	cmd := pinned(ctx, core, g.args...)
	cmd.Stdout, cmd.Stderr = &out, os.Stderr
	start := time.Now()
	if err := startPreferred(cmd); err != nil {
		return err
	}
	if err := cmd.Wait(); err != nil {
		return err
	}
	wall, cpu := time.Since(start), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()
	n, err := g.succeeded(out.Bytes())
	g.perSecond, g.perCPU = append(g.perSecond, float64(n)/wall.Seconds()), append(g.perCPU, float64(n)/cpu.Seconds())
	return err
}

// generatorTable compares each generator with the first, round by round.
func generatorTable(all []*generator) string {
	cells := func(values, first []float64) string {
		s := stats.Of(values)
		return fmt.Sprintf("**%.0f** (%.0f–%.0f) | %.2f", s.Median, s.Min, s.Max, stats.Of(pairwise(values, first, over)).Median)
	}
	text := fmt.Sprintf("| generator | requests per second | × %s | requests per CPU-second | × %[1]s |\n|---|---:|---:|---:|---:|\n", all[0].name)
	for _, g := range all {
		text += fmt.Sprintf("| %s | %s | %s |\n", g.name, cells(g.perSecond, all[0].perSecond), cells(g.perCPU, all[0].perCPU))
	}
	return text
}
