package credit

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// recentNames remembers when names were last added. The zero value is empty. It is safe for concurrent use.
type recentNames struct {
	mu    sync.Mutex
	added map[string]time.Time
}

func (r *recentNames) add(name string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.added == nil {
		r.added = map[string]time.Time{}
	}
	r.added[name] = now
}

// since returns the sorted names that were added at or after a time, and forgets the others.
func (r *recentNames) since(t time.Time) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.added, func(_ string, added time.Time) bool { return added.Before(t) })
	return slices.Sorted(maps.Keys(r.added))
}
