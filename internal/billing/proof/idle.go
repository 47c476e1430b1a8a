package proof

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// An idle mark is a file which says that a run's saved count has all its requests. The next request removes the mark before it is
// served. So a dead run that has left a mark has lost nothing.
//
// The removal is not synced, so a mark is valid only until the machine reboots. Marks never go to the peers or the database while
// the run lives: a gateway that is cut off could not take them back.
const (
	idleSuffix = ".idle"
	// A file with this suffix in the spare directory cancels a mark that could not be removed.
	wokeSuffix = ".woke"

	// idleAfter is the shortest time without a request before a run writes its mark.
	idleAfter = 500 * time.Millisecond
	// wakeTimeout is how long a request waits for each of the two directories.
	wakeTimeout = 200 * time.Millisecond
	// markValidFor outlasts a supervisor's restart delay. An older mark may be on a disk that was rolled back.
	markValidFor = 15 * time.Minute
)

// bootID returns the name of this boot of the machine, or "" if the system has none.
var bootID = sync.OnceValue(func() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // only Linux has it
	return strings.TrimSpace(string(id))
})

// idleMark is the place of one run's mark.
type idleMark struct{ path, woke string }

func (d *disk) markOf(run string) idleMark {
	return idleMark{path: filepath.Join(d.dir, run+idleSuffix), woke: filepath.Join(spareDir(d.dir), run+wokeSuffix)}
}

// content returns what the existing file must hold. It is empty if a copy or a reboot would go unnoticed.
func (m idleMark) content(records uint64) string {
	born := birth(m.path)
	if born == 0 || bootID() == "" {
		return ""
	}
	return fmt.Sprintln(bootID(), born, records)
}

func (m idleMark) write(records uint64) error {
	f, err := os.OpenFile(m.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(m.content(records))
	return errors.Join(err, f.Close())
}

// proves reports whether a dead run was idle.
func (m idleMark) proves(r *run, now time.Time) bool {
	if _, err := os.Lstat(m.woke); err == nil || now.Sub(r.Seen) > markValidFor {
		return false
	}
	text, err := os.ReadFile(m.path)
	return err == nil && len(text) > 0 && string(text) == m.content(r.Records)
}

// cancel invalidates a mark that can't be removed.
func (m idleMark) cancel() error {
	if dir := filepath.Dir(m.woke); !makeSpareDir(dir) {
		return fmt.Errorf("%s is not a private directory", dir)
	}
	return os.WriteFile(m.woke, nil, 0o600)
}

// discard removes the mark, and then the file that cancels it.
func (m idleMark) discard() error {
	if err := os.Remove(m.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_ = os.Remove(m.woke) // if it stays, a kill is a gap
	return nil
}

// idleKey names the entry which says that a run died idle. It doesn't match if anybody knows of a later record.
func idleKey(run string, records uint64) string { return fmt.Sprint(idlePrefix, run, "/", records) }

// idleState is what markIfIdle found in its last call.
type idleState struct {
	requests uint64
	marked   bool
}

// markIfIdle writes the mark if no request has been in progress since the last call.
func (k *Keeper) markIfIdle() {
	requests, idle := k.Activity.Idle()
	if requests != k.idle.requests || !idle {
		k.idle = idleState{requests: requests}
		return
	}
	if s := k.own.current(); k.idle.marked || !s.Billed || s.Off {
		return
	}
	k.Recorder.Flush()
	mark := k.disk.markOf(k.name)
	if k.disk.saveCount(false) != nil || mark.discard() != nil {
		return
	}
	records := k.own.entry().Run.Records
	written := make(chan bool, 1)
	stillIdle := k.Activity.OnNext(requests, sync.OnceFunc(func() { k.wake(mark, written) }))
	k.idle.marked = stillIdle && mark.write(records) == nil
	written <- k.idle.marked
}

// wake takes the mark back while requests wait. They are served even if that fails.
func (k *Keeper) wake(mark idleMark, written <-chan bool) {
	try := func(work func() error) error {
		ctx, cancel := context.WithTimeout(context.Background(), wakeTimeout)
		defer cancel()
		return k.onDisk(ctx, func(*disk) error { return work() })
	}
	unremoved := try(func() error {
		exists := <-written
		if err := os.Remove(mark.path); exists {
			return err
		}
		return nil
	})
	if unremoved == nil {
		return
	}
	if err := try(mark.cancel); err != nil {
		k.Log.Warn("the gateway is still marked as idle, so usage lost in a crash may go unnoticed: check node.data_dir",
			"error", errors.Join(unremoved, err))
	}
}
