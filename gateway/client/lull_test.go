package client

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"weir/tls"
)

// fakeSession records what the server does to an HTTP/2 connection.
type fakeSession struct{ drained, closed bool }

func (f *fakeSession) Drain() { f.drained = true }

func (f *fakeSession) Close() error {
	f.closed = true
	return nil
}

func newPipeConn() *tls.Conn {
	mine, _ := net.Pipe()
	return &tls.Conn{Conn: mine}
}

func (s *Server) addFakeSession() (*session, *fakeSession) {
	f := new(fakeSession)
	sess := &session{drainer: f, transport: f, nc: newPipeConn(), listener: blankListener()}
	s.addSession(sess, nil)
	return sess, f
}

func (s *Server) addRequest(nc *tls.Conn, phase uint64) *channel {
	c := &channel{nc: nc, number: 1, listener: blankListener()}
	c.enter(phase)
	s.add(c)
	return c
}

func (s *Server) addSubscription(nc *tls.Conn) *channel {
	c := s.addRequest(nc, phaseActive)
	x := Exchange{current: current{ch: c}}
	x.MarkResumable()
	return c
}

func TestAwaitRequestsIgnoresStreamsAndLaterRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Options{})
		s.addRequest(newPipeConn(), phaseIdle)
		s.addRequest(newPipeConn(), phaseTunnel)
		s.addSubscription(newPipeConn())
		closing := s.addRequest(newPipeConn(), phaseOutlasting)
		reused := s.addSubscription(newPipeConn()) // The mark doesn't apply to its next request.
		nextRequest := func() {
			reused.number++
			reused.enter(phaseActive)
		}
		nextRequest()
		time.AfterFunc(time.Second, func() {
			s.remove(closing)
			s.addRequest(newPipeConn(), phaseActive)
		})
		time.AfterFunc(2*time.Second, nextRequest)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		s.AwaitRequests(ctx)
		if took := time.Since(began); took < 2*time.Second || took > 2*time.Second+lullPoll {
			t.Errorf("it waited for %v", took)
		}
	})
}

func TestAwaitLull(t *testing.T) {
	f := func(name string, want bool, add func(s *Server, sess *session)) {
		synctest.Test(t, func(t *testing.T) {
			s := New(Options{})
			sess, fake := s.addFakeSession()
			add(s, sess)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if got := s.AwaitLull(ctx); got != want || !fake.drained || s.Draining() {
				t.Errorf("%s: lull: %v, GOAWAY: %v, draining: %v", name, got, fake.drained, s.Draining())
			}
		})
	}
	f("a session that may still be sending", false, func(*Server, *session) {})
	f("a session that closes", true, func(s *Server, sess *session) {
		time.AfterFunc(reconnectTime*2, func() { s.removeSession(sess) })
	})
	f("only streams", true, func(s *Server, sess *session) {
		s.addSubscription(sess.nc)
		s.addRequest(newPipeConn(), phaseTunnel)
	})
	f("a request beside a stream", false, func(s *Server, sess *session) {
		s.addSubscription(sess.nc)
		s.addRequest(sess.nc, phaseActive)
	})
}

func TestCutResumableSparesRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Options{})
		stuck, stuckFake := s.addFakeSession()
		s.addSubscription(stuck.nc)
		lingering, lingeringFake := s.addFakeSession()
		ended := s.addSubscription(lingering.nc)
		mixed, mixedFake := s.addFakeSession()
		s.addSubscription(mixed.nc)
		s.addRequest(mixed.nc, phaseActive)
		_, flushingFake := s.addFakeSession()
		subscription, request := s.addSubscription(newPipeConn()), s.addRequest(newPipeConn(), phaseActive)

		s.CutResumableAfter(time.Second)
		s.remove(ended)
		time.Sleep(time.Second)
		synctest.Wait()
		if !stuckFake.closed || !lingeringFake.closed || mixedFake.closed || flushingFake.closed {
			t.Errorf("closed: stuck %v, lingering %v, mixed %v, flushing %v",
				stuckFake.closed, lingeringFake.closed, mixedFake.closed, flushingFake.closed)
		}
		isOpen := func(c *channel) bool { return c.nc.SetDeadline(time.Time{}) == nil }
		if isOpen(subscription) || !isOpen(request) {
			t.Errorf("open: subscription %v, request %v", isOpen(subscription), isOpen(request))
		}
	})
}
