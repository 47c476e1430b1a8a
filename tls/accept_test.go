package tls

import (
	"net"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/net/socket"
)

func TestSeveralAcceptorsKeepTheBounds(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(32))
	for name, o := range map[string]MuxOptions{"connections": {Connections: 20}, "per IP": {PerIP: 20}} {
		ln, err := socket.Listen("127.0.0.1:0")
		must(t, err)
		var conns []net.Conn
		for range 100 { // All acceptors find connections in the backlog.
			conns = append(conns, dial(t, ln.Addr().String()))
		}
		m := NewMux(ln, o)
		h := holder{release: make(chan struct{})}
		served := make(chan error)
		go func() { served <- m.Serve(h.handle) }()
		admitted := 0
		for _, c := range conns {
			if entered(t, c) {
				admitted++
			}
		}
		close(h.release)
		must(t, m.Close())
		must(t, <-served)
		must(t, m.Wait(t.Context()))
		if stats := m.Stats(); admitted != 20 || stats.Accepted != 100 || stats.Open != 0 {
			t.Errorf("%s: admitted %d with %+v, want 20 of 100, and none open at the end", name, admitted, stats)
		}
	}
}

// exhausted is a listener without descriptors.
type exhausted struct {
	script
	calls atomic.Int32
}

func (l *exhausted) Accept() (net.Conn, error) {
	l.calls.Add(1)
	return nil, &net.OpError{Op: "accept", Err: syscall.EMFILE}
}

func TestSeveralAcceptorsLogAFailureOnce(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	synctest.Test(t, func(t *testing.T) {
		log := newJournal()
		ln := &exhausted{script: script{closed: make(chan struct{})}}
		m := NewMux(ln, MuxOptions{Log: log.logger()})
		go m.Serve(func(*Conn) {})
		synctest.Wait()
		acceptors := ln.calls.Load()
		time.Sleep(time.Minute)
		must(t, m.Close())
		must(t, m.Wait(t.Context()))
		if acceptors != 4 || len(log.lines) != 1 {
			t.Errorf("got %d acceptors and %d log lines, want 4 and 1", acceptors, len(log.lines))
		}
	})
}
