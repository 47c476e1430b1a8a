package proof

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/files/filelock"
	"weir/internal/files/statefile"
)

// saveEvery is how often heartbeats reach the ledger's file, and the run's file is synced.
const saveEvery = time.Minute

// disk keeps the ledger and the run's count in a data directory. Its methods may hang with the disk; see Keeper.onDisk.
type disk struct {
	dir    string
	name   string // of the run
	ledger *ledger
	own    *ownRun

	mu       sync.Mutex // held during I/O
	file     ownFile
	spare    ownFile // see spareDir
	loaded   bool
	identity string
	written  time.Time // the time of the ledger's file when it was last read or written
	savedAt  time.Time
	changes  uint64 // the ledger's progress at that time
	news     uint64
	counted  uint64 // records in the run's file
}

// load reads the ledger and the files of earlier runs. It does nothing once it has succeeded.
// If alone is set, the ledger has no other copy, so a damaged one is a gap.
func (d *disk) load(alone bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.loaded {
		return nil
	}
	now := time.Now().UTC()
	self := d.own.entry().Run
	stored, err := readLedger(d.dir)
	if errors.Is(err, errDamaged) {
		path := filepath.Join(d.dir, ledgerName)
		_ = statefile.SetAside(path, ".damaged", nil) // the next save replaces it otherwise
		if alone {
			d.own.note(incident{Kind: kindUnproven, Subject: path, To: now})
		}
	} else if err != nil {
		return err
	}
	found, err := d.findRunsLocked()
	if err != nil {
		return err
	}
	d.identity = stored.Dir
	if len(found) > 0 {
		last := slices.MaxFunc(found, func(a, b foundRun) int { return cmp.Compare(a.entry.Version, b.entry.Version) })
		d.identity = cmp.Or(d.identity, last.entry.Run.Dir)
		if last.copied && last.entry.Run.Ended {
			d.own.note(incident{Kind: kindRestored, From: last.entry.Run.Seen, To: now})
		}
	}
	d.identity = cmp.Or(d.identity, self.Dir)
	d.own.update(func(r *run) { r.Dir = d.identity })
	d.ledger.merge(stored.Entries)
	d.adopt(found)
	d.loaded = true
	return nil
}

// adopt merges the files of other runs. A run that has died without its final count has ended by now.
func (d *disk) adopt(found []foundRun) {
	now := time.Now().UTC()
	for _, f := range found {
		d.ledger.merge(entries{f.name: f.entry})
		key := endedPrefix + f.name
		noted := d.ledger.pick(key)[key].EndedBy.After(f.entry.Run.Seen)
		if !f.alive && !f.entry.Run.Ended && !noted {
			d.noteDeath(f, now)
		}
	}
}

// saveCount writes the run's file. A gateway that nobody bills by has none before it has counted something.
func (d *disk) saveCount(sync bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.own.entry()
	billed := d.own.current().Billed
	idle := e.Run.Records == d.counted && !billed
	if idle && (!e.Run.Ended || d.file.lock == nil) {
		return nil
	}
	if err := d.file.write(e, sync); err != nil {
		if billed {
			d.saveSpareLocked(e, sync)
		}
		return err
	}
	d.counted = e.Run.Records
	return nil
}

// saveLedger writes the ledger if it has news. Heartbeats can wait for saveEvery, unless the caller insists.
func (d *disk) saveLedger(insist bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.loaded {
		return fmt.Errorf("%s could not be read", d.dir)
	}
	found, err := d.findRunsLocked()
	if err != nil {
		return err
	}
	d.adopt(found)
	changes, news := d.ledger.progress()
	due := d.file.lock != nil && changes != d.changes && time.Since(d.savedAt) >= saveEvery
	if news == d.news && !due && !insist {
		return nil
	}
	if err := d.writeLedgerLocked(); err != nil {
		return err
	}
	d.savedAt = time.Now()
	d.changes = changes
	d.news = news
	for _, f := range found {
		if !f.alive && d.file.lock != nil { // the next start needs one file, to see whether the directory is a copy
			_ = d.markOf(f.name).discard() // it means nothing without the run's file
			_ = os.Remove(f.path)          // one that stays is merged again
		}
	}
	return nil
}

func (d *disk) writeLedgerLocked() error {
	if _, err := os.Stat(d.dir); err != nil && d.file.lock == nil && !d.ledger.all().anyCounted() {
		return nil // an idle gateway needs no directory
	}
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return err
	}
	lockPath := filepath.Join(d.dir, lockName)
	if err := os.WriteFile(lockPath, nil, 0o600); err != nil {
		return err
	}
	held, err := lock(lockPath, filelock.Lock)
	if err != nil {
		return err
	}
	defer func() { _ = held.Close() }() // it was only read

	path := filepath.Join(d.dir, ledgerName)
	if info, err := os.Stat(path); err == nil && !info.ModTime().Equal(d.written) {
		theirs, _ := readLedger(d.dir) // a damaged file is replaced
		d.ledger.merge(theirs.Entries)
	}
	text, _ := json.Marshal(ledgerFile{Format: fileFormat, Dir: d.identity, Entries: d.ledger.all()}) // as in ownFile.write
	if err := statefile.Replace(path, text); err != nil {
		return err
	}
	if info, err := os.Stat(path); err == nil {
		d.written = info.ModTime()
	}
	return nil
}

// anyCounted reports whether there is more to remember than runs without a record.
func (all entries) anyCounted() bool {
	for _, e := range all {
		if e.Run == nil || e.Run.Records > 0 {
			return true
		}
	}
	return false
}

// close releases the run's file.
func (d *disk) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.file.close()
	d.spare.close()
}

// onDisk runs work unless there is no data directory. It abandons the work when ctx ends, because a disk may hang.
func (k *Keeper) onDisk(ctx context.Context, work func(*disk) error) error {
	if k.disk == nil {
		return nil
	}
	done := make(chan error, 1)
	go func() { done <- work(k.disk) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%s is not responding", k.disk.dir)
	}
}

// keepDisk saves the count after each record, and the ledger when it is due, until ctx ends. It closes saved after the first count.
func (k *Keeper) keepDisk(ctx context.Context, saved chan<- struct{}) {
	defer k.disk.close()
	tick := backoff.Tick(heartbeatEvery)
	idleTick := backoff.Tick(idleAfter)
	announce := sync.OnceFunc(func() { close(saved) })
	defer announce()
	k.idle.requests, _ = k.Activity.Idle()
	markAtStart := sync.OnceFunc(k.markIfIdle)
	var synced time.Time
	for ctx.Err() == nil {
		unread := k.disk.load(k.alone)
		k.markLoaded(unread)
		due := time.Since(synced) >= saveEvery
		if due {
			synced = time.Now()
		}
		unsaved := k.disk.saveCount(due)
		markAtStart()
		announce()
		unsaved = cmp.Or(unsaved, k.disk.saveLedger(false))
		k.mu.Lock()
		k.unsaved = unsaved
		k.mu.Unlock()
		k.awaitTick(ctx, tick, idleTick)
	}
}

// awaitTick saves the count after each record, and marks the run when it is idle, until the next tick.
func (k *Keeper) awaitTick(ctx context.Context, tick, idleTick <-chan time.Time) {
	for {
		select {
		case <-k.counted:
			_ = k.disk.saveCount(false) // the next tick reports the error
		case <-idleTick:
			k.markIfIdle()
		case <-tick:
			return
		case <-ctx.Done():
			return
		}
	}
}
