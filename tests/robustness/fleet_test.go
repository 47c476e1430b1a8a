package robustness

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/tests/servers"
)

// fleet is the gateways of one run, with the steps that operations are made of. Only the test's goroutine uses it.
type fleet struct {
	t        *testing.T
	dir      string
	random   *rand.Rand // decides the operations and nothing else, so that a seed repeats them
	history  *history
	load     *load
	plan     plan
	endPlan  func()
	binary   string // for gateways that start from now on
	store    store
	database *servers.Postgres // nil with the file
	control  string            // connection string of a shared control store; only a fleet with customers has one

	overloaded bool // the gateways guard an overloaded server, and have no policies
	penalizes  bool
	staffPath  string // If it is set, gateways that start or reload protect this path.

	voters     []string      // If there are any, the control store is Raft among them.
	startApart time.Duration // between gateways that start together
	watched    bool          // The gateways' problems and alerts are recorded.
	watching   sync.WaitGroup

	members []*gateway // those that run, or will again
	all     []*gateway // also those that are gone
	retired []*gateway // those that are gone, and not yet imported
}

// create adds a member with a new name and an empty disk. It doesn't start it.
func (f *fleet) create() *gateway {
	name := fmt.Sprint("g", len(f.all)+1)
	g := &gateway{name: name, dir: filepath.Join(f.dir, name), web: freeAddr(f.t), admin: freeAddr(f.t), gossip: freeAddr(f.t)}
	g.received = map[*gateway]bool{}
	g.control = f.control
	g.voters = f.voters
	g.overloaded = f.overloaded
	g.penalizes = f.penalizes
	g.isCrowded = f.history.isCrowded
	if f.database != nil {
		g.database = f.database.DSN
	}
	must(f.t, os.Mkdir(g.dir, 0o700))
	f.members = append(f.members, g)
	f.all = append(f.all, g)
	return g
}

func (f *fleet) pick() *gateway { return f.members[f.random.IntN(len(f.members))] }

// shuffled returns the members in random order.
func (f *fleet) shuffled() []*gateway {
	members := slices.Clone(f.members)
	f.random.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return members
}

// start starts gateways at once. A gateway that joins others gets requests as soon as it is ready. If none was running, limits
// hold only once they have found each other, so requests wait for that.
func (f *fleet) start(gateways ...*gateway) {
	f.history.note("start %v", gateways)
	for i, g := range gateways {
		if i > 0 {
			time.Sleep(f.startApart)
		}
		g.binary = f.binary
		g.staffPath = f.staffPath
		g.join = nil
		for _, m := range f.members {
			g.join = append(g.join, m.gossip)
		}
		g.writeConfig(f.t, f.load.upstream(), f.plan)
		g.launch(f.t)
		if f.watched {
			f.watch(g)
		}
	}
	for _, g := range gateways {
		g.awaitReady(f.t)
		if f.watched {
			must(f.t, f.readAlarms(g))
		}
		if f.voters != nil {
			eventually(f.t, g.name+" has a control store", g.hasControlStore)
		}
		if !f.overloaded {
			g.applyPolicies(f.t, f.plan)
		}
	}
	if len(gateways) == len(f.members) {
		f.awaitWhole()
	}
	for _, g := range gateways {
		f.load.add(g)
	}
}

func (f *fleet) awaitWhole() {
	for _, g := range f.members {
		eventually(f.t, g.name+" sees all members", func() bool { return g.sees(f.members) })
	}
}

// stop sends SIGTERM to gateways at once, with requests in flight, and waits until they have ended.
func (f *fleet) stop(gateways ...*gateway) {
	for _, g := range gateways {
		defer f.history.begin(event{kind: stopped, gateway: g.name})()
		f.load.remove(g)
		g.signal(f.t, syscall.SIGTERM)
	}
	f.noteHandover(gateways)
	for _, g := range gateways {
		if code := g.awaitExit(f.t); code != 0 {
			f.t.Errorf("%s exits with %d after SIGTERM", g, code)
		}
	}
}

func (f *fleet) kill(g *gateway) {
	defer f.history.begin(event{kind: killed, gateway: g.name})()
	f.load.remove(g)
	g.signal(f.t, syscall.SIGKILL)
	g.awaitExit(f.t)
	f.excuse(g, "killed")
}

// forget removes a member that has ended and won't come back.
func (f *fleet) forget(g *gateway) {
	f.members = slices.DeleteFunc(f.members, func(m *gateway) bool { return m == g })
	f.leave(g)
}

func (f *fleet) retire(g *gateway) {
	f.stop(g)
	f.forget(g)
}

// serve lets the load run for up to half a second.
func (f *fleet) serve() { time.Sleep(time.Duration(f.random.IntN(500)) * time.Millisecond) }

// pickPolicy returns a policy to edit. It leaves out the bucket, whose usage does not follow a lower limit, an override or a scope.
func (f *fleet) pickPolicy() policy {
	counts := slices.DeleteFunc(slices.Clone(f.plan), func(p policy) bool { return p.bucket })
	return counts[f.random.IntN(len(counts))]
}

// edit brings a changed policy to every gateway, by file or by API. Half of the time one gateway has it a second earlier.
func (f *fleet) edit(p policy) {
	endOld := f.endPlan
	defer endOld()
	f.plan = f.plan.with(p)
	f.endPlan = f.history.begin(event{kind: mayApply, plan: f.plan, text: p.yaml()})
	oneFirst := f.random.IntN(2) == 0
	for i, g := range f.shuffled() {
		if p.byAPI {
			g.applyPolicies(f.t, f.plan)
		} else {
			g.writeConfig(f.t, f.load.upstream(), f.plan)
			must(f.t, g.api("POST", "/api/v1/config/reload", nil, nil))
		}
		if i == 0 && oneFirst {
			f.history.note("only %s has the edit", g)
			time.Sleep(time.Second)
		}
	}
}
