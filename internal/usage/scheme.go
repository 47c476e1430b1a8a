package usage

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
	"unsafe"
)

const (
	maxValue   = 128     // bytes of a value that is stored whole
	digestSize = 12      // bytes of a hash that are kept
	reserved   = "weir:" // begins the values that no client can send
)

// Scheme says how a request's dimensions become a Payer. It is safe for concurrent use.
type Scheme struct {
	hashed     []string
	overflow   Payer
	overflowID PayerID
	macs       sync.Pool
}

// mac is a keyed hash with room for its input and output.
type mac struct {
	hash.Hash
	buf []byte
}

// NewScheme returns a scheme for the dimensions in by. Those in hashed are stored as hashes under key.
func NewScheme(by, hashed []string, key string) *Scheme {
	s := &Scheme{hashed: hashed, overflow: OverflowPayer(slices.Values(by)), overflowID: PayerID{rand.Uint64(), rand.Uint64()}}
	s.macs.New = func() any { return &mac{Hash: hmac.New(sha256.New, []byte(key))} }
	return s
}

// AppendHash appends the keyed hash of a value, as the books have it. It does not allocate.
func (s *Scheme) AppendHash(b []byte, value string) []byte {
	long := appendShort(b, value)
	return s.appendHash(long[:len(b)], long[len(b):])
}

func (s *Scheme) appendHash(b, short []byte) []byte {
	m := s.macs.Get().(*mac)
	defer s.macs.Put(m)
	m.Reset()
	m.buf = append(m.buf[:0], short...)
	m.Write(m.buf)
	m.buf = m.Sum(m.buf[:0])
	return hex.AppendEncode(append(b, '#'), m.buf[:digestSize])
}

// Stored returns a dimension's value as the books have it: text that any store and terminal can take. Different values stay different.
func (s *Scheme) Stored(dimension, value string) string {
	short := appendShort(nil, value)
	switch text := string(short); {
	case text != "" && slices.Contains(s.hashed, dimension):
		return string(s.appendHash(nil, short))
	case !utf8.ValidString(text), strings.ContainsFunc(text, unicode.IsControl), strings.HasPrefix(text, reserved):
		return reserved + "hex:" + hex.EncodeToString(short)
	default:
		return text
	}
}

// appendShort appends a value, or the start and the digest of a long one. That is longer than any whole value, so it equals none.
func appendShort(b []byte, value string) []byte {
	if len(value) <= maxValue {
		return append(b, value...)
	}
	n := maxValue - 2*digestSize
	for n < maxValue && !utf8.RuneStart(value[n]) {
		n++
	}
	sum := sha256.Sum256(unsafe.Slice(unsafe.StringData(value), len(value)))
	return hex.AppendEncode(append(append(b, value[:n]...), '~'), sum[:digestSize])
}
