package filewatch

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// checkInterval is the shortest time between two checks of a Value's files.
const checkInterval = time.Second

// Value is something loaded from files, such as a key pair. It is safe for concurrent use and needs no closing.
type Value[T any] struct {
	paths   []string
	load    func() (*T, error)
	report  func(*T, error)
	current atomic.Pointer[T]

	mu      sync.Mutex // held during a check
	checked time.Time
	seen    []version
}

// NewValue calls load, which reads paths, and returns its error. Later, each change of the files' content causes one
// more call of load, and report gets the result. After an error the Value stays as it was.
func NewValue[T any](paths []string, load func() (*T, error), report func(*T, error)) (*Value[T], error) {
	v := &Value[T]{load: load, report: report, checked: time.Now()}
	if !slices.ContainsFunc(paths, IsStream) {
		v.paths = paths
	}
	v.seen = versionsOf(v.paths) // before load, so that the next check sees a change in between
	first, err := load()
	if err != nil {
		return nil, err
	}
	v.current.Store(first)
	return v, nil
}

// Get returns the last value that loaded. The pointer changes only when the files do. Get checks them at most once a
// second, and only one caller waits for the disk.
func (v *Value[T]) Get() *T {
	if v.mu.TryLock() {
		next, err := v.checkLocked()
		v.mu.Unlock()
		if next != nil || err != nil {
			v.report(next, err)
		}
	}
	return v.current.Load()
}

// checkLocked returns neither value nor error if nothing changed.
func (v *Value[T]) checkLocked() (next *T, err error) {
	if time.Since(v.checked) < checkInterval {
		return nil, nil
	}
	v.checked = time.Now()
	now := versionsOf(v.paths)
	if slices.EqualFunc(now, v.seen, sameContent) {
		return nil, nil
	}
	v.seen = now
	if next, err = v.load(); err != nil {
		return nil, err
	}
	v.current.Store(next)
	return next, nil
}
