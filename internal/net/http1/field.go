package http1

import (
	"encoding/binary"
	"math/bits"
	"unsafe"
)

// Known identifies a header field that the codec or the proxy handles by name.
type Known uint8

// The known fields. Those from Connection to ProxyAuthorization are hop-by-hop (RFC 9110, section 7.6.1).
const (
	Other Known = iota
	Host
	ContentLength
	Expect
	XForwardedFor
	XForwardedProto
	XForwardedHost
	XForwardedOther // any other X-Forwarded-… and X-Real-Ip
	Forwarded
	XRequestID
	Traceparent
	Tracestate
	MaxForwards
	WeirHops
	GRPCTimeout
	XRequestTimeout
	WeirLimited
	WeirDegraded
	WeirSwitches
	WeirPriority
	WeirCaller // any of the fields that tell an endpoint who called
	Accept
	Date
	Connection
	KeepAlive
	ProxyConnection
	TE
	Trailer
	TransferEncoding
	Upgrade
	ProxyAuthenticate
	ProxyAuthorization
	HTTP2Settings
	knowns
)

// HopByHop reports whether k applies to one connection and must not be forwarded.
func (k Known) HopByHop() bool { return k >= Connection && k < knowns }

// Field is a header field as offsets into [Head.Buf].
type Field struct {
	name, value uint32
	nameLen     uint16
	Known       Known
	Hop         bool // hop-by-hop by name, or named by Connection
	Underscore  bool // the name has a _ or another sign that upstreams may read as a -
	Again       bool // a field of the same name may have come before; if false, none has
	neat        bool // the line is name, colon, one space, value
	valueLen    uint32
}

var names = [...]struct {
	name  string
	known Known
}{
	{"te", TE}, {"host", Host}, {"date", Date}, {"expect", Expect}, {"accept", Accept}, {"upgrade", Upgrade}, {"trailer", Trailer},
	{"forwarded", Forwarded}, {"x-real-ip", XForwardedOther}, {"connection", Connection}, {"keep-alive", KeepAlive},
	{"traceparent", Traceparent}, {"x-request-id", XRequestID}, {"content-length", ContentLength}, {"http2-settings", HTTP2Settings},
	{"x-forwarded-for", XForwardedFor}, {"x-forwarded-host", XForwardedHost}, {"proxy-connection", ProxyConnection},
	{"transfer-encoding", TransferEncoding}, {"x-forwarded-proto", XForwardedProto}, {"proxy-authenticate", ProxyAuthenticate},
	{"proxy-authorization", ProxyAuthorization}, {"grpc-timeout", GRPCTimeout}, {"x-request-timeout", XRequestTimeout},
	{"weir-limited", WeirLimited}, {"weir-degraded", WeirDegraded}, {"tracestate", Tracestate}, {"max-forwards", MaxForwards}, {"weir-hops", WeirHops},
	{"weir-switches", WeirSwitches}, {"weir-priority", WeirPriority},
	{"weir-customer", WeirCaller}, {"weir-plan", WeirCaller}, {"weir-key-id", WeirCaller}, {"weir-scopes", WeirCaller}, {"weir-auth", WeirCaller},
}

// knownName is an entry of names, prepared for comparisons.
type knownName struct {
	words nameWords
	size  int
	known Known
}

// nameAt has each known name at its hash. No two share one.
var nameAt = func() (at [256]*knownName) {
	for _, n := range names {
		name := []byte(n.name)
		if at[hashOf(name)] != nil {
			panic("BUG: http1: two names have the same hash")
		}
		at[hashOf(name)] = &knownName{wordsOf(name), len(name), n.known}
	}
	return at
}()

// hashOf hashes a name that is not empty by its length and its ends. The result is the same in any case.
func hashOf(name []byte) uint8 {
	return 49*uint8(len(name)) + (name[0] | 0x20) + 2*(name[len(name)-1]|0x20)
}

// lengthBit returns the bit in Head.absent for names of n bytes.
func lengthBit(n int) uint64 { return 1 << (n & 63) }

// known classifies a header name, in any case. It must be a token.
func known(name []byte) Known {
	if len(name) == 0 {
		return Other
	}
	return knownByHash(name, hashOf(name))
}

func knownByHash(name []byte, hash uint8) Known {
	if n := nameAt[hash]; n != nil && n.size == len(name) && wordsOf(name) == n.words {
		return n.known
	}
	if name[0]|0x20 == 'x' && len(name) > len(forwardedPrefix) && EqualFold(name[:len(forwardedPrefix)], forwardedPrefix) {
		return XForwardedOther
	}
	return Other
}

// nameWords is a struct rather than an array so that it stays in registers.
type nameWords struct{ first, last, middle uint64 }

