package pool

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestBackoffsInTheFileOutlastAReconnect(t *testing.T) {
	f := func(keys string, wantEnds, wantHalfOpens bool) {
		t.Helper()
		c := newRig(t, "pools:\n- name: api\n  endpoints: [{address: '127.0.0.1:1'}]\n  "+keys).pool.balance
		if c.ReconnectEndsEjection != wantEnds || c.ReconnectHalfOpens != wantHalfOpens {
			t.Errorf("%q: a reconnect ends an ejection: %v, and half-opens the breaker: %v; want %v and %v",
				keys, c.ReconnectEndsEjection, c.ReconnectHalfOpens, wantEnds, wantHalfOpens)
		}
	}
	f("", true, true)
	f("health: {passive: {eject: 5s}}", false, true)
	f("breaker: {failure_threshold: 3}", true, true)
	f("breaker: {timeout: 30s}", true, false)
	f("breaker: {max_timeout: 1m}", true, false)
	f("\nbackpressure: {circuit_breaker: {timeout: 30s}}", true, false)
}

func TestReconnectNeedsTheHandshakes(t *testing.T) {
	f := func(keys string, speaksH2C, want bool) {
		t.Helper()
		s := httptest.NewUnstartedServer(http.NotFoundHandler())
		s.Config.Protocols = new(http.Protocols)
		s.Config.Protocols.SetHTTP1(true)
		s.Config.Protocols.SetUnencryptedHTTP2(speaksH2C)
		s.Start()
		defer s.Close()
		address := s.Listener.Addr().String()
		p := newRig(t, poolYAML("    connections: {dial_timeout: 1m}\n    "+keys+"\n", address)).pool
		if err := p.dial.Check(t.Context(), address, address); (err == nil) != want {
			t.Errorf("%q, server speaks h2c: %v: got error %v, want success: %v", keys, speaksH2C, err, want)
		}
	}
	f("", false, true)
	f("protocol: h2c", true, true)
	f("protocol: h2c", false, false)
	f("tls: {enabled: true}", false, false)
}
