// Package iprange reads address ranges as people write them, and finds the range of an address among many.
package iprange

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Parse reads an address or a range in CIDR notation. An IPv4 address that is mapped into IPv6 counts as IPv4. A range with bits
// beyond its length is an error, because it may be a slip that would cover far more than was meant.
func Parse(text string) (netip.Prefix, error) {
	var p netip.Prefix
	if strings.Contains(text, "/") {
		p, _ = netip.ParsePrefix(text)
	} else if a, err := netip.ParseAddr(text); err == nil {
		p = netip.PrefixFrom(a, a.BitLen())
	}
	if !p.IsValid() {
		return p, fmt.Errorf("%.64q is not an IP address or CIDR range: use a value such as 203.0.113.7, 203.0.113.0/24 or 2001:db8::/32", text)
	}
	if p != p.Masked() {
		return p, fmt.Errorf("%q has host bits set: use %v for the range, or %v for the single address", text, p.Masked(), p.Addr())
	}
	if p.Addr().Is4In6() {
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
	}
	return p, nil
}

// Table maps ranges to values. A look-up costs one map access for each prefix length in use, however many ranges there are. The zero
// value is empty. Look-ups may run concurrently once the table is filled.
type Table[V any] struct {
	values  map[netip.Prefix]V
	lengths [2][]int // in use for IPv4 and IPv6, the longest first
}

func family(a netip.Addr) int {
	if a.Is4() {
		return 0
	}
	return 1
}

// Set adds a range that Parse has returned.
func (t *Table[V]) Set(p netip.Prefix, v V) {
	if t.values == nil {
		t.values = map[netip.Prefix]V{}
	}
	t.values[p] = v
	if lengths := &t.lengths[family(p.Addr())]; !slices.Contains(*lengths, p.Bits()) {
		*lengths = append(*lengths, p.Bits())
		slices.SortFunc(*lengths, func(a, b int) int { return b - a })
	}
}

// Len returns the number of ranges.
func (t *Table[V]) Len() int { return len(t.values) }

// Find returns the value of the narrowest range that has the address and that accept agrees to. A nil accept agrees to all.
func (t *Table[V]) Find(a netip.Addr, accept func(V) bool) (v V, found bool) {
	a = a.Unmap()
	for _, bits := range t.lengths[family(a)] {
		p, _ := a.Prefix(bits) // the length fits the family
		if v, ok := t.values[p]; ok && (accept == nil || accept(v)) {
			return v, true
		}
	}
	return v, false
}
