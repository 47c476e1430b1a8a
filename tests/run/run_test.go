package main

import (
	"fmt"
	"go/ast"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func writeFiles(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestVerdicts(t *testing.T) {
	if testing.Short() {
		t.Skip("builds test binaries")
	}
	always := func(testID) bool { return true }
	for _, c := range []struct {
		body   string // n counts the earlier runs
		reruns func(testID) bool
		green  bool
		want   string
	}{
		{`if n == 0 { t.Fail() }`, always, true, "TestX failed once (output above), then passed 2 times alone"},
		{`if n == 0 { t.Fail() }`, nil, false, "FAILED:\n  m TestX"},
		{`if n == 0 { t.Fail() }`, func(id testID) bool { return id.name != "TestX" }, false, "FAILED:\n  m TestX"},
		{`if n%2 == 0 { t.Fail() }`, always, false, "again when run alone"},
		{`if n == 0 { t.Fail() } else { t.SkipNow() }`, always, false, "again when run alone"},
		{`if n == 0 { t.Error("wrong count: 7 passed") }`, always, false, "a wrong count"},
		{`if n == 0 { panic("oops") }`, always, false, "oops"},
		{`if n == 0 { t.Log("last words"); os.Exit(1) }`, always, false, "last words"},
		{`nonsense()`, always, false, "undefined: nonsense"},
		{`t.Attr("repeat", "a stall"); t.SkipNow()`, always, true, "1 skipped, 1 flaky"},
		{`t.Attr("target", "bench"); t.SkipNow()`, nil, true, "targets: 1. See make help-all and make help-bench.\n\nDONE 0 tests, 0 skipped"},
		{`t.Error("cores:", os.Getenv("GOMAXPROCS"))`, nil, false, "cores: 3"},
		{`t.Run("a", func(t *testing.T) { t.Parallel(); t.Skip("no caddy") }); t.Log("more")`, nil, true, "  no caddy\n      m TestX/a\n"},
	} {
		dir := writeFiles(t, map[string]string{"go.mod": "module m\n", "x_test.go": `package m
			import ("os"; "testing")
			func TestX(t *testing.T) {
				runs, _ := os.ReadFile("runs")
				n := len(runs)
				os.WriteFile("runs", make([]byte, n+1), 0644)
				` + c.body + "}"})
		var out strings.Builder
		r := &runner{out: &out, procs: "3"}
		r.run(job{dir: dir, packages: []string{"."}, flags: []string{"-count=1"}, reruns: c.reruns})
		if green := r.summarize(); green != c.green || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: green is %v, want %v and %q in\n%s", c.body, green, c.green, c.want, &out)
		}
	}
}

func TestCachedResultNeedsTheSameCores(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a test binary")
	}
	dir := writeFiles(t, map[string]string{"go.mod": "module m\n", "x_test.go": `package m
		import ("runtime"; "testing")
		func TestX(t *testing.T) {
			if runtime.GOMAXPROCS(0) != 3 { t.Fail() }
		}`})
	for _, c := range []struct{ procs, want string }{{"3", "0 failures"}, {"3", "(cached)"}, {"5", "FAILED:\n  m TestX"}} {
		var out strings.Builder
		r := &runner{out: &out, procs: c.procs}
		r.run(job{dir: dir, packages: []string{"."}})
		r.summarize()
		if !strings.Contains(out.String(), c.want) {
			t.Errorf("with %s cores, want %q in\n%s", c.procs, c.want, &out)
		}
	}
}

func TestSecondRunCountsAfterASkipInAnEarlierSuite(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a test binary")
	}
	dir := writeFiles(t, map[string]string{"go.mod": "module m\n", "x_test.go": `package m
		import ("os"; "testing")
		func TestX(t *testing.T) {
			runs, _ := os.ReadFile("runs")
			os.WriteFile("runs", append(runs, 0), 0644)
			switch len(runs) {
			case 0: t.SkipNow()
			case 1: t.Fail()
			}
		}`})
	var out strings.Builder
	r := &runner{out: &out}
	for range 2 {
		r.run(job{dir: dir, packages: []string{"."}, flags: []string{"-count=1"}, reruns: func(testID) bool { return true }})
	}
	if !r.summarize() || !strings.Contains(out.String(), "0 skipped, 1 flaky, 0 failures") {
		t.Errorf("want a green run with one second run, got\n%s", &out)
	}
}

