package tests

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
	"weir/tests/servers"
)

func TestLongControlKills(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := startControlFleet(t, nil, raftMembers)
	f.create(0, "a")
	f.agree()

	leader, second, third := f.roles()
	f.kill(leader)
	f.took("raft: leader killed, until the next change", f.create(second, "b"), 5*time.Second)
	f.agree()
	f.nodes[second].ctl(t, "control status", 0, "node-0, node-1, node-2", fmt.Sprintf("node-%d   unreachable", leader))

	f.kill(second)
	f.took("raft: majority just killed, until a change is refused", f.refused(third), 5*time.Second)
	f.took("raft: majority down, until the next change is refused", f.refused(third), time.Second)
	f.has("a", "b")

	f.kill(third)
	f.start(third)
	f.has("a", "b") // from its copy
	f.start(leader, second)
	f.create(leader, "c")
	f.agree()
	f.has("a", "b", "c")

	f.create(0, "d") // too late for the copies
	f.kill(0, 1, 2)
	begin := time.Now()
	f.start(0, 1, 2)
	f.create(1, "e")
	f.agree()
	f.took("raft: all killed and restarted, until a change is active on all gateways", time.Since(begin), 0)
	f.has("a", "b", "c", "d", "e")
}

func TestLongControlPartition(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := startControlFleet(t, newNetwork(t, 3), raftMembers)
	f.create(0, "a")
	f.agree()
	leader, second, _ := f.roles()
	long := lasting(8*time.Second, 30*time.Second)
	healed := time.After(long)
	f.net.rule(leader, -1, rule{loss: 1})
	f.refused(leader)
	f.create(second, "b")
	<-healed
	f.net.rule(leader, -1, rule{})
	f.took(fmt.Sprintf("raft: leader partitioned for %v, until all gateways are in sync", long), f.agree(), 3*time.Second)
	f.create(leader, "c")
	f.agree()
	f.has("a", "b", "c")
}

// Two members lose their disks and start before the third. Nothing is forgotten.
func TestLongControlLostDisks(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := startControlFleet(t, nil, raftMembers)
	f.create(0, "a")
	f.agree()
	f.wipe(0, 1)
	f.unload(2)
	f.nodes[2].stop()
	f.start(0, 1)
	time.Sleep(3 * time.Second) // long enough for an election
	f.refused(0)
	f.start(2)
	f.took("raft: two disks lost, from the third member's start until the next change", f.create(0, "b"), 0)
	f.agree()
	f.has("a", "b")
}

// propagation measures the time from sending a change until the last gateway has it in force. It returns the policies' names.
func (f *controlFleet) propagation(backend string) (names []string) {
	rounds := 6
	if inFull {
		rounds = 100
	}
	f.create(0, "first")
	var times []time.Duration
	for i := range rounds {
		names = append(names, strconv.Itoa(i))
		times = append(times, f.create(i%3, names[i])+f.agree())
	}
	slices.Sort(times)
	f.took(backend+": a change is active on all gateways, median", times[rounds/2], 200*time.Millisecond)
	f.took(backend+": a change is active on all gateways, worst", times[rounds-1], time.Second)
	return append(names, "first")
}

func TestLongControlTwoWriters(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := startControlFleet(t, nil, raftMembers)
	names := f.propagation("raft")
	each := 75
	if inFull {
		each = 500
	}
	_, second, third := f.roles()
	cpu := func() time.Duration { return f.nodes[0].cpu() + f.nodes[1].cpu() + f.nodes[2].cpu() }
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
				for f.put(node, name)/100 != 2 && time.Since(begin) < 3*controlPatience { // a busy machine may cause an election
					time.Sleep(100 * time.Millisecond)
				}
			}
		})
	}
	writers.Wait()
	f.agree()
	f.took(fmt.Sprintf("raft: %d policies from two writers, one commit each, until all gateways are in sync", 2*each), time.Since(begin), 10*time.Second)
	f.took("raft: CPU time of the three gateways during those commits, including requests", cpu()-used, 0)
	f.has(names...)

	// Each policy is exactly one commit, and all gateways have the same history.
	_, first := f.nodes[0].admin("GET", "/api/v1/control/backup", "")
	var backup struct{ History []struct{} }
	noError(t, json.Unmarshal([]byte(first), &backup))
	if len(backup.History) != len(names) {
		t.Errorf("%d commits for %d policies", len(backup.History), len(names))
	}
	for i, w := range f.nodes {
		if _, other := w.admin("GET", "/api/v1/control/backup", ""); other != first {
			t.Errorf("node-%d has another state or history than node-0", i)
		}
	}
}

func TestLongControlPostgres(t *testing.T) {
	need.Long(t)
	t.Parallel()
	server := servers.StartPostgres(t)
	f := startControlFleet(t, nil, fmt.Sprintf("{postgres: %q}", server.DSN))

	// A secret works at another gateway, but neither the database nor a copy or a backup has it in clear.
	for _, w := range f.nodes {
		w.rewrite(t, `x-counted"`, `x-counted", secret: true`)
		w.ctl(t, "reload", 0)
	}
	f.nodes[0].api("PUT", "/api/v1/policies/vip", `{"limit": 1, "window": "1h", "scope": "local", "when": "counted == 'hunter2'"}`, 201)
	f.agree()
	w := f.nodes[1]
	for _, want := range []int{200, 429} {
		if resp, _ := fetch(t, "GET", w.url("/"), "", "x-counted: hunter2"); resp.StatusCode != want {
			t.Errorf("a request with the secret got %d, want %d", resp.StatusCode, want)
		}
	}
	_, backup := w.admin("GET", "/api/v1/control/backup", "")
	rows := server.SQL("SELECT encode(data, 'escape') FROM weir_control")
	f.unload(1)
	w.stop()
	for where, text := range map[string]string{"database": rows, "backup": backup, "copy": readPage(t, w.dir+"/data/control.db")} {
		if strings.Contains(text, "hunter2") || !strings.Contains(text, "sealed:1:") {
			t.Errorf("the secret is not sealed in the %s", where)
		}
	}
	f.start(1)

	f.breakStore("postgres", server)
}

