package robustness

import (
	"errors"
	"os"
	"slices"
	"syscall"
	"time"
)

// operation is something ordinary that happens to a fleet. It finds two or more gateways running, and leaves two or more.
// It takes its choices from f.random, and records an event for each exception that it may claim.
type operation struct {
	name   string
	weight int
	run    func(f *fleet)
}

var operations = []operation{
	{"rolling restart", 3, rollingRestart},
	{"rolling update", 3, rollingUpdate},
	{"rolling update that renames a time zone", 1, updateWithEdit},
	{"scale to 1, 5 and 2", 2, scale},
	{"restart of all", 3, restartAll},
	{"kill -9 and restart", 2, killAndRestart},
	{"kill -9 and replace", 1, killAndReplace},
	{"short pause", 2, shortPause},
	{"slow gateway", 3, starve},
	{"long pause", 1, longPause},
	{"raise a limit", 3, raise},
	{"lower a limit", 3, lower},
	{"reword conditions", 2, reword},
	{"move a tenant into or out of an override", 3, editOverride},
	{"local and back to cluster", 2, localAndBack},
	{"reset a tenant", 3, reset},
	{"restore a backup of quota.db", 2, restoreBackup},
	{"copy quota.db to another gateway", 2, copyQuotaFile},
	{"ask each gateway", 3, askEach},
	{"ask for the invoices", 3, askForInvoice},
	{"empty a journal", 3, loseJournal},
	{"retire a gateway and import it", 3, retireAndImport},
}

// storeOperations need a certain usage store.
var storeOperations = map[store][]operation{
	file: {
		{"restore a backup of usage.db", 4, restoreUsageFile},
		{"copy usage.db to a new gateway", 3, copyUsageFile},
	},
	postgres: {
		{"restore a dump", 7, restoreDump},
	},
}

func (f *fleet) draw() operation {
	return f.drawFrom(slices.Concat(operations, storeOperations[f.store]))
}

func (f *fleet) drawFrom(operations []operation) operation {
	var urn []operation
	for _, o := range operations {
		urn = append(urn, slices.Repeat([]operation{o}, o.weight)...)
	}
	return urn[f.random.IntN(len(urn))]
}

func rollingRestart(f *fleet) {
	for _, g := range f.shuffled() {
		f.stop(g)
		f.start(g)
		f.serve()
	}
}

// rollingUpdate replaces each gateway by one with a new name and an empty disk, which is ready before the old one stops.
func rollingUpdate(f *fleet) {
	for _, g := range f.shuffled() {
		f.start(f.create())
		f.retire(g)
		f.serve()
	}
}

// updateWithEdit brings an edit with new gateways that have empty disks. It gives the count another table, which they must fill.
func updateWithEdit(f *fleet) {
	p := f.plan.find("quota")
	p.zone = "Etc/UTC"
	defer f.history.begin(event{kind: apart, policy: p.name})()
	f.plan = f.plan.with(p)
	rollingUpdate(f)
}

func scale(f *fleet) {
	for _, g := range f.shuffled()[1:] {
		f.retire(g)
	}
	f.serve()
	f.start(f.create(), f.create(), f.create(), f.create())
	f.serve()
	leaving := f.shuffled()[2:]
	f.stop(leaving...)
	for _, g := range leaving {
		f.forget(g)
	}
}

func restartAll(f *fleet) {
	if f.random.IntN(2) == 0 {
		f.stop(f.members...)
	} else {
		for _, g := range f.shuffled() {
			f.stop(g)
			f.serve()
		}
	}
	f.start(f.members...)
}

func killAndRestart(f *fleet) {
	g := f.pick()
	f.kill(g)
	f.serve()
	f.start(g)
}

func killAndReplace(f *fleet) {
	g := f.pick()
	f.kill(g)
	f.forget(g)
	f.excuseUntilImport(g, g, "unreached")
	f.loseFile(g)
	f.start(f.create())
}

