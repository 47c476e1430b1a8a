//go:build unix

package filelock

import (
	"os"
	"syscall"
)

// ErrBusy means that another open file has the lock.
const ErrBusy = syscall.EWOULDBLOCK

// PinsDirectory says whether an open file keeps its directory from being renamed.
const PinsDirectory = false

const (
	shared    = syscall.LOCK_SH
	exclusive = syscall.LOCK_EX
	noWait    = syscall.LOCK_NB
)

// Open is os.OpenFile for a file that may be renamed or removed while it is open.
func Open(path string, flag int, mode os.FileMode) (*os.File, error) {
	return os.OpenFile(path, flag, mode)
}

// Unlock ends the lock of f, also if a memory map would keep it after Close.
func Unlock(f *os.File) error { return lock(f, syscall.LOCK_UN) }

func lock(f *os.File, how int) error {
	for {
		if err := syscall.Flock(int(f.Fd()), how); err != syscall.EINTR {
			return err
		}
	}
}
