package metering

import (
	"context"
	"sync"
	"time"

	"weir/gateway"
	"weir/internal/app/component"
	"weir/internal/app/sinks"
	"weir/internal/base/backoff"
	"weir/internal/config"
	"weir/internal/fleet"
)

// upkeep is the background work beside the deliveries: it tells the meter the known payers, and looks after the tables in PostgreSQL.
type upkeep struct {
	gateway *gateway.Gateway
	earlier *earlierPayers
	tables  *tableKeeper // nil without usage.postgres
	tasks   sync.WaitGroup
	life    context.Context
	stop    context.CancelFunc

	mu       sync.Mutex
	followed *config.Config
}

func (m *Metering) newUpkeep(f *fleet.Fleet, all *sinks.Registry) *upkeep {
	u := &upkeep{gateway: m.gateway, earlier: m.newEarlierPayers(f)}
	u.life, u.stop = context.WithCancel(m.process.Stopping)
	if m.database != nil {
		u.tables = keepTables(m.process, m.database, f)
		all.AddWarnings(func() []string { return u.tables.warnings(m.recorder.BooksStats().Error) })
	}
	return u
}

// follow takes over the active configuration, if it has changed.
func (u *upkeep) follow() {
	u.mu.Lock()
	defer u.mu.Unlock()
	s := u.gateway.Snapshot()
	if s == nil || s.Conf == u.followed {
		return
	}
	u.followed = s.Conf
	nameKnownPayers(u.gateway.Policies, s.Conf)
	most := 0
	if conf := &s.Conf.Usage; conf.Enabled && len(conf.By) > 0 {
		most = max(conf.Payers, fewestEarlier)
	}
	u.earlier.most.Store(int64(most))
}

func (u *upkeep) start(ctx context.Context) {
	u.follow()
	u.tasks.Go(func() {
		for backoff.Beat(u.life, 200*time.Millisecond) {
			u.follow() // changes through the API reach no component
		}
	})
	u.tasks.Go(func() { u.earlier.run(u.life) })
	if u.tables != nil {
		u.tasks.Go(func() { u.tables.run(u.life) })
	}
	u.earlier.await(ctx)
}

// wait ends the work. It abandons a disk that hangs.
func (u *upkeep) wait() {
	u.stop()
	component.Within(component.DiskGrace, u.tasks.Wait)
}
