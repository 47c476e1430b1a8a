package harness

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// ControlFleet is three gateways with one control store. Each is under load for as long as it runs, and no request may fail.
type ControlFleet struct {
	*Fleet
	T     *testing.T
	loads [3]*Load // nil while the gateway is down
}

const RaftMembers = "{members: [node-0, node-1, node-2]}"

// spareRoutes take the numbered policies, because at most 32 policies may apply to one request.
const spareRoutes = 40

// ControlPatience bounds every wait on a busy machine. `make bench-control` also checks the promised times.
const ControlPatience = 40 * time.Second

func StartControlFleet(t *testing.T, nw *Network, control string) *ControlFleet {
	t.Helper()
	return StartControlFleetOf(t, nw, control, Bin)
}

// StartControlFleetOf is StartControlFleet with another binary. A gateway that starts again runs this version.
func StartControlFleetOf(t *testing.T, nw *Network, control, binary string) *ControlFleet {
	t.Helper()
	config := strings.Replace(FleetConfig, `data_dir: ""`, "data_dir: data", 1) + "control: " + control + "\n"
	routes := "routes: ["
	for i := range spareRoutes {
		routes += fmt.Sprintf("{name: r%d, match: {path: /r%[1]d}, respond: {body: ok}}, ", i)
	}
	config = strings.Replace(config, "routes: [", routes, 1)
	f := &ControlFleet{Fleet: StartFleetOf(t, nw, config, binary, binary, binary), T: t}
	for i := range f.Nodes {
		f.load(i)
	}
	f.Agree()
	return f
}

func (f *ControlFleet) load(i int) {
	rate := 20
	if InFull {
		rate = 500
	}
	f.loads[i] = StartLoadIn(f.space(i), f.Nodes[i].URL("/"), 2, rate)
	f.T.Cleanup(func() { f.Unload(i) })
}

func (f *ControlFleet) Unload(i int) {
	if f.loads[i] == nil {
		return
	}
	if _, failed, seen := f.loads[i].Stop(); failed > 0 {
		f.T.Errorf("requests at node-%d: %s", i, seen)
	}
	f.loads[i] = nil
}

func (f *ControlFleet) Kill(nodes ...int) {
	for _, i := range nodes {
		f.Unload(i)
		f.Nodes[i].Kill()
	}
}

// Wipe kills gateways and deletes their disks.
func (f *ControlFleet) Wipe(nodes ...int) {
	f.Kill(nodes...)
	for _, i := range nodes {
		NoError(f.T, os.RemoveAll(filepath.Join(f.Nodes[i].Dir, "data")))
	}
}

func (f *ControlFleet) Start(nodes ...int) {
	for _, i := range nodes {
		f.Nodes[i] = f.Nodes[i].Again()
		f.load(i)
	}
}

// controlState is a part of GET /api/v1/control?local=true.
type controlState struct {
	Health, Leader, Log string
	Revision            uint64
	Gateways            [1]struct{ Applied uint64 }
}

func (f *ControlFleet) State(i int) (s controlState) {
	f.T.Helper()
	_, body := f.Nodes[i].Admin("GET", "/api/v1/control?local=true", "")
	NoError(f.T, json.Unmarshal([]byte(body), &s))
	return s
}

// Roles returns the Raft leader and the two others.
func (f *ControlFleet) Roles() (leader, second, third int) {
	f.T.Helper()
	f.Until(ControlPatience, "a leader", func() bool {
		_, err := fmt.Sscanf(f.State(0).Leader, "node-%d", &leader)
		return err == nil
	})
	return leader, (leader + 1) % 3, (leader + 2) % 3
}

// Agree waits until all running gateways follow the store and have the same revision in force.
func (f *ControlFleet) Agree() time.Duration {
	f.T.Helper()
	return f.Until(ControlPatience, "all gateways agree", func() bool {
		var all []controlState
		for i, l := range f.loads {
			if l != nil {
				all = append(all, f.State(i))
			}
		}
		return len(slices.Compact(all)) == 1 && all[0].Health == "ok" && all[0].Gateways[0].Applied == all[0].Revision
	})
}

