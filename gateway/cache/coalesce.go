package cache

import (
	"slices"

	"weir/internal/base/credential"
	"weir/internal/base/mono"
)

// This file decides which requests may wait for each other.

// worthSharing reports whether f may wait for another flight of its key, and others for f.
func (c *Cache) worthSharing(f *Flight, l *lookupState) bool {
	if c.isSolo(f.soloHash(), l.q.Now) {
		return false
	}
	// The response to a signed-in user is usually private, so it takes evidence to the contrary.
	return f.credentials.isAnonymous() || c.wasShareable(f.hash, l.base)
}

// isShareable reports whether s shows that a signed-in user's response will be stored for the others too. The policy's TTL
// or a plain max-age on a response to an anonymous request doesn't.
func (f *Flight) isShareable(s *variant) bool {
	isPerUser := slices.ContainsFunc(s.vary, func(v varyField) bool { return credential.Named(v.name) })
	isForAll := s.public || s.asset || !f.credentials.isAnonymous()
	return s.reusable(s.came) && !isPerUser && isForAll
}

// noteShareable remembers whether a key's last response was shareable. Unlike the response, this outlasts a purge.
func (c *Cache) noteShareable(hash uint64, shareable bool) {
	slot := &c.shareable[hash%uint64(len(c.shareable))]
	if !shareable {
		hash = ^hash
	}
	slot.Store(hash)
}

// wasShareable goes by the stored response, which may be nil, if another key has taken the slot.
func (c *Cache) wasShareable(hash uint64, stored *variant) bool {
	switch c.shareable[hash%uint64(len(c.shareable))].Load() {
	case hash:
		return true
	case ^hash:
		return false
	}
	return stored != nil && stored.shareable
}

// markSolo remembers for a while that waiting for a key is of no use.
func (c *Cache) markSolo(hash uint64, now mono.Time) {
	c.solos[hash%uint64(len(c.solos))].Store(hash&^0xffffffff | uint64(uint32(now/1e9)+solo))
}

func (c *Cache) unmarkSolo(hash uint64) {
	if s := &c.solos[hash%uint64(len(c.solos))]; (s.Load()^hash)>>32 == 0 {
		s.Store(0)
	}
}

func (c *Cache) isSolo(hash uint64, now mono.Time) bool {
	v := c.solos[hash%uint64(len(c.solos))].Load()
	return (v^hash)>>32 == 0 && uint32(v) > uint32(now/1e9)
}
