package gateway

import (
	"net/netip"
	"testing"
)

func TestForwardedClient(t *testing.T) {
	s := trusting("10.0.0.0/8")
	f := func(want string, fields ...string) {
		t.Helper()
		if addr, proto := s.forwardedClient(netip.MustParseAddr("10.0.0.1"), fields); addr.String()+" "+proto != want {
			t.Errorf("%q: %v by %q, want %s", fields, addr, proto, want)
		}
	}
	f("10.0.0.1 ")
	f("192.0.2.1 https", `by=10.0.0.1; For="192.0.2.1:4711";PROTO="https"`)
	f("2001:db8::1 ", `for="[2001:db8::1]:_hidden"`)
	f("192.0.2.1 http", "for=198.51.100.9;proto=https, for=192.0.2.1;proto=http") // the client made up the left one
	f("192.0.2.1 https", "for=192.0.2.1;proto=https", "for=10.0.0.2;proto=http")  // through two proxies
	f("10.0.0.1 https", "for=198.51.100.9, for=unknown;proto=https")
	f("192.0.2.1 ", `for=198.51.100.9;x=", for=192.0.2.1`)
	f("192.0.2.1 ", `for=192.0.2.1;host="a,for=198.51.100.9;\""`)
}
