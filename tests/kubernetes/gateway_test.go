//go:build linux

package kubernetes

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// gateway is a Gateway named public, in a namespace of its own. It admits the routes of all namespaces.
type gateway struct {
	t         *testing.T
	namespace string
	url       string
}

// createGateway installs the controller with its default values, and waits for the Gateway's three pods.
func createGateway(t *testing.T, namespace string) *gateway {
	t.Helper()
	return createGatewayWith(t, namespace, "{}")
}

// quickRollouts are values of the chart that leave enough time for kube-proxy, but not for a cloud's load balancer.
const quickRollouts = "gateways: {workload: {shutdown: {delaySeconds: 5}}}"

func createGatewayWith(t *testing.T, namespace, values string) *gateway {
	t.Helper()
	installController(t, values)
	g := &gateway{t: t, namespace: namespace}
	apply(t, namespaceYAML(namespace)+fmt.Sprintf(`
---
apiVersion: v1
kind: ConfigMap
metadata: {namespace: %[1]s, name: public}
data:
  config.yaml: 'dimensions: [{name: tenant, from: "header:x-tenant"}]'
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {namespace: %[1]s, name: public}
spec:
  gatewayClassName: weir
  infrastructure: {parametersRef: {group: "", kind: ConfigMap, name: public}}
  allowedListeners: {namespaces: {from: All}}
  listeners: [{name: http, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}]
`, namespace))
	t.Cleanup(func() { g.kubectl("delete", "gateway", "public", "--ignore-not-found") })
	g.kubectl("wait", "gateway/public", "--for=condition=Programmed", "--timeout=3m")
	g.kubectl("wait", "deployment/public-weir", "--for=jsonpath={.status.readyReplicas}=3", "--timeout=3m")
	address := g.kubectl("get", "gateway/public", "--output=jsonpath={.status.addresses[0].value}")
	must(t, await("kube-proxy has the Service", func() error { return dial(address + ":80") }))
	g.url = "http://" + address
	return g
}

func (g *gateway) kubectl(args ...string) string {
	g.t.Helper()
	return mustRun(g.t, append([]string{"kubectl", "--namespace", g.namespace}, args...)...)
}

// show returns a function that gets an object as JSON.
func (g *gateway) show(object string) func() (string, error) {
	return func() (string, error) {
		return run("kubectl", "--namespace", g.namespace, "get", object, "--output=json")
	}
}

func (g *gateway) awaitRollout() {
	g.t.Helper()
	g.kubectl("rollout", "status", "deployment/public-weir", "--timeout=3m")
}

// podURLs returns the addresses of the three pods that are not stopping.
func (g *gateway) podURLs() []string {
	g.t.Helper()
	const template = `{{range .items}}{{if not .metadata.deletionTimestamp}}http://{{.status.podIP}} {{end}}{{end}}`
	urls := strings.Fields(g.kubectl("get", "pods", "--selector=gateway.networking.k8s.io/gateway-name=public", "--output=go-template="+template))
	if len(urls) != 3 {
		g.t.Fatalf("the Gateway has the pods %v, want three", urls)
	}
	return urls
}

// route returns an HTTPRoute for the path /name. rule has the rest of its only rule.
func (g *gateway) route(namespace, name, rule string) string {
	return fmt.Sprintf(`
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: %s, name: %s}
spec:
  parentRefs: [{namespace: %s, name: public}]
  rules: [{matches: [{path: {value: /%[2]s}}], %[4]s}]
`, namespace, name, g.namespace, rule)
}

const toApp = "backendRefs: [{name: app, port: 80}]"

// policy returns a Policy for the HTTPRoute or the Service with the same name.
func policy(namespace, kind, name, spec string) string {
	group := map[string]string{"HTTPRoute": "gateway.networking.k8s.io"}[kind]
	return fmt.Sprintf(`
---
apiVersion: weir.dev/v1alpha1
kind: Policy
metadata: {namespace: %s, name: %s}
spec: {targetRefs: [{group: %q, kind: %s, name: %[2]s}], %[5]s}
`, namespace, name, group, kind, spec)
}

// awaitOnEveryPod waits until each pod's response to a path has all texts.
func (g *gateway) awaitOnEveryPod(path string, texts ...string) {
	g.t.Helper()
	for _, url := range g.podURLs() {
		awaitOutput(g.t, fetch(url+path), texts...)
	}
}

// backend is a server on the node. It answers with its request's X-Echo header.
type backend struct {
	port int

	delay          atomic.Int64 // Each request takes this many milliseconds.
	inFlight, peak atomic.Int64
}

func startBackend(t *testing.T) *backend {
	listener, err := net.Listen("tcp", nodeIP+":0")
	must(t, err)
	b := &backend{port: listener.Addr().(*net.TCPAddr).Port}
	server := &http.Server{Handler: b}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return b
}

func (b *backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	now := b.inFlight.Add(1)
	for peak := b.peak.Load(); now > peak && !b.peak.CompareAndSwap(peak, now); {
		peak = b.peak.Load()
	}
	time.Sleep(time.Duration(b.delay.Load()) * time.Millisecond)
	b.inFlight.Add(-1)
	io.WriteString(w, "echo: "+r.Header.Get("X-Echo"))
}

// service returns a Service whose only endpoint is the backend.
func (b *backend) service(namespace, name string) string {
	return fmt.Sprintf(`
---
{apiVersion: v1, kind: Service, metadata: {namespace: %s, name: %s}, spec: {clusterIP: None, ports: [{name: http, port: 80}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {namespace: %[1]s, name: %[2]s, labels: {kubernetes.io/service-name: %[2]s}}
addressType: IPv4
ports: [{name: http, port: %[3]d}]
endpoints: [{addresses: [%[4]s]}]
`, namespace, name, b.port, nodeIP)
}

// echoing returns a rule's filter that has the backend answer with text.
func echoing(text string) string {
	return fmt.Sprintf(`filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: X-Echo, value: %q}]}}]`, text)
}
