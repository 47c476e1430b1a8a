package release

import (
	"flag"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

const root = "../../../"

var update = flag.Bool("update", false, "write the version to the charts")

// TestReference checks that both charts have the current version.
func TestReference(t *testing.T) {
	versionLine := regexp.MustCompile(`(?m)^(version|appVersion): .*$`)
	for _, chart := range []string{"weir", "weir-controller"} {
		path := root + "deploy/helm/" + chart + "/Chart.yaml"
		got := read(t, path)
		want := versionLine.ReplaceAllString(got, "$1: "+Version)
		if *update {
			if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		} else if got != want {
			t.Errorf("the chart %s does not have version %s: run make reference", chart, Version)
		}
	}
}

func TestChangelogNumbersEachRelease(t *testing.T) {
	changelog := read(t, root+"CHANGELOG.md")
	commits := regexp.MustCompile(`(?m)^RELEASES = (.*)`).FindStringSubmatch(read(t, root+"Makefile"))[1]
	for commit := range strings.FieldsSeq(commits) {
		if !regexp.MustCompile(`(?m)^(##|-) \d+\.\d+\.\d+ \(` + commit + `, `).MatchString(changelog) {
			t.Errorf("the changelog has no heading or list item with the number of release %s", commit)
		}
	}
	if heading := "\n## " + strings.TrimSuffix(Version, "-dev") + " ("; !strings.Contains(changelog, heading) {
		t.Errorf("the changelog has no heading for %s", Version)
	}
}

func TestDebianVersionsSortInOrder(t *testing.T) {
	if _, err := exec.LookPath("dpkg"); err != nil {
		t.Skip("this system has no dpkg")
	}
	if got := runScript(t, ""); got != Version {
		t.Errorf("version.sh prints %q, want %q", got, Version)
	}
	const january, february = "1798761600", "1801440000"
	ascending := []string{
		"0~20270102084314+2298b16d", // the package of 0.7.0
		runScript(t, january, "--deb", "0.8.0-dev"),
		runScript(t, february, "--deb", "0.8.0-dev"),
		runScript(t, january, "--deb", "v0.8.0-rc1"),
		runScript(t, january, "--deb", "0.8.0"),
		runScript(t, january, "--deb", "0.9.0-dev"),
	}
	for i, newer := range ascending[1:] {
		if err := exec.Command("dpkg", "--compare-versions", ascending[i], "lt", newer).Run(); err != nil {
			t.Errorf("dpkg does not sort %s below %s: %v", ascending[i], newer, err)
		}
	}
}

// runScript runs deploy/packaging/version.sh as of a Unix time.
func runScript(t *testing.T, epoch string, args ...string) string {
	t.Helper()
	const script = root + "deploy/packaging/version.sh"
	read(t, script) // This makes go test notice changes.
	cmd := exec.Command(script, args...)
	cmd.Env = append(cmd.Environ(), "SOURCE_DATE_EPOCH="+epoch)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("version.sh %v: %v", args, err)
	}
	return strings.TrimSpace(string(out))
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
