// Package prefetch asks the processor to start loading memory into its cache. It neither reads nor waits.
//
// It does nothing except on amd64. To measure what it saves, build with -tags purego, and compare the rows for GET and for
// 1,000 connections with `make bench BEFORE=that binary`. ADR 005 has the result.
package prefetch

import "unsafe"

// maxBytes bounds one call, so that a large buffer doesn't displace what is needed sooner.
const maxBytes = 1 << 10

// Value prefetches *p, up to its first KiB.
func Value[T any](p *T) { lines(unsafe.Pointer(p), min(unsafe.Sizeof(*p), maxBytes)) }

// Slice prefetches the capacity of s, up to its first KiB.
func Slice[T any](s []T) {
	var element T
	if cap(s) > 0 {
		lines(unsafe.Pointer(unsafe.SliceData(s)), min(uintptr(cap(s))*unsafe.Sizeof(element), maxBytes))
	}
}
