package limiter

import (
	"encoding/binary"

	"github.com/dchest/siphash"
)

// Key identifies a bucket: a keyed 128-bit hash of a policy's identity and dimension values. Clients cannot search for collisions
// without the secret.
type Key struct{ Hi, Lo uint64 }

// Hasher makes keys with SipHash-2-4-128 (Aumasson and Bernstein, 2012). The same secret gives the same keys on every machine. The
// zero value uses an all-zero secret. Safe for concurrent use.
type Hasher struct{ k0, k1 uint64 }

// NewHasher returns a hasher that uses secret.
func NewHasher(secret [16]byte) Hasher {
	return Hasher{binary.LittleEndian.Uint64(secret[:8]), binary.LittleEndian.Uint64(secret[8:])}
}

// Sum hashes bytes built by AppendPart. It takes about 20 ns plus 1 ns per byte and does not allocate.
func (h Hasher) Sum(framed []byte) Key {
	lo, hi := siphash.Hash128(h.k0, h.k1, framed)
	return Key{Hi: hi, Lo: lo}
}

// AppendPart appends part with a length prefix, so that ("ab", "c") differs from ("a", "bc").
func AppendPart(dst []byte, part string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(part)))
	return append(dst, part...)
}
