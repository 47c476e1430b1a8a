package tls

import (
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestLenientPerIP(t *testing.T) {
	m := NewMux(nil, MuxOptions{Connections: 20, PerIP: 3, LenientPerIP: true})
	f := func(address string, want int) {
		t.Helper()
		client := netip.MustParseAddr(address)
		for i := range 20 {
			hasRoom := m.HasRoom(client)
			if _, ok := m.Admit(client); ok != (i < want) || ok != hasRoom {
				t.Fatalf("%s, connection %d: Admit is %v, and HasRoom %v", address, i+1, ok, hasRoom)
			}
		}
	}
	f("192.0.2.1", 10)
	f("192.0.2.2", 3)
}

func TestHandshakeGrace(t *testing.T) {
	nothing := func(*Mux) {}
	crowd := func(m *Mux) {
		for range 3 {
			m.Admit(netip.Addr{})
		}
	}
	shut := func(m *Mux) { _ = m.Close() }
	f := func(name string, before, during func(*Mux), want time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			m := NewMux(&script{closed: make(chan struct{})}, MuxOptions{Connections: 4, HeaderGrace: 55 * time.Second})
			near, _ := net.Pipe()
			c := &Conn{Conn: near}
			began := time.Now()
			before(m)
			m.limitHandshake(c, began.Add(5*time.Second))
			during(m)
			_, err := c.Read(make([]byte, 1))
			m.endHandshake(c)
			if got := time.Since(began); got != want || len(m.graced.all) > 0 {
				t.Errorf("%s: %v after %v, want %v; %d handshakes are left", name, err, got, want, len(m.graced.all))
			}
		})
	}
	f("empty", nothing, nothing, time.Minute)
	f("crowded", crowd, nothing, 5*time.Second)
	f("fills up", nothing, crowd, 5*time.Second)
	f("closed", shut, nothing, 5*time.Second)
	f("closes", nothing, shut, 5*time.Second)
}
