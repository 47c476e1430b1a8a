//go:build !linux

package strict

// hungUp can't tell on this system, so a closed connection is noticed when it is used.
func hungUp(uintptr) bool { return false }
