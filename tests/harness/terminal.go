package harness

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
)

// Terminal runs shell commands in an empty directory, with weir on the PATH.
type Terminal struct {
	T   *testing.T
	Dir string
	In  *Space // for fixed ports; nil is this process's network
}

func IsolatedTerminal(t *testing.T) Terminal {
	return Terminal{t, t.TempDir(), NewNetwork(t, 1).Spaces[0]}
}

// shellPrograms matches the programs from scripts/deps.sh that the manual's commands and the tests' shell lines call.
var shellPrograms = regexp.MustCompile(`\b(curl|nginx|openssl|pg_dump|pg_restore|promtool|psql|python3|redis-cli) `)

func (term Terminal) Command(ctx context.Context, line string) *exec.Cmd {
	for _, match := range shellPrograms.FindAllStringSubmatch(line, -1) {
		need.Program(term.T, match[1])
	}
	cmd := exec.CommandContext(ctx, "bash", "-c", line)
	cmd.Dir, cmd.Env = term.Dir, []string{"PATH=" + filepath.Dir(Bin) + ":" + os.Getenv("PATH"), "GOMAXPROCS=" + os.Getenv("GOMAXPROCS")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.WaitDelay = time.Second
	return cmd
}

// Run checks a command's exit code, and that its output contains each of want.
func (term Terminal) Run(line string, code int, want ...string) {
	term.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := term.Command(ctx, line)
	var out []byte
	err := term.In.Do(func() (err error) { out, err = cmd.CombinedOutput(); return err })
	if cmd.ProcessState.ExitCode() != code {
		term.T.Fatalf("%s: %v, want exit code %d\n%s", line, err, code, out)
	}
	for _, w := range want {
		if !strings.Contains(string(out), w) {
			term.T.Errorf("%s: no %q in\n%s", line, w, out)
		}
	}
}

// Start runs a command in the background until stop, and returns its output once that contains want.
func (term Terminal) Start(line, want string) (output string, stop func()) {
	term.T.Helper()
	var out LockedBuffer
	cmd := term.Command(term.T.Context(), "exec "+line)
	cmd.Stderr = &out
	NoError(term.T, term.In.Do(cmd.Start))
	stop = func() { cmd.Process.Kill(); cmd.Wait() }
	term.T.Cleanup(stop)
	Eventually(term.T, 15*time.Second, line+" prints "+want, func() bool { return strings.Contains(out.String(), want) })
	return out.String(), stop
}

func (term Terminal) Occupy(address string) (ln net.Listener) {
	NoError(term.T, term.In.Do(func() (err error) { ln, err = net.Listen("tcp", address); return err }))
	term.T.Cleanup(func() { ln.Close() })
	return ln
}

// curlCall matches a call at the start of a line. A backslash or a quoted argument continues it on the next one.
var curlCall = regexp.MustCompile(`(?m)^(?:\$ curl|curl localhost:8080)(?:'[^']*'|\\\n|.)*`)

// RunDocumentedCalls runs the four API calls of docs/admin.md as printed, and again with the README's call in place of the first.
func (term Terminal) RunDocumentedCalls() {
	term.T.Helper()
	const strictCurl = `curl() { command curl --fail-with-body "$@"; }; `
	_, section, _ := strings.Cut(ReadPage(term.T, "../docs/admin.md"), "## Three gateways and the admin API")
	inManual := curlCall.FindAllString(section, -1)
	inReadme := curlCall.FindAllString(ReadPage(term.T, "../README.md"), -1)
	if len(inManual) < 4 || len(inReadme) != 1 {
		term.T.Fatalf("docs/admin.md has %d calls and the README %d, want at least 4, and 1", len(inManual), len(inReadme))
	}
	for _, first := range []string{inManual[0], inReadme[0]} {
		term.Run(strictCurl+strings.TrimPrefix(first, "$ "), 0, `"high"`)
		for _, call := range inManual[1:] {
			term.Run(strictCurl+strings.TrimPrefix(call, "$ "), 0)
		}
		term.Run("curl -s localhost:8080/api/v1/metrics", 0, "user:12345", "api-rate-limit")
		term.Run("weir policies delete api-rate-limit", 0)
	}
}

// OwnHost returns a terminal in which the documented ports are free, with file as its config.yaml.
func OwnHost(t *testing.T, file string) Terminal {
	term := Terminal{T: t, Dir: t.TempDir(), In: NewNetwork(t, 1).Spaces[0]}
	NoError(t, os.WriteFile(filepath.Join(term.Dir, "config.yaml"), []byte(file), 0o600))
	return term
}
