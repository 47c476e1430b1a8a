package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/tests/bench/stats"
)

// bench costs times the work that bench edge leaves out. costs_rows.go lists it, and costs_loads.go has its loads.

// costGroup is a set of rows that use the same gateways.
type costGroup struct {
	config  string // section of the templates costs-*
	unit    string // what the sizes count
	sizes   []int
	isNew   bool        // whether the last release lacks the feature
	control costControl // what weir is compared with
	prepare func(*costSide) error
	rows    []costRow
}

// costControl is a peer, or else weir with another configuration or size. Zero values mean the same as for weir.
type costControl struct {
	name   string // in the report; "" if there is no control
	peer   string
	config string
	size   int
}

// costRow is one kind of work.
type costRow struct {
	key, name string
	prepare   func(*costSide) error

	// work loads a gateway for about one round, and returns how many times it has done the row's work.
	work func(*costSide) (float64, error)

	countsCommand bool // whether the command's CPU is added to the gateway's
}

// costSettings is what the templates costs-* are filled with.
type costSettings struct {
	Config   string
	Size     int
	Endpoint string // address of the endpoint for models and WebSockets
}

// Hosts returns the loopback addresses of the endpoints that are probed.
func (s costSettings) Hosts() (hosts []string) {
	if s.Config != "probes" {
		return nil
	}
	for i := range s.Size {
		hosts = append(hosts, fmt.Sprintf("127.0.%d.%d", 1+i/250, 1+i%250))
	}
	return hosts
}

// Quarter returns how many sets of four routes make up the size.
func (s costSettings) Quarter() int { return s.Size / 4 }

// costSide is one of the gateways of a row.
type costSide struct {
	*leg
	costSettings
	ctx      context.Context
	rig      *rig
	binary   string // "" for a peer
	client   *http.Client
	endpoint *streamEndpoint
	commands time.Duration // CPU time of the commands so far
}

// The columns of the report.
const (
	sideNow = iota
	sideBefore
	sideControl
	sides
)

// costResult is a row's CPU time at one size.
type costResult struct {
	row     *costRow
	size    string
	control string
	micros  [sides][]float64 // one element for each round; none if the row lacks that side
}

// costsTimeout ends a run in which a gateway hangs.
const costsTimeout = time.Hour

func runCosts(ctx context.Context, opt *options) error {
	ctx, cancel := context.WithTimeout(ctx, costsTimeout)
	defer cancel()
	groups, err := wantedCosts(opt)
	if err != nil {
		return err
	}
	// Most loads come from this process.
	pin := exec.CommandContext(ctx, "taskset", "-a", "-p", "-c", strconv.Itoa(opt.loadCore), strconv.Itoa(os.Getpid()))
	if err := pin.Run(); err != nil {
		return fmt.Errorf("taskset: %w", err)
	}
	endpoint, err := startStreamEndpoint()
	if err != nil {
		return err
	}
	defer endpoint.close()

	var lines strings.Builder
	for _, g := range groups {
		byRow := make([]string, len(g.rows))
		for _, size := range g.sizes {
			results, err := g.measure(ctx, opt, endpoint, size)
			if err != nil {
				return fmt.Errorf("%s, %d %s: %w", g.config, size, g.unit, err)
			}
			for i, result := range results {
				fmt.Fprint(os.Stderr, result.line())
				byRow[i] += result.line()
			}
		}
		lines.WriteString(strings.Join(byRow, ""))
	}
	return publish(opt, heading(opt, "The cost of other work")+costsHead+lines.String()+costsMethod(opt))
}

// wantedCosts returns the groups with only the rows of -scenarios.
func wantedCosts(opt *options) (groups []costGroup, err error) {
	var keys []string
	for _, g := range costGroups() {
		for _, row := range g.rows {
			keys = append(keys, row.key)
		}
		g.rows = slices.DeleteFunc(g.rows, func(row costRow) bool { return !opt.wants(row.key) })
		if len(g.rows) > 0 {
			groups = append(groups, g)
		}
	}
	return groups, checkScenarios(opt.scenarios, keys)
}