// go test attributes the stacks of a crash or timeout to the test that reported last, even if that test passed.
func TestCrashShowsItsStacksAndTheUnfinishedTests(t *testing.T) {
	if testing.Short() {
		t.Skip("builds test binaries")
	}
	for _, ending := range []string{"t.Log()", "t.SkipNow()", "t.Fail()"} {
		dir := writeFiles(t, map[string]string{"go.mod": "module m\n", "x_test.go": `package m
			import ("runtime"; "testing")
			var stuck = make(chan int)
			func TestStuck(t *testing.T) {
				t.Parallel()
				t.Run("a", func(t *testing.T) { close(stuck); select {} })
			}
			func TestEnds(t *testing.T) {
				t.Parallel()
				<-stuck
				withThisTest := runtime.NumGoroutine()
				go func() {
					for runtime.NumGoroutine() > withThisTest { runtime.Gosched() }
					panic("oops")
				}()
				` + ending + "}"})
		var out strings.Builder
		r := &runner{out: &out}
		r.run(job{dir: dir, packages: []string{"."}, flags: []string{"-count=1", "-parallel=2"}})
		if r.summarize() {
			t.Errorf("%s: the run is green", ending)
		}
		for _, want := range []string{"panic: oops", "m.TestEnds.func1()", "\n  m ended during TestStuck, TestStuck/a\n"} {
			if n := strings.Count(out.String(), want); n != 1 {
				t.Errorf("%s: %q appears %d times in\n%s", ending, want, n, &out)
			}
		}
	}
}

func TestSkipsAreGroupedByReason(t *testing.T) {
	r := &runner{
		skipped: map[testID]string{{"m", "Silent"}: "", {"m", "RanLater"}: "too slow"},
		ran:     map[testID]bool{{"m", "RanLater"}: true},
	}
	for i := range 100 {
		r.skipped[testID{"m", fmt.Sprintf("T%02d", i)}] = fmt.Sprintf("x_test.go:%d: no nginx", i)
	}
	const want = "no nginx\n    m T00, m T01, m T02, and 97 more\nno reason given\n    m Silent"
	lines, total := r.skipsByReason()
	if got := strings.Join(lines, "\n"); got != want || total != 101 {
		t.Errorf("got %d skips:\n%s\nwant 101:\n%s", total, got, want)
	}
}

