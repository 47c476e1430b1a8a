package operations

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"weir/tests/harness"
)

// capped returns a command line that runs weir with so much memory and so many seconds of CPU. A busy machine uses up neither.
func capped(t *testing.T, mebibytes, seconds int) []string {
	if harness.Raced {
		t.Skip("the race detector needs more than the caps")
	}
	return []string{"prlimit", fmt.Sprintf("--data=%d", mebibytes<<20), fmt.Sprintf("--cpu=%d", seconds), "env", "GOMAXPROCS=2", harness.Bin}
}

// numberedText repeats a text, with # replaced by 0, 1 and so on.
func numberedText(n int, text string) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i)))
	}
	return all.String()
}

func backupOf(entries string) string {
	return `{"weir_control_backup": 1, "log": "x", "revision": 1, "entries": [` + strings.TrimSuffix(entries, ",") + `]}`
}

func TestFilesBeyondTheirLimit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	merges := "policies:\n- &a0 {name: a, limit: 1}\n"
	for i := range 13 {
		merges += fmt.Sprintf("- &a%d {<<: [%s]}\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 9))
	}
	for name, text := range map[string]string{
		"merges.yaml": merges,
		"list.yaml":   "policies: [" + strings.Repeat("1,", 7_500_000) + "]",
		"many.yaml":   numberedText(3, "- {name: p#, limit: 1, overrides: ["+strings.Repeat("{when: 'true', limit: 2},", 3400)+"]}\n"),
		"rows.csv":    strings.Repeat("1,1\n", 3_000_000),
		"access.log":  `192.0.2.1 - - [10/Oct/2026:13:55:36 +0000] "GET / HTTP/1.1" 200 1` + "\n",
		"huge":        "",
	} {
		harness.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	harness.NoError(t, os.Truncate(filepath.Join(dir, "huge"), 4<<30)) // sparse
	nobody := " --admin " + harness.FreeAddr(t)
	for command, want := range map[string]string{
		"validate merges.yaml":                     "exceeds the limit of 1000 keys",
		"validate list.yaml":                       "exceeds the limit of 1000000 keys and list items",
		"validate huge":                            "larger than 64MiB",
		"simulate access.log --policy merges.yaml": "exceeds the limit of 1000 keys",
		"simulate access.log --policy list.yaml":   "exceeds the limit of 1000000 keys and list items",
		"simulate access.log --policy huge":        "limit of 64 MiB",
		"simulate access.log --policy many.yaml":   "the limit is 10000",
		"anomalies --csv rows.csv":                 "limit of 2000000 lines",
		"anomalies --csv huge":                     "limit of 64 MiB",
		"anomalies --csv /dev/zero":                "limit of 64 MiB",
		"control restore huge" + nobody:            "limit of 2 GiB",
		"policies apply -f huge" + nobody:          "limit of 1 MiB",
	} {
		argv := append(capped(t, 512, 2), strings.Fields(command)...)
		cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() < 1 || !bytes.Contains(out, []byte(want)) {
			t.Errorf("weir %s: %v: %.300s, want %q", command, err, out, want)
		}
	}
}

const sizeConfig = harness.Base + `listeners: [{name: web, address: "@web"}]
`

func TestBodiesBeyondTheirLimit(t *testing.T) {
	t.Parallel()
	w := harness.StartAs(t, sizeConfig, nil, capped(t, 640, 4)...)
	for _, c := range []struct {
		path, media, body string
		status            int
		want              string
	}{
		{"config/validate", "yaml", "routes: [" + strings.Repeat("1,", 7_500_000) + "]", 422, "1000000 keys and list items"},
		{"control/restore", "json", backupOf(strings.Repeat("{},", 10_000_000)), 413, "1000000 list items"},
		{"changes", "json", `{"policies": [` + strings.Repeat("{},", 5_000_000) + "{}]}", 413, "1000000 list items"},
		{"changes", "json", `{"policies": [` + strings.Repeat("{},", 10_000) + "{}]}", 409, "at most 10000 policies"},
		{"policies", "json", strings.Repeat(" ", 65<<10), 413, "64 KiB"},
	} {
		resp, answer, err := harness.TryFetch(harness.SlowClient, "POST", w.AdminURL("/api/v1/"+c.path), c.body, "Content-Type: application/"+c.media)
		harness.NoError(t, err)
		if resp.StatusCode != c.status || !strings.Contains(answer, c.want) {
			t.Errorf("%s: %d %.300s, want %d %q", c.path, resp.StatusCode, answer, c.status, c.want)
		}
	}
}

func TestLargeConfigurationLoads(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "config.yaml")
	text := "listeners: [{name: web, address: ':8000'}]\n" +
		"routes:\n" + numberedText(10_000, "- {name: r#, match: {path: /api/#/*}, respond: {body: ok}}\n") +
		"policies:\n" + numberedText(1000, "- {name: p#, routes: [r#], dimensions: [ip], limit: 5}\n")
	harness.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	argv := append(capped(t, 640, 8), "validate", path)
	if out, err := exec.CommandContext(t.Context(), argv[0], argv[1:]...).CombinedOutput(); err != nil {
		t.Errorf("%v: %.300s", err, out)
	}
}

func TestLargeStoreLoads(t *testing.T) {
	// It runs alone, because the restore keeps a core busy for seconds.
	w := harness.StartAs(t, sizeConfig, nil, capped(t, 1024, 15)...)
	w.Slow = true
	entries := numberedText(10_000, `{"key": "policy/p#", "value": "{\"limit\":5,\"mode\":\"off\"}", "revision": 1, "created": 1},`) +
		numberedText(90_000, `{"key": "later-kind/#", "value": "x", "revision": 1, "created": 1},`) +
		`{"key": "policy/surplus", "value": "{\"limit\":5}", "revision": 1, "created": 2}`
	w.APIShows("POST", "control/restore", backupOf(entries), 200, "100001")
	w.APIShows("GET", "control?local=true", "", 200, "policy/surplus", "the limit is 10000")
	w.APIShows("GET", "config/sources", "", 200, "policies[9999].limit")
}
