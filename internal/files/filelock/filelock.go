// Package filelock locks files against other processes: with flock on Unix, and with LockFileEx on Windows.
//
// A lock belongs to the open file, so two opens in one process exclude each other too. It ends when the file is closed or the
// process ends. It never keeps anybody from reading or writing.
package filelock

import (
	"errors"
	"os"
)

// Lock waits for the exclusive lock of f.
func Lock(f *os.File) error { return lock(f, exclusive) }

// TryLock takes the exclusive lock of f, or returns ErrBusy.
func TryLock(f *os.File) error { return lock(f, exclusive|noWait) }

// TryLockShared takes a lock that only excludes an exclusive one, or returns ErrBusy.
func TryLockShared(f *os.File) error { return lock(f, shared|noWait) }

// Held reports whether somebody has the exclusive lock of path. It is false for a file that can't be opened.
func Held(path string) bool {
	f, err := Open(path, os.O_RDONLY, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(TryLockShared(f), ErrBusy)
}
