package reloader

import (
	"maps"
	"time"
)

// keepDroppedFor is how long a file that has gone is remembered. It is far longer than a rollout.
const keepDroppedFor = time.Hour

// ProtectedFiles records when the included files with protected routes came and went. It is immutable.
type ProtectedFiles struct {
	began          time.Time // This is when the first configuration became active.
	added, dropped map[string]time.Time
}

// next returns the record for a configuration that has these files.
func (p ProtectedFiles) next(files []string, now time.Time) ProtectedFiles {
	next := ProtectedFiles{began: p.began, added: map[string]time.Time{}, dropped: map[string]time.Time{}}
	if p.began.IsZero() {
		next.began = now
	}
	maps.Copy(next.dropped, p.dropped)
	maps.DeleteFunc(next.dropped, func(_ string, at time.Time) bool { return now.Sub(at) > keepDroppedFor })
	for file := range p.added {
		next.dropped[file] = now
	}
	for _, file := range files {
		delete(next.dropped, file)
		next.added[file] = now
		if at, had := p.added[file]; had {
			next.added[file] = at
		}
	}
	return next
}

// Ages returns the uptime, the time since each file was added, and the time since each dropped file was removed.
func (p ProtectedFiles) Ages(now time.Time) (uptime time.Duration, present, dropped map[string]time.Duration) {
	ages := func(times map[string]time.Time) map[string]time.Duration {
		all := make(map[string]time.Duration, len(times))
		for file, at := range times {
			all[file] = max(now.Sub(at), time.Nanosecond) // Zero would read as a missing entry.
		}
		return all
	}
	return now.Sub(p.began), ages(p.added), ages(p.dropped)
}
