package iprange

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
)

func TestSetAgreesWithAScan(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	draw := func() netip.Prefix {
		high, low := byte(random.IntN(2)*255), byte(random.IntN(256))
		a := netip.AddrFrom4([4]byte{high, high, high, low})
		if random.IntN(2) == 0 {
			a = netip.AddrFrom16([16]byte{0: high, 14: high, 15: low})
		}
		if random.IntN(100) == 0 {
			return netip.PrefixFrom(a, 0).Masked()
		}
		return netip.PrefixFrom(a, a.BitLen()-random.IntN(10)).Masked()
	}
	for range 300 {
		ranges := make([]netip.Prefix, random.IntN(12))
		for i := range ranges {
			ranges[i] = draw()
		}
		set := NewSet(ranges)
		for range 100 {
			p := draw()
			contains := slices.ContainsFunc(ranges, func(r netip.Prefix) bool { return r.Contains(p.Addr()) })
			covers := slices.ContainsFunc(ranges, func(r netip.Prefix) bool { return r.Contains(p.Addr()) && r.Bits() <= p.Bits() })
			if set.Contains(p.Addr()) != contains || set.Covers(p) != covers {
				t.Fatalf("%v in %v: want Contains %t and Covers %t", p, ranges, contains, covers)
			}
		}
	}
}

func TestLookUpDoesNotAllocate(t *testing.T) {
	set := NewSet([]netip.Prefix{netip.MustParsePrefix("2001:db8::/32")})
	a := netip.MustParseAddr("2001:db8::1")
	if n := testing.AllocsPerRun(10, func() { set.Contains(a) }); n > 0 {
		t.Errorf("a look-up makes %v allocations", n)
	}
}

func TestFiltersShareTheirLists(t *testing.T) {
	list := &[]string{"10.0.0.0/8"}
	old, next := Sets{}, Sets{}
	first, _ := old.Filter(nil, list, nil)
	second, _ := old.Filter(list, nil, nil)
	third, _ := next.Filter(nil, list, old)
	if held := &first.deny.v4[0]; held != &second.allow.v4[0] || held != &third.deny.v4[0] {
		t.Error("the list is held more than once")
	}
	if _, err := next.Filter(&[]string{"office"}, nil, old); err == nil {
		t.Error("an invalid list is accepted")
	}
}
