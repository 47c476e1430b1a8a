package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"weir/internal/base/need"
)

// job is one call of go test, or for black-box tests up to two.
type job struct {
	dir             string
	packages, flags []string
	env             []string
	binary          bool // its tests build weir
	blackbox        bool // its packages use the harness

	// reruns reports whether a failed test runs again. If it is nil, failures are final.
	reruns func(testID) bool
}

const (
	// passesAlone is how many times in a row a failed test must pass alone.
	passesAlone = 2
	// maxFlaky is how many failures of one job a busy machine may explain. With more, none is run again.
	maxFlaky = 4
	// maxNamedSkips is how many skipped tests the summary names for each reason.
	maxNamedSkips = 3
)

// finalFailure matches the output of a test that no busy machine can excuse.
var finalFailure = regexp.MustCompile(`wrong count:|DATA RACE|panic:|fatal error:`)

// testID names a test, or with an empty name a package.
type testID struct{ pkg, name string }

func (id testID) String() string { return strings.TrimSpace(id.pkg + " " + id.name) }

// runner runs jobs and collects the summary.
type runner struct {
	out           io.Writer
	start         time.Time
	procs         string             // GOMAXPROCS for the tests and their gateways, or empty
	binaries      string             // directory of the builds of weir, or empty
	cpu           time.Duration      // CPU time of the current suite, without compiling
	seconds       map[testID]float64 // of the top-level tests that ran
	ran           map[testID]bool    // subtests too
	skipped       map[testID]string  // the reason, for subtests too
	elsewhere     map[testID]bool    // skipped tests that belong to another make target
	flaky, failed []string
	times         []string // of each suite
}

// runSuite compiles and runs each job, and notes how long that took.
func (r *runner) runSuite(name string, jobs []job) {
	fmt.Fprintf(r.out, "\n== %s tests (%.0fs so far)\n", name, time.Since(r.start).Seconds())
	began := time.Now()
	var compiling time.Duration
	r.cpu = 0
	for _, j := range jobs {
		compiling += j.compile()
		r.run(j)
	}
	r.times = append(r.times, fmt.Sprintf("%-10s %4.0fs, of which compiling %3.0fs; %4.0fs of CPU to link and test",
		name, time.Since(began).Seconds(), compiling.Seconds(), r.cpu.Seconds()))
}

// compile fills the build cache for the job, and returns how long that took. Linking is left to go test, which also reports errors.
// prefix is a command that runs the go command.
func (j job) compile(prefix ...string) time.Duration {
	began := time.Now()
	args := append(prefix, "go", "list", "-export", "-test", "-deps")
	if slices.Contains(j.flags, "-race") {
		args = append(args, "-race")
	}
	cmd := exec.Command(args[0], append(args[1:], j.packages...)...)
	cmd.Dir = j.dir
	cmd.Env = append(cmd.Environ(), "GOGC=400") // the compiler then spends less time on its garbage
	_ = cmd.Run()
	if j.binary {
		cmd := exec.Command("sh", "-c", `go list -export -deps -tags="$WEIR_TAGS" weir`)
		cmd.Env = append(cmd.Environ(), j.env...)
		_ = cmd.Run()
	}
	return time.Since(began)
}

// run runs a job, then each test that failed, alone.
func (r *runner) run(j job) {
	if len(j.packages) == 0 && !j.blackbox {
		return
	}
	calls, err := r.prepare(&j)
	var failures []testID
	for _, args := range calls {
		failed, fatal := r.goTest(j, args)
		failures = append(failures, failed...)
		err = errors.Join(err, fatal)
	}
	if err != nil {
		r.failed = append(r.failed, strings.Split(err.Error(), "\n")...)
	}
	for _, id := range failures {
		if err != nil || j.reruns == nil || !j.reruns(id) || len(failures) > maxFlaky {
			r.failed = append(r.failed, id.String())
			continue
		}
		fmt.Fprintf(r.out, "%s failed; it must now pass %d times in a row\n", id, passesAlone)
		delete(r.skipped, id) // An earlier suite may have left the test to this one.
		again, err := r.goTest(j, slices.Concat(j.flags, []string{"-run=^" + id.name + "$", fmt.Sprint("-count=", passesAlone), "-failfast", id.pkg}))
		if _, skipped := r.skipped[id]; err != nil || len(again) > 0 || skipped {
			r.failed = append(r.failed, id.String()+", and again when run alone")
		} else {
			r.flaky = append(r.flaky, fmt.Sprintf("%s failed once (output above), then passed %d times alone", id, passesAlone))
		}
	}
}

