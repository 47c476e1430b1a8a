package control

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"weir/internal/base/backoff"
)

// usedSuffix names an empty file that stands beside a control.db with entries, so that a start notices if that is gone.
const usedSuffix = ".used"

// Missing says that control.db had entries and was gone at the start, and what to do. It returns nil unless
// Options.GuardFile is set, with a shared log, and after the next commit, Restore or Accept.
func (s *Store) Missing() error {
	if !s.beganMissing || s.State().Revision > 0 {
		return nil
	}
	return fmt.Errorf("%s is missing, so its stored changes are not active: run `weir control restore FILE` with a backup, "+
		"or `weir control accept` to continue without them", s.options.Path)
}

// marksUse reports whether the file is the only copy of the log, and is guarded.
func (s *Store) marksUse() bool {
	return s.options.GuardFile && s.options.Shared == nil && s.options.Path != ""
}

// noticeMissing looks for a mark without its file.
func (s *Store) noticeMissing() {
	if !s.marksUse() {
		return
	}
	_, noFile := os.Stat(s.options.Path)
	_, noMark := os.Stat(s.options.Path + usedSuffix)
	s.beganMissing = noMark == nil && errors.Is(noFile, fs.ErrNotExist)
	if err := s.Missing(); err != nil {
		s.options.Log.Warn("starting without the stored changes", "why", err)
	}
}

// markUse records whether the file has entries. After a failure, the next commit or start tries again.
func (s *Store) markUse(state *State) {
	if !s.marksUse() || state.Revision == 0 || s.file.Err() != nil {
		return
	}
	mark := s.options.Path + usedSuffix
	if state.entries.Len() == 0 {
		_ = os.Remove(mark)
	} else if _, err := os.Stat(mark); err != nil {
		_ = os.WriteFile(mark, nil, 0o600)
	}
}

// watchFile writes the file again if it is removed, until the store is closed.
func (s *Store) watchFile() {
	for backoff.Beat(s.fileLife, pollEvery) {
		if s.file.renew() {
			s.options.Log.Warn("control.db was removed while in use and has been recreated")
		}
	}
}

// renew reports whether the file had to be written again. If that fails, Err says why.
func (f *File) renew() bool {
	if !f.io.TryLock() { // a write checks the file itself
		return false
	}
	defer f.io.Unlock()
	if f.disk == nil || f.closed.Load() {
		return false
	}
	renewed, err := f.disk.Renew()
	f.displaced.Store(&err)
	return renewed
}
