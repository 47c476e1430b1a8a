package usage

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
	"unsafe"

	"weir/internal/identity"
)

const (
	maxValue   = 128     // bytes of a value that is stored whole
	digestSize = 12      // bytes of a hash that are kept
	idSize     = 8       // bytes of a scheme's id
	reserved   = "weir:" // begins the values that no client can send
)

// Scheme says how a request's dimensions become a Payer. It is safe for concurrent use.
type Scheme struct {
	by, hashed []string
	id         string // equal for schemes that give the same payers
	macs       sync.Pool
}

// mac is a keyed hash with room for its input and output.
type mac struct {
	hash.Hash
	buf []byte
}

// NewScheme returns a scheme for the dimensions in by. Those in hashed are stored as hashes under key.
func NewScheme(by, hashed []string, key string) *Scheme {
	s := &Scheme{by: by, hashed: hashed, id: identity.Of(strings.Join(by, ","), strings.Join(hashed, ","), key)[:idSize]}
	s.macs.New = func() any { return &mac{Hash: hmac.New(sha256.New, []byte(key))} }
	return s
}

// Stored returns a dimension's value as the books have it.
func (s *Scheme) Stored(dimension, value string) string {
	return s.store(dimension, appendShort(nil, value))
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

// store turns the result of appendShort into text that any store and terminal can take. Different values stay different.
func (s *Scheme) store(dimension string, short []byte) string {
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

// payer returns the payer of a Tab's values, or the overflow payer if there are none.
func (s *Scheme) payer(values []byte) Payer {
	dimensions := make(map[string]string, len(s.by))
	for _, name := range s.by {
		if dimensions[name] = Overflow; len(values) > 0 {
			end := 1 + int(values[0])
			dimensions[name], values = s.store(name, values[1:end]), values[end:]
		}
	}
	return NewPayer(dimensions)
}

// Tab says whose usage a request is. It holds copies, so it outlives the request's buffers. It can be reused.
type Tab struct {
	scheme *Scheme
	route  string
	key    []byte // the route, a zero, the scheme's id, and each value behind its length
	hash   uint64 // of key
	opened uint64 // hash before the first value
}

var tabSeed = maphash.MakeSeed()

// Open begins a request's tab. Add must follow for each dimension of the scheme, in order.
func (t *Tab) Open(s *Scheme, route string) {
	if t.scheme != s || t.route != route { // a connection tends to stay with one route
		t.scheme, t.route, t.key = s, route, append(append(append(t.key[:0], route...), 0), s.id...)
		t.opened = maphash.Bytes(tabSeed, t.key)
	}
	t.key, t.hash = t.key[:len(route)+1+idSize], t.opened
}

// Add takes the value of the next dimension, which may be any bytes.
func (t *Tab) Add(value string) {
	at := len(t.key)
	t.key = appendShort(append(t.key, 0), value)
	t.key[at] = byte(len(t.key) - at - 1)
	t.hash = 31*t.hash + maphash.String(tabSeed, value)
}

// account returns the part of the key that identifies the payer.
func (t *Tab) account() []byte { return t.key[len(t.route)+1:] }

func (t *Tab) values() []byte { return t.account()[idSize:] }
