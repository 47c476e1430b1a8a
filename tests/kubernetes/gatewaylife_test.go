//go:build linux

package kubernetes

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/tests/tutorial"
)

// putCertificate writes a new certificate, whose common name is serial, into a Secret.
func putCertificate(t *testing.T, namespace, secret, serial string) {
	cert, key := filepath.Join(t.TempDir(), "crt"), filepath.Join(t.TempDir(), "key")
	mustRun(t, "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "90", "-keyout", key, "-out", cert,
		"-subj", "/CN="+serial, "-addext", "subjectAltName=DNS:shop.example.com")
	apply(t, mustRun(t, "kubectl", "--namespace", namespace, "create", "secret", "tls", secret, "--cert", cert, "--key", key,
		"--dry-run=client", "--output=yaml"))
}

// visit returns a function that gets a URL with a Host header, and returns the status, the Location and the certificate's name.
func visit(url, host string) func() (string, error) {
	return func() (string, error) {
		request, err := http.NewRequest(http.MethodGet, url, nil)
		if err != nil {
			return "", err
		}
		request.Host = host
		name, _, _ := strings.Cut(host, ":")
		transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{ServerName: name, InsecureSkipVerify: true}}
		response, err := transport.RoundTrip(request)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		seen := fmt.Sprintf("%s to %q", response.Status, response.Header.Get("Location"))
		if response.TLS != nil {
			seen += " from " + response.TLS.PeerCertificates[0].Subject.CommonName
		}
		return seen, nil
	}
}

