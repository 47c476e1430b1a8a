package proof

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/cluster"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/recorder"
	"weir/internal/usage/report"
)

const (
	heartbeatEvery = 5 * time.Second        // a run tells the ledger its count
	announceWithin = 500 * time.Millisecond // A start waits this long for the disk, and again for the peers and the database.

	// registerWithin is how long a start waits for the database if there are no peers. Other gateways know of the run only from
	// the database, so until then they would call an invoice complete without its usage.
	registerWithin = 4 * time.Second
)

// Peers is the cluster.
type Peers interface {
	report.Peers
	Address() string
	Strangers() []cluster.Stranger
	Rejoin(context.Context)
}

// Options configures a Keeper.
type Options struct {
	Gateway   string
	DataDir   string // empty: none
	Clustered bool
	Recorder  *recorder.Recorder
	Activity  *usage.Activity // belongs to the recorder's meter
	Peers     Peers
	Database  Database // nil if the gateway's store is a file
	Log       *slog.Logger
	// Held is books.Inventory.Held for the gateway's store. It must not create a store.
	Held func(ctx context.Context, names ...string) (books.Journals, error)
}

// Keeper keeps a gateway's ledger, and implements report.Proof. It is safe for concurrent use.
type Keeper struct {
	Options
	name    string // of the run
	alone   bool   // neither peers nor a database know this gateway's runs
	ledger  *ledger
	own     *ownRun
	disk    *disk         // nil without a data directory
	shared  *sharedLedger // nil without a database
	repairs repairs
	counted chan struct{} // there is a new record
	loaded  chan struct{} // closed after the first attempt to read the disk
	started atomic.Bool
	last    atomic.Pointer[audited]

	idle     idleState    // belongs to keepDisk
	isolated atomic.Int64 // see noteIsolation

	mu      sync.Mutex
	unread  error // why the ledger's file is not in the ledger
	unsaved error
	cursors map[string]cursor // by peer
}

// New returns the keeper of a new run. It touches neither disk nor network.
func New(o Options) *Keeper {
	k := &Keeper{
		Options: o,
		name:    o.Recorder.Run(),
		alone:   !o.Clustered && o.Database == nil,
		ledger:  newLedger(),
		own:     new(ownRun),
		repairs: repairs{turn: make(chan struct{}, 1)},
		counted: make(chan struct{}, 1),
		loaded:  make(chan struct{}),
		cursors: map[string]cursor{},
	}
	k.last.Store(new(audited))
	k.noteIsolation()
	k.own.run = run{Gateway: o.Gateway, Dir: k.name, Shared: o.Database != nil, Began: time.Now().UTC()}
	if o.DataDir != "" {
		dir := filepath.Join(o.DataDir, dirName)
		k.disk = &disk{dir: dir, name: k.name, ledger: k.ledger, own: k.own}
		k.disk.file.path = filepath.Join(dir, k.name+runSuffix)
		k.disk.spare.path = filepath.Join(spareDir(dir), k.name+runSuffix)
	}
	if o.Database != nil {
		k.shared = newSharedLedger(o.Database, k.ledger, k.name)
	}
	o.Recorder.OnFlush(k.count)
	k.servePeers()
	return k
}

func (k *Keeper) count(record usage.Record) {
	k.own.count(record)
	select {
	case k.counted <- struct{}{}:
	default:
	}
}

// Configure notes new settings. The counts so far belong to the previous ones.
func (k *Keeper) Configure(s Settings) {
	k.Activity.Enter() // removes the idle mark, which requests won't do once counting is off
	defer k.Activity.Leave()
	k.Recorder.Flush()
	k.own.configure(s)
}

// Start makes the run known before it serves, so that it is missed if it dies at once. It keeps the disk up to date until life ends.
func (k *Keeper) Start(ctx, life context.Context) {
	k.started.Store(true)
	k.own.update(func(r *run) { r.Address = k.Peers.Address() })
	saved := make(chan struct{})
	if k.disk == nil {
		k.markLoaded(nil)
		close(saved)
	} else {
		go k.keepDisk(life, saved) // abandoned if the disk hangs
	}
	k.announce(ctx, saved)
}

