// Package affinity reads and writes the cookie that keeps a client on one endpoint.
//
// The value is a [balancer.Pin] in base64url: the seed, the endpoint's hash encrypted with a pad that is derived from the seed, and
// a check of the key. Without the key, no value says anything about an address.
package affinity

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"strconv"
	"strings"
	"time"

	"weir/balancer"
	"weir/internal/base/identity"
	"weir/internal/config"
	"weir/limiter"
)

const (
	pinBytes    = 18
	valueLength = 24 // pinBytes in base64url
)

// Cookie is the affinity cookie of one pool. It is immutable.
type Cookie struct {
	Name   string
	Renews bool // it expires, so every response sets it again

	hasher       limiter.Hasher
	attributes   string
	alwaysSecure bool
}

// New returns the cookie of the named pool. Gateways should have the same secret.
func New(pool string, c *config.AffinityCookie, secret string) *Cookie {
	k := &Cookie{Name: cmp.Or(c.Name, "weir_"+pool), Renews: c.MaxAge > 0}
	k.hasher = limiter.NewHasher([16]byte([]byte(identity.Of("affinity cookie", secret))))
	k.attributes = "; Path=/; HttpOnly; SameSite=" + strings.ToUpper(c.SameSite[:1]) + c.SameSite[1:]
	if k.Renews {
		k.attributes += "; Max-Age=" + strconv.FormatInt(int64(max(1, c.MaxAge/time.Second)), 10)
	}

	// Browsers drop such cookies unless they are Secure.
	k.alwaysSecure = c.SameSite == "none" || strings.HasPrefix(k.Name, "__Host-") || strings.HasPrefix(k.Name, "__Secure-")
	return k
}

// Read returns the pin in a cookie's value. A value that was written under another secret has the right seed, and names no endpoint.
func (k *Cookie) Read(value string) (pin balancer.Pin, ok bool) {
	if len(value) != valueLength {
		return pin, false
	}
	var raw [pinBytes]byte
	if n, err := base64.RawURLEncoding.Decode(raw[:], []byte(value)); err != nil || n != pinBytes {
		return pin, false
	}
	pin.Seed = binary.BigEndian.Uint64(raw[:8])
	if pad, check := k.pad(pin.Seed); binary.BigEndian.Uint16(raw[16:]) == check {
		pin.Endpoint = binary.BigEndian.Uint64(raw[8:16]) ^ pad
	}
	return pin, true
}

// Append appends the value of the Set-Cookie header for pin. https says whether the client uses HTTPS.
func (k *Cookie) Append(dst []byte, pin balancer.Pin, https bool) []byte {
	var raw [pinBytes]byte
	binary.BigEndian.PutUint64(raw[:8], pin.Seed)
	pad, check := k.pad(pin.Seed)
	binary.BigEndian.PutUint64(raw[8:16], pin.Endpoint^pad)
	binary.BigEndian.PutUint16(raw[16:], check)

	dst = append(dst, k.Name...)
	dst = append(dst, '=')
	dst = base64.RawURLEncoding.AppendEncode(dst, raw[:])
	dst = append(dst, k.attributes...)
	if https || k.alwaysSecure {
		dst = append(dst, "; Secure"...)
	}
	return dst
}

func (k *Cookie) pad(seed uint64) (pad uint64, check uint16) {
	var text [8]byte
	binary.BigEndian.PutUint64(text[:], seed)
	sum := k.hasher.Sum(text[:])
	return sum.Lo, uint16(sum.Hi)
}
