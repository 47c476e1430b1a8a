package operations

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

func TestLongControlKills(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := harness.StartControlFleet(t, nil, harness.RaftMembers)
	f.Create(0, "a")
	f.Agree()

	leader, second, third := f.Roles()
	f.Kill(leader)
	f.Took("raft: leader killed, until the next change", f.Create(second, "b"), 5*time.Second)
	f.Agree()
	f.Nodes[second].Ctl(t, "control status", 0, "node-0, node-1, node-2", fmt.Sprintf("node-%d   unreachable", leader))

	f.Kill(second)
	f.Took("raft: majority just killed, until a change is refused", f.Refused(third), 5*time.Second)
	f.Took("raft: majority down, until the next change is refused", f.Refused(third), time.Second)
	f.Has("a", "b")

	f.Kill(third)
	f.Start(third)
	f.Has("a", "b") // from its copy
	f.Start(leader, second)
	f.Create(leader, "c")
	f.Agree()
	f.Has("a", "b", "c")

	f.Create(0, "d") // too late for the copies
	f.Kill(0, 1, 2)
	begin := time.Now()
	f.Start(0, 1, 2)
	f.Create(1, "e")
	f.Agree()
	f.Took("raft: all killed and restarted, until a change is active on all gateways", time.Since(begin), 0)
	f.Has("a", "b", "c", "d", "e")
}

func TestLongControlPartition(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := harness.StartControlFleet(t, harness.NewNetwork(t, 3), harness.RaftMembers)
	f.Create(0, "a")
	f.Agree()
	leader, second, _ := f.Roles()
	long := harness.Lasting(8*time.Second, 30*time.Second)
	healed := time.After(long)
	f.Net.Rule(leader, -1, harness.Rule{Loss: 1})
	f.Refused(leader)
	f.Create(second, "b")
	<-healed
	f.Net.Rule(leader, -1, harness.Rule{})
	f.Took(fmt.Sprintf("raft: leader partitioned for %v, until all gateways are in sync", long), f.Agree(), 3*time.Second)
	f.Create(leader, "c")
	f.Agree()
	f.Has("a", "b", "c")
}

// Two members lose their disks and start before the third. Nothing is forgotten.
func TestLongControlLostDisks(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := harness.StartControlFleet(t, nil, harness.RaftMembers)
	f.Create(0, "a")
	f.Agree()
	f.Wipe(0, 1)
	f.Unload(2)
	f.Nodes[2].Stop()
	f.Start(0, 1)
	time.Sleep(3 * time.Second) // long enough for an election
	f.Refused(0)
	f.Start(2)
	f.Took("raft: two disks lost, from the third member's start until the next change", f.Create(0, "b"), 0)
	f.Agree()
	f.Has("a", "b")
}

// propagation measures the time from sending a change until the last gateway has it in force. It returns the policies' names.
func propagation(f *harness.ControlFleet, backend string) (names []string) {
	rounds := 6
	if harness.InFull {
		rounds = 100
	}
	f.Create(0, "first")
	var times []time.Duration
	for i := range rounds {
		names = append(names, strconv.Itoa(i))
		times = append(times, f.Create(i%3, names[i])+f.Agree())
	}
	slices.Sort(times)
	f.Took(backend+": a change is active on all gateways, median", times[rounds/2], 200*time.Millisecond)
	f.Took(backend+": a change is active on all gateways, worst", times[rounds-1], time.Second)
	return append(names, "first")
}

