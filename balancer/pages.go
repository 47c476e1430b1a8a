package balancer

import (
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// This file tells a broken page from a broken endpoint, for BreakerConfig.GuardsLast.

const (
	// widePaths is how many different paths must fail to show that the endpoint is broken, and not one of its pages.
	widePaths = 3
	// servedFor is how long a good response shows that its page works.
	servedFor = 5 * time.Minute
)

// SetPage names the attempt's page: a hash that is equal for paths that differ only by an ID. Only
// [BreakerConfig.GuardsLast] uses it. Without it, each path is a page.
func (l *Lease) SetPage(page uint32) { l.page = page }

// servedPages holds the pages that a pool has served, each with the second of its last good response. A page may take the slot
// of another. Safe for concurrent use.
type servedPages [61]atomic.Uint64

// add writes at most once a second for a busy page. It fills two slots, so that one page rarely hides another.
func (s *servedPages) add(page uint32, now mono.Time) {
	entry := uint64(page)<<32 | uint64(now/mono.Time(time.Second))
	for _, hash := range [...]uint32{page, page >> 16} {
		if slot := &s[hash%uint32(len(s))]; slot.Load() != entry {
			slot.Store(entry)
		}
	}
}

// hasOther reports whether the pool has recently served a page other than these. s may be nil.
func (s *servedPages) hasOther(pages []uint32, now mono.Time) bool {
	if s == nil {
		return false
	}
	for i := range s {
		entry := s[i].Load()
		at := mono.Time(uint32(entry)) * mono.Time(time.Second)
		if entry != 0 && now.Sub(at) < servedFor && !slices.Contains(pages, uint32(entry>>32)) {
			return true
		}
	}
	return false
}

// failureSpan holds up to widePaths different paths and pages among a breaker's failures in a row.
type failureSpan struct{ paths, pages []uint32 }

func (s *failureSpan) add(path, page uint32) {
	s.paths = appendNew(s.paths, path)
	s.pages = appendNew(s.pages, page)
}

func appendNew(hashes []uint32, hash uint32) []uint32 {
	if len(hashes) == widePaths || slices.Contains(hashes, hash) {
		return hashes
	}
	return append(hashes, hash)
}

func (s *failureSpan) reset() { s.paths, s.pages = s.paths[:0], s.pages[:0] }

// isWide reports whether the endpoint is broken. If the failing pages are all that the pool serves, each of their paths counts.
func (s *failureSpan) isWide(served *servedPages, now mono.Time) bool {
	if len(s.paths) < widePaths {
		return false
	}
	return len(s.pages) == widePaths || !served.hasOther(s.pages, now)
}
