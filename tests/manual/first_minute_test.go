package manual

import (
	"crypto/rand"
	"crypto/x509"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

func TestFirstRun(t *testing.T) {
	t.Parallel()
	if _, err := os.Lstat("/etc/weir/config.yaml"); err == nil {
		t.Skip("this machine has /etc/weir/config.yaml")
	}
	term := harness.IsolatedTerminal(t)
	term.Run("weir run -c config.yaml", 1, "does not exist")
	term.Run("weir run -c ''", 1, "empty")
	term.Run("weir run -c - </dev/null", 1, "empty")
	term.Run("weir run --local-admin :8090", 2, "loopback")
	term.Run("weir validate", 1, "weir init")

	example := func() (stop func()) {
		out, stop := term.Start("weir run", "weir init")
		for _, line := range regexp.MustCompile(`(?m)^  (curl|weir status).*`).FindAllString(out, -1) {
			term.Run(line, 0)
		}
		term.Run("curl -si 'localhost:8000/limited/[1-20]'", 0, "200 OK", "429 Too")
		return stop
	}
	stop := example()
	term.RunDocumentedCalls()
	term.Run("weir run", 1, "8000", "in use", "weir init")
	term.Run(`test -z "$(ls -A -I data)"`, 0) // the books are all that it writes
	stop()
	ln := term.Occupy("127.0.0.1:8080")
	example()()
	ln.Close()

	term.Run("ln -s nowhere config.yaml; weir run", 1, "config.yaml")
	term.Run("rm config.yaml; weir init && weir validate --json", 0, `"valid": true`, `"warnings": []`)
	term.Run(`sed '/demo:/d; s/# endpoints/endpoints/' config.yaml | weir validate -c -`, 0, "fine")
	term.Run("sed -i s/8000/8005/ config.yaml; weir init", 1, "already exists")
	_, stop = term.Start("weir run", "127.0.0.1:8005")
	stop()
	term.Start("weir run -c - <config.yaml", "msg=ready")
	term.Run("weir reload && curl -sf localhost:8005", 0, "<stdin>")
}

func TestLocalFleet(t *testing.T) {
	t.Parallel()
	term := harness.IsolatedTerminal(t)
	for _, dir := range []string{"scripts", "examples"} {
		harness.NoError(t, os.CopyFS(filepath.Join(term.Dir, dir), os.DirFS("../"+dir)))
	}
	t.Cleanup(func() { term.Run("scripts/local.sh stop", 0) })
	term.Run("scripts/local.sh start", 1, "make build")
	term.Run(`mkdir bin && ln -s "$(command -v weir)" bin/weir`, 0)
	ln := term.Occupy("127.0.0.1:8080")
	term.Run("scripts/local.sh start && scripts/local.sh stop", 0, "8080 is in use", "8081/api/v1/policies")
	term.Run("WEIR_API_PORT=8080 scripts/local.sh start", 1, "did not start", "8080", "in use")
	term.Run("WEIR_API_PORT=8090 scripts/local.sh start && weir status --admin localhost:8090 && scripts/local.sh stop", 0)
	ln.Close()
	ln = term.Occupy("127.0.0.1:8082")
	term.Run("scripts/local.sh start", 1, "did not start", "8082", "in use")
	ln.Close()
	term.Run("scripts/local.sh start", 0, "leader    gateway-")
	term.RunDocumentedCalls()
	term.Run("scripts/local.sh deploy | grep -c 'NAME\\|tenant-plan' | grep -x 2", 0) // one table
	term.Run("curl -s localhost:8080/api/v1/policies", 0, "tenant-plan")
	term.Run("curl -s 'localhost:8001/[1-40]' >/dev/null; ! weir status | grep skipped", 0)
	// PUT cannot change a policy of the file, so the conflict must not advise it.
	term.Run(`curl -s -H content-type:application/json -d '{"name":"per-user","limit":1}' localhost:8080/api/v1/policies`, 0, "another name")
}

func TestStatusCommand(t *testing.T) {
	t.Parallel()
	const token = "0123456789abcdef"
	redis := harness.StartRedis(t)
	cert, key := harness.NewAuthority(t).Issue("admin", "admin.test")
	config := strings.Replace(harness.StrictConfig("{name: p, limit: 5, scope: strict}"), `"@admin"`, `"@admin", tokens: [{name: ops, role: admin, token: `+token+`}]`, 1)
	w := harness.Start(t, config, map[string]string{"redis": redis.Addr})
	term := harness.Terminal{T: t, Dir: w.Dir}
	status := "weir status --admin " + w.Addr("admin")
	term.Run(status, 0, "ready", "WEIR_TOKEN")
	term.Run(status+" --json", 0, `"ready": true`)
	term.Run(status+" --token wrong", 1, "does not match any entry")
	term.Run("weir reload --admin "+w.Addr("admin"), 1, "--token")
	term.Run("weir status --json --admin "+harness.FreeAddr(t), 1, `"ready": false`)
	term.Run(`WEIR_TOKEN=$'\xef\xbb\xbf`+token+` \r' `+status, 0, "redis is up")

	status += " --token " + token
	term.Run("redis-cli -u redis://"+redis.Addr+" <<<$'config set maxmemory-policy volatile-lru\\nconfig set maxmemory 1'", 0)
	harness.Eventually(t, 10*time.Second, "both are logged", func() bool {
		return strings.Contains(w.Log.String(), "out of memory") && strings.Contains(w.Log.String(), "noeviction")
	})
	term.Run(status, 0, "redis is down", "OOM", "noeviction")
	term.Run(status+" --json", 0, `"maxmemory_policy": "volatile-lru"`)
	term.Run("curl -s --oauth2-bearer "+token+" "+w.AdminURL("/metrics"), 0, "weir_redis_up 0")

	w.WriteConfig(strings.Replace(config, `"@admin"`, `"@secure", cert: `+cert+`, key: `+key, 1))
	harness.Eventually(t, 10*time.Second, "reload", func() bool { return strings.Contains(w.Log.String(), "reloaded") })
	term.Run("weir status --admin http://"+w.Addr("secure"), 0, "ready", "verified")
	term.Run("weir status --admin https://"+w.Addr("secure")+" --token "+token, 0, "ready", "verified")
	term.Run("weir reload --admin "+w.Addr("secure"), 1, "--admin https://")
}

func TestWarningsAreShown(t *testing.T) {
	t.Parallel()
	dir, key := t.TempDir(), harness.NewKey(t)
	template := &x509.Certificate{DNSNames: []string{"api.test"}, NotAfter: time.Date(2020, 2, 1, 0, 0, 0, 0, time.UTC)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	harness.NoError(t, err)
	harness.WritePEM(t, dir+"/old.pem", "CERTIFICATE", der)
	der, err = x509.MarshalPKCS8PrivateKey(key)
	harness.NoError(t, err)
	harness.WritePEM(t, dir+"/old.key", "PRIVATE KEY", der)
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web", tls: true}]
tls: {certificates: [{cert: "@pki/old.pem", key: "@pki/old.key"}]}
routes: [{name: all, respond: {body: a}}, {name: hidden, match: {path: /b}, respond: {body: b}}]
`, map[string]string{"pki": dir})
	term := harness.Terminal{T: t, Dir: w.Dir}
	for _, line := range []string{
		"weir validate config.yaml",
		"weir validate --json config.yaml 2>/dev/null",
		"weir reload --admin " + w.Addr("admin"),
		"curl -s --data-binary @config.yaml " + w.AdminURL("/api/v1/config/validate"),
	} {
		term.Run(line, 0, "warning", "2020-02-01", "route hidden")
	}
	harness.Eventually(t, 5*time.Second, "start and reload log both", func() bool {
		return strings.Count(w.Log.String(), "2020-02-01") >= 2 && strings.Count(w.Log.String(), "route hidden") >= 2
	})
	term.Run("sed /^routes/d config.yaml | weir validate -", 0, "no route")
	term.Run("echo 'bogus: 1' | weir validate --json - 2>/dev/null", 1, `"valid": false`, `"line": 1`, "bogus")
	term.Run("weir validate a.yaml -c b.yaml", 2, "not both")
}
