package control

import (
	"errors"
	"fmt"
	"os"
	"time"

	"weir/internal/files/store"
)

// Lost says why this gateway lacks the state that control.db held, and what to do. It returns nil unless
// Options.GuardFile is set, and once the state has come from the shared log, Seed, Restore or Accept.
func (s *Store) Lost() error {
	if err := s.lost.Load(); err != nil {
		return *err
	}
	return nil
}

// noticeLoss marks the state as lost if the file could not be read.
func (s *Store) noticeLoss() {
	cause := s.file.unread
	if cause == nil || !s.options.GuardFile {
		return
	}
	var err error
	if s.options.Shared == nil {
		err = fmt.Errorf("%w, so the stored limits are not active: %w. Run `weir control restore FILE` with a backup, "+
			"or `weir control accept` to continue without them", ErrRewound, cause)
		s.trouble = err
	} else {
		err = fmt.Errorf("the stored limits are not active until the control store or another gateway supplies them: %w", cause)
	}
	s.lost.Store(&err)
	s.options.Log.Error("control.db cannot be read, so this gateway is not ready", "error", err)
}

// recovered ends a loss, and makes room for a new file. One that is unreadable but not damaged stays, unless an operator has
// decided to replace it.
func (s *Store) recovered(decided bool) {
	if s.lost.Swap(nil) == nil {
		return
	}
	s.options.Log.Info("this gateway has recovered the control store's state")
	if decided || errors.Is(s.file.unread, store.ErrDamaged) {
		s.replaceFile.Store(true)
		select {
		case s.saveDue <- struct{}{}:
		default:
		}
	}
}

// setAsideIfDue renames a file that recovered has given up. It may wait for the disk.
func (s *Store) setAsideIfDue() {
	if !s.replaceFile.Swap(false) {
		return
	}
	if kept, err := s.file.setAside(); err != nil {
		s.options.Log.Error("cannot move the unusable control.db aside", "error", err)
	} else if kept != "" {
		s.options.Log.Warn("moved the unusable control.db aside", "to", kept)
	}
}

// setAside renames the file unless it has been opened since, and returns its new name.
func (f *File) setAside() (kept string, err error) {
	f.io.Lock()
	defer f.io.Unlock()
	if f.disk != nil {
		return "", nil
	}
	kept = f.path + ".damaged-" + time.Now().UTC().Format("20060102T150405")
	if err := os.Rename(f.path, kept); err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	f.saved = Record{}
	f.setErr(nil)
	return kept, nil
}
