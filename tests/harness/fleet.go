package harness

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Fleet is some gateways that share limits.
type Fleet struct {
	T     testing.TB
	Nodes []*Weir
	Net   *Network // nil: all on this machine's loopback
}

const FleetKey = "c2hhcmVkLWJ5LXRoZS1nYXRld2F5cy1vZi1hLXRlc3Q="

const FleetConfig = `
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

// StartFleet runs n gateways whose config ends with policies, in spaces of net or on loopback, and returns when all know all.
func StartFleet(t testing.TB, n int, net *Network, policies string) *Fleet {
	t.Helper()
	return StartFleetOf(t, net, FleetConfig+policies, slices.Repeat([]string{Bin}, n)...)
}

// StartFleetOf is StartFleet with a whole configuration, and a binary for each gateway.
func StartFleetOf(t testing.TB, net *Network, config string, binaries ...string) *Fleet {
	t.Helper()
	f, n := &Fleet{T: t, Net: net}, len(binaries)
	var addrs, seeds []string
	for i := range n {
		addr := ""
		if net != nil {
			addr = net.Spaces[i].Addr() + ":7946"
		} else {
			addr = FreeAddr(t)
		}
		addrs, seeds = append(addrs, addr), append(seeds, strconv.Quote(addr))
	}
	for i := range n {
		vars := map[string]string{"node": "node-" + strconv.Itoa(i), "cluster": addrs[i], "seeds": strings.Join(seeds, ", "), "key": FleetKey}
		f.Nodes = append(f.Nodes, StartIn(t, f.space(i), config, vars, binaries[i]))
	}
	for i := range f.Nodes {
		Eventually(t, 15*time.Second, fmt.Sprintf("node %d hears all others", i), func() bool { return f.View(i).Complete(n) })
	}
	return f
}

func (f *Fleet) space(i int) *Space {
	if f.Net == nil {
		return nil
	}
	return f.Net.Spaces[i]
}

// FleetView is what GET /api/v1/cluster answers, as far as it is looked at here.
type FleetView struct {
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

// Complete reports whether a node counts n nodes, hears them all, and may spend its whole share.
func (v FleetView) Complete(n int) bool {
	for _, m := range v.Members {
		if m.State != "alive" {
			return false
		}
	}
	return v.Nodes == n && v.Heard == n && len(v.Members) == n && v.Share == 1
}

// Dead counts the members that a node takes for dead.
func (v FleetView) Dead() (n int) {
	for _, m := range v.Members {
		if m.State == "dead" {
			n++
		}
	}
	return n
}

func (f *Fleet) View(i int) (v FleetView) {
	f.T.Helper()
	status, body := f.Nodes[i].Admin("GET", "/api/v1/cluster", "")
	if err := json.Unmarshal([]byte(body), &v); err != nil || status != 200 {
		f.T.Fatalf("GET /api/v1/cluster: %d %v %s", status, err, body)
	}
	return v
}

// Excess is the highest bound that a node shows for a policy, and the most that one has seen.
func (f *Fleet) Excess(policy string) (bound, seen float64) {
	f.T.Helper()
	for _, w := range f.Nodes {
		status, body := w.Admin("GET", "/api/v1/policies/"+policy, "")
		var v struct {
			Excess *struct{ Bound, Seen float64 }
		}
		if err := json.Unmarshal([]byte(body), &v); err != nil || status != 200 || v.Excess == nil {
			f.T.Fatalf("GET /api/v1/policies/%s: %d %v %s", policy, status, err, body)
		}
		bound, seen = max(bound, v.Excess.Bound), max(seen, v.Excess.Seen)
	}
	return bound, seen
}

// Decided is the sum of all nodes' counters of a policy's decisions.
func (f *Fleet) Decided(policy, decision string) (n int) {
	for _, w := range f.Nodes {
		n += int(w.Metric("weir_limiter_decisions_total", `policy="`+policy+`"`, `decision="`+decision+`"`))
	}
	return n
}

const FleetRate, FleetBurst = 400, 80

var FleetPolicy = fmt.Sprintf(`
policies:
  - {name: shared, when: 'user != ""', dimensions: [user], algorithm: token_bucket, limit: %d, window: 1s, burst: %d, scope: cluster}
`, FleetRate, FleetBurst)

// Stop ends all gateways.
func (f *Fleet) Stop() {
	for _, w := range f.Nodes {
		w.Stop()
	}
}

// Until polls until ok holds and returns how long that took, or fails the test.
func (f *Fleet) Until(d time.Duration, what string, ok func() bool) time.Duration {
	f.T.Helper()
	begin := time.Now()
	Eventually(f.T, d, what, ok)
	return time.Since(begin)
}

// Together reports whether all nodes see all.
func (f *Fleet) Together() bool {
	for i := range f.Nodes {
		if !f.View(i).Complete(len(f.Nodes)) {
			return false
		}
	}
	return true
}

func (f *Fleet) AwaitShared() {
	f.T.Helper()
	for i, w := range f.Nodes {
		Eventually(f.T, 15*time.Second, fmt.Sprintf("node %d shares all pools with all others", i), func() bool {
			return !slices.ContainsFunc(w.Queues(), func(q queueView) bool {
				return q.Scope == "cluster" && (q.Fleet.Gateways != len(f.Nodes) || len(q.Fleet.Problems) > 0)
			})
		})
	}
}

// StopAtOnce ends all gateways at the same time, which is faster than stop.
func (f *Fleet) StopAtOnce() {
	f.T.Helper()
	for _, w := range f.Nodes {
		w.Signal(syscall.SIGTERM)
	}
	for _, w := range f.Nodes {
		if code := w.Wait(20 * time.Second); code != 0 {
			f.T.Errorf("exit %d after SIGTERM", code)
		}
	}
}

// StartGateways runs one gateway alone, or several as a cluster.
func StartGateways(t *testing.T, n int, config string) []*Weir {
	t.Helper()
	if n == 1 {
		return []*Weir{Start(t, PartnerListener+config, map[string]string{"node": "alone"})}
	}
	return StartFleetOf(t, nil, PartnerListener+PartnerCluster+config, slices.Repeat([]string{Bin}, n)...).Nodes
}

const PartnerListener = `
node: {name: "@node", data_dir: ""}
admin: {address: "@admin"}
telemetry: {access_log: {output: "@dir/access.log"}}
listeners: [{name: web, address: "@web"}]
`

const PartnerCluster = `cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}` + "\n"
