package listeners

import (
	"net/netip"
	"testing"

	"weir/internal/config"
)

func TestTrustedPrefixes(t *testing.T) {
	is := trusted(&config.Config{TrustedProxies: []string{"10.0.0.0/8", "192.0.2.1/32", "2001:db8::/32"}})
	f := func(addr string, want bool) {
		t.Helper()
		if got := is(netip.MustParseAddr(addr)); got != want {
			t.Errorf("%s: %v", addr, got)
		}
	}
	f("10.1.2.3", true)
	f("11.1.2.3", false)
	f("192.0.2.1", true)
	f("192.0.2.2", false)
	f("2001:db8::1", true)
	f("2001:db9::1", false)
}
