package iprange

import (
	"net/netip"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"203.0.113.7":            "203.0.113.7/32",
		"2001:DB8::/32":          "2001:db8::/32",
		"::ffff:203.0.113.7":     "203.0.113.7/32",
		"::ffff:203.0.113.0/120": "203.0.113.0/24",
		"fe80::1%eth0":           "fe80::1/128",
		"203.0.113.7/2":          "use 192.0.0.0/2 for the range, or 203.0.113.7",
		"::ffff:0.0.0.0/8":       "host bits set",
		"203.0.113.0/33":         "not an IP address or CIDR range",
		"203.0.113.*":            "not an IP address or CIDR range",
		"":                       "not an IP address or CIDR range",
	} {
		p, err := Parse(text)
		if err == nil && p.String() != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, %v; want %s", text, p, err, want)
		}
	}
}

func TestFilter(t *testing.T) {
	f, err := Sets{}.Filter(&[]string{"10.0.0.0/8", "2001:db8::/32"}, &[]string{"10.1.0.0/16"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		"10.0.0.1": true, "::ffff:10.0.0.1": true, "2001:db8::1": true,
		"10.1.0.1": false, "::ffff:10.1.0.1": false, "11.0.0.1": false, "2001:db9::1": false,
	} {
		if f.Admits(netip.MustParseAddr(text)) != want {
			t.Errorf("%s: want %t", text, want)
		}
	}
	if f.Admits(netip.Addr{}) {
		t.Error("an unknown address passes an allow list")
	}
}
