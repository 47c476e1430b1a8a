package tests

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

// controlFleet is three gateways with one control store. Each is under load for as long as it runs, and no request may fail.
type controlFleet struct {
	*fleet
	t     *testing.T
	loads [3]*load // nil while the gateway is down
}

const raftMembers = "{members: [node-0, node-1, node-2]}"

// spareRoutes take the numbered policies, because at most 32 policies may apply to one request.
const spareRoutes = 40

// controlPatience bounds every wait on a busy machine. `make bench-control` also checks the promised times.
const controlPatience = 40 * time.Second

func startControlFleet(t *testing.T, nw *network, control string) *controlFleet {
	t.Helper()
	return startControlFleetOf(t, nw, control, weirBin)
}

// startControlFleetOf is startControlFleet with another binary. A gateway that starts again runs this version.
func startControlFleetOf(t *testing.T, nw *network, control, binary string) *controlFleet {
	t.Helper()
	config := strings.Replace(fleetConfig, `data_dir: ""`, "data_dir: data", 1) + "control: " + control + "\n"
	routes := "routes: ["
	for i := range spareRoutes {
		routes += fmt.Sprintf("{name: r%d, match: {path: /r%[1]d}, respond: {body: ok}}, ", i)
	}
	config = strings.Replace(config, "routes: [", routes, 1)
	f := &controlFleet{fleet: startFleetOf(t, nw, config, binary, binary, binary), t: t}
	for i := range f.nodes {
		f.load(i)
	}
	f.agree()
	return f
}

func (f *controlFleet) load(i int) {
	rate := 20
	if inFull {
		rate = 500
	}
	f.loads[i] = startLoadIn(f.space(i), f.nodes[i].url("/"), 2, rate)
	f.t.Cleanup(func() { f.unload(i) })
}

func (f *controlFleet) unload(i int) {
	if f.loads[i] == nil {
		return
	}
	if _, failed, seen := f.loads[i].stop(); failed > 0 {
		f.t.Errorf("requests at node-%d: %s", i, seen)
	}
	f.loads[i] = nil
}

func (f *controlFleet) kill(nodes ...int) {
	for _, i := range nodes {
		f.unload(i)
		f.nodes[i].kill()
	}
}

// wipe kills gateways and deletes their disks.
func (f *controlFleet) wipe(nodes ...int) {
	f.kill(nodes...)
	for _, i := range nodes {
		noError(f.t, os.RemoveAll(filepath.Join(f.nodes[i].dir, "data")))
	}
}

func (f *controlFleet) start(nodes ...int) {
	for _, i := range nodes {
		f.nodes[i] = f.nodes[i].again()
		f.load(i)
	}
}

// controlState is a part of GET /api/v1/control?local=true.
type controlState struct {
	Health, Leader, Log string
	Revision            uint64
	Gateways            [1]struct{ Applied uint64 }
}

func (f *controlFleet) state(i int) (s controlState) {
	f.t.Helper()
	_, body := f.nodes[i].admin("GET", "/api/v1/control?local=true", "")
	noError(f.t, json.Unmarshal([]byte(body), &s))
	return s
}

// roles returns the Raft leader and the two others.
func (f *controlFleet) roles() (leader, second, third int) {
	f.t.Helper()
	f.until(controlPatience, "a leader", func() bool {
		_, err := fmt.Sscanf(f.state(0).Leader, "node-%d", &leader)
		return err == nil
	})
	return leader, (leader + 1) % 3, (leader + 2) % 3
}

// agree waits until all running gateways follow the store and have the same revision in force.
func (f *controlFleet) agree() time.Duration {
	f.t.Helper()
	return f.until(controlPatience, "all gateways agree", func() bool {
		var all []controlState
		for i, l := range f.loads {
			if l != nil {
				all = append(all, f.state(i))
			}
		}
		return len(slices.Compact(all)) == 1 && all[0].Health == "ok" && all[0].Gateways[0].Applied == all[0].Revision
	})
}

