package gateway

import (
	"strings"
	"sync"
	"testing"

	"weir/gateway/policy"
)

// unitsLeft returns what the tightest policy has left.
func unitsLeft(g *Gateway) int64 { return g.Snapshot().Check(policy.CheckQuestion{}).Decision.Left }

// TestFailedCompileLeavesEverything: whatever step fails, what is in force stays, and a later reload works.
func TestFailedCompileLeavesEverything(t *testing.T) {
	good := "pools: [{name: api, endpoints: [{address: '" + obeying(t, "a") + "'}]}]\nroutes: [{name: all, pool: api}]\npolicies: [{name: p, limit: 10, window: 1h}]\n"
	g := newGateway(t, good)
	newTrip("GET", "/").run(g)
	snap := g.Snapshot()
	f := func(name, yaml, want string) {
		t.Helper()
		conf := parse(t, yaml)
		switch name { // what may go wrong though the file is valid: files behind it change
		case "certificate":
			conf.Pools[0].TLS.Enabled, conf.Pools[0].TLS.CA = true, "/nonexistent/ca.pem"
		case "the last step":
			conf.Routes[0].Rewrite.Regex = "("
		}
		if _, err := g.Compile(conf); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
		if g.Snapshot() != snap {
			t.Errorf("%s: something changed", name)
		}
		if got := unitsLeft(g); got != 9 {
			t.Errorf("%s: %d left, want 9", name, got)
		}
	}
	demo := "pools: [{name: demo, demo: {}}]\n"
	f("certificate", strings.ReplaceAll(good, "api", "other"), "/nonexistent/ca.pem")
	f("the last step", demo+"routes: [{name: r, pool: demo}]\npolicies: [{name: p, limit: 99, window: 1h}]\n", "missing closing )")
	reload(t, g, strings.Replace(good, "limit: 10", "limit: 20", 1))
	if got := unitsLeft(g); got != 19 {
		t.Errorf("%d left after the reload, want 19", got)
	}
	if attemptsAt(g, 0) != 1 {
		t.Error("the pool has lost its state")
	}
}

// TestReloadsUnderLoad changes everything there is while requests are served: none fails, whatever snapshot it has.
func TestReloadsUnderLoad(t *testing.T) {
	a, b, c := obeying(t, "a"), obeying(t, "b"), obeying(t, "c")
	files := []string{
		"pools: [{name: api, endpoints: [{address: '" + a + "'}]}]\nroutes: [{name: all, pool: api}]\npolicies: [{name: p, limit: 1000000, window: 1s}]\n",
		"pools: [{name: api, balance: ring_hash, hash_on: user, endpoints: [{address: '" + b + "'}, {address: '" + a + "'}]}]\nroutes: [{name: a, match: {path: /a}, pool: api}, {name: all, pool: api}]\ndimensions: [{name: user, from: 'header:x-user', default: u}]\npolicies: [{name: p, limit: 2000000, window: 1s}, {name: q, dimensions: [user], limit: 1000000}]\n",
		"pools: [{name: other, endpoints: [{address: '" + c + "'}]}]\nroutes: [{name: b, match: {path: /b}, pool: other}, {name: all, pool: other}]\npolicies: [{name: p, dimensions: [path], limit: 1000000}]\n",
	}
	g := newGateway(t, files[0])
	stop := make(chan struct{})
	var tasks sync.WaitGroup
	for _, path := range []string{"/a", "/b"} {
		tasks.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if c := newTrip("GET", path).run(g); c.status != 200 {
					t.Errorf("%q", &c.out)
					return
				}
			}
		})
	}
	for i := range 60 {
		reload(t, g, files[i%len(files)])
		if c := newTrip("GET", "/a").run(g); c.status != 200 {
			t.Errorf("%q", &c.out)
		}
		g.Snapshot().Pools.Views()
	}
	close(stop)
	tasks.Wait()
	if err := everythingBack(g); err != nil {
		t.Error(err)
	}
}
