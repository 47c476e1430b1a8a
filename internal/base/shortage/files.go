package shortage

import (
	"math"
	"os"

	"weir/internal/base/lane"
	"weir/internal/base/system"
)

// FileThreshold returns the descriptor from which the process is nearly out of files. Unix hands out the lowest free
// descriptor, so the number of a new one proves that as many files are open, whatever has opened them.
func FileThreshold() int {
	limit, known := system.OpenFileLimit()
	if !known {
		return math.MaxInt
	}
	return limit - min(limit/8, 128)
}

// OfFiles reports whether the process is nearly out of files now.
func OfFiles() bool { return hasOpen(FileThreshold()) }

// OfLastFiles reports whether only a handful of files is left.
func OfLastFiles() bool {
	handful := 15 + lane.Count() // Each acceptor takes one more before it pauses.
	limit, known := system.OpenFileLimit()
	return known && hasOpen(limit-handful)
}

func hasOpen(files int) bool {
	f, err := os.Open(os.DevNull)
	if err != nil {
		return system.IsOutOfFiles(err)
	}
	defer f.Close()
	return int(f.Fd()) >= files
}
