package jwt

import (
	"os"
	"time"
)

const (
	maxWait    = 4 * time.Second        // of one token for new keys, including up to earlyGap before the fetch starts
	maxWaiting = 10_000                 // tokens at once; further ones are judged by the keys in force
	startWait  = 100 * time.Millisecond // for Run, whose goroutine may lose the race with the first request
)

// ask requests a refresh. The channel is closed at the end of the first refresh that starts after this call: one that is
// already under way may have missed the key.
func (s *source) ask() <-chan struct{} {
	done := *s.next.Load()
	select {
	case s.asked <- struct{}{}:
	default: // already requested
	}
	return done
}

// awaitKeys refreshes the sources and calls retry with each keyring that replaces ring. It returns when retry reports true,
// when the sources have been read, or after maxWait.
func (v *Verifier) awaitKeys(ring *keyring, retry func(*keyring) bool) {
	defer v.waiting.Add(-1)
	if v.waiting.Add(1) > maxWaiting {
		return
	}
	var file, url <-chan struct{}
	if v.o.JWKSFile != "" && v.fileChanged() {
		file = v.file.ask()
	}
	if v.o.JWKSURL != "" {
		url = v.url.ask()
	}
	started, timeout := v.started, time.After(startWait)
	for {
		if latest := v.ring.Load(); latest != ring {
			if ring = latest; retry(ring) {
				return
			}
		}
		if file == nil && url == nil {
			return
		}
		select {
		case <-started:
			started, timeout = nil, time.After(maxWait)
		case <-ring.replaced:
		case <-file:
			file = nil
		case <-url:
			url = nil
		case <-v.stopped:
			return
		case <-timeout:
			return
		}
	}
}

// fileChanged reports whether the key file differs from the one that was read last. It costs one stat call.
func (v *Verifier) fileChanged() bool {
	now, err := os.Stat(v.o.JWKSFile)
	if err != nil {
		return false
	}
	seen := *v.fileSeen.Load()
	return !os.SameFile(seen, now) || seen.Size() != now.Size() || !seen.ModTime().Equal(now.ModTime())
}
