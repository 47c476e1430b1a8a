package limiter

import (
	"slices"
	"sync"
	"sync/atomic"
)

// waiters are those who wait for seats of a key to be given back.
type waiters struct {
	n    atomic.Int64
	mu   sync.Mutex
	keys map[Key][]chan struct{}
}

// leave takes c off the list. If it was woken meanwhile, the next one is.
func (w *waiters) leave(k Key, c chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if i := slices.Index(w.keys[k], c); i >= 0 {
		w.removeLocked(k, i)
		return
	}
	select {
	case <-c: // it was woken and does not know
		w.wakeLocked(k)
	default:
	}
}

func (w *waiters) removeLocked(k Key, i int) {
	list := w.keys[k]
	if i == 0 {
		list[0] = nil
		list = list[1:]
	} else {
		list = slices.Delete(list, i, i+1)
	}
	w.n.Add(-1)
	if len(list) == 0 {
		delete(w.keys, k)
		return
	}
	w.keys[k] = list
}

// wake signals the first request that waits for k, and reports whether there is one. It costs one load when no request waits.
func (w *waiters) wake(k Key) (found bool) {
	if w.n.Load() == 0 {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	found = len(w.keys[k]) > 0
	w.wakeLocked(k)
	return found
}

func (w *waiters) wakeLocked(k Key) {
	if list := w.keys[k]; len(list) > 0 {
		list[0] <- struct{}{} // there is room: who gets one is taken off the list
		w.removeLocked(k, 0)
	}
}

// wakeSharing tells the first who waits for each key of a shard: what keys without room share came back, to any of them.
func (w *waiters) wakeSharing(ofShard func(Key) bool) {
	if w.n.Load() == 0 {
		return
	}
	w.mu.Lock()
	for k := range w.keys {
		if ofShard(k) {
			w.wakeLocked(k)
		}
	}
	w.mu.Unlock()
}

// wakeAll tells everybody.
func (w *waiters) wakeAll() {
	w.mu.Lock()
	for k, list := range w.keys {
		for _, c := range list {
			c <- struct{}{}
		}
		w.n.Add(-int64(len(list)))
		delete(w.keys, k)
	}
	w.mu.Unlock()
}
