package store

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"weir/internal/base/system"
)

// Renew writes the file again if it was removed while open, as every write does first. It reports whether that has happened
// since the last call. An error means that a restart would not find what the store holds.
func (s *Store) Renew() (renewed bool, err error) { return s.renew() }

// Renew is [Store.Renew] for a log.
func (l *Log) Renew() (renewed bool, err error) { return l.renew() }

func (s *database) renew() (renewed bool, err error) {
	err = s.guarded(func() error {
		if err := s.renewLocked(); err != nil {
			return err
		}
		renewed = s.renewed
		s.renewed = false
		return nil
	})
	return renewed, err
}

// renewLocked makes sure that the open file is the one at its path. It never overwrites another file.
func (s *database) renewLocked() error {
	if !s.renews {
		return nil
	}
	held, err := s.file.Stat()
	if err != nil {
		return err
	}
	found, err := os.Stat(s.path)
	if err == nil && !os.SameFile(held, found) {
		return fmt.Errorf("%s was replaced while in use: remove it to keep the gateway's current data, "+
			"or restart the gateway to use the new file", s.path)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil // a directory that cannot be searched does not keep the open file from being written
	}
	if err := s.moveToCopy(held.Size()); err != nil {
		return fmt.Errorf("%s was removed while in use and cannot be recreated: %w", s.path, err)
	}
	return nil
}

// moveToCopy copies the open file to its path, and goes on with the copy. That is whole and locked before it gets the name.
func (s *database) moveToCopy(size int64) error {
	fresh := &database{path: s.path + ".new", name: s.name, lost: s.lost}
	err := writeSynced(fresh.path, io.NewSectionReader(s.file, 0, size))
	if err == nil {
		err = fresh.open()
	}
	if err != nil {
		_ = os.Remove(fresh.path) // the next attempt would overwrite it anyway
		return err
	}
	if err := os.Rename(fresh.path, s.path); err != nil {
		return fresh.close(err)
	}
	fresh.db.AllocSize = s.db.AllocSize
	_ = s.db.Close() // the copy has all of it
	s.db = fresh.db
	s.file = fresh.file
	s.renewed = true
	return system.SyncDir(filepath.Dir(s.path))
}

func writeSynced(path string, content io.Reader) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return cmp.Or(err, f.Sync(), f.Close())
}
