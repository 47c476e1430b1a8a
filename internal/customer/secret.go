package customer

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash"
	"hash/crc32"
	"strings"
	"sync"
)

// A generated key is Prefix, 32 random letters and digits (190 bits), and the CRC-32 of all that as 6 more.
// Secret scanners can tell it from other text without asking a gateway.
const (
	Prefix = "weir_"

	alphabet       = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	randomLength   = 32
	checksumLength = 6
)

// NewSecret returns a random API key.
func NewSecret() string {
	text := []byte(Prefix)
	for len(text) < len(Prefix)+randomLength {
		var b [1]byte
		_, _ = rand.Read(b[:]) // it never fails
		if i := int(b[0] % 64); i < len(alphabet) {
			text = append(text, alphabet[i])
		}
	}
	return string(text) + checksum(text)
}

func checksum(text []byte) string {
	sum := crc32.ChecksumIEEE(text)
	var digits [checksumLength]byte
	for i := range digits {
		digits[checksumLength-1-i] = alphabet[sum%uint32(len(alphabet))]
		sum /= uint32(len(alphabet))
	}
	return string(digits[:])
}

// Generated reports whether secret has the prefix, the length and the checksum of NewSecret's keys.
func Generated(secret string) bool {
	const signed = len(Prefix) + randomLength
	if len(secret) != signed+checksumLength || !strings.HasPrefix(secret, Prefix) {
		return false
	}
	return secret[signed:] == checksum([]byte(secret[:signed]))
}

// Hash is the SHA-256 hash of a key. A fast hash is enough, because keys are random and too long to guess.
type Hash [sha256.Size]byte

// hasher is reused because sha256.Sum256 allocates when PGO inlines it.
type hasher struct {
	hash.Hash
	buf []byte
}

var hashers = sync.Pool{New: func() any { return &hasher{Hash: sha256.New()} }}

// HashOf returns a key's hash, without allocating.
func HashOf(secret string) Hash {
	h := hashers.Get().(*hasher)
	defer hashers.Put(h)
	h.Reset()
	h.buf = append(h.buf[:0], secret...)
	h.Write(h.buf)
	h.buf = h.Sum(h.buf[:0])
	return Hash(h.buf)
}

// ParseHash reads 64 hexadecimal digits in any letter case. Its error does not quote text, which may be a key.
func ParseHash(text string) (h Hash, err error) {
	raw, err := hex.DecodeString(text)
	if err != nil || len(raw) != len(h) {
		return h, errors.New("not a valid SHA-256 hash: provide the 64 hexadecimal digits of the hash, not the key itself")
	}
	return Hash(raw), nil
}

// idBytes is how much of its hash names a key. Two of 100,000 keys share an id with a chance of 1 in 56,000.
const idBytes = 6

// ID returns the key's id: the first 12 hexadecimal digits of the hash.
func (h Hash) ID() string { return hex.EncodeToString(h[:idBytes]) }

// number is an id as the directory's tables hold it.
type number uint64

func numberAt(b []byte) number {
	var padded [8]byte
	copy(padded[8-idBytes:], b[:idBytes])
	return number(binary.BigEndian.Uint64(padded[:]))
}

func parseID(id string) (n number, ok bool) {
	var raw [idBytes]byte
	if len(id) != 2*idBytes {
		return 0, false
	}
	_, err := hex.Decode(raw[:], []byte(id))
	return numberAt(raw[:]), err == nil
}

// IsID reports whether text has the form of a key's id.
func IsID(text string) bool {
	_, ok := parseID(text)
	return ok
}