// wordsOf returns all bytes of a name of at most 24, with bit 0x20 set, in words that overlap: two tokens of the same length with equal
// words are equal in lower case, if one of them has only letters, digits and dashes. (No token has the control bytes that a digit and a
// dash have in common with others then.)
func wordsOf(name []byte) (w nameWords) {
	const lower = ones * 0x20
	switch n := len(name); {
	case n >= 8:
		w.first = binary.LittleEndian.Uint64(name) | lower
		w.last = binary.LittleEndian.Uint64(name[n-8:]) | lower
		if n > 16 {
			w.middle = binary.LittleEndian.Uint64(name[8:]) | lower
		}
	case n >= 4:
		w.first = uint64(binary.LittleEndian.Uint32(name)|lower&(1<<32-1))<<32 | uint64(binary.LittleEndian.Uint32(name[n-4:])|lower&(1<<32-1))
	default:
		for _, c := range name {
			w.first = w.first<<8 | uint64(c) | 0x20
		}
	}
	return w
}

const forwardedPrefix = "x-forwarded-"

// KnownName classifies a header name, in any case.
func KnownName(name string) Known { return known(unsafe.Slice(unsafe.StringData(name), len(name))) }

// EqualFold reports whether b equals the lower-case ASCII string s, in any case.
func EqualFold[T []byte | string](b T, s string) bool {
	if len(b) != len(s) {
		return false
	}
	for i := 0; i < len(b); i++ {
		if c := b[i]; c != s[i] && (c|0x20 != s[i] || c < 'A' || c > 'Z') {
			return false
		}
	}
	return true
}

// byte classes of RFC 9110 and RFC 3986.
const (
	isToken = 1 << iota
	isTarget
	isHost
	isLowerHost
	isPlain // in a header name, the same to everybody
	isValue // in a field value: no control byte but tab
)

var class = func() (t [256]uint8) {
	for c := range t {
		if (c >= ' ' && c != 0x7f) || c == '\t' {
			t[c] |= isValue
		}
	}
	t['-'] |= isPlain
	for c := '0'; c <= '9'; c++ {
		t[c] |= isToken | isHost | isLowerHost | isPlain
	}
	for c := 'a'; c <= 'z'; c++ {
		t[c] |= isToken | isHost | isLowerHost | isPlain
		t[c-0x20] |= isToken | isHost | isPlain
	}
	for _, c := range "!#$%&'*+-.^_`|~" {
		t[c] |= isToken
	}
	for _, c := range "-._~!$&'()*+,;=%" { // reg-name of RFC 3986
		t[c] |= isHost | isLowerHost
	}
	for c := 0x21; c < 0x7f; c++ {
		t[c] |= isTarget
	}
	for _, c := range "#\"<>\\^`{|}" { // not in a URI (RFC 3986); browsers do send some of these unescaped in a query
		t[c] &^= isTarget
	}
	for _, c := range "\"<>\\^`{|}" {
		t[c] |= isTarget // the path is checked where it is normalised; a query is sent on byte for byte
	}
	return t
}()

// prefixLen returns how many bytes at the start of b are in a class.
func prefixLen(b []byte, mask uint8) int {
	for i, c := range b {
		if class[c]&mask == 0 {
			return i
		}
	}
	return len(b)
}

func allOf(b []byte, mask uint8) bool { return len(b) > 0 && prefixLen(b, mask) == len(b) }

// Token reports whether s is a token (RFC 9110, section 5.6.2).
func Token[T []byte | string](s T) bool { return allOf([]byte(s), isToken) }

// HostLen returns the length of the registered name or IPv4 address (RFC 3986) that b begins with. If isLower, it has no capital.
func HostLen(b []byte) (n int, isLower bool) {
	lower := prefixLen(b, isLowerHost)
	n = lower + prefixLen(b[lower:], isHost)
	return n, n == lower
}

const (
	ones  = 0x0101010101010101
	highs = 0x8080808080808080
)

// cleanValue reports whether b has no control byte but tab. Bytes from 0x80 up (obs-text) are let pass.
func cleanValue(b []byte) bool { return valueEnd(b, 0) == len(b) }

// valueEnd returns the index of the first byte from i on that a field value can't have, or len(b).
func valueEnd(b []byte, i int) int {
	for ; i >= 0 && i < len(b)-7; i += 8 {
		// A byte's high bit is set if it is below 0x20, or 0x7f. A carry may flag a valid byte too, so the table has the last word.
		word := binary.LittleEndian.Uint64(b[i : i+8])
		if suspects := ((word - ones*0x20) | (word + ones)) &^ word & highs; suspects != 0 {
			i += bits.TrailingZeros64(suspects) / 8
			break
		}
	}
	for uint(i) < uint(len(b)) && class[b[i]]&isValue != 0 {
		i++
	}
	return i
}

// lettersEnd skips letters and dashes from i on, eight at a time. It may stop early near the end of b.
func lettersEnd(b []byte, i int) int {
	for ; i >= 0 && i < len(b)-7; i += 8 {
		word := binary.LittleEndian.Uint64(b[i : i+8])
		if others := ^(between(word|ones*0x20, 'a', 'z') | between(word, '-', '-')) & highs; others != 0 {
			return i + bits.TrailingZeros64(others)/8
		}
	}
	return i
}

// between sets the high bit of each byte that is from lo to hi. The other bits mean nothing, and neither do the bytes that follow
// one above 0x7f.
func between(word, lo, hi uint64) uint64 {
	return (word + ones*(0x80-lo)) &^ (word + ones*(0x7f-hi)) &^ word
}
