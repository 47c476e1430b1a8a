//go:build !portable

package proof

import "golang.org/x/sys/unix"

// birth returns when a file was created, in Unix nanoseconds, or 0 if the file system doesn't say. Unlike the other times of a
// file, no copy preserves it and no change of owner moves it.
func birth(path string) int64 {
	var stat unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &stat) != nil || stat.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return stat.Btime.Sec*1e9 + int64(stat.Btime.Nsec)
}
