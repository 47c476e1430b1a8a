// Package metering takes the gateway's usage to the usage store, and serves reports and invoices from the fleet's stores.
package metering

import (
	"context"
	"fmt"
	"iter"
	"path/filepath"
	"sync"
	"time"

	"weir/gateway"
	"weir/internal/app/component"
	"weir/internal/app/sinks"
	"weir/internal/billing"
	"weir/internal/billing/handover"
	"weir/internal/billing/proof"
	"weir/internal/config"
	"weir/internal/fleet"
	"weir/internal/monitor/events"
	"weir/internal/remote/postgres"
	"weir/internal/telemetry"
	"weir/internal/telemetry/event"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
	"weir/internal/usage/journal"
	"weir/internal/usage/pgbooks"
	"weir/internal/usage/recorder"
	"weir/internal/usage/report"
)

const journalDir = "usage-journal"

// Metering is the component.
type Metering struct {
	component.Base

	// These must be set before the start. See [billing.Options].
	DoubtCustomers  func(until time.Time) string
	SharesCustomers func() bool
	EmitAll         func(context.Context, iter.Seq2[event.Event, events.Data])

	process component.Process
	gateway *gateway.Gateway
	hashKey *hashKey
	zone    *time.Location

	recorder *recorder.Recorder
	database *pgbooks.Books // nil without usage.postgres
	proof    *proof.Keeper
	reader   *report.Reader
	callers  *report.Callers
	handover *handover.Handover
	upkeep   *upkeep
	biller   *billing.Biller
}

// New connects the meter to the journal and the usage store. It writes nothing, and uses no network.
func New(p component.Process, gw *gateway.Gateway, f *fleet.Fleet, secret [16]byte, all *sinks.Registry) (*Metering, error) {
	m := &Metering{process: p, gateway: gw, hashKey: newHashKey(p, secret), zone: p.Conf.Usage.Location()}
	o, err := m.recorderOptions(p.Conf)
	if err != nil {
		return nil, err
	}
	m.recorder = recorder.New(o)
	m.proof = m.newProof(f)
	m.reader = report.NewReader(m.local(p.Conf), f)
	m.callers = report.NewCallers(m.reader)
	m.handover = m.newHandover(f)
	all.Add(m.recorder.Sinks)
	all.AddWarnings(m.hashKey.warnings)
	all.AddAlertWarnings(m.recorder.JournalWarnings)
	all.AddWarnings(m.recorder.OverflowWarnings)
	all.AddAlertWarnings(func() []string { return m.proof.GapWarnings(m.zone) })
	all.AddWarnings(m.proof.Warnings)
	m.upkeep = m.newUpkeep(f, all)
	m.biller = m.newBiller(f)
	all.AddAlertWarnings(m.biller.GapWarnings)
	all.AddWarnings(m.biller.Warnings)
	return m, nil
}

func (m *Metering) recorderOptions(conf *config.Config) (o recorder.Options, err error) {
	u := &conf.Usage
	dir := conf.Node.DataDir
	o = recorder.Options{
		Gateway: conf.Node.Name,
		Meter:   m.gateway.Policies.Meter,
		Journal: journal.Options{MaxBytes: int64(u.Journal), Log: m.process.Log},
	}
	kept := books.Options{Zone: m.zone, KeepHours: u.Keep.Hours, KeepDays: u.Keep.Days}
	if dir != "" {
		o.Journal.Dir = filepath.Join(dir, journalDir)
		o.OpenBooks = func() (usage.Books, error) { return filebooks.Open(dir, kept) }
		o.HasBooks = func() bool { return filebooks.Exist(dir) }
	}
	if u.Postgres == "" {
		return o, nil
	}
	if m.database, err = pgbooks.Open(string(u.Postgres), kept); err != nil {
		return o, fmt.Errorf("usage.postgres: %w", err)
	}
	o.HasBooks = func() bool { return true }
	o.OpenBooks = func() (usage.Books, error) {
		if dir == "" {
			return keptOpen{m.database}, nil
		}
		return filebooks.MoveTo(dir, keptOpen{m.database}), nil
	}
	return o, nil
}

// keptOpen is the database as the recorder gets it. The run's final count is written after the recorder has closed.
type keptOpen struct{ *pgbooks.Books }

func (keptOpen) Close() error { return nil }

// Recorder returns the recorder, for those who consume its records.
func (m *Metering) Recorder() *recorder.Recorder { return m.recorder }

// RefusedPasswords returns the key of a new password that the database refuses.
func (m *Metering) RefusedPasswords() []string {
	if m.database != nil && m.database.UsesPreviousPassword() {
		return []string{"usage.postgres"}
	}
	return nil
}

// Prepare refuses a move to another database. A new password is taken.
func (m *Metering) Prepare(conf *config.Config) (component.Change, error) {
	if postgres.Target(string(conf.Usage.Postgres)) != postgres.Target(string(m.process.Conf.Usage.Postgres)) {
		return component.Change{}, conf.RestartError("usage.postgres")
	}
	return component.Change{Commit: func() { m.follow(conf) }}, nil
}

func (m *Metering) follow(conf *config.Config) {
	u := &conf.Usage
	m.configureProof()
	m.upkeep.follow()
	if m.database != nil {
		m.database.SetPassword(string(u.Postgres))
	}
	if dir := m.process.Conf.Node.DataDir; u.Enabled && conf.Node.DataDir != dir {
		m.process.Log.Warn("usage data stays in the previous node.data_dir until a restart", "directory", dir)
	}
	m.hashKey.follow(conf)
}

// Start implements component.Component.
func (m *Metering) Start(ctx context.Context) error {
	m.recorder.Start()
	m.proof.Start(ctx, m.process.Life)
	m.upkeep.start(ctx)
	return nil
}

// Run keeps the membership history and the ledger of runs. It abandons a write to a disk that hangs.
func (m *Metering) Run(ctx context.Context) {
	defer m.upkeep.wait()
	survey := func(ctx context.Context) { _, _ = m.reader.Survey(ctx) } // the store's sink reports the error
	var tasks sync.WaitGroup
	tasks.Go(func() { m.reader.Run(ctx, m.process.Log) })
	tasks.Go(func() { m.proof.Run(ctx) })
	tasks.Go(func() { m.biller.Run(ctx) })
	tasks.Go(func() { m.proof.Watch(ctx, survey) })
	<-ctx.Done()
	component.Within(component.DiskGrace, tasks.Wait)
}

// Observe implements component.Component.
func (m *Metering) Observe(s *telemetry.Sources) {
	s.Usage = func() telemetry.UsageStats {
		stats := m.recorder.Stats()
		stats.Gaps = len(m.Gaps())
		return stats
	}
}
