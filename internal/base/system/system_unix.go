//go:build unix

package system

import (
	"errors"
	"fmt"
	"math"
	"os"
	"syscall"
	"time"
)

var (
	refused       = []error{syscall.ECONNREFUSED}
	reset         = []error{syscall.ECONNRESET}
	addressInUse  = []error{syscall.EADDRINUSE}
	diskFull      = []error{syscall.ENOSPC}
	outOfFiles    = []error{syscall.EMFILE, syscall.ENFILE}
	passingAccept = []error{
		syscall.ENOBUFS, syscall.ENOMEM, syscall.EINTR, syscall.ECONNABORTED, syscall.EPROTO, syscall.EPERM,
		syscall.ENETDOWN, syscall.ENETUNREACH, syscall.EHOSTDOWN, syscall.EHOSTUNREACH, syscall.ENOPROTOOPT, syscall.EOPNOTSUPP,
	}
)

// ConfigDir returns the directory of the machine's weir configuration.
func ConfigDir() string { return "/etc/weir" }

// SyncDir makes the names in dir durable. It is no error if the file system can't do that.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := d.Sync(); err != nil && !errors.Is(err, syscall.EINVAL) {
		return err
	}
	return nil
}

// IsPrivateDir reports whether dir is a directory of this user's, no link, and closed to other users.
func IsPrivateDir(dir string) bool {
	info, err := os.Lstat(dir)
	if err != nil || !info.IsDir() || info.Mode().Perm() != 0o700 {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Getuid()
}

// FileNumber returns the number that tells a file from the others on its file system, or 0 if that is unknown.
func FileNumber(path string) uint64 {
	var stat syscall.Stat_t
	if syscall.Stat(path, &stat) != nil {
		return 0
	}
	return stat.Ino
}

// OpenFileLimit returns how many files and sockets the process may have open.
func OpenFileLimit() (files int, known bool) {
	var r syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r)
	return int(min(r.Cur, math.MaxInt32)), err == nil
}

// CPUTime returns the processor time that this process has used.
func CPUTime() (time.Duration, error) {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0, fmt.Errorf("getrusage: %w", err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), nil
}