func (f *fleet) pause(kind eventKind, d time.Duration) {
	g := f.pick()
	defer f.history.begin(event{kind: kind, gateway: g.name})()
	g.signal(f.t, syscall.SIGSTOP)
	time.Sleep(time.Second)
	f.load.remove(g) // as a load balancer does after a failed health check
	time.Sleep(d - time.Second)
	g.signal(f.t, syscall.SIGCONT)
	f.load.add(g)
	f.awaitWhole()
}

// shortPause ends before the others give the gateway up, so strict counts hold exactly. Its keys get other owners meanwhile.
func shortPause(f *fleet) { f.pause(stalled, time.Second) }

// longPause has the others declare the gateway dead, which makes it a split.
func longPause(f *fleet) { f.pause(apart, 8*time.Second) }

// starve lets a gateway run for only 100 ms in every 400, while it keeps its clients.
func starve(f *fleet) {
	g := f.pick()
	defer f.history.begin(event{kind: stalled, gateway: g.name})()
	for range 15 {
		g.signal(f.t, syscall.SIGSTOP)
		time.Sleep(300 * time.Millisecond)
		g.signal(f.t, syscall.SIGCONT)
		time.Sleep(100 * time.Millisecond)
	}
	f.awaitWhole()
}

func raise(f *fleet) {
	p := f.pickPolicy()
	p.limit += 1 + f.random.Int64N(p.limit)
	f.edit(p)
}

func lower(f *fleet) {
	p := f.pickPolicy()
	p.limit = 1 + f.random.Int64N(p.limit)
	f.edit(p)
}

func reword(f *fleet) {
	p := f.pickPolicy()
	p.wording++
	f.edit(p)
}

func editOverride(f *fleet) {
	p := f.pickPolicy()
	for p.gold { // its tenant would move to another count
		p = f.pickPolicy()
	}
	name := f.load.tenants[f.random.IntN(len(f.load.tenants))].name
	members := slices.Clone(p.members)
	if i := slices.Index(members, name); i >= 0 {
		p.members = slices.Delete(members, i, i+1)
	} else {
		p.members = append(members, name)
	}
	f.edit(p)
}

func localAndBack(f *fleet) {
	p := f.pickPolicy()
	defer f.history.begin(event{kind: apart, policy: p.name})()
	p.local = true
	f.edit(p)
	f.serve()
	p.local = false
	f.edit(p)
}

func reset(f *fleet) {
	g := f.pick()
	tenant := f.load.tenants[f.random.IntN(len(f.load.tenants))]
	tenant.mu.Lock()
	defer tenant.mu.Unlock()
	time.Sleep(settleTime)
	f.history.note("reset %s at %s", tenant.name, g)
	err := g.api("DELETE", "/api/v1/keys/"+tenant.name, nil, nil)
	if !errors.Is(err, errNotFound) { // then the key must have spent nothing, and the invariants will tell
		must(f.t, err)
	}
	tenant.epoch++
	time.Sleep(newsTime)
}

// restartWith restarts g, and calls whileDown in between.
func (f *fleet) restartWith(g *gateway, whileDown func()) {
	f.stop(g)
	whileDown()
	f.start(g)
}

// moveQuotas takes a backup of one gateway's quota.db, lets it grow old, and restores it at a gateway.
func (f *fleet) moveQuotas(from, to *gateway) {
	var backup []byte
	f.restartWith(from, func() {
		var err error
		backup, err = os.ReadFile(from.quotaFile())
		must(f.t, err)
	})
	time.Sleep(time.Second)
	f.restartWith(to, func() {
		f.history.note("%s gets the backup of %s", to, from)
		must(f.t, os.WriteFile(to.quotaFile(), backup, 0o600))
	})
}

func restoreBackup(f *fleet) {
	g := f.pick()
	f.moveQuotas(g, g)
}

func copyQuotaFile(f *fleet) {
	members := f.shuffled()
	f.moveQuotas(members[0], members[1])
}

func askEach(f *fleet) {
	for _, g := range f.members {
		for _, tenant := range f.load.tenants {
			must(f.t, f.load.ask(g, tenant))
		}
	}
}
