package journal

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/base/system"
	"weir/internal/files/filelock"
	"weir/internal/files/statefile"
)

const (
	adoptEvery = time.Second // also how often a failed write is tried again
	hangsAfter = 5 * time.Second

	lockFile    = "lock"
	cursorsFile = "cursors"
	segmentFile = "%020d.log" // by its first number
)

var errNoDirectory = errors.New("the journal has no directory")

func (j *Journal) dir(s *series) string { return filepath.Join(j.options.Dir, s.name) }

func (j *Journal) path(s *segment) string {
	return filepath.Join(j.dir(s.series), fmt.Sprintf(segmentFile, s.first))
}

// run is the only goroutine that changes files.
func (j *Journal) run() {
	defer close(j.stopped)
	unreadable := map[string]bool{}
	j.adopt(unreadable)
	close(j.loaded)
	for tick := backoff.Tick(adoptEvery); ; j.save(false) {
		select {
		case <-j.wake:
		case <-tick:
			j.adopt(unreadable)
		case <-j.stop:
			j.save(true)
			return
		}
	}
}

// save brings the disk up to date. It does no I/O if nothing has changed.
func (j *Journal) save(closing bool) {
	j.mu.Lock()
	obsolete, segments, all := j.obsolete, slices.Clone(j.segments), slices.Clone(j.all)
	if j.obsolete = nil; j.options.Dir == "" {
		j.mu.Unlock()
		return
	}
	j.busySince = time.Now()
	j.mu.Unlock()

	var err error
	for _, s := range obsolete {
		_ = os.Remove(j.path(s)) // a file that stays goes with its directory
	}
	for _, s := range segments {
		err = cmp.Or(err, j.write(s))
	}
	for _, s := range all {
		inUse := slices.ContainsFunc(segments, func(g *segment) bool { return g.series == s })
		if inUse {
			err = cmp.Or(err, j.saveCursors(s))
		}
		if closing || !inUse && s != j.own {
			j.release(s, inUse)
		}
	}

	j.mu.Lock()
	j.err = err
	j.busySince = time.Time{}
	if system.IsDiskFull(err) {
		j.makeRoomLocked()
	}
	j.mu.Unlock()
}

// write syncs the part of a segment that its file lacks.
func (j *Journal) write(s *segment) error {
	j.mu.Lock()
	data, from := s.data, s.synced
	j.mu.Unlock()
	if from >= len(data) {
		return nil
	}
	if _, err := os.Stat(j.path(s)); err != nil { // new, or deleted by the operator
		if err := j.create(); err != nil {
			return err
		}
		from = 0
	}
	f, err := os.OpenFile(j.path(s), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data[from:], int64(from))
	if err = cmp.Or(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if from == 0 {
		_ = system.SyncDir(j.dir(s.series)) // the entries are written all the same
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if s.synced = len(data); s.synced == s.size && !j.growing(s) {
		s.data = nil
	}
	return nil
}

// create makes the directory of the journal's own series. It is hidden until it is locked, so that no other process adopts it.
// Windows can't rename it then. There another process may adopt and delete it while it is empty, and the next write tries again.
func (j *Journal) create() (err error) {
	dir, first := j.dir(j.own), filepath.Join(j.options.Dir, "."+j.own.name)
	if filelock.PinsDirectory {
		first = dir
	}
	_, err = os.Stat(dir)
	adopted := filelock.PinsDirectory && err == nil && j.own.lock == nil
	if !adopted && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(first, 0o700); err != nil {
		return err
	}
	_ = j.own.lock.Close() // of an earlier attempt, if any
	if j.own.lock, err = lock(first); err != nil {
		return err
	}
	if first != dir {
		err = os.Rename(first, dir)
	}
	_ = system.SyncDir(j.options.Dir) // the directory is usable all the same
	return err
}

// saveCursors does not sync: a lost cursor only makes its reader see entries again.
func (j *Journal) saveCursors(s *series) error {
	j.mu.Lock()
	cursors, moved := maps.Clone(s.cursors), s.moved
	s.moved = false
	j.mu.Unlock()
	if !moved {
		return nil
	}
	text, _ := json.Marshal(cursors)
	return statefile.ReplaceUnsynced(filepath.Join(j.dir(s), cursorsFile), text)
}

// release unlocks a series, and deletes it unless it is in use.
func (j *Journal) release(s *series, inUse bool) {
	if s.lock == nil {
		return
	}
	if !inUse {
		_ = os.RemoveAll(j.dir(s)) // what stays is adopted again
	}
	_ = s.lock.Close()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.all = slices.DeleteFunc(j.all, func(o *series) bool { return o == s })
}
