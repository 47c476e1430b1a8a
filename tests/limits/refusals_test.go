package limits

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

const refusalsConfig = `
node: {name: "@node", data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: access.log}}
listeners: [{name: web, address: "@web", limits: {connections_per_ip: 4000}}]
dimensions: [{name: user, from: "header:x-user"}, {name: token, from: "header:x-token", secret: true}]
routes:
  - {name: local, match: {path: /local}, respond: {body: ok}}
  - {name: cluster, match: {path: /cluster}, respond: {body: ok}}
  - {name: strict, match: {path: /strict}, respond: {body: ok}}
  - {name: secret, match: {path: /secret}, respond: {body: ok}}
policies:
  - {name: local, routes: [local], scope: local, dimensions: [user], limit: 3, window: 24h}
  - {name: cluster, routes: [cluster], scope: cluster, dimensions: [user], limit: 3, window: 24h}
  - {name: secret, routes: [secret], scope: local, dimensions: [token], limit: 3, window: 24h}
`

type refusalList struct {
	Refusals []struct {
		Key, Policy, Mode, Source string
		Count, Limit              int
	}
	Missing []string
}

// refusalsAt returns the counts by policy, key and limit, and the missing gateways.
func refusalsAt(w *harness.Weir, query string) (counts map[string]int, missing string) {
	var list refusalList
	w.DecodeAdmin("GET", "refusals"+query, &list)
	counts = map[string]int{}
	for _, r := range list.Refusals {
		counts[fmt.Sprint(r.Policy, " ", r.Key, " ", r.Limit)] += r.Count
	}
	return counts, strings.Join(list.Missing, " ")
}

// refusedOf sends requests to the gateways in turn, and returns how many got 429.
func refusedOf(t *testing.T, n int, path, user string, gateways ...*harness.Weir) (refused int) {
	for i := range n {
		if resp, _ := harness.Fetch(t, "GET", gateways[i%len(gateways)].URL(path), "", "X-User: "+user, "X-Token: "+user); resp.StatusCode == 429 {
			refused++
		}
	}
	return refused
}

func TestRefusalsOfAFleetEqualWhatClientsCounted(t *testing.T) {
	t.Parallel()
	config := refusalsConfig + "  - {name: strict, routes: [strict], scope: strict, dimensions: [user], limit: 3, window: 24h}\n"
	config += fmt.Sprintf("redis: {addresses: [%q], timeout: 2s}\n", harness.StartRedis(t).Addr) + ruleCluster
	fleet := harness.StartFleetOf(t, nil, config, harness.Bin, harness.Bin, harness.Bin)
	want := map[string]int{}
	send := func(limit int) {
		for _, policy := range []string{"local", "cluster", "strict"} {
			for user, n := range map[string]int{"ann": 45, "bob": 21} {
				want[fmt.Sprint(policy, " ", user, " ", limit)] += refusedOf(t, n, "/"+policy, user, fleet.Nodes...)
			}
		}
	}
	check := func(when string) {
		t.Helper()
		for i, w := range fleet.Nodes {
			if got, missing := refusalsAt(w, ""); !maps.Equal(got, want) || missing != "" {
				t.Fatalf("%s, gateway %d has %v and lacks %q, want %v", when, i, got, missing, want)
			}
		}
	}
	send(3)
	check("at first")

	fleet.StopAtOnce()
	for i, w := range fleet.Nodes {
		w.WriteConfig(strings.ReplaceAll(config, "limit: 3", "limit: 4"))
		fleet.Nodes[i] = w.Again()
	}
	fleet.Until(30*time.Second, "the gateways meet again", fleet.Together)
	check("after a restart")
	send(4)
	check("after a change of the limit")
	fleet.Nodes[1].Ctl(t, "refusals ann --policy strict --at "+time.Now().Format("15:04"), 0, "3 per 24h", "4 per 24h")

	// The other gateways know from their files that it is missing, although they have never met it since their restart.
	fleet.StopAtOnce()
	alone := fleet.Nodes[0].AgainUnready()
	if _, missing := refusalsAt(alone, "?key=ann"); missing != "node-1 node-2" {
		t.Errorf("a lone gateway lacks %q, want the other two", missing)
	}
}

func TestRefusalOfASecretOutlastsACrash(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, refusalsConfig, map[string]string{"node": "alone"})
	refusedOf(t, 5, "/secret", "s3cret-value", w)
	var files []string
	harness.Eventually(t, time.Minute, "the refusals are saved", func() bool {
		files, _ = filepath.Glob(w.DataFile("refusals/*[0-9]"))
		counts, _ := refusalsAt(w, "")
		return len(files) > 0 && len(counts) == 1
	})
	w.Kill()
	w = w.Again()
	out := w.Output(t, "refusals s3cret-value")
	saved, err := os.ReadFile(files[0])
	harness.NoError(t, err)
	if !strings.Contains(out, "3 per 24h") || strings.Contains(out+string(saved), "s3cret") {
		t.Errorf("want a row without the secret, got:\n%s\nThe file has %q", out, saved)
	}
}

func TestAccessLogHasTheLimitAndTheShadowPolicies(t *testing.T) {
	t.Parallel()
	config := strings.Replace(refusalsConfig, "access.log", "access.log, sample: 0%", 1)
	w := harness.Start(t, config+"  - {name: tried, limit: 2, window: 24h, mode: shadow}\n", map[string]string{"node": "alone"})
	refusedOf(t, 4, "/local", "ann", w)
	w.Stop()
	log, err := os.ReadFile(filepath.Join(w.Dir, "access.log"))
	harness.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	slices.SortFunc(lines, func(a, b string) int { // Cores write their lines apart, so the 429 may come first.
		return strings.Count(a, `"status":429`) - strings.Count(b, `"status":429`)
	})
	if len(lines) != 2 || !strings.Contains(lines[0], `"shadow":["tried"]`) || strings.Contains(lines[0], `"limit"`) ||
		!strings.Contains(lines[1], `"policy":"local","limit":3,"limit_window":"24h"`) {
		t.Errorf("want one line for the shadow policy, and one with the limit of the 429, got:\n%s", log)
	}
}

func TestRefusalsRejectABadQuestion(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, refusalsConfig, map[string]string{"node": "alone"})
	w.Ctl(t, "refusals ann", 0, "no refusals found")
	for query, want := range map[string]string{
		"policy=typo":                      "there is no policy",
		"since=week":                       "not a valid period",
		"at=14:03":                         "not a valid time",
		"at=2001-01-01T00:00:00Z":          "kept for 14 days",
		"at=2999-01-01T00:00:00Z":          "in the future",
		"at=2999-01-01T00:00:00Z&since=1h": "either at or since",
	} {
		w.APIShows("GET", "refusals?"+query, "", 400, want)
	}
}
