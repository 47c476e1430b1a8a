package gateway

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"weir/internal/config"
	"weir/internal/telemetry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// parse reads a configuration; a listener called web is there already.
func parse(t testing.TB, yaml string) *config.Config {
	t.Helper()
	const web = "listeners: [{name: web, address: '127.0.0.1:0'}]\n"
	c, err := config.Parse("test.yaml", []byte(web+yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// newGateway returns a gateway with yaml in force, which ends with the test.
func newGateway(t testing.TB, yaml string) *Gateway {
	t.Helper()
	g := New(Options{Hub: telemetry.NewHub(), Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(g.Close)
	reload(t, g, yaml)
	return g
}

func reload(t testing.TB, g *Gateway, yaml string) {
	t.Helper()
	s, err := g.Compile(parse(t, yaml))
	if err != nil {
		t.Fatal(err)
	}
	g.Install(s)
}

// poolYAML is a configuration with one pool of these endpoints, and a route to it for every path.
func poolYAML(pool string, endpoints ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "pools:\n  - name: api\n    health: {panic: 0%%, passive: {consecutive_failures: 0, error_rate: 0%%}}\n    breaker: {failure_threshold: 0}\n%s    endpoints:\n", pool)
	for _, e := range endpoints {
		fmt.Fprintf(&b, "      - {address: '%s'}\n", e)
	}
	return b.String()
}
