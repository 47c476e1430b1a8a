package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/config"
)

func TestAutomaticValueIsQuotedUnlessANumber(t *testing.T) {
	for auto, want := range map[string]string{"10000": "k: 10000 ", "2, plus failovers": "k: 2 ", "10s, or 500ms": `k: "10s" `} {
		if line := settingLine(config.Setting{Key: "k", Value: "auto", Auto: auto}); !strings.HasPrefix(line, want) {
			t.Errorf("%q does not start with %q", line, want)
		}
	}
}

// TestSettingSources runs weir config. A case is: more lines for the file, variables and flags, and what the output must contain.
func TestSettingSources(t *testing.T) {
	const key = "c2l4dGVlbiBieXRlIGtleQ=="
	f := func(file, overrides string, want ...string) {
		t.Run(overrides, func(t *testing.T) {
			t.Chdir(filepath.Dir(write(t, "listeners: [{name: web, address: ':8000'}]\n"+file)))
			args := []string{"config"}
			for o := range strings.SplitSeq(overrides, " ") {
				if name, value, ok := strings.Cut(o, "="); strings.HasPrefix(o, "--") {
					args = append(args, o)
				} else if ok {
					t.Setenv(name, value)
				}
			}
			out, err := weir(args...)
			out = strings.Join(strings.Fields(fmt.Sprint(out, err)), " ")
			for _, w := range want {
				if !strings.Contains(out, w) {
					t.Errorf("no %q in %s", w, out)
				}
			}
			if strings.Contains(out, key) || strings.Contains(out, "hunter2") {
				t.Errorf("a secret is shown: %s", out)
			}
		})
	}
	const node = "node: {name: file}"
	f(node, "", `node.name: "file" # config.yaml:2`, `shutdown_timeout: "30s" # default`)
	f(node, "WEIR_NODE_NAME=env\r", `node.name: "env" # WEIR_NODE_NAME`)
	f(node, "WEIR_NODE_NAME=env --node.name=flag", `node.name: "flag" # --node.name`)
	f(node, "--json --changed", `[ { "key": "node.name", "value": "file", "source": "config.yaml:2" }, { "key": "listeners[0].name"`)
	f("node:", "--node.data_dir= --headers.legacy", `node.data_dir: "" # --node.data_dir`, "headers.legacy: true")
	f("", "--node.name=${A}$${B} WEIR_NODE_ZONE=${C}", `"${A}$${B}"`, `"${C}"`)
	f("node: &a {name: x}\ncluster: *a", "WEIR_NODE_NAME=y", `node.name: "y"`, `cluster.name: "x"`)
	f("telemetry: {<<: {log: {format: json}}}", "WEIR_TELEMETRY_LOG_LEVEL=warn", `log.level: "warn"`, `telemetry.log.format: "json"`)

	// Ignored variables.
	f(node, "WEIR_NODE=1 WEIR_LISTENERS=x WEIR_CLUSTER_JOIN=x WEIR_NODE_NAME= WEIR_NODE_ZONE=z", `node.name: "file"`, "cluster.join: []", `node.zone: "z"`)
	f("node: {name: 'gw-${WEIR_NODE_NAME}'}", "WEIR_NODE_NAME=1", `"gw-1" # config.yaml:2 ${WEIR_NODE_NAME}`)
	f("admin: {tokens: [{name: ops, token: '${WEIR_ADMIN_KEY}'}]}", "WEIR_ADMIN_KEY="+key, `admin.key: "" # default`)
	f("cluster: {keys: ["+key+"]}", "WEIR_CLUSTER_KEY=hunter2", `cluster.key: "" # default`, "the configuration file sets cluster.keys")
	f("cluster: {keys: []} # ${WEIR_CLUSTER_KEY}", "WEIR_CLUSTER_KEY="+key, `cluster.key: "[redacted]" # WEIR_CLUSTER_KEY`)

	// Faults name their source.
	f("bogus: 1", "WEIR_SHUTDOWN_TIMEOUT=5", `WEIR_SHUTDOWN_TIMEOUT: shutdown_timeout: "5" has no unit`, `config.yaml:2:1: unknown key "bogus"`)
	f("", "--telemetry.log.level=loud", `--telemetry.log.level: telemetry.log.level: "loud" is not one of`)
	f("", "WEIR_JWT_SECRET=hunter2", "WEIR_JWT_SECRET: jwt.secret: ")
	f("", "WEIR_ADMIN_ADDRESS=127.0.0.1:8000", "listeners[0].address: ", "(admin.address is set by WEIR_ADMIN_ADDRESS)")
	f("cluster: {keys: ["+key+"]}", "--cluster.key="+key, "(cluster.key is set by --cluster.key)")
	f("node: 5", "WEIR_NODE_NAME=a", "config.yaml:2:7: node: ")
	f("node: {name: a, name: b}", "WEIR_NODE_NAME=a", "appears twice")

	// Inherited values, and secrets outside the keys that are meant for them.
	f("pools: [{name: p, demo: {}}]", "WEIR_BACKPRESSURE_CIRCUIT_BREAKER_HALF_OPEN=7", "pools[0].breaker.half_open: 7 # WEIR_BACKPRESSURE")
	f("policies:\n- {name: a, limit: 5, window: 1m}\n- {name: b, parent: a}", "", `policies[1].window: "1m" # config.yaml:3`)
	f("routes: [{name: r, respond: {}, match: {headers: [{name: x-api-key, value: hunter2}], query: [{name: q, value: '${Q}'}]}}]", "Q=hunter2b", `"${Q}"`)
	f("jwt: {audience: api}", "WEIR_JWT_JWKS_URL=https://127.0.0.1/keys?k=hunter2", `"https://127.0.0.1/keys?[redacted]"`)
	f("pools: [{name: p, demo: {}, health: {active: {path: '/up?token=${T}'}}}]", "T=hunter2", `"/up?[redacted]"`)
	const weights = "dimensions: [{name: k, from: 'header:k', secret: true}]\nbackpressure: {queue: {weights: [{value: %s, weight: 2}]}}"
	f(fmt.Sprintf(weights, "hunter2"), "--backpressure.queue.by=k", `weights[0].value: "[redacted]"`)
	f(fmt.Sprintf(weights, "shop"), "--backpressure.queue.by=host", `weights[0].value: "shop"`)
	f("admin: {cert: config.yaml}", "WEIR_ADMIN_KEY=-----BEGIN\nhunter2", "WEIR_ADMIN_KEY: admin.key: expected a file path, but found PEM data")
}

func TestDefaultFiles(t *testing.T) {
	defer func(was []string) { defaultFiles = was }(defaultFiles)
	first, second := write(t, smallFile), write(t, smallFile)
	defaultFiles = []string{first, second}
	for _, want := range []string{first, second, exampleName} {
		if out, err := weir("config", "--changed"); err != nil || !strings.Contains(out, "# "+want) {
			t.Errorf("want %s: %s, %v", want, out, err)
		}
		os.Remove(want)
	}
}
