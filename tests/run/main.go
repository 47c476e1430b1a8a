// Command run runs weir's test suites and ends with one summary. Run it in the checkout's root; docs/testing.md describes the suites.
//
//	go run ./tests/run unit blackbox
//
// It calls `go test -json`, and adds what go test lacks: several modules in one run, and a rule for tests that fail only sometimes.
package main

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/base/need"
)

// These black-box tests have suites of their own. Long tests say so themselves, with need.Long.
const (
	installTest = `^TestInstall$`
	arm64Test   = `^TestArm64$`
)

// These patterns choose the tests of the further suites. They take no test out of `make test`.
const (
	connectionTests = `^Test(Wire|Connection|Idle|Descriptors|S(low|teady)Clients|Streams|ClientGone|Tunnel|Shutdown|Reload|RefusedUpload|Malformed|Pauses|` +
		`SlowReaders|SilentUpload|ProxyProtocol|ALPN)`
	gatewayAPITests = `^TestGatewayAPI`
	smokeTests      = `^Test(Wire|Routes|Limited|Admin|PolicyAPI|CacheHit|Tunnel|ALPN|JWT)$`
	socketSoak      = `^TestLongRawSockets$` // a long test whose subject is that of the engines suite

	// These tests, at their full size, are the fleet suite. The blackbox suite has the fleet's other mechanisms.
	fleetTests = `^Test(FleetSpendsAQuotaExactly|LongBucketsThroughARollback|LongControlMixedVersions|LongFleetBandwidthWithEarlierRelease|` +
		`LongUpgrade(Steps|SharesUnscopedLimits)|AdaptiveSettingsMatchTheLastRelease|LastReleaseReadsUsageWithTokens|ReleasedData)$`
	robustnessTests = `^Test(Robustness|RollingUpgrade|OrderlyOperations)$`

	// The fleet suite runs these seeds of this test, and the long suite the first 30.
	protectionTest  = `^TestProtectionAgainstNone$`
	protectionSeeds = "1 3 4 6 8 11" // one for each nuisance
)

// longPackages hold nothing but long simulations.
var longPackages = []string{"tests/fleetsim/..."}

// waitingPackages spend most of their tests waiting for Redis or for gossip, so the quick suite leaves them out.
var waitingPackages = []string{"limiter/strict", "internal/cluster"}

// racedPackages are those in which requests or gateways share state. Compiling and running under the race detector is slow,
// so only the race-all suite has the others.
var racedPackages = strings.Fields(`
	balancer internal/cluster internal/fleet limiter shaping internal/net/h2 internal/net/socket limiter/keyowner
	gateway gateway/cache internal/net/conn gateway/policy gateway/pool gateway/policy/quota gateway/relay gateway/relay/tunnel
	gateway/pool/upstream gateway/pool/preempt`)

func main() {
	r := &runner{out: os.Stdout, start: time.Now(), procs: os.Getenv("GOMAXPROCS")}
	if cores := runtime.NumCPU(); runtime.GOMAXPROCS(0) > cores {
		runtime.GOMAXPROCS(cores)
		_ = os.Unsetenv("GOMAXPROCS") // Only go test gets it. More compilers than cores would just take more memory.
	}
	err := runSuites(r, os.Args[1:])
	_ = os.RemoveAll(r.binaries) // A leftover in the temporary directory does no harm.
	if err != nil {
		fmt.Fprintln(os.Stderr, "run:", err)
		os.Exit(2)
	}
	if !r.summarize() {
		os.Exit(1)
	}
}

func runSuites(r *runner, names []string) error {
	suites, err := findSuites()
	if err != nil {
		return err
	}
	if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return suites[name] == nil }) {
		return fmt.Errorf("name one or more suites: %s (got %q)", strings.Join(slices.Sorted(maps.Keys(suites)), ", "), names)
	}

	// The race detector needs every package compiled again. That fills the time in which earlier suites wait for their servers.
	var ahead sync.WaitGroup
	if slices.Contains(names[1:], "race") {
		ahead.Go(func() { suites["race"][0].compile("nice", "-n", "19") })
	}
	for _, name := range names {
		if name == "race" {
			ahead.Wait()
		}
		r.runSuite(name, suites[name])
	}
	return nil
}

