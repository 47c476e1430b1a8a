package tests

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
)

// fleet is some gateways that share limits.
type fleet struct {
	t     testing.TB
	nodes []*weir
	net   *network // nil: all on this machine's loopback
}

const fleetKey = "c2hhcmVkLWJ5LXRoZS1nYXRld2F5cy1vZi1hLXRlc3Q="

const fleetConfig = `
node: {name: "@node", data_dir: ""}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web", limits: {connections_per_ip: 4000}}]
dimensions:
  - {name: user, from: "header:x-user"}
  - {name: counted, from: "header:x-counted"}
routes: [{name: all, respond: {body: ok}}]
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}
`

// startFleet runs n gateways whose config ends with policies, in spaces of net or on loopback, and returns when all know all.
func startFleet(t testing.TB, n int, net *network, policies string) *fleet {
	t.Helper()
	return startFleetOf(t, net, fleetConfig+policies, slices.Repeat([]string{weirBin}, n)...)
}

// startFleetOf is startFleet with a whole configuration, and a binary for each gateway.
func startFleetOf(t testing.TB, net *network, config string, binaries ...string) *fleet {
	t.Helper()
	f, n := &fleet{t: t, net: net}, len(binaries)
	var addrs, seeds []string
	for i := range n {
		addr := ""
		if net != nil {
			addr = net.spaces[i].addr() + ":7946"
		} else {
			addr = freeAddr(t)
		}
		addrs, seeds = append(addrs, addr), append(seeds, strconv.Quote(addr))
	}
	for i := range n {
		vars := map[string]string{"node": "node-" + strconv.Itoa(i), "cluster": addrs[i], "seeds": strings.Join(seeds, ", "), "key": fleetKey}
		f.nodes = append(f.nodes, startWeirIn(t, f.space(i), config, vars, binaries[i]))
	}
	for i := range f.nodes {
		eventually(t, 15*time.Second, fmt.Sprintf("node %d hears all others", i), func() bool { return f.view(i).complete(n) })
	}
	return f
}

func (f *fleet) space(i int) *space {
	if f.net == nil {
		return nil
	}
	return f.net.spaces[i]
}

// fleetView is what GET /api/v1/cluster answers, as far as it is looked at here.
type fleetView struct {
	Nodes   int     `json:"nodes"`
	Heard   int     `json:"heard"`
	Share   float64 `json:"share"`
	HotKeys int     `json:"hot_keys"`
	Members []struct {
		Name  string `json:"name"`
		State string `json:"state"`
		Lost  int    `json:"lost_frames"`
	} `json:"members"`
	Sent struct {
		Frames int `json:"frames"`
		Bytes  int `json:"bytes"`
		Wire   int `json:"wire_bytes"`
	} `json:"sent"`
	Dropped int `json:"dropped"`
}

// complete reports whether a node counts n nodes, hears them all, and may spend its whole share.
func (v fleetView) complete(n int) bool {
	for _, m := range v.Members {
		if m.State != "alive" {
			return false
		}
	}
	return v.Nodes == n && v.Heard == n && len(v.Members) == n && v.Share == 1
}

// dead counts the members that a node takes for dead.
func (v fleetView) dead() (n int) {
	for _, m := range v.Members {
		if m.State == "dead" {
			n++
		}
	}
	return n
}

func (f *fleet) view(i int) (v fleetView) {
	f.t.Helper()
	status, body := f.nodes[i].admin("GET", "/api/v1/cluster", "")
	if err := json.Unmarshal([]byte(body), &v); err != nil || status != 200 {
		f.t.Fatalf("GET /api/v1/cluster: %d %v %s", status, err, body)
	}
	return v
}

// excess is the highest bound that a node shows for a policy, and the most that one has seen.
func (f *fleet) excess(policy string) (bound, seen float64) {
	f.t.Helper()
	for _, w := range f.nodes {
		status, body := w.admin("GET", "/api/v1/policies/"+policy, "")
		var v struct {
			Excess *struct{ Bound, Seen float64 }
		}
		if err := json.Unmarshal([]byte(body), &v); err != nil || status != 200 || v.Excess == nil {
			f.t.Fatalf("GET /api/v1/policies/%s: %d %v %s", policy, status, err, body)
		}
		bound, seen = max(bound, v.Excess.Bound), max(seen, v.Excess.Seen)
	}
	return bound, seen
}

// decided is the sum of all nodes' counters of a policy's decisions.
func (f *fleet) decided(policy, decision string) (n int) {
	for _, w := range f.nodes {
		n += int(w.metric("weir_limiter_decisions_total", `policy="`+policy+`"`, `decision="`+decision+`"`))
	}
	return n
}

const fleetRate, fleetBurst = 400, 80

