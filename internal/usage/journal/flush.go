package journal

import (
	"context"
	"slices"
	"time"
)

// Flush waits until the entries appended so far are on disk or no longer needed. It gives up if the disk fails or ctx ends.
func (j *Journal) Flush(ctx context.Context) {
	j.mu.Lock()
	sizes := map[*segment]int{}
	for _, s := range j.segments {
		sizes[s] = s.size
	}
	j.mu.Unlock()
	unwritten := func() bool {
		j.mu.Lock()
		defer j.mu.Unlock()
		return slices.ContainsFunc(j.segments, func(s *segment) bool { return s.synced < sizes[s] })
	}
	for j.options.Dir != "" && ctx.Err() == nil && j.Stats().Err == nil && unwritten() {
		time.Sleep(2 * time.Millisecond)
	}
}