// measure starts the group's gateways, and times each of its rows.
func (g *costGroup) measure(ctx context.Context, opt *options, endpoint *streamEndpoint, size int) ([]costResult, error) {
	own := costSettings{Config: g.config, Size: size, Endpoint: endpoint.address}
	r, err := newRig(ctx, opt, settings{Cost: own})
	if err != nil {
		return nil, err
	}
	defer r.close()

	names := [sides]string{sideNow: "weir"}
	if opt.before != "" && !g.isNew {
		names[sideBefore] = legBefore
	}
	if g.control.name != "" {
		names[sideControl] = cmp.Or(g.control.peer, "weir")
	}
	var all [sides]*costSide
	for i, name := range names {
		if name == "" {
			continue
		}
		all[i] = &costSide{costSettings: own, ctx: ctx, rig: r, endpoint: endpoint}
		if i == sideControl {
			all[i].Config = cmp.Or(g.control.config, g.config)
			all[i].Size = cmp.Or(g.control.size, size)
		}
		if err := all[i].start(name); err != nil {
			return nil, err
		}
	}
	if err := onEachSide(all, g.prepare); err != nil {
		return nil, err
	}

	var results []costResult
	for i := range g.rows {
		result := costResult{row: &g.rows[i], size: withCommas(size) + " " + g.unit, control: g.control.name}
		if err := result.measure(all, opt.rounds); err != nil {
			return nil, fmt.Errorf("%s: %w", result.row.key, err)
		}
		results = append(results, result)
	}
	return results, nil
}

func (s *costSide) start(name string) (err error) {
	set := settings{Cost: s.costSettings}
	if s.Config == "keys" {
		set = settings{Edge: true, Key: true, Keys: s.Size}
	}
	s.binary = map[string]string{"weir": s.rig.opt.weir, legBefore: s.rig.opt.before}[name]
	s.client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: idleDialers, DisableCompression: true}}
	s.leg, err = s.rig.contender(s.ctx, name, set)
	return err
}

// onEachSide calls do, which may be nil, for all gateways at the same time.
func onEachSide(all [sides]*costSide, do func(*costSide) error) error {
	return atOnce(all[:], func(_ int, s *costSide) error {
		if s == nil || do == nil {
			return nil
		}
		if err := do(s); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		return nil
	})
}

// measure runs one round to warm up, and then the rounds that count.
func (c *costResult) measure(all [sides]*costSide, rounds int) error {
	if err := onEachSide(all, c.row.prepare); err != nil {
		return err
	}
	for round := range 1 + rounds {
		err := onEachSide(all, func(s *costSide) error {
			spent, err := c.row.time(s)
			if side := slices.Index(all[:], s); round > 0 {
				c.micros[side] = append(c.micros[side], spent)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// time runs one round, and returns the microseconds of CPU for one unit of work.
func (row *costRow) time(s *costSide) (float64, error) {
	s.commands = 0
	before, err := s.cpu()
	if err != nil {
		return 0, err
	}
	count, err := row.work(s)
	if err != nil {
		return 0, err
	}
	after, err := s.cpu()
	if row.countsCommand {
		after += s.commands
	}
	return micros(after-before) / count, err
}

const costsHead = `| CPU time of | size | weir | last release | × that | compared with | its time | × that |
|---|---|--:|--:|--:|---|--:|--:|
`

func (c *costResult) line() string {
	median := func(side int) string {
		us := stats.Of(c.micros[side]).Median
		if us < 100 {
			return fmt.Sprintf("%.1f µs", us)
		}
		return inMicros(us)
	}
	beside := func(side int) string {
		if len(c.micros[side]) == 0 {
			return " | "
		}
		return fmt.Sprintf("%s | %.2f", median(side), stats.Of(pairwise(c.micros[sideNow], c.micros[side], over)).Median)
	}
	return fmt.Sprintf("| %s | %s | %s | %s | %s | %s |\n",
		c.row.name, c.size, median(sideNow), beside(sideBefore), c.control, beside(sideControl))
}

// withCommas writes a number below a million.
func withCommas(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%d,%03d", n/1000, n%1000)
}

func costsMethod(opt *options) string {
	var versions strings.Builder
	for _, leg := range without(opt.legs, legTwin) {
		fmt.Fprintf(&versions, "- %s\n", versionOfLeg(opt, leg))
	}
	return fmt.Sprintf(`
## Method

The gateways of a row share one core and are under load at the same time. The load and the endpoints use another core.
Times and ratios are medians of %d rounds, after one round to warm up. A round lasts %s, or %s without requests, or %s with API keys.
That row is the one in [the cost of a request](edge.md#method).

The rows for customers count only the gateway's CPU. The rows that name a command add the command's, and a fleet's row adds up
all three gateways. Each message or event is sent once the previous one has arrived, so no gateway can combine them.
10 ms in a second are 1 %% of a core.

%s
Repeat with `+"`make bench-costs`, or pick rows with `BENCHFLAGS=\"-scenarios scrape,prompt\"`"+`.
`, opt.rounds, opt.duration, quietRound, trioRound, versions.String())
}
