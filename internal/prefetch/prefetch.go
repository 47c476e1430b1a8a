// Package prefetch asks the processor to load memory into its cache, without waiting for it.
//
// Between two requests of one tenant, the kernel's network code evicts that tenant's counters. Waiting for them costs more than counting.
package prefetch

import "unsafe"

// Line begins to load the cache line at p. It never faults and is not a read, so p may be nil and needs no lock.
// It does nothing on processors other than amd64 and arm64.
func Line[T any](p *T) { line(unsafe.Pointer(p)) }