var fleetPolicy = fmt.Sprintf(`
policies:
  - {name: shared, when: 'user != ""', dimensions: [user], algorithm: token_bucket, limit: %d, window: 1s, burst: %d, scope: cluster}
`, fleetRate, fleetBurst)

// gossipPolicy is fleetPolicy for gateways that never wait for each other.
var gossipPolicy = strings.Replace(fleetPolicy, "scope: cluster", "scope: cluster, sharing: approximate", 1)

// movingSpot gives nine tenths of a load to one of three nodes, another one each second.
func movingSpot(total float64) func(int, time.Duration) float64 {
	return func(node int, at time.Duration) float64 {
		if int(at.Seconds())%3 == node {
			return 0.9 * total
		}
		return 0.05 * total
	}
}

const accuracyColumns = "demand | offered | admitted | single bucket | error | peak excess | peak excess at response time | reported bound | reported excess"

// fleetDemands are how clients spread what they ask of three gateways.
var fleetDemands = []struct {
	name string
	rate func(int, time.Duration) float64
}{
	{"balanced, 2 × the limit", spread(2*fleetRate, 1, 1, 1)},
	{"90 / 5 / 5, 2 × the limit", spread(2*fleetRate, 90, 5, 5)},
	{"90 % to a different gateway each second, 2 × the limit", movingSpot(2 * fleetRate)},
	{"balanced, 95 % of the limit", spread(0.95*fleetRate, 1, 1, 1)},
	{"90 / 5 / 5, 95 % of the limit", spread(0.95*fleetRate, 90, 5, 5)},
}

// TestFleetAccuracy has clients with one limit at three gateways: what they are given in the long run is what one gateway alone would
// give, within 0.1 % and a unit, however the demand is spread.
func TestFleetAccuracy(t *testing.T) {
	need.Long(t)
	t.Run("exact", func(t *testing.T) { measureAccuracy(t, "Three connected gateways", fleetPolicy) })
	t.Run("approximate", func(t *testing.T) { measureAccuracy(t, "Three connected gateways that never wait", gossipPolicy) })
}

func measureAccuracy(t *testing.T, table, policy string) {
	twice(t, func() (problems []string, stall time.Duration) {
		f := startFleet(t, 3, nil, policy)
		drives := make([]*drive, len(fleetDemands))
		var wg sync.WaitGroup
		for i, l := range fleetDemands {
			drives[i] = &drive{nodes: f.nodes, field: "x-user", users: []string{"user-" + strconv.Itoa(i)}, rate: l.rate}
			wg.Go(func() { drives[i].run(t, lasting(20*time.Second, 30*time.Second)) })
		}
		wg.Wait()
		bound, seen := f.excess("shared")
		answers := 0
		for i, d := range drives {
			o := d.tally(fleetBurst, fleetRate)
			stall = max(stall, d.stall)
			answers += o.admitted + o.refused
			record(t, table, accuracyColumns, fleetDemands[i].name, o.offered, o.admitted, o.ideal, percent(o.err()),
				fmt.Sprintf("%+.1f", o.over), fmt.Sprintf("%+.1f", o.apparent), bound, seen)
			if o.faults > 0 {
				problems = append(problems, fmt.Sprintf("%s: %d requests without an answer", fleetDemands[i].name, o.faults))
			}
			if diff := float64(o.admitted - o.ideal); math.Abs(diff) > 0.001*float64(o.ideal)+1 {
				problems = append(problems, fmt.Sprintf("%s: %d admitted, one bucket admits %d: %s", fleetDemands[i].name, o.admitted, o.ideal, percent(o.err())))
			}
			if o.over > bound {
				problems = append(problems, fmt.Sprintf("%s: %.1f over the envelope, the bound is %.1f", fleetDemands[i].name, o.over, bound))
			}
		}
		if n := f.decided("shared", "allowed") + f.decided("shared", "refused"); n != answers {
			t.Errorf("the gateways count %d decisions, the clients %d answers", n, answers)
		}
		f.stop()
		return problems, stall
	})
}

// twice runs a measurement, and once more if it fails on a machine that was too busy to measure: one that kept a sender from sending for as
// long as it takes a gateway to hold another for silent.
func twice(t *testing.T, measure func() (problems []string, stall time.Duration)) {
	t.Helper()
	for try := range 2 {
		problems, stall := measure()
		t.Logf("a sender was kept from sending for %v at most", stall.Round(time.Millisecond))
		if len(problems) > 0 && try == 0 && stall > 150*time.Millisecond {
			need.Repeat(t, strings.Join(problems, "; "))
			continue
		}
		for _, p := range problems {
			record(t, "Failed assertions", "test | failure", t.Name(), p)
			t.Error(p)
		}
		return
	}
}

// stop ends all gateways.
func (f *fleet) stop() {
	for _, w := range f.nodes {
		w.stop()
	}
}