func TestSkipIsNotReplayedAfterInstalling(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a test binary")
	}
	source, err := os.ReadFile("../../internal/base/need/need.go")
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "server")
	dir := writeFiles(t, map[string]string{
		"go.mod":    "module m\ngo 1.27\n",
		"need.go":   string(source),
		"x_test.go": fmt.Sprintf(`package need; import "testing"; func TestX(t *testing.T) { Program(t, %q) }`, program),
	})
	for _, want := range []string{"1 skipped", "0 skipped"} {
		var out strings.Builder
		r := &runner{out: &out, start: time.Now()}
		r.run(job{dir: dir, packages: []string{"."}, env: []string{"CI="}})
		if !r.summarize() || !strings.Contains(out.String(), want) {
			t.Errorf("want a green run with %s, got\n%s", want, &out)
		}
		if err := os.WriteFile(program, nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAJobWithoutTestsFails(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a test binary")
	}
	dir := writeFiles(t, map[string]string{
		"go.mod":    "module m\n",
		"x_test.go": `package m; import "testing"; func TestX(*testing.T) {}`,
	})
	var out strings.Builder
	r := &runner{out: &out}
	r.run(job{dir: dir, packages: []string{"."}, flags: []string{"-run=^TestRenamed$"}})
	if r.summarize() || !strings.Contains(out.String(), "found no test to run") {
		t.Errorf("the job did not fail for its pattern:\n%s", &out)
	}
}

func TestRaceSensitive(t *testing.T) {
	got, err := raceSensitive(writeFiles(t, map[string]string{
		"a_test.go": "//go:build unix && !race\n\npackage p; const raced = false; func TestTagged() {}",
		"b_test.go": "package p; func TestDirect() { _ = raced }; func TestHelped() { help() }; func help() { _ = raced }; func TestOther() {}",
		"c_test.go": "package p; func TestQueueSimulation() { need.Long(t) }",
	}))
	if fmt.Sprint(got) != "[TestDirect TestHelped TestQueueSimulation TestTagged]" || err != nil {
		t.Error(got, err)
	}
}

func TestPackagesAreChosenByTheirCode(t *testing.T) {
	for source, want := range map[string][2]bool{
		`func f() { go f() }`:      {true, true},
		`func f() { group.Go(f) }`: {true, true},
		`import "sync"`:            {false, true},
		`func f() { gone() }`:      {false, false},
	} {
		t.Chdir(writeFiles(t, map[string]string{"a_test.go": "package p; " + source}))
		for i, matches := range []func(ast.Node) bool{startsGoroutine, isConcurrent} {
			having, err := withCode([]string{"weir"}, matches)
			if got := len(having) == 1; got != want[i] || err != nil {
				t.Errorf("%s: rule %d matches: %v, want %v (%v)", source, i, got, want[i], err)
			}
		}
	}
}

func TestOnlyAMarkMakesATestLong(t *testing.T) {
	t.Chdir(writeFiles(t, map[string]string{
		"a_test.go": "package p; func TestFairNew() {}; func TestLongName() {}; func TestMarked() { t.Parallel(); need.Long(t) }",
	}))
	having, pattern, err := findLong([]string{"weir"})
	if fmt.Sprint(having) != "[weir]" || pattern != "^(TestMarked)$" || err != nil {
		t.Errorf("findLong: got %v, %s and %v, want only TestMarked in weir", having, pattern, err)
	}

	if err := os.CopyFS("b", os.DirFS(writeFiles(t, map[string]string{"b_test.go": "package b; func TestMarked() {}"}))); err != nil {
		t.Fatal(err)
	}
	if _, _, err := findLong([]string{"weir", "weir/b"}); err == nil {
		t.Error("findLong accepts a short test with the name of a long one, which -skip would drop")
	}
}

func TestEachPatternMustMatchAPackage(t *testing.T) {
	packages := []string{"weir/a", "weir/a/b", "weir/ab", "weir/c", "weir/c/d"}
	if got, err := matchingPackages(packages, []string{"a/...", "c"}); fmt.Sprint(got) != "[weir/a weir/a/b weir/c]" || err != nil {
		t.Errorf("a/... and c: got %v and %v, want a, a/b and c", got, err)
	}
	if _, err := matchingPackages(packages, []string{"a", "moved"}); err == nil {
		t.Error("a pattern without a package is accepted")
	}
}

func TestOnlyATestWithAProcessRunsAgain(t *testing.T) {
	t.Chdir(writeFiles(t, map[string]string{
		"a.go": `package p; func production() { exec.Command("x") }`,
		"a_test.go": `package p
			type server struct{}
			func (s *server) start() { exec.Command("x") }
			func newServer() *server { return nil }
			type clock struct{}
			func (clock) start() {}
			var starters = []any{servers.StartRedis}

			func TestDirect() { exec.CommandContext(ctx, "x") }
			func TestMethod() { newServer().start() }
			func TestTable() { use(starters) }
			func TestPure() { production() }
			func TestSameMethodName() { clock{}.start() }
			func TestNotStarted() { start := newServer() }
			func TestProxy() { servers.StartProxy(servers.DSN()) }`,
	}))
	for name, want := range map[string]bool{
		"TestDirect": true, "TestMethod": true, "TestTable": true,
		"TestPure": false, "TestSameMethodName": false, "TestNotStarted": false, "TestProxy": false,
	} {
		if got := startsProcess(testID{"weir", name}); got != want {
			t.Errorf("%s starts a process: got %v, want %v", name, got, want)
		}
	}
}

func TestLongSuiteRunsTestsAtFullSize(t *testing.T) {
	t.Chdir(writeFiles(t, map[string]string{
		"a_test.go": "package p; func TestPlain() {}; func TestSeeds() { for range need.Size(1, 9) {} }",
	}))
	jobs, err := findSized([]string{"weir", "weir/empty"})
	if err != nil || len(jobs) != 1 || fmt.Sprint(jobs[0].flags, jobs[0].env) != "[-run=^(TestSeeds)$] [TEST_LONG=1]" {
		t.Errorf("got %+v and %v, want one job that runs TestSeeds with TEST_LONG", jobs, err)
	}
}