func TestLongControlTwoWriters(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := harness.StartControlFleet(t, nil, harness.RaftMembers)
	names := propagation(f, "raft")
	each := 75
	if harness.InFull {
		each = 500
	}
	_, second, third := f.Roles()
	cpu := func() time.Duration { return f.Nodes[0].CPU() + f.Nodes[1].CPU() + f.Nodes[2].CPU() }
	begin, used := time.Now(), cpu()
	var writers sync.WaitGroup
	for _, node := range []int{second, third} {
		var own []string
		for i := range each {
			own = append(own, strconv.Itoa(len(names)+i))
		}
		names = append(names, own...)
		writers.Go(func() {
			for _, name := range own {
				for f.Put(node, name)/100 != 2 && time.Since(begin) < 3*harness.ControlPatience { // a busy machine may cause an election
					time.Sleep(100 * time.Millisecond)
				}
			}
		})
	}
	writers.Wait()
	f.Agree()
	f.Took(fmt.Sprintf("raft: %d policies from two writers, one commit each, until all gateways are in sync", 2*each), time.Since(begin), 10*time.Second)
	f.Took("raft: CPU time of the three gateways during those commits, including requests", cpu()-used, 0)
	f.Has(names...)

	// Each policy is exactly one commit, and all gateways have the same history.
	_, first := f.Nodes[0].Admin("GET", "/api/v1/control/backup", "")
	var backup struct{ History []struct{} }
	harness.NoError(t, json.Unmarshal([]byte(first), &backup))
	if len(backup.History) != len(names) {
		t.Errorf("%d commits for %d policies", len(backup.History), len(names))
	}
	for i, w := range f.Nodes {
		if _, other := w.Admin("GET", "/api/v1/control/backup", ""); other != first {
			t.Errorf("node-%d has another state or history than node-0", i)
		}
	}
}

func TestLongControlPostgres(t *testing.T) {
	need.Long(t)
	t.Parallel()
	server := servers.StartPostgres(t)
	f := harness.StartControlFleet(t, nil, fmt.Sprintf("{postgres: %q}", server.DSN))

	// A secret works at another gateway, but neither the database nor a copy or a backup has it in clear.
	for _, w := range f.Nodes {
		w.Rewrite(t, `x-counted"`, `x-counted", secret: true`)
		w.Ctl(t, "reload", 0)
	}
	f.Nodes[0].API("PUT", "/api/v1/policies/vip", `{"limit": 1, "window": "1h", "scope": "local", "when": "counted == 'hunter2'"}`, 201)
	f.Agree()
	w := f.Nodes[1]
	for _, want := range []int{200, 429} {
		if resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "x-counted: hunter2"); resp.StatusCode != want {
			t.Errorf("a request with the secret got %d, want %d", resp.StatusCode, want)
		}
	}
	_, backup := w.Admin("GET", "/api/v1/control/backup", "")
	rows := server.SQL("SELECT encode(data, 'escape') FROM weir_control")
	f.Unload(1)
	w.Stop()
	for where, text := range map[string]string{"database": rows, "backup": backup, "copy": harness.ReadPage(t, w.Dir+"/data/control.db")} {
		if strings.Contains(text, "hunter2") || !strings.Contains(text, "sealed:1:") {
			t.Errorf("the secret is not sealed in the %s", where)
		}
	}
	f.Start(1)

	breakStore(f, "postgres", server)
}

func TestLongControlEtcd(t *testing.T) {
	need.Long(t)
	t.Parallel()
	server := servers.StartEtcd(t, 1)[0]
	breakStore(harness.StartControlFleet(t, nil, fmt.Sprintf("{etcd: [%q]}", server.URL)), "etcd", server)
}

type storeServer interface {
	Kill()
	Start()
	Wipe()
}

