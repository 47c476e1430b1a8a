//go:build !purego

package prefetch

import "unsafe"

// lines prefetches the cache lines of n bytes. Go has no such instruction. The package comment says how to measure it.
//
//go:noescape
func lines(p unsafe.Pointer, n uintptr)
