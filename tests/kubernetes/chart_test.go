//go:build linux

package kubernetes

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"weir/tests/tutorial"
)

func render(t *testing.T, values string) (string, error) {
	return run("helm", "template", "weir", chart, "--namespace", "edge", "--values", save(t, "values.yaml", values))
}

// validate runs weir validate on the configuration in a release's manifests, with keys in place of the mounted Secrets.
func validate(t *testing.T, manifests, podIP string) {
	t.Helper()
	var config string
	for decoder := yaml.NewDecoder(strings.NewReader(manifests)); ; {
		var manifest struct{ Data map[string]string }
		err := decoder.Decode(&manifest)
		if err == io.EOF {
			break
		}
		must(t, err)
		config += manifest.Data["config.yaml"]
	}
	secrets := t.TempDir()
	for _, name := range []string{"admin-token", "cluster-key", "seal-key", "hash-key"} {
		must(t, writeFile(filepath.Join(secrets, "weir", name), []byte(mustRun(t, "weir", "keygen")), 0o600))
	}
	must(t, writeFile(filepath.Join(secrets, "postgres", "uri"), []byte("postgres://weir@db/weir"), 0o600))
	cmd := exec.Command("weir", "validate", "--json", "-c", save(t, "config.yaml", strings.ReplaceAll(config, "/var/run/secrets", secrets)))
	cmd.Env = []string{"POD_NAME=weir-0", "POD_IP=" + podIP}
	out, err := output(cmd)
	must(t, err)
	if !strings.Contains(out, `"warnings": []`) {
		t.Error(out)
	}
}

func TestChartRenders(t *testing.T) {
	needHelm(t)
	mustRun(t, "helm", "lint", "--strict", chart)
	const route = "routes: [{name: all, respond: {body: ok}}]"
	for name, c := range map[string]struct {
		values     string
		has, lacks []string
	}{
		"default": {
			has:   []string{"kind: StatefulSet", "kind: Secret", "kind: PodDisruptionBudget", "terminationGracePeriodSeconds: 60"},
			lacks: []string{"configMap: {name: weir}", "kind: Role", "automountServiceAccountToken: true", "kind: ServiceMonitor", "kind: Job"},
		},
		"a model API": {
			values: "config: {pools: [{name: a, demo: {}}], routes: [{name: a, pool: a, api: openai}]}",
			has:    []string{"shutdown_timeout: 600s", "terminationGracePeriodSeconds: 630"},
		},
		"a slow model": {
			values: "config: {pools: [{name: a, demo: {}}], routes: [{name: a, pool: a, api: openai, timeout: 1h30m}]}",
			has:    []string{"shutdown_timeout: 5400s", "terminationGracePeriodSeconds: 5430"},
		},
		"a model API and a written timeout": {
			values: "{shutdown: {timeoutSeconds: 20}, config: {pools: [{name: a, demo: {}}], routes: [{name: a, pool: a, api: openai}]}}",
			has:    []string{"shutdown_timeout: 20s", "terminationGracePeriodSeconds: 50"},
		},
		"a load balancer": {values: "service: {type: LoadBalancer}", has: []string{"minReadySeconds: 25"}},
		"existing secrets": {
			values: "{replicas: null, existingSecret: keys, postgres: {existingSecret: db-app}, importUsage: {pods: [3]}, serviceMonitor: {enabled: true}}",
			has:    []string{"kind: Deployment", `secretName: "keys"`, `secretName: "db-app"`, "kind: ServiceMonitor"},
			lacks:  []string{"kind: Secret", "kind: StatefulSet", "kind: Job", "members:", "replicas:"},
		},
		"one gateway": {
			values: "{replicas: 1, raft: {members: 1}, restartOnChange: false, importUsage: {pods: [0, 1]}}",
			has:    []string{"claimName: data-weir-1", "configMap: {name: weir}"},
			lacks:  []string{"claimName: data-weir-0"},
		},
		"own listeners and tokens": {
			values: `
service: {ports: {Public_API: 443}}
config:
  listeners: [{name: Public_API, address: "[::]:8443"}, {name: inner, address: ":9000"}]
  admin: {tokens: [{name: reader, token: "file:/var/run/secrets/weir/hash-key"}]}
  usage: {enabled: false}
  ` + route,
			has:   []string{`"public-api", port: 443, targetPort: 8443`, "port: 9000, targetPort: 9000", "name: reader", "name: helm", "enabled: false"},
			lacks: []string{"8000", "name: demo"},
		},
		"protocols of ports": {
			values: `
service: {appProtocols: {calls: kubernetes.io/h2c}}
config:
  trusted_proxies: [10.0.0.0/8]
  listeners: [{name: a, address: ":1"}, {name: b, address: ":2", proxy_protocol: true}, {name: calls, address: ":3"}]
  ` + route,
			has: []string{
				`1, protocol: TCP, appProtocol: "http"`, `2, protocol: TCP, appProtocol: "tcp"`, `3, protocol: TCP, appProtocol: "kubernetes.io/h2c"`,
				"admin, appProtocol: http}", "cluster, appProtocol: tcp}", "metrics, appProtocol: http}",
			},
		},
		"OpenShift assigns the user": {
			values: "{openShift: true, importUsage: {pods: [3]}}",
			has:    []string{"kind: Job", "runAsNonRoot: true"},
			lacks:  []string{"65532"},
		},
		"the demonstration shares its permits": {has: []string{"concurrency:\n        scope: cluster"}},
		"the chart adds no scope": {
			values: "config: {backpressure: {concurrency: {algorithm: gradient}, signals: {endpoints: off}}, " + route + "}",
			has:    []string{`endpoints: "off"`},
			lacks:  []string{"scope:"},
		},
		"words that YAML 1.1 changes": {
			values: `
config:
  telemetry: {access_log: {output: off}}
  pools: [{name: api, discovery: {kubernetes: {service: api}}, retry: {on: [connect]}, load_metric: off}]
  routes: [{name: all, pool: api, latency_target: off}]
  usage: {accept_crashes: off}
  policies: [{name: big, limit: 5000000000, window: 1s, mode: off}]`,
			has: []string{
				`output: "off"`, `load_metric: "off"`, `latency_target: "off"`, `accept_crashes: "off"`, `"on":`,
				"limit: 5000000000", "kind: Role", "automountServiceAccountToken: true",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			manifests, err := render(t, c.values)
			must(t, err)
			for _, text := range c.has {
				if !strings.Contains(manifests, text) {
					t.Errorf("the manifests lack %q", text)
				}
			}
			for _, text := range c.lacks {
				if strings.Contains(manifests, text) {
					t.Errorf("the manifests have %q", text)
				}
			}
			validate(t, manifests, "fd00::5")
		})
	}
}