// These are the steps at which users of other Gateways have reported faults.
func TestGatewayAPISecondDay(t *testing.T) {
	needGatewayAPI(t)
	const team, host = "second-day", "shop.example.com"
	g := createGateway(t, team)
	secureURL := strings.Replace(g.url, "http:", "https:", 1)
	status := func(object string) func() (string, error) {
		return func() (string, error) {
			return run("kubectl", "--namespace", team, "get", object, "--output=jsonpath={.status}")
		}
	}
	awaitWithout := func(object, text string) {
		t.Helper()
		must(t, await(object+" loses "+text, func() error {
			if out, err := status(object)(); err != nil || strings.Contains(out, text) {
				return fmt.Errorf("%s: %w", out, err)
			}
			return nil
		}))
	}
	app := startBackend(t)
	apply(t, app.service(team, "app")+g.route(team, "steady", toApp))
	g.awaitOnEveryPod("/steady", "200 OK")
	traffic := startLoad(t, g.url+"/steady", "")

	traffic.during(t, "a first certificate, as cert-manager gets it", func() {
		apply(t, app.service(team, "solver")+`---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {namespace: second-day, name: shop}
spec:
  parentRef: {name: public}
  listeners:
    - {name: http, port: 80, protocol: HTTP, hostname: shop.example.com}
    - {name: https, port: 443, protocol: HTTPS, hostname: shop.example.com, tls: {certificateRefs: [{name: shop}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: second-day, name: redirect}
spec:
  parentRefs: [{kind: ListenerSet, name: shop, sectionName: http}]
  rules:
    - filters: [{type: RequestRedirect, requestRedirect: {scheme: https, statusCode: 301}}]
    - matches: [{path: {type: Exact, value: /.well-known/acme-challenge/token}}]
      backendRefs: [{name: solver, port: 80}]`)
		awaitOutput(t, visit(g.url+"/.well-known/acme-challenge/token", host), "200 OK")
		awaitOutput(t, status("listenerset/shop"), "InvalidCertificateRef")
		g.kubectl("delete", "service/solver")
		awaitOutput(t, visit(g.url+"/.well-known/acme-challenge/token", host), "500 ")
		awaitOutput(t, visit(g.url+"/a%20b?q=1", host+":80"), `301 Moved Permanently to "https://shop.example.com/a%20b?q=1"`)
		putCertificate(t, team, "shop", "first")
		awaitOutput(t, visit(secureURL, host), "404 ", "from first") // The listener has no route.
		awaitWithout("listenerset/shop", "InvalidCertificateRef")
	})
	traffic.during(t, "a renewal", func() {
		putCertificate(t, team, "shop", "second")
		awaitOutput(t, visit(secureURL, host), "from second")
	})
	traffic.during(t, "a route that is mended and then detached", func() {
		broken := toApp + "}, {" + toApp + ", sessionPersistence: {type: Header, header: {name: s}}, matches: [{path: {value: /session}}]"
		apply(t, g.route(team, "mended", broken))
		awaitOutput(t, status("httproute/mended"), "PartiallyInvalid")
		g.kubectl("patch", "httproute/mended", "--subresource=status", "--type=json", `--patch=[{"op": "add", "path": "/status/parents/-",
			"value": {"parentRef": {"name": "theirs"}, "controllerName": "example.com/other", "conditions": [{"type": "Accepted",
			"status": "True", "reason": "Accepted", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"}]}}]`)
		apply(t, g.route(team, "mended", toApp))
		awaitWithout("httproute/mended", "PartiallyInvalid")
		apply(t, strings.Replace(g.route(team, "mended", toApp), "name: public", "name: theirs", 1))
		awaitWithout("httproute/mended", "weir.dev")
		awaitOutput(t, status("httproute/mended"), "example.com/other")
		g.awaitOnEveryPod("/mended", "404 ")
	})
	traffic.during(t, "broken parameters", func() {
		g.kubectl("patch", "configmap/public", `--patch={"data": {"workload.yaml": "replica: 1"}}`)
		awaitOutput(t, status("gateway/public"), "InvalidParameters", `unknown field \"replica\"`)
		g.kubectl("patch", "configmap/public", `--patch={"data": {"workload.yaml": null}}`)
		g.kubectl("wait", "gateway/public", "--for=condition=Programmed")
	})
	traffic.during(t, "leaving the replicas to an autoscaler", func() {
		g.kubectl("patch", "configmap/public", `--patch={"data": {"workload.yaml": "replicas: null"}}`)
		apply(t, g.route(team, "scaled", toApp))
		g.awaitOnEveryPod("/scaled", "200 OK")
		g.kubectl("wait", "gateway/public", "--for=condition=Programmed")
		if replicas := g.kubectl("get", "deployment/public-weir", "--output=jsonpath={.spec.replicas}"); replicas != "3" {
			t.Errorf("the Deployment has %s replicas", replicas)
		}
	})
	traffic.during(t, "a deleted configuration", func() {
		g.kubectl("delete", "secret/public-weir-config", "--wait=false")
		g.kubectl("delete", "role/public-weir", "--wait=false")
		apply(t, g.route(team, "after", toApp))
		g.awaitOnEveryPod("/after", "200 OK")
	})
	traffic.during(t, "helm uninstall, and a new installation", func() {
		mustRun(t, "helm", "uninstall", "weir", "--namespace", controllerNamespace, "--wait")
		installController(t, "{}")
		apply(t, g.route(team, "again", toApp))
		g.awaitOnEveryPod("/again", "200 OK")
	})

	// None of this has replaced a pod, or left a problem behind.
	if sets := strings.Fields(g.kubectl("get", "replicasets", "--output=name")); len(sets) != 1 {
		t.Errorf("the Gateway has had the ReplicaSets %v", sets)
	}
	awaitPods(t, team, 3)
	awaitOutput(t, func() (string, error) {
		return run("kubectl", "--namespace", team, "exec", "deployment/public-weir", "--", "weir", "status")
	}, "All is well")

	// This comes last, because the first plan changes how usage is recorded, and the status then reports the earlier requests.
	traffic.during(t, "API keys, as the manual shows them", func() {
		page, err := os.ReadFile("../../docs/gateway-policies.md")
		must(t, err)
		const key = "a-key-for-the-second-day"
		digest := sha256.Sum256([]byte(key))
		config := regexp.MustCompile(`[0-9a-f]{64}`).ReplaceAllString(tutorial.CodeBlocks(string(page), "yaml owner"), fmt.Sprintf("%x", digest))
		patch, _ := json.Marshal(object{"data": object{"config.yaml": config}})
		g.kubectl("patch", "configmap/public", "--patch="+string(patch))
		apply(t, g.route(team, "paid", toApp+", filters: [{type: ExtensionRef, extensionRef: {group: weir.dev, kind: Policy, name: keyed}}]"))
		g.awaitOnEveryPod("/paid", "500 ", "invalid_route")
		apply(t, "{apiVersion: weir.dev/v1alpha1, kind: Policy, metadata: {namespace: second-day, name: keyed}, spec: {use: [keyed]}}")
		g.awaitOnEveryPod("/paid", "401 ")
		awaitOutput(t, func() (string, error) { return run("curl", "-si", "-H", "X-Api-Key: "+key, g.url+"/paid") }, "200 OK", "q=100000;")
	})
}
