package manual

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// TestReadmeOnThreeHosts follows the README's section, with a fourth host for the server and the client.
func TestReadmeOnThreeHosts(t *testing.T) {
	t.Parallel()
	hosts := harness.NewNetwork(t, 4).Spaces
	outside := harness.Terminal{T: t, Dir: t.TempDir(), In: hosts[3]}
	outside.Run("weir init --fleet", 0, "keygen")
	file := harness.ReadPage(t, filepath.Join(outside.Dir, "config.yaml"))
	if shown, _ := harness.ReadmeFiles(t); strings.TrimSpace(shown) != strings.TrimSpace(file) {
		t.Fatalf("the README differs from weir init --fleet:\n%s", file)
	}
	var listener net.Listener
	harness.NoError(t, hosts[3].Do(func() (err error) {
		listener, err = net.Listen("tcp", hosts[3].Addr()+":3000")
		return err
	}))
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	go server.Serve(listener)
	defer server.Close()

	ownAddresses := strings.NewReplacer("10.0.0.9", hosts[3].Addr(), "10.0.0.", "10.77.0.")
	var gateways []harness.Terminal
	for i, host := range hosts[:3] {
		term := harness.Terminal{T: t, Dir: t.TempDir(), In: host}
		harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, "config.yaml"), []byte(ownAddresses.Replace(file)), 0o600))
		term.Start(fmt.Sprintf("env WEIR_CLUSTER_KEY=%s weir run --node.name gw-%d", harness.FleetKey, i+1), "msg=ready")
		gateways = append(gateways, term)
	}
	for _, term := range gateways {
		harness.Eventually(t, 20*time.Second, "three gateways share their permits", func() bool {
			_, metrics, err := harness.TryFetch(term.In.Client, "GET", "http://127.0.0.1:8080/metrics", "")
			return err == nil && strings.Contains(metrics, `weir_cluster_members{state="alive"} 3`) &&
				strings.Contains(metrics, "weir_concurrency_fleet_limit{")
		})
	}
	proof := regexp.MustCompile(`(?m)^curl .*uniq -c`).FindString(harness.ReadPage(t, "../README.md"))
	outside.Run(ownAddresses.Replace(proof), 0, "120 200", "240 429")
	// The status needs a moment to notice the refused client.
	gateways[0].Run("for _ in $(seq 50); do weir status | grep -q 'No action' && break; sleep 0.2; done", 0)
	// Permits return in batches.
	gateways[0].Run("for _ in $(seq 50); do weir status | tr -s ' ' | grep -q 'api 32 0 0 3' && break; sleep 0.2; done", 0)
	gateways[0].Run("weir status --fail-on problem | tr -s ' '", 0, "No action is needed", "GATEWAYS COORDINATOR\napi 32 0 0 3 ")

	for list, entry := range map[string]string{
		"policies": `{"name": "tight", "dimensions": ["ip"], "limit": 5, "window": "1h", "scope": "cluster"}`,
		"blocks":   `{"dimension": "ip", "value": "192.0.2.1", "note": "tight"}`,
	} {
		url := "127.0.0.1:8080/api/v1/" + list
		gateways[0].Run("curl --fail-with-body -s --retry 10 "+url+" --json '"+entry+"'", 0)
		for _, term := range gateways {
			term.Run("for _ in $(seq 50); do curl -s "+url+" | grep tight && break; sleep 0.2; done", 0, "tight")
		}
	}
}
