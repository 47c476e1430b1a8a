package lint

import (
	"strings"
	"testing"
	"time"
)

func TestWarningsOfPreemption(t *testing.T) {
	const base = `listeners: [{name: web, address: ":8000"}]
pools: [{name: cancels, demo: {}}, {name: finishes, demo: {}, connections: {on_disconnect: finish}}]
`
	for keys, want := range map[string]string{
		"pool: cancels, preemptible: true":                "",
		"pool: finishes, hold: request":                   "",
		"pool: finishes, preemptible: true":               "routes[0].preemptible: requests to the pool finishes are never preempted",
		"pool: cancels, preemptible: true, hold: request": "routes[0].preemptible: requests are never preempted",
	} {
		got := warned(t, base+"routes: [{name: all, "+keys+"}]", time.Now())
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", keys, got, want)
		}
	}
}
