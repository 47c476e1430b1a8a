package operations

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/tests/harness"
)

const diffedConfig = `
node: {name: test, data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
cluster: {enabled: true, bind: "@gossip"}
listeners: [{name: web, address: "@web"}]
pools: [{name: app, demo: {}}]
routes:
  - {name: orders, match: {path: /orders}, pool: app, auth: {require: [key]}}
  - {name: admin, match: {path: /admin/*}, pool: app, allow: [10.0.0.0/8]}
  - {name: rest, pool: app}
policies:
  - {name: daily, dimensions: [ip], algorithm: quota, limit: 1000, window: day, scope: local}
  - {name: hourly, dimensions: [ip], limit: 100, window: 1h, scope: local}
  - {name: raised, dimensions: [host], limit: 10, window: 1h, scope: local}
`

type diffReport struct {
	Changes   []struct{ Path string }
	Exposures []struct{ Message string }
	Resets    []string
	Restart   []string
}

// diffAndReload applies pairs of replacements to the original file. It returns the output of weir diff and weir reload.
func diffAndReload(t *testing.T, w *harness.Weir, original string, edits ...string) (report diffReport, reload string) {
	t.Helper()
	term := harness.Terminal{T: t, Dir: w.Dir}
	edited := strings.NewReplacer(edits...).Replace(original)
	harness.NoError(t, os.WriteFile(filepath.Join(w.Dir, "old.yaml"), []byte(original), 0o644))
	harness.NoError(t, os.WriteFile(filepath.Join(w.Dir, "new.yaml"), []byte(w.Expand(edited)), 0o644))
	out, err := term.Command(t.Context(), "weir diff old.yaml new.yaml --json").Output()
	harness.NoError(t, err)
	harness.NoError(t, json.Unmarshal(out, &report))
	out, _ = term.Command(t.Context(), "mv new.yaml config.yaml && weir reload --admin "+w.Addr("admin")).CombinedOutput()
	return report, string(out)
}

func TestDiffAgreesWithReload(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, diffedConfig, map[string]string{})
	original := harness.ReadPage(t, w.Config)

	needsRestart := func(key, from, to string) {
		t.Helper()
		report, reload := diffAndReload(t, w, original, from, to)
		section, _, _ := strings.Cut(key, ".")
		if !slices.Equal(report.Restart, []string{key}) || !strings.Contains(reload, "restart") || !strings.Contains(reload, section) {
			t.Errorf("%s: diff lists %q, and the reload says: %s", key, report.Restart, reload)
		}
	}
	needsRestart("usage.timezone", "pools:", "usage: {timezone: Asia/Tokyo}\npools:")
	needsRestart("usage.postgres", "pools:", "usage: {postgres: 'host=127.0.0.1 dbname=weir'}\npools:")
	needsRestart("node.name", "name: test", "name: other")
	needsRestart("node.data_dir", "data_dir: data", "data_dir: other")
	needsRestart("cluster.enabled", "enabled: true", "enabled: false")
	needsRestart("cluster.name", "enabled: true", "enabled: true, name: other")
	needsRestart("cluster.bind", w.Addr("gossip"), "@other")
	needsRestart("cluster.advertise", "enabled: true", "enabled: true, advertise: 127.0.0.2")
	needsRestart("cluster.interval", "enabled: true", "enabled: true, interval: 333ms")
	needsRestart("cluster.key", "enabled: true", "enabled: true, key: AAAAAAAAAAAAAAAAAAAAAA==")
	needsRestart("control.members", "pools:", "control: {members: [test]}\npools:")
	needsRestart("control.history", "pools:", "control: {history: 50}\npools:")

	report, reload := diffAndReload(t, w, original,
		", auth: {require: [key]}", "",
		"  - {name: admin, match: {path: /admin/*}, pool: app, allow: [10.0.0.0/8]}\n", "",
		"window: day", "window: month",
		"name: hourly", "name: per-hour",
		"limit: 10,", "limit: 20,")
	if len(report.Exposures) != 2 || len(report.Resets) != 2 || len(report.Restart) != 0 {
		t.Errorf("want 2 exposures, 2 resets and no restart, got %+v", report)
	}
	predicted := report.Resets
	for _, e := range report.Exposures {
		predicted = append(predicted, e.Message)
	}
	var reported []string
	for line := range strings.Lines(reload) {
		if warning, ok := strings.CutPrefix(strings.TrimSpace(line), "warning: "); ok {
			reported = append(reported, warning)
		}
	}
	slices.Sort(predicted)
	slices.Sort(reported)
	if !slices.Equal(predicted, slices.Compact(reported)) {
		t.Errorf("diff predicts %q, and the reload says:\n%s", predicted, reload)
	}
}

func TestDiffOfCheckouts(t *testing.T) {
	t.Parallel()
	term := harness.Terminal{T: t, Dir: t.TempDir()}
	harness.NoError(t, os.CopyFS(term.Dir, os.DirFS("../internal/cli/confdiff/testdata")))
	const checkouts = "cd includes/new && weir diff ../old/weir.yaml weir.yaml"
	term.Run(checkouts, 0, "the removed route admin", "- listeners[0].deny[0]: 192.0.2.1")
	term.Run(checkouts+" --fail-on exposure --format markdown", 1, "```diff", "--fail-on exposure: found 1")
	term.Run(checkouts+" --fail-on reset,restart", 0)
	term.Run(checkouts+" --fail-on ''", 2, "--fail-on must be")
	term.Run(checkouts+" --fail-on exposures", 2, "--fail-on must be")
	term.Run(checkouts+" --json --format markdown", 2, "choose one format")

	term.Run("weir diff <(cat edit/old/weir.yaml) edit/new/weir.yaml --fail-on restart", 1, "usage.timezone")
	term.Run("weir diff - secrets/old/weir.yaml --fail-on change <secrets/old/weir.yaml", 0, "No changes.")
	term.Run("weir diff <(cat includes/old/weir.yaml) includes/new/weir.yaml", 1, "check out both versions")
	term.Run("weir diff <(true) edit/new/weir.yaml", 1, "the file is empty")

	term.Run(`sed -i 's,teams/\*.yaml,"${TEAMS}/*.yaml",' includes/*/weir.yaml`, 0)
	term.Run(checkouts, 1, "TEAMS is not set", "--var NAME=VALUE")
	term.Run(checkouts+" --var TEAMS=teams", 0, "the removed route admin")

	term.Run("sed -i 's/pool: app/pool: ap/' includes/old/teams/z.yaml", 0)
	term.Run("weir diff edit/old/weir.yaml includes/old/weir.yaml --var TEAMS=teams", 1, "includes/old/teams/z.yaml:1:", "did you mean app?")
}
