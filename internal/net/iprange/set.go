package iprange

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"
)

// Set is an immutable set of addresses. It takes 8 bytes for each IPv4 range, and a look-up is a binary search. The zero
// value is empty.
type Set struct {
	v4 spans[uint32]
	v6 spans[string] // Each bound is the 16 bytes of an address.
}

// NewSet returns the union of valid ranges.
func NewSet(ranges []netip.Prefix) Set {
	var s Set
	for _, p := range ranges {
		s.add(p)
	}
	return s.merged()
}

// ParseSet returns the union of ranges that [Parse] accepts.
func ParseSet(ranges []string) (Set, error) {
	var s Set
	for _, text := range ranges {
		p, err := Parse(text)
		if err != nil {
			return Set{}, err
		}
		s.add(p)
	}
	return s.merged(), nil
}

func (s *Set) add(p netip.Prefix) {
	first, last := bounds(p)
	if p.Addr().Is4() {
		s.v4 = append(s.v4, span[uint32]{number4(first), number4(last)})
	} else {
		s.v6 = append(s.v6, span[string]{string(first[:]), string(last[:])})
	}
}

func (s *Set) merged() Set { return Set{v4: s.v4.merged(), v6: s.v6.merged()} }

// Contains reports whether an address is in the set. An IPv4 address that is mapped into IPv6 counts as IPv4.
func (s *Set) Contains(a netip.Addr) bool {
	if s.isEmpty() {
		return false
	}
	a = a.Unmap()
	return a.IsValid() && s.covers(a.Is4(), a.As16(), a.As16())
}

// Covers reports whether a valid range lies within one of the set's ranges.
func (s *Set) Covers(p netip.Prefix) bool {
	first, last := bounds(p)
	return s.covers(p.Addr().Is4(), first, last)
}

func (s *Set) covers(is4 bool, first, last [16]byte) bool {
	if is4 {
		return s.v4.covers(number4(first), number4(last))
	}
	return s.v6.covers(string(first[:]), string(last[:]))
}

func (s *Set) isEmpty() bool { return len(s.v4)+len(s.v6) == 0 }

// bounds returns the first and the last address of a range.
func bounds(p netip.Prefix) (first, last [16]byte) {
	first = p.Masked().Addr().As16()
	last = first
	for bit := range p.Addr().BitLen() - p.Bits() {
		last[15-bit/8] |= 1 << (bit % 8)
	}
	return first, last
}

func number4(address [16]byte) uint32 { return binary.BigEndian.Uint32(address[12:]) }

// span is a range of addresses, including both bounds.
type span[T cmp.Ordered] struct{ first, last T }

type spans[T cmp.Ordered] []span[T]

// merged returns the spans in order and without overlaps. It overwrites all.
func (all spans[T]) merged() spans[T] {
	slices.SortFunc(all, func(a, b span[T]) int { return cmp.Compare(a.first, b.first) })
	out := all[:0]
	for _, s := range all {
		if n := len(out) - 1; n >= 0 && s.first <= out[n].last {
			out[n].last = max(out[n].last, s.last)
		} else {
			out = append(out, s)
		}
	}
	return slices.Clone(out)
}

// covers requires merged spans. It searches by hand, because the library's callback would make first escape to the heap.
func (all spans[T]) covers(first, last T) bool {
	low, high := 0, len(all)
	for low < high {
		if middle := (low + high) / 2; all[middle].last < first {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low < len(all) && all[low].first <= first && last <= all[low].last
}
