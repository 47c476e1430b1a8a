package keyowner

import "testing"

// CopyAllTables has even the smallest table copied before it moves, until the test ends.
func CopyAllTables(t testing.TB) {
	usual := manyKeys
	manyKeys = 1
	t.Cleanup(func() { manyKeys = usual })
}

// LongestCopy is the time that tests give a gateway to leave.
const LongestCopy = longestCopy
