package robustness

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/servers"
)

const (
	operationsPerSeed = 7
	maxViolations     = 12 // that a failure prints
)

// binaries is a directory for what the tests build.
var binaries string

func TestMain(m *testing.M) {
	var err error
	if binaries, err = os.MkdirTemp("", "weir-robustness-bin-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(binaries)
	m.Run()
}

// TestRobustness runs SEEDS seeds, from SEED on.
func TestRobustness(t *testing.T) {
	prepare(t)
	t.Parallel()
	first := number(t, "SEED", 1)
	for seed := first; seed < first+number(t, "SEEDS", 3); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			isCrowded := seed%5 == 3
			if !isCrowded {
				t.Parallel()
			}
			f := newFleet(t, seed, storeOf(seed))
			f.watched = true
			f.history.isCrowded = isCrowded
			f.start(f.create(), f.create(), f.create())
			if isCrowded {
				f.sendCrowd()
			}
			f.load.start(seed, 900)
			for range operationsPerSeed {
				time.Sleep(time.Second / 2)
				f.serve()
				f.do(f.draw())
			}
			f.audit()
		})
	}
}

// TestSlowGateway changes the fleet while one gateway counts as slow.
func TestSlowGateway(t *testing.T) {
	prepare(t)
	t.Parallel()
	seed := number(t, "SEED", 1)
	f := newFleet(t, seed, file)
	f.start(f.create(), f.create(), f.create())
	f.load.start(seed, 900)
	f.do(operation{name: "slow gateway", run: starve})
	f.do(operation{name: "ask each gateway", run: askEach})
	f.do(operation{name: "rolling update", run: rollingUpdate})
	f.audit()
}

// TestRollingUpgrade replaces the last release under load. Every invariant holds before, during and after the upgrade.
// One upgrade has the file and the other PostgreSQL; the next seed swaps them.
func TestRollingUpgrade(t *testing.T) {
	prepare(t)
	released := servers.LastRelease(t)
	t.Parallel()
	for i, upgrade := range []operation{{name: "kept disks", run: rollingRestart}, {name: "new names and empty disks", run: rollingUpdate}} {
		t.Run(upgrade.name, func(t *testing.T) {
			t.Parallel()
			seed := number(t, "SEED", 1)
			f := newFleet(t, seed, storeOf(seed+uint64(i)))
			current := f.binary
			f.binary = released
			f.start(f.create(), f.create(), f.create())
			f.load.start(seed, 8)
			time.Sleep(3 * time.Second)

			f.binary = current
			f.do(upgrade)
			f.do(operation{name: "ask each gateway", run: askEach})
			f.do(operation{name: "ask for the invoices", run: askForInvoice})
			f.do(operation{name: "rolling restart", run: rollingRestart})
			f.audit()
		})
	}
}

// prepare skips the test in a plain go test. Otherwise it builds the binary, before the compiler could starve a running fleet.
func prepare(t *testing.T) {
	if os.Getenv("SEEDS") == "" {
		need.Target(t, "robustness")
	}
	_, err := currentBinary()
	must(t, err)
}

func number(t *testing.T, variable string, standard uint64) uint64 {
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(variable), fmt.Sprint(standard)), 10, 16)
	if err != nil {
		t.Fatalf("%s must be a number up to 65535: %v", variable, err)
	}
	return n
}

// newFleet returns a fleet without gateways. Its history is judged when the test ends, however that happens.
func newFleet(t *testing.T, seed uint64, s store) *fleet {
	binary, err := currentBinary()
	must(t, err)
	awaitQuietDay(2 * time.Minute)
	dir, err := os.MkdirTemp("", fmt.Sprintf("weir-robustness-%d-", seed))
	must(t, err)
	var database *servers.Postgres
	if s == postgres {
		database = servers.StartPostgres(t)
	}
	h := newHistory()
	f := &fleet{t: t, dir: dir, random: rand.New(rand.NewPCG(seed, 0)), history: h, load: newLoad(h), plan: firstPlan(), binary: binary}
	f.store = s
	f.database = database
	h.note("usage is in %s", s)
	f.endPlan = h.begin(event{kind: mayApply, plan: f.plan})
	t.Cleanup(func() {
		for _, g := range f.all {
			if g.cmd != nil {
				end := h.begin(event{kind: killed, gateway: g.name})
				g.cmd.Process.Kill()
				<-g.exited
				end()
			}
		}
		f.watching.Wait()
		f.load.stop()
		f.load.server.Close()
		f.verdict(seed)
	})
	return f
}

