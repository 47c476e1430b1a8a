package proxy

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

// hiccupServer is an application that can pause, restart and fail.
type hiccupServer struct {
	t       *testing.T
	addr    string
	backlog int
	server  *http.Server
	paused  sync.RWMutex // locked during a pause
	failing atomic.Bool
	workers chan struct{} // one element for each request to /work in progress
}

func startHiccupServer(t *testing.T, backlog int) *hiccupServer {
	s := &hiccupServer{t: t, addr: harness.FreeAddr(t), backlog: backlog}
	s.workers = make(chan struct{}, 10)
	s.start()
	t.Cleanup(s.kill)
	return s
}

func (s *hiccupServer) start() {
	l, err := net.Listen("tcp", s.addr)
	if err != nil {
		s.t.Error(err)
		return
	}
	raw, _ := l.(*net.TCPListener).SyscallConn()
	raw.Control(func(fd uintptr) { syscall.Listen(int(fd), s.backlog) }) // A second call changes the backlog.
	s.server = &http.Server{Handler: s, Protocols: new(http.Protocols)}
	s.server.Protocols.SetHTTP1(true)
	s.server.Protocols.SetUnencryptedHTTP2(true)
	go s.server.Serve(pausingListener{l, s})
}

func (s *hiccupServer) kill() { s.server.Close() }

func (s *hiccupServer) restart(down time.Duration) {
	s.kill()
	time.Sleep(down)
	s.start()
}

// pause returns at once. For d, the server neither accepts connections nor responds.
func (s *hiccupServer) pause(d time.Duration) {
	s.paused.Lock()
	time.AfterFunc(d, s.paused.Unlock)
}

func (s *hiccupServer) awaitResume() {
	s.paused.RLock()
	defer s.paused.RUnlock()
}

func (s *hiccupServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.awaitResume()
	switch {
	case s.failing.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/crash":
		panic(http.ErrAbortHandler)
	case r.URL.Path == "/events":
		w.Header().Set("Content-Type", "text/event-stream")
		w.(http.Flusher).Flush()
		time.Sleep(6 * time.Second)
	case r.URL.Path == "/slow":
		time.Sleep(4 * time.Second)
	case r.URL.Path == "/work": // at most 40 requests a second
		s.workers <- struct{}{}
		if r.Context().Err() == nil {
			time.Sleep(250 * time.Millisecond)
		}
		<-s.workers
	default:
		time.Sleep(20 * time.Millisecond)
	}
}

type pausingListener struct {
	net.Listener
	server *hiccupServer
}

func (l pausingListener) Accept() (net.Conn, error) {
	defer l.server.awaitResume()
	return l.Listener.Accept()
}
