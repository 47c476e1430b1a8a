package gateway

import (
	"hash/maphash"

	"weir/internal/usage"
)

// hashCache keeps the keyed hashes of the latest secret values for the access log, where each would cost two rounds of SHA-256.
// It keeps only a fingerprint of a value. The zero value is empty. It is not safe for concurrent use.
type hashCache struct {
	scheme *usage.Scheme
	seed   maphash.Seed
	slots  [256]struct {
		fingerprint uint64
		hash        []byte
	}
}

// appendHash is [usage.Scheme.AppendHash].
func (c *hashCache) appendHash(b []byte, scheme *usage.Scheme, value string) []byte {
	if c.scheme != scheme {
		c.scheme = scheme
		c.seed = maphash.MakeSeed() // No old fingerprint matches any more.
	}
	fingerprint := maphash.String(c.seed, value)
	slot := &c.slots[uint8(fingerprint)]
	if slot.fingerprint == fingerprint {
		return append(b, slot.hash...)
	}
	start := len(b)
	b = scheme.AppendHash(b, value)
	slot.fingerprint = fingerprint
	slot.hash = append(slot.hash[:0], b[start:]...)
	return b
}
