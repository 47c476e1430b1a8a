package tests

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/internal/base/need"
)

// ownHost returns a terminal in which the documented ports are free, with file as its config.yaml.
func ownHost(t *testing.T, file string) terminal {
	term := terminal{t: t, dir: t.TempDir(), in: newNetwork(t, 1).spaces[0]}
	noError(t, os.WriteFile(filepath.Join(term.dir, "config.yaml"), []byte(file), 0o600))
	return term
}

func TestReadmeOnOneGateway(t *testing.T) {
	t.Parallel()
	_, file := readmeFiles(t)
	term := ownHost(t, file)
	need.Program(t, "wrk")
	term.start("weir run", "msg=ready")
	section := regexp.MustCompile(`(?s)## One gateway.*## Three hosts`).FindString(readPage(t, "../README.md"))
	command := func(program string) string {
		return regexp.MustCompile("`(" + program + " .*?)`").FindStringSubmatch(section)[1]
	}
	term.run(command("curl"), 0, "200\n200\n200\n200\n200\n429\n")
	edited := regexp.MustCompile(`(?m)^policies:.*\n`).ReplaceAllLiteralString(file, codeBlocks(section, "yaml edited"))
	noError(t, os.WriteFile(filepath.Join(term.dir, "config.yaml"), []byte(edited), 0o600))
	term.run("curl -fsS --retry 5 --retry-delay 1 -i localhost:8000", 0, "q=100000000")
	term.run(strings.Replace(command("wrk"), "-c 64 -d 5s", "-c 2 -d 1s", 1), 0, "Requests/sec")
}

func TestExampleFileIsQuiet(t *testing.T) {
	t.Parallel()
	file := readPage(t, "../config.example.yaml")
	term := ownHost(t, strings.Replace(file, "#output:", "output:", 1))
	term.start("weir run", "msg=ready")
	term.run("curl -fsS localhost:8000/healthz 'localhost:8000/hello?[1-20]' && weir status --fail-on notice", 0)
	term.run(regexp.MustCompile(`for i in .*done`).FindString(file), 0, " 429 ")
	term.run("for _ in $(seq 50); do grep /hello access.log && break; sleep 0.2; done; ! grep healthz access.log", 0, "/hello")

	everything := regexp.MustCompile(`(?m)^( *)#(\w)`).ReplaceAllString(strings.Replace(file, "demo: {}", "", 1), "$1$2")
	noError(t, os.WriteFile(filepath.Join(term.dir, "everything.yaml"), []byte(everything), 0o600))
	term.run(validatesCleanly("everything.yaml"), 0)
}

func TestProbesAcceptAProxyHeader(t *testing.T) {
	t.Parallel()
	_, file := readmeFiles(t)
	term := ownHost(t, file+"admin: {probe_address: '127.0.0.1:8081'}\n")
	term.start("weir run", "msg=ready")
	term.run("curl -fsS 127.0.0.1:8081/readyz && curl -fsS --haproxy-protocol '127.0.0.1:8081/{livez,readyz}'", 0)
	term.run("! curl -fsS --haproxy-protocol 127.0.0.1:8080/readyz", 0, "400")
}
