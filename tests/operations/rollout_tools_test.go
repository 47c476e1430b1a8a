package operations

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/tests/harness"
)

const beforeANewService = `
listeners: [{name: web, address: ":8000"}, {name: inner, address: "127.0.0.1:8001"}]
pools:
  - {name: app, endpoints: [{address: "192.0.2.1:3000"}]}
  - {name: reports, endpoints: [{address: "192.0.2.2:4000"}]}
routes:
  - {name: app, pool: app}
policies:
  - {name: app-rate, routes: [app], dimensions: [ip], limit: 100, window: 1m}
`

var withANewService = strings.NewReplacer(
	"routes:\n", "routes:\n  - {name: reports, match: {path: /reports/*}, pool: reports, auth: {require: [key]}}\n",
	"policies:\n", "policies:\n  - {name: reports-rate, routes: [reports], dimensions: [customer], limit: 1, window: 1h}\n",
).Replace(beforeANewService)

func terminalWithFiles(t *testing.T, files map[string]string) harness.Terminal {
	t.Helper()
	term := harness.Terminal{T: t, Dir: t.TempDir()}
	for name, text := range files {
		harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, name), []byte(text), 0o644))
	}
	return term
}

func TestDiffAcceptsANewServiceWithItsOwnLimit(t *testing.T) {
	t.Parallel()
	term := terminalWithFiles(t, map[string]string{
		"old.yaml":  beforeANewService,
		"new.yaml":  withANewService,
		"leak.yaml": strings.Replace(withANewService, "pool: reports", "pool: app", 1),
	})
	term.Run("weir diff old.yaml new.yaml --fail-on exposure", 0)
	term.Run("weir diff old.yaml leak.yaml --fail-on exposure", 1, "policy app-rate")
}

func TestSimulateReplaysTheRouteOfAnotherListener(t *testing.T) {
	t.Parallel()
	const line = `{"time":"2026-01-31T12:00:00Z","client":"10.0.0.1","method":"GET","path":"/reports/a","route":"reports","customer":"acme","status":200}` + "\n"
	term := terminalWithFiles(t, map[string]string{
		"config.yaml": strings.Replace(withANewService, "/reports/*", "/reports/*, listeners: [inner]", 1),
		"access.log":  strings.Repeat(line, 3),
	})
	term.Run("weir simulate --log access.log --policy config.yaml --json", 0, `"refused": 2,`)
}