// awaitQuietDay waits if the run could reach midnight UTC, because the model knows only one period.
func awaitQuietDay(run time.Duration) {
	if left := time.Until(time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)); left < run {
		time.Sleep(left + time.Second)
	}
}

func (f *fleet) do(o operation) {
	defer f.history.begin(event{kind: began, text: o.name})()
	o.run(f)
}

// verdict judges the history and the logs. After a failure it prints what was done, and keeps the files.
func (f *fleet) verdict(seed uint64) {
	t := f.t
	violations := slices.Concat(judgeCustomers(f.history), judgeBills(f.history), judgeOverload(f.history), judge(f.history))
	for _, v := range violations[:min(len(violations), maxViolations)] {
		t.Error("wrong count:", v) // With these words, the runner does not try the test again.
	}
	for _, v := range judgeAlarms(f.history) {
		t.Error("nothing but orderly operations came before", v)
	}
	checkLogs(t, f.all)
	var lines []string
	outcomes := map[outcome]int{}
	for _, calls := range f.history.calls {
		for _, c := range calls {
			lines = append(lines, c.String())
			outcomes[c.outcome]++
		}
	}
	for _, v := range f.history.visits {
		lines = append(lines, v.String())
	}
	gaps := map[string]int{}
	for _, b := range f.history.bills {
		lines = append(lines, b.String())
		for _, g := range b.Gaps {
			gaps[g.Kind]++
		}
	}
	t.Logf("%v; %d invoices from %s, with gaps %v", outcomes, len(f.history.bills), f.store, gaps)
	if !t.Failed() {
		must(t, os.RemoveAll(f.dir))
		return
	}
	slices.Sort(lines)
	must(t, os.WriteFile(filepath.Join(f.dir, "calls"), []byte(strings.Join(slices.Concat(lines, violations), "\n")), 0o600))
	t.Logf("seed %d, %d violations. Repeat it with: make robustness SEED=%[1]d SEEDS=1\nAll calls, logs and disks are in %[3]s\n%s",
		seed, len(violations), f.dir, f.history.story())
}

func checkLogs(t *testing.T, gateways []*gateway) {
	for _, g := range gateways {
		log, _ := os.ReadFile(g.logFile()) // it may never have started
		for _, bad := range []string{"panic:", "BUG:", "fatal error:", "DATA RACE"} {
			if strings.Contains(string(log), bad) {
				t.Errorf("%s has %q", g.logFile(), bad)
			}
		}
	}
}

// story lists the operations and their steps.
func (h *history) story() string {
	var b strings.Builder
	fmt.Fprintln(&b, "begun at", h.start.UTC().Format(time.RFC3339Nano))
	for _, e := range h.events {
		text := strings.Join(strings.Fields(fmt.Sprintln(e.kind, e.gateway, e.policy, e.text, strings.Join(e.gaps, ", "))), " ")
		switch e.kind {
		case began:
			text = e.text
		case noted:
			text = "  " + e.text
		default:
			text = "  " + text
		}
		fmt.Fprintf(&b, "%7.3fs %s\n", e.from.Seconds(), text)
	}
	return b.String()
}

// currentBinary is WEIR_BIN, or else this checkout, built.
var currentBinary = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("WEIR_BIN"); path != "" {
		return filepath.Abs(path)
	}
	path := filepath.Join(binaries, "weir")
	return path, command("go", "build", "-o", path, "weir")
})

func command(argv ...string) error {
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(argv, " "), err, out)
	}
	return nil
}
