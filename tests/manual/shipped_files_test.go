package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/internal/base/need"
	"weir/tests/harness"
)

func TestReadmeOnOneGateway(t *testing.T) {
	t.Parallel()
	_, file := harness.ReadmeFiles(t)
	term := harness.OwnHost(t, file)
	need.Program(t, "wrk")
	term.Start("weir run", "msg=ready")
	section := regexp.MustCompile(`(?s)## One gateway.*## Three hosts`).FindString(harness.ReadPage(t, "../README.md"))
	command := func(program string) string {
		return regexp.MustCompile("`(" + program + " .*?)`").FindStringSubmatch(section)[1]
	}
	term.Run(command("curl"), 0, "200\n200\n200\n200\n200\n429\n")
	edited := regexp.MustCompile(`(?m)^policies:.*\n`).ReplaceAllLiteralString(file, harness.CodeBlocks(section, "yaml edited"))
	harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, "config.yaml"), []byte(edited), 0o600))
	term.Run("curl -fsS --retry 5 --retry-delay 1 -i localhost:8000", 0, "q=100000000")
	term.Run(strings.Replace(command("wrk"), "-c 64 -d 5s", "-c 2 -d 1s", 1), 0, "Requests/sec")
}

func TestExampleFileIsQuiet(t *testing.T) {
	t.Parallel()
	file := harness.ReadPage(t, "../config.example.yaml")
	term := harness.OwnHost(t, strings.Replace(file, "#output:", "output:", 1))
	term.Start("weir run", "msg=ready")
	term.Run("curl -fsS localhost:8000/healthz 'localhost:8000/hello?[1-20]' && weir status --fail-on notice", 0)
	term.Run(regexp.MustCompile(`for i in .*done`).FindString(file), 0, " 429 ")
	term.Run("for _ in $(seq 50); do grep /hello access.log && break; sleep 0.2; done; ! grep healthz access.log", 0, "/hello")

	everything := regexp.MustCompile(`(?m)^( *)#(\w)`).ReplaceAllString(strings.Replace(file, "demo: {}", "", 1), "$1$2")
	harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, "everything.yaml"), []byte(everything), 0o600))
	term.Run(validatesCleanly("everything.yaml"), 0)
}

func TestProbesAcceptAProxyHeader(t *testing.T) {
	t.Parallel()
	_, file := harness.ReadmeFiles(t)
	term := harness.OwnHost(t, file+"admin: {probe_address: '127.0.0.1:8081'}\n")
	term.Start("weir run", "msg=ready")
	term.Run("curl -fsS 127.0.0.1:8081/readyz && curl -fsS --haproxy-protocol '127.0.0.1:8081/{livez,readyz}'", 0)
	term.Run("! curl -fsS --haproxy-protocol 127.0.0.1:8080/readyz", 0, "400")
}
