//go:build linux && !portable

package client

import (
	"testing"
	"time"

	"weir/internal/net/socket"
	"weir/tls"
)

// startParking is start behind a Mux whose connections may be parked.
func startParking(t *testing.T, limits string) (*testServer, *tls.Mux) {
	s := start(t, limits, answer)
	ln, err := socket.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.addr = ln.Addr().String()
	m := tls.NewMux(ln, tls.MuxOptions{Detachable: true})
	go func() { _ = m.Serve(func(c *tls.Conn) { s.ServeConn(c, "web") }) }()
	t.Cleanup(func() { _ = m.Close() })
	return s, m
}

// sweepUntil sweeps until that many connections are parked, and that many count as open.
func (s *testServer) sweepUntil(m *tls.Mux, parked int, open int64) {
	s.t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(time.Millisecond) {
		s.Sweep()
		n := 0
		s.table.lock()
		for i := range s.table {
			n += len(s.table[i].parking.byFD)
		}
		s.table.unlock()
		if n == parked && m.Stats().Open == open {
			return
		}
	}
	s.t.Fatalf("never %d parked and %d open connections", parked, open)
}

func TestParkedConnectionsGoOn(t *testing.T) {
	s, m := startParking(t, "idle_timeout: 1h")
	asks, leaves, drained := s.dialUsed(), s.dialUsed(), s.dial()
	for range 3 {
		s.sweepUntil(m, 3, 3)
		asks.say(get("/")+get("/"), okResponse+okResponse)
	}
	s.sweepUntil(m, 3, 3)
	_ = leaves.CloseWrite()
	leaves.wantEnd()
	s.sweepUntil(m, 2, 2)
	if lost := s.drain(patience); lost != 0 {
		t.Errorf("the drain has cut %d connections", lost)
	}
	asks.wantEnd()
	drained.wantEnd()
	s.sweepUntil(m, 0, 0)
}

func TestParkedConnectionTimesOut(t *testing.T) {
	s, m := startParking(t, "idle_timeout: 3s")
	c := s.dialUsed()
	s.sweepUntil(m, 0, 0)
	c.wantEnd()
}
