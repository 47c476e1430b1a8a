//go:build linux

package need

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// fakeDebian has few programs. Each package depends on a library and on a package with a service.
var fakeDebian = map[string]string{
	"id":   "echo 1000",
	"sudo": `echo sudo >>"$HOME/calls"; "$@"`,
	"apt-get": `echo "apt-get $*" >>"$HOME/calls"
		case "$*" in
		*download*) : >server.deb ;;
		*simulate*) echo "Inst libold [1] (2)" ;;
		*satisfy*) ln -s id "$HOME/gcc" ;;
		esac`,
	"apt-cache":  `echo "Package: $3"; echo "Depends: libjemalloc2 (>= 5), some-service"`,
	"dpkg-query": "echo /usr/lib/libold.so",
	"dpkg-deb":   `for name in redis-server redis-cli; do install -D "$HOME/id" "$3/usr/bin/$name"; done`,
}

// depsScript returns a function that runs scripts/deps.sh on fakeDebian with some changes.
// It asks for the race suite, which needs Redis and gcc.
func depsScript(t *testing.T, changes map[string]string) func(ci string) (output, calls string, err error) {
	scripts := maps.Clone(fakeDebian)
	maps.Copy(scripts, changes)
	dir := fakePrograms(t, scripts)
	for _, name := range []string{"env", "grep", "install", "ln", "mktemp", "rm", "sed", "sort"} {
		if err := os.Symlink(Program(t, name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	source, err := os.ReadFile("../../../scripts/deps.sh") // Reading it here makes go test notice changes.
	if err != nil {
		t.Fatal(err)
	}
	script := strings.NewReplacer("/opt/weir-tests", dir+"/servers", "/usr/include/stdlib.h", dir+"/gcc", ":/usr/sbin:/sbin", "").Replace(string(source))
	return func(ci string) (string, string, error) {
		defer os.Remove(dir + "/calls")
		cmd := exec.Command("bash", "-c", script, "deps.sh", "race")
		cmd.Env = []string{"PATH=" + dir, "HOME=" + dir, "CI=" + ci}
		output, err := cmd.CombinedOutput()
		calls, _ := os.ReadFile(dir + "/calls")
		return string(output), string(calls), err
	}
}

func TestDepsInstallsNoServer(t *testing.T) {
	run := depsScript(t, nil)
	output, calls, err := run("true")
	if err != nil || !strings.Contains(output, "without their services: redis-server redis-cli\n") {
		t.Fatalf("got error %v, want success and only the suite's servers in:\n%s", err, output)
	}
	for _, want := range []string{"download redis-server redis-tools\n", "--no-install-recommends gcc libc6-dev libjemalloc2 (>= 5)\n"} {
		if !strings.Contains(calls, want) {
			t.Errorf("no call ends in %q:\n%s", want, calls)
		}
	}
	if output, calls, err := run("true"); err != nil || output != "" || calls != "" {
		t.Errorf("a second run gives error %v, output %q and calls %q, want none", err, output, calls)
	}
}

func TestDepsFailsOnlyInCI(t *testing.T) {
	for reason, changes := range map[string]map[string]string{
		"you are not root":      {"sudo": ""},
		"through sudo":          {"sudo": "false"},
		"has no apt-get":        {"apt-get": ""},
		"knows none":            {"apt-cache": "false"},
		"could not be unpacked": {"dpkg-deb": fakeDebian["dpkg-deb"] + "; false"},
		"would upgrade libold":  {"dpkg-query": "echo /lib/systemd/system/old.service"},
	} {
		run := depsScript(t, changes)
		for _, ci := range []string{"", "true"} {
			output, _, err := run(ci)
			if want := ci == ""; (err == nil) != want {
				t.Errorf("%s, CI=%s: got error %v, want success: %v", reason, ci, err, want)
			}
			for _, want := range []string{reason, "redis-server", "run as root: scripts/deps.sh race"} {
				if !strings.Contains(output, want) {
					t.Errorf("%s, CI=%s: the output lacks %q:\n%s", reason, ci, want, output)
				}
			}
		}
	}
}
