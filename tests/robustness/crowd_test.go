package robustness

import (
	"fmt"
	"slices"
	"strings"
)

// quietKeys is how many clients a crowded fleet has seen before its load begins.
const quietKeys = 200_000

// withCrowd adds a bucket and a counter for those clients to a plan's file.
func withCrowd(file string) string {
	const policy = `  - {name: %s, dimensions: [plan], when: 'tenant == "nobody"', limit: 100, %s, scope: cluster}` + "\n"
	policies := fmt.Sprintf(policy, "crowd-bucket", "window: 240h") +
		fmt.Sprintf(policy, "crowd-count", "algorithm: sliding_window, window: 1h")
	return strings.Replace(file, "policies:\n", "policies:\n"+policies, 1)
}

// sendCrowd has each of the clients make one request.
func (f *fleet) sendCrowd() {
	const batch = 1000
	for first := 0; first < quietKeys; first += batch {
		var checks []map[string]any
		for i := range batch {
			metadata := map[string]string{"tenant": "nobody", "plan": fmt.Sprint(first + i)}
			checks = append(checks, map[string]any{"key": "crowd", "metadata": metadata})
		}
		g := f.members[first/batch%len(f.members)]
		must(f.t, g.api("POST", "/api/v1/check", map[string]any{"checks": checks}, nil))
	}
	f.history.note("%d quiet keys", quietKeys)
}

// excusesLateness reports whether c may have been decided alone. In a crowded fleet, that takes an accident before it.
func (h *history) excusesLateness(c call) bool {
	isEarlierAccident := func(e *event) bool { return isAccident(e) && e.from <= c.to }
	return c.isLate() && (!h.isCrowded || slices.ContainsFunc(h.events, isEarlierAccident))
}