// prepare returns the arguments of each call of go test. For black-box tests, it also adds their binary to the job's environment.
func (r *runner) prepare(j *job) (calls [][]string, err error) {
	if !j.blackbox {
		return [][]string{slices.Concat(j.flags, j.packages)}, nil
	}
	env, err := r.binaryEnv(*j)
	if err != nil {
		return nil, err
	}
	j.env = slices.Concat(j.env, env)
	return blackboxCalls(*j)
}

// command returns a call of go test.
func (r *runner) command(j job, args []string) *exec.Cmd {
	cmd := exec.Command("go", "test", "-json", "-vet=off", "-timeout=45m") // make lint runs vet
	cmd.Dir = j.dir
	cmd.Stderr = os.Stderr
	cmd.Env = append(cmd.Environ(), j.env...)
	cmd.Env = append(cmd.Env, fmt.Sprint(need.RunVariable, "=", r.start.UnixNano()))
	if r.procs != "" {
		// Don't set this through -exec. go test retries a new binary that is still busy (go.dev/issue/22315), and a wrapper doesn't.
		cmd.Env = append(cmd.Env, "GOMAXPROCS="+r.procs)
		// This flag keeps go test from reusing a result that had another number of cores.
		cmd.Args = append(cmd.Args, "-cpu="+r.procs)
		// Builds keep to the real cores, also in the tests that compile programs themselves.
		flags, _ := goOutput("env", "GOFLAGS") // go test reports the same error
		cmd.Env = append(cmd.Env, fmt.Sprintf("GOFLAGS=-p=%d %s", runtime.GOMAXPROCS(0), strings.Join(flags, " ")))
	}
	cmd.Args = append(cmd.Args, args...)
	return cmd
}

// goTest runs go test, prints a line for each package and the output of failed tests, and returns those tests. The error
// reports what no rerun can excuse: a build failure, wrong count, panic, data race or timeout, or a pattern that matches no test.
func (r *runner) goTest(j job, args []string) (failures []testID, fatal error) {
	if r.seconds == nil {
		r.seconds = map[testID]float64{}
		r.ran = map[testID]bool{}
		r.skipped = map[testID]string{}
		r.elsewhere = map[testID]bool{}
	}
	cmd := r.command(j, args)
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	output := map[testID][]string{}    // of what is still running
	lastLogged := map[testID]string{}  // by each test and subtest
	lastEnded := map[string][]string{} // output of each package's last test, which includes a later crash or timeout
	running := map[testID]bool{}       // subtests too
	matched := false
	for events := json.NewDecoder(stdout); events.More(); {
		var e struct {
			Action, Package, Test, Output string
			Key, Value                    string // a test attribute
			Elapsed                       float64
		}
		if err := events.Decode(&e); err != nil {
			fatal = fmt.Errorf("read the output of go test: %w", err)
			stdout.Close()
			break
		}
		name, _, subtest := strings.Cut(e.Test, "/")
		id := testID{e.Package, name}
		lines := output[id]
		exact := testID{e.Package, e.Test}
		if e.Test != "" {
			matched = true
			switch e.Action {
			case "run", "cont":
				running[exact] = true
			case "pause", "pass", "fail", "skip":
				delete(running, exact)
			}
			switch text := strings.TrimSpace(e.Output); {
			case e.Key == need.TargetAttribute:
				r.elsewhere[exact] = true
			case e.Key == need.RepeatAttribute:
				r.flaky = append(r.flaky, fmt.Sprintf("%s measured again: %s", exact, e.Value))
			case e.Action == "skip":
				r.skipped[exact] = lastLogged[exact]
			case e.Action == "pass" || e.Action == "fail":
				r.ran[exact] = true
			case text != "" && !strings.HasPrefix(text, "=== ") && !strings.HasPrefix(text, "--- "):
				lastLogged[exact] = text
			}
		}
		switch {
		case e.Action == "build-output":
			fmt.Fprint(r.out, e.Output)
			continue
		case e.Action == "output" && !strings.HasPrefix(e.Output, "=== ") && !strings.Contains(e.Output, "--- PASS"):
			output[id] = append(lines, e.Output)
			continue
		case subtest || e.Action != "pass" && e.Action != "fail" && e.Action != "skip":
			continue

		// A test has ended.
		case name != "" && e.Action == "skip": // it has no time to note
			lastEnded[id.pkg] = lines
		case name != "":
			r.seconds[id] = max(r.seconds[id], e.Elapsed)
			lastEnded[id.pkg] = lines
			if e.Action == "fail" {
				delete(lastEnded, id.pkg)
				text := strings.Join(lines, "")
				fmt.Fprint(r.out, text)
				failures = append(failures, id)
				if finalFailure.MatchString(text) {
					fatal = fmt.Errorf("%s: a wrong count, panic or data race", id)
				}
			}

		// A package has ended. A test binary that reached its end has printed a bare FAIL.
		case e.Action == "pass":
			fmt.Fprint(r.out, lines[len(lines)-1])
		case e.Action == "fail":
			for unfinished, lines := range output {
				if unfinished.pkg == id.pkg {
					fmt.Fprint(r.out, strings.Join(lines, ""))
				}
			}
			if !slices.Contains(lines, "FAIL\n") || !slices.ContainsFunc(failures, func(f testID) bool { return f.pkg == id.pkg }) {
				fmt.Fprint(r.out, strings.Join(lastEnded[id.pkg], ""))
				fatal = errors.Join(fatal, uncleanEnd(id.pkg, running))
			}
		}
		delete(output, id)
	}
	if err := cmd.Wait(); err != nil && len(failures) == 0 && fatal == nil {
		fatal = fmt.Errorf("go test in ./%s: %w", j.dir, err)
	}
	r.cpu += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	if !matched && fatal == nil {
		fatal = fmt.Errorf("go test %s found no test to run: correct its pattern in tests/run", strings.Join(args, " "))
	}
	return failures, fatal
}

