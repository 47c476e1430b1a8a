package jwt

import "time"

// This file checks a token again while its request lasts.

// Expired reports whether Verify would refuse t as expired at that time.
func (t *Token) Expired(now time.Time) bool { return !t.end.IsZero() && !now.Before(t.end) }

// Verified reports whether v has verified t with the keys that it has now. The token may have expired since.
func (v *Verifier) Verified(t *Token) bool { return t.ring == v.ring.Load() }

// Recheck is Verify with the keys that v has now. It never waits for new ones, and bypasses the cache and the counters.
func (v *Verifier) Recheck(token string) (*Token, error) {
	t, _, f := v.check(token, v.ring.Load())
	if f != "" {
		return nil, f
	}
	return t, nil
}
