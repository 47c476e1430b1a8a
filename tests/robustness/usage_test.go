package robustness

import (
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// store is where a fleet keeps its usage.
type store string

const (
	file     store = "the file"
	postgres store = "PostgreSQL"
)

func storeOf(seed uint64) store { return []store{postgres, file}[seed%2] }

// prices have one line for each of the measures.
const prices = `prices:
  - {name: requests, measure: requests, currency: EUR, price: 1}
  - {name: units, measure: units, currency: EUR, price: 1}
`

func (g *gateway) dataDir() string   { return filepath.Join(g.dir, "data") }
func (g *gateway) usageFile() string { return filepath.Join(g.dataDir(), "usage.db") }

// excuse allows gaps of some kinds in g's usage, until end is called.
func (f *fleet) excuse(g *gateway, kinds ...string) (end func()) {
	g.damaged = true
	return f.history.begin(event{kind: mayLack, gateway: g.name, gaps: kinds})
}

// excuseUntilImport allows gaps in g's usage until the data directory of holder is imported.
func (f *fleet) excuseUntilImport(g, holder *gateway, kinds ...string) {
	holder.mended = append(holder.mended, f.excuse(g, kinds...))
}

// leave notes what usage goes with a gateway that won't come back. With PostgreSQL that is none, unless it was killed.
// A file is handed over. What an accident has cost is then reported as out of reach.
func (f *fleet) leave(g *gateway) {
	f.retired = append(f.retired, g)
	if f.store == postgres {
		return
	}
	for _, owner := range append(g.imported, g) {
		if owner.damaged {
			f.excuseUntilImport(owner, g, "unreached")
		}
	}
}

// noteHandover notes that the first gateway by name that stays takes the usage of those that stop. If that gateway is not
// sure to respond, because of an earlier accident, any other may take it.
func (f *fleet) noteHandover(stopping []*gateway) {
	staying := slices.DeleteFunc(slices.Clone(f.members), func(m *gateway) bool { return m.cmd == nil || slices.Contains(stopping, m) })
	slices.SortFunc(staying, func(a, b *gateway) int { return strings.Compare(a.name, b.name) })
	if !slices.ContainsFunc(f.history.events, isAccident) {
		staying = staying[:min(len(staying), 1)]
	}
	// Gateways that stop together get their signals one by one, so they may take each other's usage too.
	for _, receiver := range slices.Concat(staying, stopping) {
		for _, g := range stopping {
			receiver.receive(g)
		}
	}
}

// receive notes that g may have the usage in another gateway's file.
func (g *gateway) receive(from *gateway) {
	maps.Copy(g.received, from.received)
	for _, owner := range append(from.imported, from) {
		g.received[owner] = true
	}
}

// loseFile notes that the usage which others have handed over to g, or which it has imported, may go with it.
func (f *fleet) loseFile(g *gateway) {
	for _, owner := range f.all {
		if f.store == file && (g.received[owner] || slices.Contains(g.imported, owner)) {
			f.excuseUntilImport(owner, g, "unreached")
		}
	}
}

// bill records the invoices that gateways give for this month, and returns the first one's.
func (f *fleet) bill(allAccepted bool, gateways ...*gateway) bill {
	bills := make([]bill, len(gateways))
	var wg sync.WaitGroup
	for i, g := range gateways {
		wg.Go(func() {
			b := &bills[i]
			b.gateway = g.name
			b.allAccepted = allAccepted
			b.from = f.history.now()
			b.err = g.api("GET", "/api/v1/invoice", nil, &b.statement)
			b.to = f.history.now()
		})
	}
	wg.Wait()
	f.history.bills = append(f.history.bills, bills...)
	f.history.note("invoices of %v", gateways)
	return bills[0]
}

func askForInvoice(f *fleet) { f.bill(false, f.pick()) }

func (f *fleet) emptyJournal(g *gateway) {
	f.history.note("%s loses its journal", g)
	must(f.t, os.RemoveAll(filepath.Join(g.dataDir(), "usage-journal")))
}

// loseJournal costs nothing after an orderly stop, because the store has every record then.
func loseJournal(f *fleet) {
	g := f.pick()
	if f.random.IntN(2) == 0 {
		f.stop(g)
	} else {
		f.kill(g)
		f.excuse(g, "dropped")
	}
	f.emptyJournal(g)
	f.start(g)
	askForInvoice(f)
}

func (f *fleet) backUpUsageFile(g *gateway) (backup []byte) {
	f.restartWith(g, func() {
		var err error
		backup, err = os.ReadFile(g.usageFile())
		must(f.t, err)
	})
	return backup
}

// restoreUsageFile loses usage only if the journal goes too.
func restoreUsageFile(f *fleet) {
	g := f.pick()
	backup := f.backUpUsageFile(g)
	time.Sleep(time.Second)
	f.restartWith(g, func() {
		f.history.note("%s gets its backup of usage.db", g)
		must(f.t, os.WriteFile(g.usageFile(), backup, 0o600))
		if f.random.IntN(2) == 0 {
			f.emptyJournal(g)
			f.excuse(g, "dropped")
		}
	})
	askForInvoice(f)
}

func copyUsageFile(f *fleet) {
	from := f.pick()
	backup := f.backUpUsageFile(from)
	g := f.create()
	f.history.note("%s gets the usage.db of %s", g, from)
	g.receive(from)
	must(f.t, os.Mkdir(g.dataDir(), 0o700))
	must(f.t, os.WriteFile(g.usageFile(), backup, 0o600))
	f.start(g)
	askForInvoice(f)
}

// restoreDump follows docs/usage-stores.md. It loses usage only if a gateway or its journal has gone since the dump.
func restoreDump(f *fleet) {
	dump := f.database.File("usage.dump")
	askForInvoice(f) // so that the dump has something of each gateway
	f.database.Tool("pg_dump", "--format=custom", "--table=weir_usage_*", "--file="+dump, f.database.DSN)
	f.serve()
	askForInvoice(f) // so that the dump lacks something
	switch g := f.pick(); f.random.IntN(3) {
	case 0:
		f.restartWith(g, func() { f.emptyJournal(g) })
		f.excuse(g, "dropped")
	case 1:
		f.start(f.create())
		f.retire(g)
		f.excuseUntilImport(g, g, "dropped")
	}
	f.history.note("pg_restore")
	f.database.Tool("pg_restore", "--clean", "--if-exists", "--exit-on-error", "--dbname="+f.database.DSN, dump)
	askForInvoice(f)
}

func (f *fleet) importAt(g, retired *gateway) {
	f.history.note("import %s at %s", retired, g)
	must(f.t, command(f.binary, "usage", "import", retired.dataDir(), "--admin", "http://"+g.admin))
	g.imported = slices.Concat(g.imported, retired.imported, []*gateway{retired})
	g.receive(retired)
	for _, end := range retired.mended {
		end()
	}
	retired.mended = nil
}

// retireAndImport replaces a gateway, and imports it twice.
func retireAndImport(f *fleet) {
	g := f.pick()
	f.start(f.create())
	f.retire(g)
	f.retired = f.retired[:len(f.retired)-1]
	f.importAt(f.pick(), g)
	f.importAt(f.pick(), g)
	askForInvoice(f)
}

// auditInvoices asks each gateway for the invoices three times: as they are, after all imports, and after accepting the rest.
func (f *fleet) auditInvoices() {
	defer f.history.begin(event{kind: began, text: "audit of invoices"})()
	time.Sleep(settleTime)
	last := f.bill(false, f.members...)
	if len(f.retired) > 0 {
		for _, g := range f.retired {
			f.importAt(f.pick(), g)
		}
		last = f.bill(false, f.members...)
	}
	for _, g := range last.Gaps {
		f.history.note("accept %v", g)
		query := url.Values{"id": {g.ID}, "note": {"an accident"}}
		must(f.t, f.pick().api("POST", "/api/v1/usage/gaps/accept?"+query.Encode(), nil, nil))
	}
	f.bill(true, f.members...)
}