func (f *ControlFleet) Await(health string, nodes ...int) {
	f.T.Helper()
	for _, i := range nodes {
		f.Until(ControlPatience, fmt.Sprintf("node-%d reports %s", i, health), func() bool { return f.State(i).Health == health })
	}
}

// Put sends the policy p-NAME to a gateway, and returns the status or 0. The policy allows each x-user one request.
func (f *ControlFleet) Put(i int, name string) int {
	route := "all"
	if n, err := strconv.Atoi(name); err == nil {
		route = fmt.Sprint("r", n%spareRoutes)
	}
	client := *f.Nodes[i].Client()
	client.Timeout = ControlPatience
	resp, _, err := TryFetch(&client, "PUT", f.Nodes[i].AdminURL("/api/v1/policies/p-"+name),
		PolicyOnRoute(route), "Content-Type: application/json")
	if err != nil {
		return 0
	}
	return resp.StatusCode
}

// PolicyOnRoute returns the policy that put sends.
func PolicyOnRoute(route string) string {
	return `{"dimensions": ["user"], "when": "user != ''", "limit": 1, "window": "1h", "scope": "local", "routes": ["` + route + `"]}`
}

// Create repeats put until it succeeds.
func (f *ControlFleet) Create(i int, name string) time.Duration {
	f.T.Helper()
	return f.Until(ControlPatience, "p-"+name+" is created", func() bool { return f.Put(i, name)/100 == 2 })
}

// Refused checks that a change gets 503. A later call of has would find it if it took effect.
func (f *ControlFleet) Refused(i int) time.Duration {
	f.T.Helper()
	begin := time.Now()
	if status := f.Put(i, "refused"); status != 503 {
		f.T.Fatalf("a change at node-%d got %d, want 503", i, status)
	}
	return time.Since(begin)
}

var createdPolicy = regexp.MustCompile(`"name": "p-([\w-]+)"`)

// Has checks that every running gateway lists exactly these policies, and limits a user if there are any.
func (f *ControlFleet) Has(want ...string) {
	f.T.Helper()
	slices.Sort(want)
	for i, w := range f.Nodes {
		if f.loads[i] == nil {
			continue
		}
		var got []string
		_, body := w.Admin("GET", "/api/v1/policies", "")
		for _, m := range createdPolicy.FindAllStringSubmatch(body, -1) {
			got = append(got, m[1])
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			f.T.Fatalf("node-%d has %v, want %v", i, got, want)
		}
		for try := range 2 {
			resp, _, err := TryFetch(w.Client(), "GET", w.URL("/"), "", "x-user: ann")
			NoError(f.T, err)
			if try == 1 && (resp.StatusCode == 429) != (len(want) > 0) {
				f.T.Fatalf("node-%d answers %d with %d policies", i, resp.StatusCode, len(want))
			}
		}
	}
}

// Took records a time, and checks it in a full run. A bound of 0 promises nothing.
func (f *ControlFleet) Took(what string, d, bound time.Duration) {
	f.T.Helper()
	promised := "–"
	if bound > 0 {
		promised = bound.String()
	}
	Record(f.T, "Three gateways under load", "scenario | time | target", what, d.Round(100*time.Microsecond), promised)
	if InFull && bound > 0 && d > bound {
		f.T.Errorf("%s: took %v, want at most %v", what, d, bound)
	}
}

// StartFleetWithKeys runs three gateways with a Raft store. A gateway with auth is not ready before that has formed, so the routes
// get their auth by a reload.
func StartFleetWithKeys(t *testing.T, config string) *ControlFleet {
	t.Helper()
	config = strings.Replace(config, `data_dir: ""`, "data_dir: data", 1) + "control: " + RaftMembers + "\n"
	open := strings.ReplaceAll(config, ", auth: {require: [key]}", "")
	f := &ControlFleet{Fleet: StartFleetOf(t, nil, open, Bin, Bin, Bin), T: t}
	for i, w := range f.Nodes {
		f.Await("ok", i)
		w.WriteConfig(config)
		w.Ctl(t, "reload", 0)
	}
	return f
}
