package http1

import "testing"

func TestUpgradeKindOf(t *testing.T) {
	for want, protocols := range map[UpgradeKind][]string{
		PlainUpgrade:     {"websocket", "tcp", "DERP", "h2o"},
		VersionedUpgrade: {"SPDY/3.1", "connect-udp/1"},
		HTTPUpgrade:      {"h2c", "H2C", "h2", "h2c/1", "HTTP/2.0", "TLS/1.2", "https"},
		MalformedUpgrade: {"", "/1", "SPDY/", "SPDY/3/1", "tcp, h2c", "SPDY/3.1,h2c", "a b"},
	} {
		for _, protocol := range protocols {
			if got := UpgradeKindOf(protocol); got != want {
				t.Errorf("%q is of kind %d, want %d", protocol, got, want)
			}
		}
	}
}