func TestLongControlEtcd(t *testing.T) {
	need.Long(t)
	t.Parallel()
	server := servers.StartEtcd(t, 1)[0]
	startControlFleet(t, nil, fmt.Sprintf("{etcd: [%q]}", server.URL)).breakStore("etcd", server)
}

type storeServer interface {
	Kill()
	Start()
	Wipe()
}

// breakStore kills the store, then empties it twice: once for a restore, and once for an accept.
func (f *controlFleet) breakStore(backend string, server storeServer) {
	t := f.t
	names := f.propagation(backend)

	server.Kill()
	f.took(backend+": killed, until a change is refused", f.refused(0), time.Second)
	f.nodes[0].ctl(t, "status", 0, "Needs attention", "control store is unavailable") // It is a warning until its alert fires.
	f.nodes[0].ctl(t, "control backup copy.json", 0, "warning:", "saved revision")
	f.wipe(1)
	f.start(1)
	f.has(names...) // node-1 has a peer's copy before its first request
	f.kill(2)       // and misses the next change
	server.Start()
	f.took(backend+": restarted, until the next change", f.create(1, "late"), 0)
	f.agree()
	names = append(names, "late")

	server.Wipe()
	f.wipe(1)
	f.start(1)
	f.has(names...)
	f.start(2)
	f.await("rewound", 0, 1, 2)
	f.refused(1)
	if w := f.nodes[0]; w.metric("weir_control_rewound") != 1 || w.metric("weir_control_up") != 0 {
		t.Error("the metrics do not show the emptied store")
	}
	f.nodes[0].ctl(t, "control status", 1, "rewound", "weir control restore")
	f.nodes[2].ctl(t, "control restore", 1, "has changes", "--force")
	f.nodes[1].ctl(t, "control restore", 0)
	f.took(backend+": emptied and restored, until all gateways are in sync", f.agree(), 0)
	f.has(names...)

	saved := fmt.Sprintf("data/control-%d.json", f.state(0).Revision)
	server.Wipe()
	f.await("rewound", 0)
	f.nodes[0].ctl(t, "control accept", 0, "entries: 0")
	f.agree()
	f.has()
	f.nodes[0].ctl(t, "control restore "+saved, 0)
	f.agree()
	f.has(names...)
}

func TestLongControlMixedVersions(t *testing.T) {
	need.Long(t)
	released := servers.LastRelease(t)
	t.Parallel()
	t.Run("the upgrade adds a store", func(t *testing.T) {
		if admitted := upgradeToRaft(t, released); admitted != 100 {
			wrongCount(t, "%d requests admitted, the limit is 100", admitted)
		}
	})
	t.Run("both versions are Raft members", func(t *testing.T) { upgradeRaftMembers(t, released) })
}

// upgradeRaftMembers upgrades three Raft members one at a time. After each step, every member takes a change and has all the others.
func upgradeRaftMembers(t *testing.T, earlier string) {
	f := startControlFleetOf(t, nil, raftMembers, earlier)
	names := []string{"before"}
	f.create(0, "before")
	for upgraded := range f.nodes {
		f.unload(upgraded)
		f.nodes[upgraded].stop()
		f.start(upgraded)
		for i := range f.nodes {
			name := fmt.Sprintf("step%d-node%d", upgraded, i)
			f.create(i, name)
			names = append(names, name)
		}
		f.agree()
		f.has(names...)
	}
}

// upgradeToRaft upgrades three of four gateways, and gives them a Raft store. The fourth stays outside that store.
// Meanwhile all four get 220 requests under a shared limit of 100. It returns how many they admitted.
func upgradeToRaft(t *testing.T, earlier string) (admitted int) {
	const policy = `
policies: [{name: shared, when: 'user != ""', dimensions: [user], algorithm: fixed_window, limit: 100, window: 8760h, scope: cluster}]
`
	all := startFleetOf(t, nil, fleetConfig+policy, earlier, earlier, earlier, earlier)
	f := &controlFleet{fleet: all, t: t}
	spend := func(rounds int) {
		f.until(controlPatience, "all gateways hear each other", f.together)
		for i := range 4 * rounds {
			admitted += spendAt(t, 1, "ann", f.nodes[i%4])
			time.Sleep(10 * time.Millisecond)
		}
	}
	for i := range 3 {
		spend(5)
		f.nodes[i].stop()
		f.nodes[i].rewrite(t, `data_dir: ""}`, "data_dir: data}\ncontrol: "+raftMembers)
		f.start(i)
	}
	spend(40)
	f.create(0, "a")
	f.agree()
	f.nodes[0].ctl(t, "control status", 0, "node-3   separate (file)")
	return admitted
}
