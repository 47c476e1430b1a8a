package robustness

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// withPenalties adds a policy for the requests that have an X-Plan header and go to /guess. It refills within a second, so only a
// penalty can refuse a client for longer.
func withPenalties(file string) string {
	return strings.Replace(file, "policies:\n", `  - {name: guess, match: {path: /guess}, respond: {body: ok}}
policies:
  - {name: guesses, routes: [guess], dimensions: [plan], limit: 2, window: 1s, scope: cluster, penalty: 1h}
`, 1)
}

// TestPenalties checks that every gateway refuses exactly the penalized clients, whatever happens to the fleet.
func TestPenalties(t *testing.T) {
	prepare(t)
	t.Parallel()
	const kill = "kill -9 and restart"
	operations := []operation{
		{name: "rolling restart", run: rollingRestart},
		{name: "rolling update", run: rollingUpdate},
		{name: "scale to 1, 5 and 2", run: scale},
		{name: "restart of all", run: restartAll},
		{name: kill, run: killAndRestart},
	}
	first := number(t, "SEED", 1)
	for seed := first; seed < first+(number(t, "SEEDS", 3)+2)/3; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, seed, file)
			f.penalizes = true
			f.start(f.create(), f.create(), f.create())
			penalized := map[string]bool{}
			for step, i := range f.random.Perm(len(operations)) {
				name := fmt.Sprint("client", step)
				offended := f.pick()
				eventually(t, name+" is refused", func() bool { return offended.refusesGuess(t, name) })
				penalized[name] = true
				if lifted := fmt.Sprint("client", f.random.IntN(step+1)); step%2 == 1 && penalized[lifted] {
					must(t, f.pick().api("DELETE", "/api/v1/penalties/"+lifted, nil, nil))
					penalized[lifted] = false
				}
				if operations[i].name == kill { // A gateway tells its peers in the background, and a kill can be faster.
					eventually(t, "all gateways know the penalties", func() bool { return len(f.wrongPenalties(penalized)) == 0 })
				}
				f.do(operations[i])
				for _, wrong := range f.wrongPenalties(penalized) {
					t.Error(wrong)
				}
			}
		})
	}
}

func (g *gateway) refusesGuess(t *testing.T, name string) bool {
	req, err := http.NewRequest("GET", "http://"+g.web+"/guess", nil)
	must(t, err)
	req.Header.Set("X-Plan", name)
	resp, err := client.Do(req)
	must(t, err)
	resp.Body.Close()
	return resp.StatusCode == http.StatusTooManyRequests && resp.Header.Get("Retry-After") != "1"
}

// wrongPenalties asks each gateway about each client. It asks by explain, because a request could earn a new penalty.
func (f *fleet) wrongPenalties(penalized map[string]bool) (wrong []string) {
	for _, g := range f.members {
		for name, want := range penalized {
			var explained struct{ Policies []struct{ Penalized bool } }
			question := map[string]any{"url": "/guess", "headers": map[string]string{"x-plan": name}}
			must(f.t, g.api("POST", "/api/v1/explain", question, &explained))
			got := false
			for _, p := range explained.Policies {
				got = got || p.Penalized
			}
			if got != want {
				wrong = append(wrong, fmt.Sprintf("wrong count: %s says that %s is penalized: %v, want %v", g, name, got, want))
			}
		}
	}
	return wrong
}