func (f *controlFleet) await(health string, nodes ...int) {
	f.t.Helper()
	for _, i := range nodes {
		f.until(controlPatience, fmt.Sprintf("node-%d reports %s", i, health), func() bool { return f.state(i).Health == health })
	}
}

// put sends the policy p-NAME to a gateway, and returns the status or 0. The policy allows each x-user one request.
func (f *controlFleet) put(i int, name string) int {
	route := "all"
	if n, err := strconv.Atoi(name); err == nil {
		route = fmt.Sprint("r", n%spareRoutes)
	}
	client := *f.nodes[i].client()
	client.Timeout = controlPatience
	resp, _, err := tryFetch(&client, "PUT", f.nodes[i].adminURL("/api/v1/policies/p-"+name),
		policyOnRoute(route), "Content-Type: application/json")
	if err != nil {
		return 0
	}
	return resp.StatusCode
}

// policyOnRoute returns the policy that put sends.
func policyOnRoute(route string) string {
	return `{"dimensions": ["user"], "when": "user != ''", "limit": 1, "window": "1h", "scope": "local", "routes": ["` + route + `"]}`
}

// create repeats put until it succeeds.
func (f *controlFleet) create(i int, name string) time.Duration {
	f.t.Helper()
	return f.until(controlPatience, "p-"+name+" is created", func() bool { return f.put(i, name)/100 == 2 })
}

// refused checks that a change gets 503. A later call of has would find it if it took effect.
func (f *controlFleet) refused(i int) time.Duration {
	f.t.Helper()
	begin := time.Now()
	if status := f.put(i, "refused"); status != 503 {
		f.t.Fatalf("a change at node-%d got %d, want 503", i, status)
	}
	return time.Since(begin)
}

var createdPolicy = regexp.MustCompile(`"name": "p-([\w-]+)"`)

// has checks that every running gateway lists exactly these policies, and limits a user if there are any.
func (f *controlFleet) has(want ...string) {
	f.t.Helper()
	slices.Sort(want)
	for i, w := range f.nodes {
		if f.loads[i] == nil {
			continue
		}
		var got []string
		_, body := w.admin("GET", "/api/v1/policies", "")
		for _, m := range createdPolicy.FindAllStringSubmatch(body, -1) {
			got = append(got, m[1])
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			f.t.Fatalf("node-%d has %v, want %v", i, got, want)
		}
		for try := range 2 {
			resp, _, err := tryFetch(w.client(), "GET", w.url("/"), "", "x-user: ann")
			noError(f.t, err)
			if try == 1 && (resp.StatusCode == 429) != (len(want) > 0) {
				f.t.Fatalf("node-%d answers %d with %d policies", i, resp.StatusCode, len(want))
			}
		}
	}
}

// took records a time, and checks it in a full run. A bound of 0 promises nothing.
func (f *controlFleet) took(what string, d, bound time.Duration) {
	f.t.Helper()
	promised := "–"
	if bound > 0 {
		promised = bound.String()
	}
	record(f.t, "Three gateways under load", "scenario | time | target", what, d.Round(100*time.Microsecond), promised)
	if inFull && bound > 0 && d > bound {
		f.t.Errorf("%s: took %v, want at most %v", what, d, bound)
	}
}

// ctl runs a weir command against the gateway, in its directory.
func (w *weir) ctl(t *testing.T, command string, code int, want ...string) {
	t.Helper()
	terminal{t, w.dir, w.in}.run("weir "+command+" --admin "+w.addr("admin"), code, want...)
}

// rewrite replaces text in the gateway's configuration file.
func (w *weir) rewrite(t *testing.T, from, to string) {
	t.Helper()
	noError(t, os.WriteFile(w.config+".new", []byte(strings.Replace(readPage(t, w.config), from, to, 1)), 0o644))
	noError(t, os.Rename(w.config+".new", w.config))
}