// announce publishes the run once the disk has saved it. A slow disk takes no time from the peers and the database.
func (k *Keeper) announce(ctx context.Context, saved <-chan struct{}) {
	backoff.SleepOrWake(ctx, announceWithin, saved)
	timeout := announceWithin
	if k.shared != nil && len(k.others()) == 0 {
		timeout = registerWithin
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	k.publish(ctx, entries{k.name: k.own.entry()})
}

// markLoaded notes the outcome of an attempt to read the disk.
func (k *Keeper) markLoaded(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.unread = err
	select {
	case <-k.loaded:
	default:
		close(k.loaded)
	}
}

// publish adds entries to the ledger, and hands them to the peers and the database. It reports whether any of those took them.
func (k *Keeper) publish(ctx context.Context, news entries) bool {
	k.ledger.merge(news)
	var stored bool
	var writing sync.WaitGroup
	if k.shared != nil {
		writing.Go(func() { stored = k.shared.sync(ctx) == nil })
	}
	replies, _ := k.exchange(ctx, k.others(), news)
	writing.Wait()
	return stored || len(replies) > 0
}

// Checkpoint delivers what the run has counted, and tells the ledger. It returns why the store may lack some of that.
func (k *Keeper) Checkpoint(ctx context.Context) error {
	k.noteStrangers()
	k.Recorder.Flush()
	e := k.own.entry()
	err := k.deliver(ctx)
	if err == nil {
		e.Run.Delivered = e.Run.Records
		k.own.update(func(r *run) { r.Delivered = max(r.Delivered, e.Run.Records) })
	}
	k.ledger.merge(entries{k.name: e})
	return err
}

// noteStrangers records the gateways that serve outside the cluster.
func (k *Keeper) noteStrangers() {
	for _, s := range k.Peers.Strangers() {
		seen := s.Seen.UTC()
		k.own.note(incident{Kind: kindUnjoined, Subject: s.Address.String(), Twin: s.Twin, From: seen, To: seen})
	}
}

// Run sends heartbeats until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	for ok := true; ok; ok = backoff.Sleep(ctx, heartbeatEvery) {
		delivering, cancel := context.WithTimeout(ctx, heartbeatEvery)
		_ = k.Checkpoint(delivering) // the store's sink reports the error
		cancel()
		telling, cancel := context.WithTimeout(ctx, callTimeout)
		k.gossip(telling)
		if k.shared != nil && k.shared.sync(telling) != nil {
			k.noteIsolation() // the next audit reports the error
		}
		cancel()
	}
}

// End records the run's final count. Call it once, after the recorder has closed. It fails if nothing keeps that count.
func (k *Keeper) End(ctx context.Context) error {
	if !k.started.Load() {
		return nil // it has served nothing
	}
	delivered := len(k.Recorder.Waiting()) == 0
	_, isCounted := k.Activity.Idle() // A request that is still running will never be counted, as after a crash.
	k.own.update(func(r *run) {
		r.Ended = isCounted
		if delivered {
			r.Delivered = r.Records
		}
	})
	return k.record(ctx, entries{k.name: k.own.entry()}, func(d *disk) error {
		err := d.saveCount(true)
		_ = d.saveLedger(true) // the run's own file is enough
		return err
	})
}

// record publishes entries, and saves them at the same time. It fails only if nothing outside this process has them.
func (k *Keeper) record(ctx context.Context, news entries, save func(*disk) error) error {
	k.ledger.merge(news)
	unsaved := make(chan error, 1)
	go func() { unsaved <- k.onDisk(ctx, save) }()
	published := k.publish(ctx, news)
	err := <-unsaved
	switch {
	case published:
		return nil
	case k.disk == nil && k.shared != nil:
		return errors.New("the database is not responding, and there is no data_dir")
	}
	return err
}
