package metering

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"weir/internal/app/component"
	"weir/internal/base/backoff"
	"weir/internal/base/identity"
	"weir/internal/cluster/rpc"
	"weir/internal/files/statefile"
	"weir/internal/fleet"
	"weir/internal/remote/postgres"
	"weir/internal/usage/pgbooks"
	"weir/internal/usage/report"
)

const (
	tablesFile  = "usage-postgres.json"
	peerTimeout = 1500 * time.Millisecond // leaves a report's look at the database time to go on
	lookEvery   = 5 * time.Second         // at a database that has a warning
)

var tablesMethod = rpc.JSONMethod[rpc.None, usedTables]("usage/tables")

// usedTables is the content of tablesFile.
type usedTables struct {
	Version int    `json:"version"`
	Target  string `json:"target"` // a hash of the hosts, database, user and session options
	postgres.Place
}

// tableKeeper remembers which tables in PostgreSQL are this fleet's, and reports what is amiss about them.
type tableKeeper struct {
	books  *pgbooks.Books
	fleet  *fleet.Fleet
	log    *slog.Logger
	node   string
	dir    string
	target string
}

// keepTables connects the books to the data directory and the peers.
func keepTables(p component.Process, b *pgbooks.Books, f *fleet.Fleet) *tableKeeper {
	k := &tableKeeper{
		books:  b,
		fleet:  f,
		log:    p.Log,
		node:   p.Conf.Node.Name,
		dir:    p.Conf.Node.DataDir,
		target: fmt.Sprintf("%x", identity.Of(postgres.Target(string(p.Conf.Usage.Postgres)))),
	}
	home := b.Home()
	home.Known = sync.OnceValue(k.load)
	home.Peers = k.askPeers
	rpc.Serve(f, tablesMethod, func(context.Context, rpc.None) (usedTables, error) {
		for _, place := range home.Own() {
			if !place.Former {
				return k.describe(place), nil
			}
		}
		return usedTables{}, nil
	})
	return k
}

func (k *tableKeeper) describe(p postgres.Place) usedTables {
	return usedTables{Version: 1, Target: k.target, Place: p}
}

// places returns what a file or a peer says, if it says anything.
func (k *tableKeeper) places(used usedTables) []postgres.Place {
	if used.ID == "" {
		return nil
	}
	used.Former = used.Target != k.target
	return []postgres.Place{used.Place}
}

// load returns the tables that the data directory has delivered to.
func (k *tableKeeper) load() []postgres.Place {
	if k.dir == "" {
		return nil
	}
	var used usedTables
	path := filepath.Join(k.dir, tablesFile)
	if err := statefile.Load(path, func(text []byte) error { return json.Unmarshal(text, &used) }); err != nil {
		k.log.Warn("cannot read the state file for the usage tables; it will be replaced", "file", path, "error", err)
	}
	if used.ID == "" {
		used = k.describe(postgres.Place{ID: report.LastDatabase(k.dir)})
	}
	return k.places(used)
}

func (k *tableKeeper) save(p postgres.Place) error {
	text, _ := json.Marshal(k.describe(p)) // strings cannot fail
	return statefile.Replace(filepath.Join(k.dir, tablesFile), text)
}

// askPeers returns the tables of the gateways that answer.
func (k *tableKeeper) askPeers(ctx context.Context) (all []postgres.Place) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	names := otherGateways(k.fleet, k.node)
	answers := make([]usedTables, len(names))
	var calls sync.WaitGroup
	for i, name := range names {
		calls.Go(func() {
			answers[i], _ = rpc.Call(ctx, k.fleet, tablesMethod, name, rpc.None{}) // a silent gateway tells nothing
		})
	}
	calls.Wait()
	for _, used := range answers {
		all = append(all, k.places(used)...)
	}
	return all
}

func otherGateways(f *fleet.Fleet, self string) []string {
	return slices.DeleteFunc(f.Running(), func(name string) bool { return name == self })
}

// run saves the place of the tables when it changes, and logs new warnings. While there is one, it keeps looking at the database.
func (k *tableKeeper) run(ctx context.Context) {
	home := k.books.Home()
	var saved postgres.Place
	var logged []string
	var retry, look time.Time
	for running := true; running; {
		running = backoff.Sleep(ctx, 200*time.Millisecond)
		if used := home.Used(); used != saved && k.dir != "" && time.Now().After(retry) {
			if err := k.save(used); err == nil {
				saved = used
			} else {
				retry = time.Now().Add(time.Minute) // the journal warns about such a disk
			}
		}
		warnings := home.Warnings()
		for _, w := range warnings {
			if !slices.Contains(logged, w) {
				k.log.Warn("usage.postgres needs attention", "warning", w)
			}
		}
		logged = warnings
		if running && len(warnings) > 0 && time.Now().After(look) {
			looking, cancel := context.WithTimeout(ctx, lookEvery)
			_, _ = k.books.ID(looking) // renews the warnings
			cancel()
			look = time.Now().Add(lookEvery)
		}
	}
}

// warnings leaves out what the error of the delivery says already.
func (k *tableKeeper) warnings(deliveryError string) (all []string) {
	home := k.books.Home()
	if home.IsBlocked() && deliveryError != "" {
		return nil
	}
	for _, w := range home.Warnings() {
		all = append(all, "usage.postgres: "+w)
	}
	return all
}
