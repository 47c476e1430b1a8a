package gateway

import (
	"net/netip"
	"testing"

	"weir/gateway/auth"
	"weir/gateway/request"
	"weir/tls"
)

func TestHiddenClientDoesNotGetTheRightsOfItsProxy(t *testing.T) {
	s := newGateway(t, `trusted_proxies: [10.0.0.1/32]
routes:
  - {name: office, match: {path: /office}, respond: {}, allow: [10.0.0.0/8]}
  - {name: site, respond: {}, deny: [0.0.0.0/8, 192.0.2.0/24]}
`).Snapshot()
	f := func(path, field string, want bool) {
		t.Helper()
		proxy := &tls.Conn{Remote: netip.MustParseAddrPort("10.0.0.1:4000")}
		r, _ := request.Parse(s.Rules, proxy, "GET "+path+" HTTP/1.1\r\nHost: a\r\n"+field+"\r\n\r\n")
		if got := !s.Admit(r, auth.Entrance{}, new(Admission)).Refuses(); got != want {
			t.Errorf("%s with %s: admitted is %v, want %v", path, field, got, want)
		}
	}
	f("/office", "Accept: */*", true)
	f("/office", "X-Forwarded-For: 10.1.1.1", true)
	f("/office", "Forwarded: proto=https", true)
	for _, hidden := range []string{"X-Forwarded-For: unknown", "X-Forwarded-For: 198.51.100.1,", "Forwarded: for=_hidden"} {
		f("/office", hidden, false)
		f("/", hidden, true)
	}
}
