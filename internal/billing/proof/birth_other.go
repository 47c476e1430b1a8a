//go:build !linux || portable

package proof

import "weir/internal/base/system"

// birth returns a number that a copy of the file does not share, or 0 if the file system has none. It is the file's number, because
// a copy may preserve the time of creation here.
func birth(path string) int64 { return int64(system.FileNumber(path)) }
