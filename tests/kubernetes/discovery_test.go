//go:build linux

package kubernetes

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"testing"
)

// A gateway on the node finds an application in three ways: by the API server, by SRV records and by a headless name.
func TestDiscoveryFromOutside(t *testing.T) {
	needCluster(t)
	const namespace, detour, web, admin = "outside", nodeIP + ":7443", "127.0.0.1:8000", "127.0.0.1:8080"
	kubectl := func(args ...string) { mustRun(t, append([]string{"kubectl", "--namespace", namespace}, args...)...) }
	deployApplication(t, namespace)
	kubectl("create", "serviceaccount", "gateway")
	token, err := accountToken(namespace, "gateway")
	must(t, err)
	cut := forward(t, detour, apiServer)
	gateway := exec.CommandContext(t.Context(), "weir", "run", "-c", save(t, "config.yaml", fmt.Sprintf(`
node: {data_dir: ""}
admin: {address: %q}
listeners: [{name: web, address: %q}]
alerts: {after: 1s}
pools:
  - name: slices
    discovery: {kubernetes: {service: orders, namespace: outside, port: http, api_server: "https://%s", ca: %q, token_file: %q}}
  - {name: srv, discovery: {srv: {name: _http._tcp.orders-pods.outside.svc.cluster.local, refresh: 1s}}}
  - {name: name, endpoints: [{address: "orders-pods.outside.svc.cluster.local:9000"}]}
routes:
  - {name: slices, match: {path: /slices}, pool: slices}
  - {name: srv, match: {path: /srv}, pool: srv}
  - {name: name, match: {path: /name}, pool: name}
`, admin, web, detour, certFile(), save(t, "token", token))))
	must(t, startDaemon("outside", gateway))
	t.Cleanup(func() { gateway.Wait() })
	status := func() (string, error) { return run("weir", "status", "--admin", admin) }
	request := func(path string) func() (string, error) { return fetch("http://" + web + path) }
	metrics := fetch("http://" + admin + "/metrics")

	awaitOutput(t, status, "Pool slices", "returned 403", "grant the `list` and `watch` permissions on endpointslices")
	for _, path := range []string{"/srv", "/name"} {
		awaitOutput(t, request(path), "200 OK")
	}
	kubectl("create", "role", "discovery", "--verb=list,watch", "--resource=endpointslices")
	kubectl("create", "rolebinding", "discovery", "--role=discovery", "--serviceaccount="+namespace+":gateway")
	awaitOutput(t, status, "All is well", "10.244.") // each pod by its address
	awaitOutput(t, fetch("http://"+admin+"/api/v1/pools"), "orders.outside.svc:9000", "zone-a")

	cut()
	awaitOutput(t, status, "Pool slices can't look up its endpoints", "connection refused")
	awaitOutput(t, metrics, `weir_upstream_discovery_up{pool="slices",source="Service outside/orders:http"} 0`)
	awaitOutput(t, fetch("http://"+admin+"/api/v1/alerts"), "discovery_failing")
	if passed := spend(t, "http://"+web+"/slices", "", 20); passed != 20 {
		t.Errorf("%d of 20 requests have passed without the API server", passed)
	}
	forward(t, detour, apiServer)
	awaitOutput(t, status, "All is well")

	kubectl("scale", "deployment/orders", "--replicas=0")
	awaitOutput(t, status, "no pods are ready", "DNS record not found", "no such host")
	for _, path := range []string{"/slices", "/srv", "/name"} {
		awaitOutput(t, request(path), "503", "no_endpoint")
	}
}

// fetch returns a function that gets url, and returns the response's status, reason and body.
func fetch(url string) func() (string, error) {
	return func() (string, error) {
		response, err := http.Get(url)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		return fmt.Sprintf("%s %s\n%s", response.Status, response.Header.Get("Weir-Reason"), body), err
	}
}