// uncleanEnd describes a package whose test binary did not reach its end.
func uncleanEnd(pkg string, running map[testID]bool) error {
	var names []string
	for id := range running {
		if id.pkg == pkg {
			names = append(names, id.name)
		}
	}
	if len(names) == 0 {
		return fmt.Errorf("%s did not build, or did not end cleanly", pkg)
	}
	slices.Sort(names)
	return fmt.Errorf("%s ended during %s", pkg, strings.Join(names, ", "))
}

// logPosition matches the file and line that package testing puts before a message.
var logPosition = regexp.MustCompile(`^\S+\.go:\d+: ?`)

// skipsByReason returns the summary's lines about the tests that ran in no suite, and the number of those tests.
func (r *runner) skipsByReason() (lines []string, total int) {
	tests := map[string][]string{}
	for id, message := range r.skipped {
		if !r.ran[id] && !r.elsewhere[id] {
			reason := cmp.Or(logPosition.ReplaceAllString(message, ""), "no reason given")
			tests[reason] = append(tests[reason], id.String())
			total++
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(tests)) {
		names := tests[reason]
		slices.Sort(names)
		if more := len(names) - maxNamedSkips; more > 0 {
			names = append(names[:maxNamedSkips], fmt.Sprintf("and %d more", more))
		}
		lines = append(lines, reason, "    "+strings.Join(names, ", "))
	}
	return lines, total
}

// summarize prints the summary and reports whether the run is green.
func (r *runner) summarize() bool {
	reasons, skipped := r.skipsByReason()
	var slowest []string
	ran := slices.SortedFunc(maps.Keys(r.seconds), func(a, b testID) int { return cmp.Compare(r.seconds[b], r.seconds[a]) })
	for _, id := range ran[:min(5, len(ran))] {
		slowest = append(slowest, fmt.Sprintf("%s (%.0fs)", id, r.seconds[id]))
	}
	section := func(title string, lines []string) {
		if len(lines) > 0 {
			fmt.Fprintf(r.out, "\n%s:\n  %s\n", title, strings.Join(lines, "\n  "))
		}
	}
	section("Suites", r.times)
	section("Slowest", slowest)
	section("Skipped", reasons)
	maps.DeleteFunc(r.elsewhere, func(id testID, _ bool) bool { return r.ran[id] })
	if n := len(r.elsewhere); n > 0 {
		fmt.Fprintf(r.out, "\nTests left to other targets: %d. See make help-all and make help-bench.\n", n)
	}
	section("Needed a second run; please find the cause", r.flaky)
	section("FAILED", r.failed)
	fmt.Fprintf(r.out, "\nDONE %d tests, %d skipped, %d flaky, %d failures in %.0fs\n",
		len(ran)+skipped, skipped, len(r.flaky), len(r.failed), time.Since(r.start).Seconds())
	return len(r.failed) == 0
}