// Azure probes a load balancer's http and https ports with GET /. Istio prefers appProtocol to a port's name.
func TestAppProtocolKeepsProbesAndPortNames(t *testing.T) {
	needHelm(t)
	const listeners = `
config:
  listeners:
    - {name: web, address: ":1"}
    - {name: secure, address: ":2", tls: true}
    - {name: http, address: ":3"}
    - {name: https-api, address: ":4", tls: true}
    - {name: grpc, address: ":5"}
    - {name: GRPC_Web, address: ":6"}
    - {name: http2-api, address: ":7"}
    - {name: tcp-api, address: ":8"}
    - {name: tls, address: ":9", tls: true}
    - {name: httpbin, address: ":10"}
    - {name: grpc-chosen, address: ":11"}`
	for serviceType, want := range map[string][]string{
		"ClusterIP":    {"http", "https", "http", "https", "", "", "", "", "", "http", "http"},
		"LoadBalancer": {"tcp", "tcp", "", "", "", "", "", "tcp", "", "tcp", "http"},
	} {
		manifests, err := render(t, "service: {type: "+serviceType+", appProtocols: {grpc-chosen: http}}"+listeners)
		must(t, err)
		var got []string
		for _, port := range regexp.MustCompile(`targetPort: \d+, protocol: TCP(?:, appProtocol: "(.+)")?}`).FindAllStringSubmatch(manifests, -1) {
			got = append(got, port[1])
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the ports have %q, want %q", serviceType, got, want)
		}
	}
}

func TestChartRefusesFaults(t *testing.T) {
	needHelm(t)
	for values, want := range map[string]string{
		"replica: 5":                                         "replica",
		"raft: {members: 2}":                                 "members",
		"replicas: null":                                     "autoscaling needs PostgreSQL",
		"replicas: 2":                                        "lower raft.members first",
		"postgres: {url: a, existingSecret: b}":              "not both",
		"config: {cluster: {bind: ':1'}}":                    "config.cluster.bind: the chart sets this key",
		"config: {shutdown_timeout: 5m}":                     "use the chart's shutdown values",
		"config: {listeners: [{name: a, address: ':8080'}]}": "port 8080 is reserved",
		"config: {listeners: [{name: a, address: '${AT}'}]}": "needs a port",

		"{service: {type: LoadBalancer}, config: {listeners: [{name: a, address: ':1', decide: rls}]}}": "makes decisions for other proxies",
	} {
		if _, err := render(t, values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}

func TestDocumentedValues(t *testing.T) {
	needHelm(t)
	page, err := os.ReadFile("../../docs/kubernetes.md")
	must(t, err)
	manifests, err := render(t, tutorial.CodeBlocks(string(page), "yaml helm"))
	must(t, err)
	validate(t, manifests, "10.0.0.5")
}

func TestChartKeepsPodsForAServiceAnnotation(t *testing.T) {
	needHelm(t)
	args := []string{"helm", "template", "weir", chart, "--show-only=templates/statefulset.yaml"}
	if mustRun(t, args...) != mustRun(t, append(args, "--set=service.annotations.a=b")...) {
		t.Error("the annotation changes the StatefulSet")
	}
}
