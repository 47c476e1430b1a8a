package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	rotatedLogs = "../monitor/simulate/testdata/erddap/access.log*"
	triedPolicy = "{name: per-client, dimensions: [ip], limit: 60, window: 1m, burst: 30}"
)

func TestSimulateWritesJSONAndHTML(t *testing.T) {
	page := filepath.Join(t.TempDir(), "report.html")
	out, err := weir("simulate", "--log", rotatedLogs, "--policy", write(t, triedPolicy), "--json", "--html", page)
	var r map[string]any
	if err != nil || json.Unmarshal([]byte(out), &r) != nil || r["requests"] != 10479.0 || r["refused"] != 317.0 {
		t.Fatal(out, err)
	}
	for _, key := range []string{"clients", "timeline", "what_if", "warnings"} {
		if _, ok := r[key].([]any); !ok {
			t.Errorf("%s is %v, want a list", key, r[key])
		}
	}
	if html, err := os.ReadFile(page); !strings.Contains(string(html), "10.126.254.49") {
		t.Errorf("the page lacks the most refused client: %v", err)
	}
}

func TestSuggestPrintsAPolicy(t *testing.T) {
	if out, err := weir("suggest", "--log", rotatedLogs); !strings.Contains(out, "dimensions: [ip], limit: 80, window: 1m, burst: 300}") {
		t.Error(out, err)
	}
}

func TestSimulateExitCodes(t *testing.T) {
	const line = `10.0.0.1 - - [12/May/2024:00:00:00 +0000] "GET / HTTP/1.1" 200 1` + "\n"
	log := strings.Repeat(line, 31)
	for _, c := range []struct {
		log, policy, bound string
		want               int
	}{
		{log, triedPolicy, "refused > 1", 0},
		{log, triedPolicy, "good_clients > 0", 1},
		{log, triedPolicy, "refuzed > 0", 2},
		{log, "limit: many", "refused > 0", 2},
		{"no log\n", triedPolicy, "refused > 0", 2},
		{log + strings.Repeat("no request\n", 5), triedPolicy, "refused > 0", 3},
	} {
		if got := Execute("", []string{"simulate", "--log", write(t, c.log), "--policy", write(t, c.policy), "--fail-if", c.bound}); got != c.want {
			t.Errorf("%s, %s: exit %d, want %d", c.policy, c.bound, got, c.want)
		}
	}
}