// findSuites returns the jobs of each suite.
func findSuites() (map[string][]job, error) {
	packages, err := goOutput("list", "-e", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}", "./...")
	if err != nil {
		return nil, err
	}
	simulations, err := matchingPackages(packages, longPackages)
	if err != nil {
		return nil, err
	}
	blackboxPackages, err := findBlackbox(packages)
	if err != nil {
		return nil, err
	}
	unit := without(packages, slices.Concat(simulations, blackboxPackages))
	concurrent, err := withCode(unit, isConcurrent)
	if err != nil {
		return nil, err
	}
	raced, err := matchingPackages(unit, racedPackages)
	if err != nil {
		return nil, err
	}
	waiting, err := matchingPackages(unit, waitingPackages)
	if err != nil {
		return nil, err
	}
	propertyTests, err := findRaceSensitive(raced, "rapid")
	if err != nil {
		return nil, err
	}
	slow, slowSimulations, err := findLong(unit)
	if err != nil {
		return nil, err
	}
	_, longTests, err := findLong(blackboxPackages)
	if err != nil {
		return nil, err
	}
	sized, err := findSized(packages)
	if err != nil {
		return nil, err
	}
	// The quick suite skips the simulations and the property tests: with -short, rapid draws fewer cases than some require.
	quick := without(unit, waiting)
	slowTests, err := findRaceSensitive(quick, "rapid")
	if err != nil {
		return nil, err
	}

	blackbox := func(flags ...string) job {
		flags = append(flags, "-count=1", fmt.Sprint("-parallel=", testsAtOnce))
		return job{packages: blackboxPackages, flags: flags, reruns: startsProcess, binary: true, blackbox: true}
	}
	install := blackbox("-run=" + installTest)
	install.reruns = nil
	unitTests := func(packages []string, flags ...string) job {
		atOnce := fmt.Sprint("-p=", runtime.GOMAXPROCS(0)+1) // some package is always waiting
		return job{packages: packages, flags: append(flags, atOnce), reruns: startsProcess}
	}
	robustness := func(seeds string, flags ...string) job {
		j := job{packages: []string{"./tests/robustness"}, flags: append(flags, "-count=1"), reruns: startsProcess, binary: true}
		j.env = []string{"SEEDS=" + seeds}
		return j
	}
	// Fleets keep the machine busy, and GOMAXPROCS may exceed its cores. Starved gateways and servers miss their deadlines.
	fleetPerCore := fmt.Sprint("-parallel=", runtime.GOMAXPROCS(0))
	rehearsal := robustness("", "-run=^TestRehearsal$", "-parallel=1")
	rehearsal.env = []string{"REHEARSALS=2", "SEED=7"} // Seed 8 has both gradient and Redis.
	fleet := blackbox("-run=" + fleetTests)
	fleet.env = []string{need.LongVariable + "=1"}
	fixedSeeds := robustness("1", "-run="+robustnessTests+"|"+protectionTest, "-parallel=5")
	fixedSeeds.env = append(fixedSeeds.env, "PROTECTION_SEEDS="+protectionSeeds)
	operations := robustness("3", "-skip="+protectionTest, fleetPerCore)
	protections := robustness("30", "-run="+protectionTest)
	longBlackbox := blackbox("-run="+longTests, "-timeout=2h") // They take about an hour on two cores.
	fasthttp := blackbox("-run=" + connectionTests)
	fasthttp.env = []string{"WEIR_ENGINE=fasthttp"}
	portable := blackbox("-run=" + smokeTests)
	portable.env = []string{"WEIR_TAGS=portable"}
	counts := job{packages: []string{"./limiter/escrow"}, flags: []string{"-count=1", "-run=^TestAgainstOneCounter$"}, env: []string{"ESCROW_SEEDS=1000"}}
	owners := job{packages: []string{"./limiter/keyowner"}, flags: []string{"-count=1", "-run=^TestAgainstOneLimiter$"}, env: []string{"SEEDS=500"}}
	simulated := job{packages: slow, flags: []string{"-run=" + slowSimulations}}
	kubernetes := func(flags ...string) job {
		return job{packages: []string{"./tests/kubernetes"}, flags: append(flags, "-count=1"), env: []string{"TEST_KUBERNETES=1"}, binary: true}
	}
	gatewayAPI := kubernetes("-run=" + gatewayAPITests)
	gatewayAPI.env = append(gatewayAPI.env, "TEST_GATEWAY_API=1")

	suites := map[string][]job{
		"quick":      {unitTests(quick, "-short", "-skip="+slowTests), blackbox("-run=" + smokeTests)},
		"unit":       {unitTests(unit, "-skip="+slowSimulations)},
		"race":       {unitTests(raced, "-race", "-short", "-skip="+propertyTests)},
		"race-all":   {unitTests(concurrent, "-race", "-skip="+slowSimulations+"|"+simulationTests.String())},
		"blackbox":   {blackbox("-skip=" + longTests + "|" + installTest + "|" + arm64Test)},
		"fleet":      {fleet, fixedSeeds},
		"long":       {longBlackbox, {packages: simulations}, simulated, counts, owners, operations, protections},
		"rehearsal":  {rehearsal},
		"engines":    {fasthttp, portable, blackbox("-run=" + socketSoak)},
		"install":    {install},
		"arm64":      {blackbox("-run=" + arm64Test)},
		"kubernetes": {kubernetes("-skip="+gatewayAPITests, "-parallel=8")},

		// Only these two suites compile the Kubernetes libraries.
		"controller":  {{dir: "controller", packages: []string{"./..."}}},
		"gateway-api": {gatewayAPI},
	}
	suites["long"] = append(suites["long"], sized...)
	for _, dir := range testModules() {
		suites["blackbox"] = append(suites["blackbox"], job{dir: dir, packages: []string{"./..."}, flags: []string{"-count=1"}, reruns: startsProcess})
	}
	return suites, nil
}

// testModules returns the directories under tests/ that have tests and a go.mod of their own.
func testModules() (dirs []string) {
	glob := func(pattern string) []string {
		paths, _ := filepath.Glob(pattern) // fails only for a malformed pattern
		return paths
	}
	for _, mod := range append(glob("tests/*/go.mod"), glob("tests/*/*/go.mod")...) {
		if dir := filepath.Dir(mod); len(glob(dir+"/*_test.go")) > 0 {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// goOutput runs the go command and returns the words it prints.
func goOutput(args ...string) ([]string, error) {
	cmd := exec.Command("go", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	return strings.Fields(string(out)), err
}
