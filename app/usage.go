package app

import (
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"weir/config"
	"weir/internal/postgres"
	"weir/store"
	"weir/usage"
	"weir/usage/books"
	"weir/usage/filebooks"
	"weir/usage/journal"
	"weir/usage/pgbooks"
	"weir/usage/recorder"
)

const (
	usagePatience = 3 * time.Second  // the longest that a stop waits for the sinks and the journal
	replayWindow  = 15 * time.Minute // of delivered records, which a database may lose in a failover
)

// openUsage connects the meter to the journal and the books. It touches neither disk nor network.
func (a *app) openUsage(conf *config.Config) error {
	u, dir := &conf.Usage, conf.Node.DataDir
	o := recorder.Options{Gateway: conf.Node.Name, Meter: a.gw.Policies.Meter, Journal: journal.Options{MaxBytes: int64(u.Journal), Log: a.log}}
	kept := books.Options{Zone: u.Location(), KeepHours: u.Keep.Hours, KeepDays: u.Keep.Days, OnGap: func(gap books.Gap) {
		a.log.Error("the books lack records; sending those that the journal still has", "gap", gap.String())
		a.usage.Replay()
		if !a.usage.CanReplay(gap.Journal, gap.First) && a.usage.BooksStats().Dropped == 0 { // reports know of dropped records already
			a.billing.NoteLoss(journal.Began(gap.Journal))
		}
	}}
	if dir != "" {
		o.Journal.Dir = filepath.Join(dir, "usage-journal")
		o.OpenBooks = func() (usage.Books, error) { return filebooks.Open(dir, kept) }
		o.HasBooks = func() bool { return filebooks.Exist(dir) }
	}
	if u.Postgres != "" {
		o.Journal.Retain, o.HasBooks = replayWindow, func() bool { return true }
		pg, err := pgbooks.Open(string(u.Postgres), kept)
		if err != nil {
			return fmt.Errorf("usage.postgres: %w", err)
		}
		a.usageDB = pg
		a.usageTarget = postgres.Target(string(u.Postgres))
		o.OpenBooks = func() (usage.Books, error) {
			if dir == "" {
				return pg, nil
			}
			return filebooks.MoveTo(dir, pg), nil
		}
	}
	a.usage, a.usageConf = recorder.New(o), conf
	a.sinks = append(a.sinks, a.usage.Sinks)
	return nil
}

// checkUsage refuses a reload that changes what only a restart can.
func (a *app) checkUsage(conf *config.Config) error {
	var key string
	switch was, now := &a.usageConf.Usage, &conf.Usage; {
	case postgres.Target(string(now.Postgres)) != a.usageTarget:
		key = "usage.postgres"
	case was.Timezone != now.Timezone:
		key = "usage.timezone"
	case was.Keep != now.Keep:
		key = "usage.keep"
	case was.Journal != now.Journal:
		key = "usage.journal"
	default:
		return nil
	}
	return fmt.Errorf("%s: %s cannot change while the gateway runs: restart it", conf.Where(key), key)
}

// applyUsage follows a configuration that has come in force.
func (a *app) applyUsage(conf *config.Config) {
	if a.usageDB != nil {
		a.usageDB.SetPassword(string(conf.Usage.Postgres))
	}
	dir := a.usageConf.Node.DataDir
	if conf.Usage.Enabled && conf.Node.DataDir != dir {
		a.log.Warn("usage stays in the previous node.data_dir until a restart", "directory", dir)
	}
	if conf.Usage.Enabled && conf.Usage.HashKey == "" && len(conf.HashedPayers()) > 0 {
		go a.keepHashKey(conf.Node.DataDir) // abandoned if the disk hangs
	}
}

// keepHashKey saves the node's secret, which keys the payers' hashes.
func (a *app) keepHashKey(dir string) {
	kept, err := store.Secret(dir, a.quotas.secret)
	if err == nil && kept != a.quotas.secret {
		err = fmt.Errorf("%s has the secret of another gateway", dir)
	}
	if err != nil {
		a.log.Error("hashed payers will get other names after a restart: set usage.hash_key", "error", err)
	}
}

// closeUsage begins to save the last counts, and returns a function that waits for that.
func (a *app) closeUsage(end time.Time) (wait func()) {
	var closing sync.WaitGroup
	closing.Go(func() {
		if err := a.usage.Close(max(min(time.Until(end), usagePatience), diskGrace)); err != nil {
			a.log.Error("some usage records were not saved", "error", err)
		}
	})
	return closing.Wait
}
