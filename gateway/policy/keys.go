package policy

import (
	"net/netip"
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/internal/base/credential"
	"weir/internal/base/mono"
	"weir/limiter"
)

// This file builds a request's key at a policy. The client's address stands in for each dimension that the client has omitted.

const (
	// addressLabel begins such an address in the name of a key.
	addressLabel = "ip="

	// addressMark begins it in a list of a key's values. A request's key is never built from such a list.
	addressMark = "\x00" + addressLabel
)

// appendAddress frames an address that stands in for a value. No value is empty, so none collides with an address.
func appendAddress(parts []byte, address string) []byte {
	return limiter.AppendPart(limiter.AppendPart(parts, ""), address)
}

// appendValue frames an entry of a list of a key's values.
func appendValue(parts []byte, value string) []byte {
	if address, ok := strings.CutPrefix(value, addressMark); ok {
		return appendAddress(parts, address)
	}
	return limiter.AppendPart(parts, value)
}

// frame sets r.Scratch to the parts of r's key. omitted has a bit for each dimension that the address stands in for.
// ok is false if r has no key at p.
func (p *policy) frame(r *request.Request) (omitted uint64, ok bool) {
	r.Scratch = r.Scratch[:0]
	for _, d := range p.dims {
		if value, has := r.Dimension(d); has {
			r.Scratch = limiter.AppendPart(r.Scratch, p.counted(d, value))
			continue
		}
		address, has := p.addressFor(r, d)
		if !has {
			return 0, false
		}
		r.Scratch = appendAddress(r.Scratch, address)
		omitted |= 1 << d
	}
	return omitted, true
}

// addressFor returns the address that stands in for a dimension which r lacks. It is false if r skips p instead.
func (p *policy) addressFor(r *request.Request, dim int) (string, bool) {
	if p.omittable&(1<<dim) == 0 {
		return "", false
	}
	return r.FallbackAddress()
}

// lacks reports whether r skips p because it lacks a dimension.
func (p *policy) lacks(r *request.Request, dim int) bool {
	if _, ok := r.Dimension(dim); ok {
		return false
	}
	_, ok := p.addressFor(r, dim)
	return !ok
}

// omittedNames returns the names of the dimensions that have a bit in omitted.
func (p *policy) omittedNames(omitted uint64) (names []string) {
	for i, d := range p.dims {
		if omitted&(1<<d) != 0 {
			names = append(names, p.Dimensions[i])
		}
	}
	return names
}

// readings returns the lists of values that the name of a key may stand for. A client can send ip=192.0.2.1 as a value, so a
// name with an address has both readings.
func (p *policy) readings(name string) [][]string {
	all := splits(name, len(p.dims))
	for _, values := range all {
		marked := slices.Clone(values)
		for i, value := range values {
			if address, ok := strings.CutPrefix(value, addressLabel); ok && p.omittable&(1<<p.dims[i]) != 0 {
				marked[i] = addressMark + address
			}
		}
		if !slices.Equal(marked, values) {
			all = append(all, marked)
		}
	}
	return all
}

// namesAddress reports whether a part of a key's name is an address that stands in for a value.
func namesAddress(part string) bool {
	address, ok := strings.CutPrefix(part, addressLabel)
	if !ok {
		return false
	}
	_, isAddress := request.ParseAddr(address)
	_, err := netip.ParsePrefix(address) // An IPv6 client is named by its network.
	return isAddress || err == nil || credential.IsHash(address)
}

// keepsCount reports whether a quota has counted under a key in its current period. Older releases gave each spelling of a path
// or an API key its own count. Such a count stays in use until its period ends, so an upgrade gives nobody a new allowance.
func (s *Set) keepsCount(u use, key limiter.Key, r *request.Request) bool {
	if u.p.Algorithm != "quota" || u.v.uncounted || key == u.key {
		return false
	}
	// A period that began while this process ran has no such count, which saves the lookup.
	if began, _ := u.v.spec.Calendar.Around(r.Start.Wall()); began.After(mono.Time(0).Wall()) {
		return false
	}
	u.key = key
	return s.peek(u, 0, r.Start).Left < u.v.Burst
}

// keepSentKeys gives each use the key of r's API key as it was spelled, if that still has a count.
func (s *Set) keepSentKeys(uses []use, r *request.Request) {
	isRespelled := func(d int) bool {
		value, _ := r.Dimension(d)
		sent, _ := r.SentDimension(d)
		return sent != value && strings.HasSuffix(sent, r.Credentials.Key)
	}
	for i := range uses {
		u := &uses[i]
		if !u.p.keepsSentKeys || u.omitted != 0 || !slices.ContainsFunc(u.p.dims, isRespelled) {
			continue
		}
		r.Scratch = r.Scratch[:0]
		for _, d := range u.p.dims {
			value, _ := r.SentDimension(d)
			r.Scratch = limiter.AppendPart(r.Scratch, u.p.counted(d, value))
		}
		if sent := u.p.hasher.Sum(r.Scratch); s.keepsCount(*u, sent, r) {
			u.key = sent
		}
	}
}
