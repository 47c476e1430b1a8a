package tests

import (
	"context"
	"crypto/rand"
	"crypto/x509"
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

// terminal runs shell commands in an empty directory, with weir on the PATH.
type terminal struct {
	t   *testing.T
	dir string
	in  *space // for fixed ports; nil is this process's network
}

func isolatedTerminal(t *testing.T) terminal {
	return terminal{t, t.TempDir(), newNetwork(t, 1).spaces[0]}
}

// shellPrograms matches the programs from scripts/deps.sh that the manual's commands and the tests' shell lines call.
var shellPrograms = regexp.MustCompile(`\b(curl|nginx|openssl|pg_dump|pg_restore|promtool|psql|python3|redis-cli) `)

func (term terminal) command(ctx context.Context, line string) *exec.Cmd {
	for _, match := range shellPrograms.FindAllStringSubmatch(line, -1) {
		need.Program(term.t, match[1])
	}
	cmd := exec.CommandContext(ctx, "bash", "-c", line)
	cmd.Dir, cmd.Env = term.dir, []string{"PATH=" + filepath.Dir(weirBin) + ":" + os.Getenv("PATH"), "GOMAXPROCS=" + os.Getenv("GOMAXPROCS")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.WaitDelay = time.Second
	return cmd
}

// run checks a command's exit code, and that its output contains each of want.
func (term terminal) run(line string, code int, want ...string) {
	term.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := term.command(ctx, line)
	var out []byte
	err := term.in.do(func() (err error) { out, err = cmd.CombinedOutput(); return err })
	if cmd.ProcessState.ExitCode() != code {
		term.t.Fatalf("%s: %v, want exit code %d\n%s", line, err, code, out)
	}
	for _, w := range want {
		if !strings.Contains(string(out), w) {
			term.t.Errorf("%s: no %q in\n%s", line, w, out)
		}
	}
}

// start runs a command in the background until stop, and returns its output once that contains want.
func (term terminal) start(line, want string) (output string, stop func()) {
	term.t.Helper()
	var out lockedBuffer
	cmd := term.command(term.t.Context(), "exec "+line)
	cmd.Stderr = &out
	noError(term.t, term.in.do(cmd.Start))
	stop = func() { cmd.Process.Kill(); cmd.Wait() }
	term.t.Cleanup(stop)
	eventually(term.t, 15*time.Second, line+" prints "+want, func() bool { return strings.Contains(out.String(), want) })
	return out.String(), stop
}

func (term terminal) occupy(address string) (ln net.Listener) {
	noError(term.t, term.in.do(func() (err error) { ln, err = net.Listen("tcp", address); return err }))
	term.t.Cleanup(func() { ln.Close() })
	return ln
}

// curlCall matches a call at the start of a line. A backslash or a quoted argument continues it on the next one.
var curlCall = regexp.MustCompile(`(?m)^(?:\$ curl|curl localhost:8080)(?:'[^']*'|\\\n|.)*`)

// runDocumentedCalls runs the four API calls of docs/admin.md as printed, and again with the README's call in place of the first.
func (term terminal) runDocumentedCalls() {
	term.t.Helper()
	const strictCurl = `curl() { command curl --fail-with-body "$@"; }; `
	_, section, _ := strings.Cut(readPage(term.t, "../docs/admin.md"), "## Three gateways and the admin API")
	inManual := curlCall.FindAllString(section, -1)
	inReadme := curlCall.FindAllString(readPage(term.t, "../README.md"), -1)
	if len(inManual) < 4 || len(inReadme) != 1 {
		term.t.Fatalf("docs/admin.md has %d calls and the README %d, want at least 4, and 1", len(inManual), len(inReadme))
	}
	for _, first := range []string{inManual[0], inReadme[0]} {
		term.run(strictCurl+strings.TrimPrefix(first, "$ "), 0, `"high"`)
		for _, call := range inManual[1:] {
			term.run(strictCurl+strings.TrimPrefix(call, "$ "), 0)
		}
		term.run("curl -s localhost:8080/api/v1/metrics", 0, "user:12345", "api-rate-limit")
		term.run("weir policies delete api-rate-limit", 0)
	}
}

func TestFirstRun(t *testing.T) {
	t.Parallel()
	if _, err := os.Lstat("/etc/weir/config.yaml"); err == nil {
		t.Skip("this machine has /etc/weir/config.yaml")
	}
	term := isolatedTerminal(t)
	term.run("weir run -c config.yaml", 1, "does not exist")
	term.run("weir run -c ''", 1, "empty")
	term.run("weir run -c - </dev/null", 1, "empty")
	term.run("weir run --local-admin :8090", 2, "loopback")
	term.run("weir validate", 1, "weir init")

	example := func() (stop func()) {
		out, stop := term.start("weir run", "weir init")
		for _, line := range regexp.MustCompile(`(?m)^  (curl|weir status).*`).FindAllString(out, -1) {
			term.run(line, 0)
		}
		term.run("curl -si 'localhost:8000/limited/[1-20]'", 0, "200 OK", "429 Too")
		return stop
	}
	stop := example()
	term.runDocumentedCalls()
	term.run("weir run", 1, "8000", "in use", "weir init")
	term.run(`test -z "$(ls -A -I data)"`, 0) // the books are all that it writes
	stop()
	ln := term.occupy("127.0.0.1:8080")
	example()()
	ln.Close()

	term.run("ln -s nowhere config.yaml; weir run", 1, "config.yaml")
	term.run("rm config.yaml; weir init && weir validate --json", 0, `"valid": true`, `"warnings": []`)
	term.run(`sed '/demo:/d; s/# endpoints/endpoints/' config.yaml | weir validate -c -`, 0, "fine")
	term.run("sed -i s/8000/8005/ config.yaml; weir init", 1, "already exists")
	_, stop = term.start("weir run", "127.0.0.1:8005")
	stop()
	term.start("weir run -c - <config.yaml", "msg=ready")
	term.run("weir reload && curl -sf localhost:8005", 0, "<stdin>")
}

func TestLocalFleet(t *testing.T) {
	t.Parallel()
	term := isolatedTerminal(t)
	for _, dir := range []string{"scripts", "examples"} {
		noError(t, os.CopyFS(filepath.Join(term.dir, dir), os.DirFS("../"+dir)))
	}
	t.Cleanup(func() { term.run("scripts/local.sh stop", 0) })
	term.run("scripts/local.sh start", 1, "make build")
	term.run(`mkdir bin && ln -s "$(command -v weir)" bin/weir`, 0)
	ln := term.occupy("127.0.0.1:8080")
	term.run("scripts/local.sh start && scripts/local.sh stop", 0, "8080 is in use", "8081/api/v1/policies")
	term.run("WEIR_API_PORT=8080 scripts/local.sh start", 1, "did not start", "8080", "in use")
	term.run("WEIR_API_PORT=8090 scripts/local.sh start && weir status --admin localhost:8090 && scripts/local.sh stop", 0)
	ln.Close()
	ln = term.occupy("127.0.0.1:8082")
	term.run("scripts/local.sh start", 1, "did not start", "8082", "in use")
	ln.Close()
	term.run("scripts/local.sh start", 0, "leader    gateway-")
	term.runDocumentedCalls()
	term.run("scripts/local.sh deploy | grep -c 'NAME\\|tenant-plan' | grep -x 2", 0) // one table
	term.run("curl -s localhost:8080/api/v1/policies", 0, "tenant-plan")
	term.run("curl -s 'localhost:8001/[1-40]' >/dev/null; ! weir status | grep skipped", 0)
	// PUT cannot change a policy of the file, so the conflict must not advise it.
	term.run(`curl -s -H content-type:application/json -d '{"name":"per-user","limit":1}' localhost:8080/api/v1/policies`, 0, "another name")
}

func TestStatusCommand(t *testing.T) {
	t.Parallel()
	const token = "0123456789abcdef"
	redis := startRedis(t)
	cert, key := newAuthority(t).issue("admin", "admin.test")
	config := strings.Replace(strictConfig("{name: p, limit: 5, scope: strict}"), `"@admin"`, `"@admin", tokens: [{name: ops, role: admin, token: `+token+`}]`, 1)
	w := startWeir(t, config, map[string]string{"redis": redis.addr})
	term := terminal{t: t, dir: w.dir}
	status := "weir status --admin " + w.addr("admin")
	term.run(status, 0, "ready", "WEIR_TOKEN")
	term.run(status+" --json", 0, `"ready": true`)
	term.run(status+" --token wrong", 1, "does not match any entry")
	term.run("weir reload --admin "+w.addr("admin"), 1, "--token")
	term.run("weir status --json --admin "+freeAddr(t), 1, `"ready": false`)
	term.run(`WEIR_TOKEN=$'\xef\xbb\xbf`+token+` \r' `+status, 0, "redis is up")

	status += " --token " + token
	term.run("redis-cli -u redis://"+redis.addr+" <<<$'config set maxmemory-policy volatile-lru\\nconfig set maxmemory 1'", 0)
	eventually(t, 10*time.Second, "both are logged", func() bool {
		return strings.Contains(w.log.String(), "out of memory") && strings.Contains(w.log.String(), "noeviction")
	})
	term.run(status, 0, "redis is down", "OOM", "noeviction")
	term.run(status+" --json", 0, `"maxmemory_policy": "volatile-lru"`)
	term.run("curl -s --oauth2-bearer "+token+" "+w.adminURL("/metrics"), 0, "weir_redis_up 0")

	w.writeConfig(strings.Replace(config, `"@admin"`, `"@secure", cert: `+cert+`, key: `+key, 1))
	eventually(t, 10*time.Second, "reload", func() bool { return strings.Contains(w.log.String(), "reloaded") })
	term.run("weir status --admin http://"+w.addr("secure"), 0, "ready", "verified")
	term.run("weir status --admin https://"+w.addr("secure")+" --token "+token, 0, "ready", "verified")
	term.run("weir reload --admin "+w.addr("secure"), 1, "--admin https://")
}

func TestWarningsAreShown(t *testing.T) {
	t.Parallel()
	dir, key := t.TempDir(), newKey(t)
	template := &x509.Certificate{DNSNames: []string{"api.test"}, NotAfter: time.Date(2020, 2, 1, 0, 0, 0, 0, time.UTC)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	noError(t, err)
	writePEM(t, dir+"/old.pem", "CERTIFICATE", der)
	der, err = x509.MarshalPKCS8PrivateKey(key)
	noError(t, err)
	writePEM(t, dir+"/old.key", "PRIVATE KEY", der)
	w := startWeir(t, base+`
listeners: [{name: web, address: "@web", tls: true}]
tls: {certificates: [{cert: "@pki/old.pem", key: "@pki/old.key"}]}
routes: [{name: all, respond: {body: a}}, {name: hidden, match: {path: /b}, respond: {body: b}}]
`, map[string]string{"pki": dir})
	term := terminal{t: t, dir: w.dir}
	for _, line := range []string{
		"weir validate config.yaml",
		"weir validate --json config.yaml 2>/dev/null",
		"weir reload --admin " + w.addr("admin"),
		"curl -s --data-binary @config.yaml " + w.adminURL("/api/v1/config/validate"),
	} {
		term.run(line, 0, "warning", "2020-02-01", "route hidden")
	}
	eventually(t, 5*time.Second, "start and reload log both", func() bool {
		return strings.Count(w.log.String(), "2020-02-01") >= 2 && strings.Count(w.log.String(), "route hidden") >= 2
	})
	term.run("sed /^routes/d config.yaml | weir validate -", 0, "no route")
	term.run("echo 'bogus: 1' | weir validate --json - 2>/dev/null", 1, `"valid": false`, `"line": 1`, "bogus")
	term.run("weir validate a.yaml -c b.yaml", 2, "not both")
}
