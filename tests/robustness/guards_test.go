package robustness

import (
	"fmt"
	"net/http"
	"slices"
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

// TestLostGuards checks that every gateway reports an exposed path until it is protected again or confirmed, and never otherwise.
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
			step := func(from []operation, path string, warns bool) {
				f.staffPath = path
				f.do(from[f.random.IntN(len(from))])
				f.expectStaffPath(warns)
			}
			for _, i := range f.random.Perm(len(deliveries)) {
				step(deliveries[i:i+1], cutStaffPath, true)
				step(others, cutStaffPath, true)
				if f.random.IntN(2) == 0 {
					step([]operation{{name: "confirm at one gateway", run: confirm}}, cutStaffPath, false)
					step(others, cutStaffPath, false)
				}
				step(deliveries, wholeStaffPath, false)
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

func confirm(f *fleet) { must(f.t, f.pick().api("POST", "/api/v1/config/reload", nil, nil)) }

// expectStaffPath waits until all gateways protect f.staffPath, and until all or none of them ask for a confirmation.
func (f *fleet) expectStaffPath(warns bool) {
	for _, g := range f.members {
		eventually(f.t, g.name+" protects "+f.staffPath, func() bool {
			resp, err := client.Get("http://" + g.web + "/staff/x")
			must(f.t, err)
			resp.Body.Close()
			return (resp.StatusCode == http.StatusForbidden) == (f.staffPath == wholeStaffPath)
		})
	}
	text := "weir reload"
	if warns {
		text = "requests for the route staff can pass through the route rest"
	}
	for _, g := range f.members {
		eventually(f.t, fmt.Sprintf("%s warns: %v", g, warns), func() bool { return g.warns(f.t, text) == warns })
	}
}

// warns reports whether one of g's own warnings contains a text.
func (g *gateway) warns(t *testing.T, text string) bool {
	var status struct{ Problems []struct{ Text, Why string } }
	must(t, g.api("GET", "/api/v1/status", nil, &status))
	return slices.ContainsFunc(status.Problems, func(p struct{ Text, Why string }) bool {
		words := strings.FieldsFunc(p.Text+" "+p.Why, func(r rune) bool { return strings.ContainsRune(" ,.", r) })
		return strings.Contains(p.Why, text) && slices.Contains(words, g.name)
	})
}
