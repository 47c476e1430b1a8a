package overlay

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	"weir/internal/config/resolved"
)

const (
	onePool = "pools: [{name: api, endpoints: [{address: '127.0.0.1:1'}]}]\n"
	allAuto = onePool + "backpressure: {circuit_breaker: {}}\n"
)

func post(body string) func(*Draft) error {
	return func(d *Draft) error { return d.SetBackpressure([]byte(body)) }
}

// nominal returns the sections that GET shows.
func (n *node) nominal() (sections map[string]any) {
	text, _ := json.Marshal(viewBackpressure(n.Conf))
	if err := json.Unmarshal(text, &sections); err != nil {
		n.t.Fatal(err)
	}
	return sections
}

func (n *node) isAuto(path string) bool { return resolved.AutoPressureKeys(n.Conf)[path] != "" }

func TestPostedDefaultCountsAsWritten(t *testing.T) {
	fresh := start(t, allAuto)
	auto := resolved.AutoPressureKeys(fresh.Conf)
	if len(auto) < 7 {
		t.Fatalf("only %v are auto", auto)
	}
	for path := range auto {
		section, key, _ := strings.Cut(path, ".")
		value, _ := json.Marshal(fresh.nominal()[section].(map[string]any)[key])
		keys := fmt.Sprintf(`{%q:%s}`, key, value)

		n := start(t, allAuto)
		n.do(post(fmt.Sprintf(`{%q: %s}`, section, keys)))
		if n.isAuto(path) || n.peer(allAuto).isAuto(path) {
			t.Errorf("%s is auto after posting %s", path, keys)
		}
		n.do(func(d *Draft) error { d.Prune(Backpressure); return nil })
		if !n.isAuto(path) {
			t.Errorf("%s is still written after the stored keys were dropped", path)
		}
		n.write("an earlier release", map[string]string{Backpressure.key(section): keys})
		if !n.isAuto(path) {
			t.Errorf("%s is written, although an earlier release has stored %s as auto", path, keys)
		}
	}
}

func TestSettingsSentBackStayAuto(t *testing.T) {
	n := start(t, allAuto)
	want := resolved.AutoPressureKeys(n.Conf)
	body := n.nominal()
	body[autoField] = maps.Clone(want)
	body["queue"].(map[string]any)["max_length"] = 50
	text, _ := json.Marshal(body)
	n.do(post(string(text)))

	delete(want, "queue.max_length")
	if got := resolved.AutoPressureKeys(n.Conf); !maps.Equal(got, want) || n.Conf.Backpressure.Queue.MaxLength != 50 {
		t.Errorf("the keys %v are auto, want all but the edited max_length: %v", got, want)
	}
}

func TestStatusesOutlastAPostThatOmitsThem(t *testing.T) {
	const threshold = `{"circuit_breaker": {"failure_threshold": 10}}`
	expect := func(n *node, body, want string) {
		t.Helper()
		warnings := n.do(post(body)).Warnings
		if got := n.Conf.Pools[0].Breaker.Statuses; got != want || (len(warnings) > 0) != (want == "") {
			t.Errorf("after %s, the statuses are %q and the warnings %v; want %q, and a warning only without any", body, got, warnings, want)
		}
	}
	n := start(t, onePool+"backpressure: {circuit_breaker: {statuses: [500-599]}}")
	expect(n, threshold, "500-599")
	expect(n, `{"circuit_breaker": {"statuses": [503]}}`, "503")
	expect(n, threshold, "503")
	expect(n, `{"circuit_breaker": {"failure_threshold": 10, "statuses": []}}`, "")
	expect(start(t, onePool), threshold, "")
}

func TestStoredPolicyWithoutAScopeFollowsTheFile(t *testing.T) {
	const cluster = "cluster: {enabled: true}\n"
	n := start(t, cluster)
	for name, text := range map[string]string{"plain": "limit: 1", "own": "{limit: 1, scope: local}", "huge": "limit: 1000000000000000"} {
		n.do(put(name, text))
	}
	n.do(put("child", "parent: plain"))
	for file, want := range map[string]string{
		cluster:                            "cluster cluster local local",
		cluster + "default_scope: local\n": "local local local local",
		plain:                              "local local local local",
	} {
		var scopes []string
		for _, name := range []string{"plain", "child", "own", "huge"} {
			scopes = append(scopes, policyNamed(n.peer(file).Conf, name).Scope)
		}
		if got := strings.Join(scopes, " "); got != want {
			t.Errorf("under %q, the scopes are %s, want %s", file, got, want)
		}
	}
	n.refuses(func(d *Draft) error { return d.Put(Policy, "bad", []byte("limit: 1\n\nwindow: x")) }, ":3:9")
}
