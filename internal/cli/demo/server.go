package demo

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// fileKiB is the size of the response to GET /file.
const fileKiB = 16

// server is an upstream that a script can slow down or break.
type server struct {
	address  string
	delay    atomic.Int64
	broken   atomic.Bool
	requests atomic.Int64
}

// serve starts a server that takes the given time for each request.
func (s *stage) serve(delay time.Duration) *server {
	u := new(server)
	u.setDelay(delay)
	u.address = s.listen(u)
	return u
}

// listen serves h until the demonstration ends, and returns its address.
func (s *stage) listen(h http.Handler) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	web := &http.Server{Handler: h, ReadHeaderTimeout: time.Minute}
	context.AfterFunc(s.ctx, func() { _ = web.Close() })
	s.tasks.Go(func() { _ = web.Serve(ln) })
	return ln.Addr().String()
}

func (u *server) setDelay(d time.Duration) { u.delay.Store(int64(d)) }

func (u *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	u.requests.Add(1)
	if u.broken.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	time.Sleep(time.Duration(u.delay.Load()))
	body := []byte("hello\n")
	if r.URL.Path == "/file" {
		body = make([]byte, fileKiB<<10)
	}
	_, _ = w.Write(body)
}
