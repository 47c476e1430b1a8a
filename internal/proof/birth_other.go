//go:build !linux

package proof

// birth returns 0, because a copy may preserve a file's time of creation here.
func birth(string) int64 { return 0 }
