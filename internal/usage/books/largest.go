package books

import (
	"maps"
	"slices"
)

// KeepLargest deletes all but the n entries with the highest counts.
func KeepLargest(counts map[uint64]int64, n int) {
	surplus := len(counts) - n
	if surplus <= 0 {
		return
	}
	edge := slices.Sorted(maps.Values(counts))[surplus-1]
	maps.DeleteFunc(counts, func(_ uint64, count int64) bool { return count < edge })
	maps.DeleteFunc(counts, func(_ uint64, count int64) bool { return count == edge && len(counts) > n })
}
