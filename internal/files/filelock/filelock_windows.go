package filelock

import (
	"math"
	"os"

	"golang.org/x/sys/windows"
)

// ErrBusy means that another open file has the lock.
const ErrBusy = windows.ERROR_LOCK_VIOLATION

// PinsDirectory says whether an open file keeps its directory from being renamed.
const PinsDirectory = true

const (
	shared    = 0
	exclusive = windows.LOCKFILE_EXCLUSIVE_LOCK
	noWait    = windows.LOCKFILE_FAIL_IMMEDIATELY
)

// Open is os.OpenFile for a file that may be renamed or removed while it is open. It knows the flags O_RDONLY, O_RDWR and O_CREATE.
// A new file gets the permissions of its directory.
func Open(path string, flag int, _ os.FileMode) (*os.File, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	access := uint32(windows.GENERIC_READ)
	if flag&os.O_RDWR != 0 {
		access |= windows.GENERIC_WRITE
	}
	creation := uint32(windows.OPEN_EXISTING)
	if flag&os.O_CREATE != 0 {
		creation = windows.OPEN_ALWAYS
	}
	const sharing = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	handle, err := windows.CreateFile(name, access, sharing, nil, creation, windows.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(handle), path), nil
}

// Unlock ends the lock of f, also if a memory map would keep it after Close.
func Unlock(f *os.File) error {
	return windows.UnlockFileEx(windows.Handle(f.Fd()), 0, 1, 0, lockedByte())
}

func lock(f *os.File, how uint32) error {
	return windows.LockFileEx(windows.Handle(f.Fd()), how, 0, 1, 0, lockedByte())
}

// lockedByte lies beyond any content, because Windows refuses to read or write locked bytes. It is not the last possible byte:
// bbolt locks that one through the same handle.
func lockedByte() *windows.Overlapped { return &windows.Overlapped{OffsetHigh: math.MaxInt32} }
