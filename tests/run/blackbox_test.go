package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// enterTree makes a directory with these files the working directory.
func enterTree(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	for path, text := range files {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

var blackboxTree = map[string]string{
	"tests/harness/a.go": `package harness
		func EachProtocol(t *testing.T) { t.Parallel() }
		func Start() *Weir { return new(Weir).launch() }
		type Weir struct{}
		func (w *Weir) launch() *Weir { exec.Command("weir") }`,
	"tests/fixtures/a.go": `package fixtures; func Gateway() { harness.Start() }`,
	"tests/a/a_test.go": `package a
		func TestMain(m *testing.M) { harness.Main(m) }
		func TestAlone(t *testing.T) { t.Run("x", func(t *testing.T) { t.Parallel() }) }
		func TestPlain(t *testing.T) { t.Parallel(); harness.Start() }`,
	"tests/b/b_test.go": `package b
		func TestMain(m *testing.M) { harness.Main(m) }
		func TestSometimes(t *testing.T) { if short { t.Parallel() } }
		func TestHelped(t *testing.T) { harness.EachProtocol(t) }
		func TestFixture(t *testing.T) { t.Parallel(); fixtures.Gateway() }`,
	"tests/other/c_test.go": `package other; func TestOther(t *testing.T) {}`,
}

func TestSerialBlackboxTestsRunOnePackageAtATime(t *testing.T) {
	enterTree(t, blackboxTree)
	packages, err := findBlackbox([]string{"weir", "weir/tests/a", "weir/tests/b", "weir/tests/other"})
	if err != nil {
		t.Fatal(err)
	}
	f := func(flag string, want ...string) {
		t.Helper()
		calls, err := blackboxCalls(job{packages: packages, flags: []string{flag}})
		var got []string
		for _, args := range calls {
			got = append(got, strings.Join(args[1:], " "))
		}
		if !slices.Equal(got, want) || (err != nil) != (len(want) == 0) {
			t.Errorf("%s: got the calls %q and the error %v, want %q", flag, got, err, want)
		}
	}
	f("-count=1",
		"-run=^(TestAlone|TestSometimes)$ -p=1 -parallel=10 weir/tests/a weir/tests/b",
		"-run=^(TestHelped|TestFixture|TestPlain)$ -p=2 -parallel=5 weir/tests/b weir/tests/a")
	f("-run=^TestPlain$", "-run=^(TestPlain)$ -p=1 -parallel=10 weir/tests/a")
	f("-skip=Plain|Helped|Fixture|Alone", "-run=^(TestSometimes)$ -p=1 -parallel=10 weir/tests/b")
	f("-run=^TestOther$")
}

func TestAProcessOfTheHarnessCounts(t *testing.T) {
	enterTree(t, blackboxTree)
	for id, want := range map[testID]bool{
		{"weir/tests/a", "TestPlain"}:   true,
		{"weir/tests/b", "TestFixture"}: true,
		{"weir/tests/b", "TestHelped"}:  false,
	} {
		if got := startsProcess(id); got != want {
			t.Errorf("%s starts a process: got %v, want %v", id, got, want)
		}
	}
}

func TestBlackboxTestsGetTheBinaryInTheirSecondRun(t *testing.T) {
	if testing.Short() {
		t.Skip("builds test binaries")
	}
	for _, name := range []string{"WEIR_BIN", "WEIR_RACE", "WEIR_TAGS"} {
		t.Setenv(name, "")
	}
	t.Setenv("TMPDIR", t.TempDir())
	enterTree(t, map[string]string{
		"go.mod":  "module weir",
		"main.go": "package main; func main() {}",
		"tests/a/a_test.go": `package a
			import ("os"; "os/exec"; "testing")
			func TestFailsOnce(t *testing.T) {
				if exec.Command(os.Getenv("WEIR_BIN")).Run() != nil || os.Mkdir("failed", 0o755) == nil { t.Fail() }
			}
			func TestPasses(t *testing.T) { t.Parallel() }`,
	})
	var out strings.Builder
	r := &runner{out: &out, start: time.Now()}
	r.run(job{packages: []string{"weir/tests/a"}, blackbox: true, reruns: startsProcess})
	const want = "DONE 2 tests, 0 skipped, 1 flaky, 0 failures"
	if !r.summarize() || !strings.Contains(out.String(), want) {
		t.Errorf("the runner printed:\n%s\nwant %s", &out, want)
	}
}
