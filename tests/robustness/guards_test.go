package robustness

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

const (
	wholeStaffPath = "/staff/*"
	cutStaffPath   = "/staff/new/*"
)

// withStaffRoute adds a protected route to a configuration, and a public one for all other paths.
func withStaffRoute(file, path string) string {
	return strings.Replace(file, "policies:\n", fmt.Sprintf(`  - {name: staff, use: [office], match: {path: %q}, pool: app}
  - {name: rest, pool: app}
route_settings: {office: {allow: [192.0.2.0/24]}}
policies:
`, path), 1)
}

// TestLostGuards checks that every gateway protects what its files say, however they arrive, and asks for no confirmation.
func TestLostGuards(t *testing.T) {
	prepare(t)
	t.Parallel()
	deliveries := []operation{
		{name: "rolling restart", run: rollingRestart},
		{name: "rolling update", run: rollingUpdate},
		{name: "automatic reload", run: writeFiles},
	}
	others := append(deliveries[:2:2],
		operation{name: "scale to 1, 5 and 2", run: scale},
		operation{name: "restart of all", run: restartAll},
		operation{name: "kill -9 and restart", run: killAndRestart},
	)
	first := number(t, "SEED", 1)
	for seed := first; seed < first+(number(t, "SEEDS", 3)+2)/3; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, seed, file)
			f.staffPath = wholeStaffPath
			f.start(f.create(), f.create(), f.create())
			step := func(from []operation, path string) {
				f.staffPath = path
				f.do(from[f.random.IntN(len(from))])
				f.expectStaffPath()
			}
			for _, i := range f.random.Perm(len(deliveries)) {
				step(deliveries[i:i+1], cutStaffPath)
				step(others, cutStaffPath)
				step(deliveries, wholeStaffPath)
			}
		})
	}
}

func writeFiles(f *fleet) {
	for _, g := range f.shuffled() {
		g.staffPath = f.staffPath
		g.writeConfig(f.t, f.load.upstream(), f.plan)
	}
}

// expectStaffPath waits until all gateways protect f.staffPath, and checks that the status asks for no action about the route.
func (f *fleet) expectStaffPath() {
	for _, g := range f.members {
		eventually(f.t, g.name+" protects "+f.staffPath, func() bool {
			resp, err := client.Get("http://" + g.web + "/staff/x")
			must(f.t, err)
			resp.Body.Close()
			return (resp.StatusCode == http.StatusForbidden) == (f.staffPath == wholeStaffPath)
		})
		var status struct {
			Problems []struct {
				Kind, Text, Why string
				Routine         bool
			}
		}
		must(f.t, g.api("GET", "/api/v1/status", nil, &status))
		for _, p := range status.Problems {
			isNote := p.Routine && p.Kind == "protection_lost"
			if !isNote && strings.Contains(p.Text+p.Why, "route staff") {
				f.t.Errorf("%s asks for attention: %s. %s", g, p.Text, p.Why)
			}
		}
	}
}
