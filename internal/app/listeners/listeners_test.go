package listeners

import (
	"net/netip"
	"reflect"
	"testing"

	"weir/internal/config"
	"weir/tls"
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

func TestMovedListenerKeepsItsFormerAddress(t *testing.T) {
	was := &config.Config{Listeners: []config.Listener{
		{Name: "moved", Address: "127.0.0.1:1", TLS: true},
		{Name: "displaced", Address: ":2", TLS: true},
		{Name: "removed", Address: ":3", TLS: true},
	}}
	now := &config.Config{Listeners: []config.Listener{
		{Name: "moved", Address: ":1", TLS: true},
		{Name: "displaced", Address: ":4", TLS: true},
		{Name: "added", Address: ":2", TLS: true},
	}}
	strict := tls.ListenerOptions{ClientAuth: tls.Require}
	got := map[string]tls.ListenerOptions{":1": strict, ":2": strict, ":4": {}}
	keepFormerAddresses(got, was, now)
	if want := (map[string]tls.ListenerOptions{"127.0.0.1:1": strict, ":1": strict, ":2": strict, ":4": {}}); !reflect.DeepEqual(got, want) {
		t.Errorf("the settings are %v, want %v", got, want)
	}
}
