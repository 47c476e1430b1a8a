package telemetry

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
)

// The flags of a traceparent.
const (
	FlagSampled = 1 << iota
	FlagRandom  // the trace id is random (level 2)
)

// traceparentLen is the length of a version 00 traceparent: version, trace, parent and flags in hex, with dashes.
const traceparentLen = 2 + 1 + 32 + 1 + 16 + 1 + 2

// ParseTraceparent parses a traceparent header (W3C Trace Context, level 1, section 3.2) without allocating. It returns zero values for
// invalid input, such as upper-case hex, version ff or an all-zero id. Version 00 must be exactly 55 bytes. Later versions may continue
// after a dash.
func ParseTraceparent(s string) (traceID [16]byte, parent [8]byte, flags byte, ok bool) {
	if len(s) < traceparentLen || s[2] != '-' || s[35] != '-' || s[52] != '-' {
		return
	}
	var version, f [1]byte
	var t [16]byte
	var p [8]byte
	if !lowerHex(version[:], s[:2]) || !lowerHex(t[:], s[3:35]) || !lowerHex(p[:], s[36:52]) || !lowerHex(f[:], s[53:55]) {
		return
	}
	switch {
	case version[0] == 0xff, t == [16]byte{}, p == [8]byte{}:
		return
	case len(s) == traceparentLen:
	case version[0] == 0 || s[traceparentLen] != '-':
		return
	}
	return t, p, f[0], true
}

// ValidTracestate reports whether the values of a request's tracestate fields form a valid list that is not empty (section 3.3).
func ValidTracestate(fields []string) bool {
	keys := make([]string, 0, 32)
	for _, field := range fields {
		for member := range strings.SplitSeq(field, ",") {
			if member = strings.Trim(member, " \t"); member == "" {
				continue
			}
			key, value, _ := strings.Cut(member, "=")
			if len(keys) == cap(keys) || slices.Contains(keys, key) || !stateKey(key) || !stateValue(value) {
				return false
			}
			keys = append(keys, key)
		}
	}
	return len(keys) > 0
}

func stateKey(key string) bool {
	word := func(s string, lowestFirst byte, limit int) bool {
		return s != "" && len(s) <= limit && s[0] >= lowestFirst && s[0] != '_' && strings.TrimLeft(s, "abcdefghijklmnopqrstuvwxyz0123456789_-*/") == ""
	}
	if tenant, system, ok := strings.Cut(key, "@"); ok {
		return word(tenant, '0', 241) && word(system, 'a', 14)
	}
	return word(key, 'a', 256)
}

func stateValue(s string) bool {
	return s != "" && len(s) <= 256 && !strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c > '~' || c == '=' })
}

// lowerHex decodes s, twice as long as dst, and reports whether it is lower-case hex.
func lowerHex(dst []byte, s string) bool {
	for i := range dst {
		hi, lo := nibbles[s[2*i]], nibbles[s[2*i+1]]
		if hi|lo > 0xf {
			return false
		}
		dst[i] = hi<<4 | lo
	}
	return true
}

// nibbles are the values of the lower-case hex digits; 0xff for every other byte.
var nibbles = func() (t [256]byte) {
	for c := range t {
		t[c] = 0xff
	}
	for v, c := range []byte(hexDigits) {
		t[c] = byte(v)
	}
	return t
}()

// AppendTraceparent appends a version 00 traceparent to dst and returns it.
func AppendTraceparent(dst []byte, traceID [16]byte, parent [8]byte, flags byte) []byte {
	dst = append(dst, "00-"...)
	dst = appendHex(dst, traceID)
	dst = append(dst, '-')
	dst = appendHex64(dst, binary.BigEndian.Uint64(parent[:]))
	return append(dst, '-', hexDigits[flags>>4], hexDigits[flags&15])
}

// appendHex is hex.AppendEncode for an id: eight digits at a time, a fifth of the work.
func appendHex(dst []byte, id [16]byte) []byte {
	dst = appendHex64(dst, binary.BigEndian.Uint64(id[:8]))
	return appendHex64(dst, binary.BigEndian.Uint64(id[8:]))
}

func appendHex64(dst []byte, v uint64) []byte {
	dst = binary.BigEndian.AppendUint64(dst, eightDigits(uint32(v>>32)))
	return binary.BigEndian.AppendUint64(dst, eightDigits(uint32(v)))
}

// eightDigits returns v in hex, the first digit in the highest byte.
func eightDigits(v uint32) uint64 {
	n := uint64(v)
	n = (n | n<<16) & 0x0000ffff0000ffff
	n = (n | n<<8) & 0x00ff00ff00ff00ff
	return digitsOf(n | n<<4)
}

// digitsOf turns the low half of each byte into a hex digit.
func digitsOf(n uint64) uint64 {
	const ones = 0x0101010101010101
	n &= 0x0f * ones
	letters := (n + 6*ones) >> 4 & ones // 1 where it is 10 or more
	return n + '0'*ones + letters*('a'-'9'-1)
}

// NewTraceID returns a random, non-zero id. All ids come from the runtime's ChaCha8 generator, which is lock-free and unpredictable.
func NewTraceID() (id [16]byte) {
	for id == [16]byte{} {
		binary.BigEndian.PutUint64(id[:8], rand.Uint64())
		binary.BigEndian.PutUint64(id[8:], rand.Uint64())
	}
	return id
}

// NewSpanID returns a random id that is not zero.
func NewSpanID() (id [8]byte) {
	for id == [8]byte{} {
		binary.BigEndian.PutUint64(id[:], rand.Uint64())
	}
	return id
}

// AppendRequestID appends a new request id, 32 lower-case hex digits (128 random bits), to dst and returns it. It reads
// no clock and does not allocate if dst has room.
func AppendRequestID(dst []byte) []byte {
	for range 2 {
		v := rand.Uint64()
		dst = binary.NativeEndian.AppendUint64(dst, digitsOf(v))
		dst = binary.NativeEndian.AppendUint64(dst, digitsOf(v>>4))
	}
	return dst
}
