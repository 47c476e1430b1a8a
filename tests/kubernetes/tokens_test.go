//go:build linux

package kubernetes

import (
	"fmt"
	"net/http"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"weir/tests/tutorial"
)

// A gateway with the manual's issuer accepts service-account tokens, once its own token file holds a valid token.
func TestServiceAccountTokens(t *testing.T) {
	needCluster(t)
	const namespace, web, admin = "callers", "127.0.0.1:8001", "127.0.0.1:8081"
	kubectl := func(args ...string) string {
		return strings.TrimSpace(mustRun(t, append([]string{"kubectl", "--namespace", namespace}, args...)...))
	}
	kubectl("create", "namespace", namespace)
	kubectl("create", "serviceaccount", "gateway")
	kubectl("create", "serviceaccount", "client")
	page, err := os.ReadFile("../../docs/authentication.md")
	must(t, err)
	tokenFile := save(t, "token", "an-outdated-token")
	const account = "/var/run/secrets/kubernetes.io/serviceaccount/"
	recipe := strings.NewReplacer(
		account+"token", tokenFile,
		account+"ca.crt", certFile(),
		"kubernetes.default.svc/", apiServiceIP+"/", // the certificate has only addresses
	).Replace(tutorial.CodeBlocks(string(page), "yaml pod"))
	gateway := exec.CommandContext(t.Context(), "weir", "run", "-c", save(t, "config.yaml", recipe+fmt.Sprintf(`
node: {data_dir: ""}
admin: {address: %q}
listeners: [{name: web, address: %q}]
pools: [{name: echo, demo: {}}]
routes: [{name: api, pool: echo, auth: {require: [jwt]}}]
`, admin, web)))
	must(t, startDaemon("tokens", gateway))
	t.Cleanup(func() { _ = gateway.Wait() }) // the context has killed it
	status := func() (string, error) { return run("weir", "status", "--admin", admin) }
	request := func(audience string) func() (string, error) {
		token := kubectl("create", "token", "client", "--audience", audience)
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+web, nil)
		must(t, err)
		r.Header.Set("Authorization", "Bearer "+token)
		return func() (string, error) {
			response, err := http.DefaultClient.Do(r)
			if err != nil {
				return "", err
			}
			defer response.Body.Close()
			dump, err := httputil.DumpResponse(response, true)
			return string(dump), err
		}
	}

	awaitOutput(t, status, "status 401")
	awaitOutput(t, request("api"), "HTTP/1.1 503")
	renewed := filepath.Join(filepath.Dir(tokenFile), "renewed")
	must(t, os.WriteFile(renewed, []byte(kubectl("create", "token", "gateway")), 0o600))
	must(t, os.Rename(renewed, tokenFile))
	awaitOutput(t, request("api"), "HTTP/1.1 200", namespace)
	awaitOutput(t, request("another"), "HTTP/1.1 401", "a different audience")
	awaitOutput(t, status, "All is well")
}