// breakStore kills the store, then empties it twice: once for a restore, and once for an accept.
func breakStore(f *harness.ControlFleet, backend string, server storeServer) {
	t := f.T
	names := propagation(f, backend)

	server.Kill()
	f.Took(backend+": killed, until a change is refused", f.Refused(0), time.Second)
	f.Nodes[0].Ctl(t, "status", 0, "Needs attention", "control store is unavailable") // It is a warning until its alert fires.
	f.Nodes[0].Ctl(t, "control backup copy.json", 0, "warning:", "saved revision")
	f.Wipe(1)
	f.Start(1)
	f.Has(names...) // node-1 has a peer's copy before its first request
	f.Kill(2)       // and misses the next change
	server.Start()
	f.Took(backend+": restarted, until the next change", f.Create(1, "late"), 0)
	f.Agree()
	names = append(names, "late")

	server.Wipe()
	f.Wipe(1)
	f.Start(1)
	f.Has(names...)
	f.Start(2)
	f.Await("rewound", 0, 1, 2)
	f.Refused(1)
	if w := f.Nodes[0]; w.Metric("weir_control_rewound") != 1 || w.Metric("weir_control_up") != 0 {
		t.Error("the metrics do not show the emptied store")
	}
	f.Nodes[0].Ctl(t, "control status", 1, "rewound", "weir control restore")
	f.Nodes[2].Ctl(t, "control restore", 1, "has changes", "--force")
	f.Nodes[1].Ctl(t, "control restore", 0)
	f.Took(backend+": emptied and restored, until all gateways are in sync", f.Agree(), 0)
	f.Has(names...)

	saved := fmt.Sprintf("data/control-%d.json", f.State(0).Revision)
	server.Wipe()
	f.Await("rewound", 0)
	f.Nodes[0].Ctl(t, "control accept", 0, "entries: 0")
	f.Agree()
	f.Has()
	f.Nodes[0].Ctl(t, "control restore "+saved, 0)
	f.Agree()
	f.Has(names...)
}

func TestLongControlMixedVersions(t *testing.T) {
	need.Long(t)
	released := servers.LastRelease(t)
	t.Parallel()
	t.Run("the upgrade adds a store", func(t *testing.T) {
		if admitted := upgradeToRaft(t, released); admitted != 100 {
			harness.WrongCount(t, "%d requests admitted, the limit is 100", admitted)
		}
	})
	t.Run("both versions are Raft members", func(t *testing.T) { upgradeRaftMembers(t, released) })
}

// upgradeRaftMembers upgrades three Raft members one at a time. After each step, every member takes a change and has all the others.
func upgradeRaftMembers(t *testing.T, earlier string) {
	f := harness.StartControlFleetOf(t, nil, harness.RaftMembers, earlier)
	names := []string{"before"}
	f.Create(0, "before")
	for upgraded := range f.Nodes {
		f.Unload(upgraded)
		f.Nodes[upgraded].Stop()
		f.Start(upgraded)
		for i := range f.Nodes {
			name := fmt.Sprintf("step%d-node%d", upgraded, i)
			f.Create(i, name)
			names = append(names, name)
		}
		f.Agree()
		f.Has(names...)
	}
}

// upgradeToRaft upgrades three of four gateways, and gives them a Raft store. The fourth stays outside that store.
// Meanwhile all four get 220 requests under a shared limit of 100. It returns how many they admitted.
func upgradeToRaft(t *testing.T, earlier string) (admitted int) {
	const policy = `
policies: [{name: shared, when: 'user != ""', dimensions: [user], algorithm: fixed_window, limit: 100, window: 8760h, scope: cluster}]
`
	all := harness.StartFleetOf(t, nil, harness.FleetConfig+policy, earlier, earlier, earlier, earlier)
	f := &harness.ControlFleet{Fleet: all, T: t}
	spend := func(rounds int) {
		f.Until(harness.ControlPatience, "all gateways hear each other", f.Together)
		for i := range 4 * rounds {
			admitted += harness.SpendAt(t, 1, "ann", f.Nodes[i%4])
			time.Sleep(10 * time.Millisecond)
		}
	}
	for i := range 3 {
		spend(5)
		f.Nodes[i].Stop()
		f.Nodes[i].Rewrite(t, `data_dir: ""}`, "data_dir: data}\ncontrol: "+harness.RaftMembers)
		f.Start(i)
	}
	spend(40)
	f.Create(0, "a")
	f.Agree()
	f.Nodes[0].Ctl(t, "control status", 0, "node-3   separate (file)")
	return admitted
}
