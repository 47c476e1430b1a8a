package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// figures are the measured values of one gateway in one scenario, one element a round.
type figures struct {
	leg      string
	cpu      []float64 // µs of CPU per request
	p50, p99 []float64 // µs
}

// table is one scenario's result.
type table struct {
	name string
	rows []*figures

	// isTrio marks the row with three gateways. They save to disk and get few requests each, so they can't meet maxNoise.
	isTrio bool
}

// loader loads a gateway for a while.
type loader func(ctx context.Context, opt *options, l *leg, d time.Duration) (wrkResult, error)

// scenario is one load on several gateways.
type scenario struct {
	name      string
	settings  settings
	legs      []string              // of options.legs, those that take part
	script    string                // wrk script, "" for the one request
	adminPath string                // If it is set, wrk asks for this path at the admin address.
	load      loader                // nil: wrk
	verify    func(wrkResult) error // what the answers must be
	patient   bool                  // rounds are added while they scatter
}

// roundsPerStart exists because a process can be faster or slower than its twin for as long as it lives.
const roundsPerStart = 3

// usualWarmUp keeps out of the rounds what a gateway does only once, such as growing its heap and moving it to huge pages.
const usualWarmUp = 4 * time.Second

// mostRepeats times -rounds is the most that a patient scenario gets.
const mostRepeats = 3

// measure runs sc. All gateways share one core and are loaded at the same time, so they meet the same noise.
func measure(ctx context.Context, opt *options, sc scenario) (*table, error) {
	t := &table{name: sc.name, isTrio: sc.settings.Key}
	perStart := roundsPerStart
	if t.isTrio {
		perStart = opt.rounds // Restarts would take longer than the rounds.
	}
	for left := opt.rounds; left > 0; left -= perStart {
		if err := sc.addRounds(ctx, opt, t, min(left, perStart)); err != nil {
			return nil, err
		}
	}
	for done := opt.rounds; sc.patient && t.scatters() && done < mostRepeats*opt.rounds; done += roundsPerStart {
		if err := sc.addRounds(ctx, opt, t, roundsPerStart); err != nil {
			return nil, err
		}
	}
	for _, f := range t.rows {
		fmt.Fprintf(os.Stderr, "%s: %-20s %.2f µs a request\n", sc.name, f.leg, f.cpu)
	}
	return t, nil
}

// measureQuietly is measure, but starts over up to twice if the two copies of weir disagree. Otherwise a minute of noise would void
// all the scenarios of a run.
func measureQuietly(ctx context.Context, opt *options, sc scenario) (*table, error) {
	return untilQuiet(func() (*table, error) { return measure(ctx, opt, sc) })
}

func untilQuiet(measure func() (*table, error)) (*table, error) {
	for tries := 1; ; tries++ {
		t, err := measure()
		if err != nil || tries == 3 || checkNoise([]*table{t}) == nil {
			return t, err
		}
		fmt.Fprintf(os.Stderr, "%s: the two copies of weir disagree, so the workload is measured again\n", t.name)
	}
}

// addRounds starts the gateways, and adds some rounds to t.
func (sc scenario) addRounds(ctx context.Context, opt *options, t *table, rounds int) error {
	r, err := newRig(ctx, opt, sc.settings)
	if err != nil {
		return err
	}
	defer r.close()
	legs, err := sc.start(ctx, r)
	if err != nil {
		return err
	}
	for _, l := range legs[len(t.rows):] {
		t.rows = append(t.rows, &figures{leg: l.name})
	}
	load, err := sc.loader(r)
	if err != nil {
		return err
	}
	run := func(l *leg, d time.Duration) (wrkResult, error) {
		res, err := load(ctx, opt, l, d)
		if err == nil {
			err = cmp.Or(sc.verify(res), sc.settings.checkBodies(res))
		}
		if err != nil {
			return res, fmt.Errorf("%s: %w", l.name, err)
		}
		return res, nil
	}

	warmUpTime := usualWarmUp
	if t.isTrio {
		warmUpTime = trioWarmUp
	}
	warmUp := func(_ int, l *leg) error {
		_, err := load(ctx, opt, l, warmUpTime)
		if err == nil && sc.load == nil {
			err = sc.settings.checkStatus(l.address)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
		return nil
	}
	if atOnce(legs, warmUp) != nil { // the first TLS handshakes of all loads can take the whole time
		warmUpTime = 8 * time.Second
		if err := atOnce(legs, warmUp); err != nil {
			return fmt.Errorf("warm up: %w", err)
		}
	}
	round := func(i int, l *leg) error {
		return t.rows[i].add(l, func() (wrkResult, error) { return run(l, opt.duration) })
	}
	for range rounds {
		if err := t.addRound(ctx, func() error { return atOnce(legs, round) }); err != nil {
			return err
		}
	}
	return nil
}

// addRound runs a round, and repeats it once if it fails. It first discards the failed round's figures of all gateways, because
// ratios compare the figures of one round.
func (t *table) addRound(ctx context.Context, round func() error) error {
	before := make([]figures, len(t.rows))
	for i, f := range t.rows {
		before[i] = *f
	}
	err := round()
	if err == nil || ctx.Err() != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "%s: a round failed and is repeated: %v\n", t.name, err)
	for i, f := range t.rows {
		*f = before[i]
	}
	return round()
}

// loader returns the scenario's own load, or else wrk with its script.
func (sc scenario) loader(r *rig) (loader, error) {
	if sc.load != nil {
		return sc.load, nil
	}
	script := ""
	if sc.script != "" {
		script = filepath.Join(r.dir, "requests.lua")
		if err := os.WriteFile(script, []byte(sc.script), 0o644); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context, opt *options, l *leg, d time.Duration) (wrkResult, error) {
		url := "http://" + l.address + requestPath
		if sc.adminPath != "" {
			url = "http://" + l.admin + sc.adminPath
		} else if sc.settings.TLS { // wrk sends the host as the server name, even an address
			url = "https://" + strings.Replace(l.address, "127.0.0.1", "localhost", 1) + requestPath
		}
		return runWrk(ctx, opt.loadCore, url, opt.conns, d, script)
	}, nil
}

// atOnce calls do for all legs at the same time.
func atOnce[Leg any](legs []Leg, do func(int, Leg) error) error {
	errs := make([]error, len(legs))
	var wg sync.WaitGroup
	for i, l := range legs {
		wg.Go(func() { errs[i] = do(i, l) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// start starts the gateways of the scenario.
func (sc scenario) start(ctx context.Context, r *rig) ([]*leg, error) {
	var legs []*leg
	for _, name := range sc.legs {
		l, err := r.contender(ctx, name, sc.settings)
		if err != nil {
			return nil, err
		}
		legs = append(legs, l)
	}
	if len(legs) == 0 {
		return nil, errors.New("no gateways to measure")
	}
	return legs, nil
}

// add runs one load on l and appends what it cost.
func (f *figures) add(l *leg, load func() (wrkResult, error)) error {
	before, err := l.cpu()
	if err != nil {
		return err
	}
	res, err := load()
	if err != nil {
		return err
	}
	after, err := l.cpu()
	if err != nil {
		return err
	}
	f.cpu = append(f.cpu, micros(after-before)/float64(res.Requests))
	return nil
}

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }
