//go:build unix

package adminsocket

import (
	"math"
	"syscall"
)

// openFileLimit returns how many files the process may have open.
func openFileLimit() (files int, known bool) {
	var r syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r)
	return int(min(r.Cur, math.MaxInt32)), err == nil
}
