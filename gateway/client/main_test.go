package client

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"weir/gateway/verdict"
	"weir/internal/config"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
	"weir/tls"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const patience = 20 * time.Second

// testServer is a Server on a loopback port. It counts how often its sockets are tried.
type testServer struct {
	*Server
	t             *testing.T
	addr          string
	secure        atomic.Bool // new connections are treated like TLS: no access to the socket
	reads, writes atomic.Int64
}

// start serves a listener called web. limits is the YAML inside its limits.
func start(t *testing.T, limits string, serve func(*Exchange)) *testServer {
	t.Helper()
	yaml := "listeners: [{name: web, address: '127.0.0.1:0', limits: {" + limits + "}}]\nroutes: [{name: r, respond: {status: 200}}]"
	conf, err := config.Parse("test.yaml", []byte(yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	hub := telemetry.NewHub()
	s := &testServer{Server: New(Options{Serve: serve, Hub: hub, Log: slog.New(slog.DiscardHandler)}), t: t, addr: ln.Addr().String()}
	s.SetListeners(Compile(conf, hub))
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			tcp := nc.(*net.TCPConn)
			c := &tls.Conn{Conn: countedConn{tcp, s}, Raw: tcp, Secure: s.secure.Load()}
			if c.Secure {
				c.Conn = struct{ net.Conn }{tcp}
			}
			wg.Go(func() { s.ServeConn(c, "web") })
		}
	})
	t.Cleanup(func() {
		ln.Close()
		s.drain(0)
		wg.Wait()
	})
	return s
}

func (s *testServer) drain(within time.Duration) int {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	return s.Drain(ctx)
}

type countedConn struct {
	*net.TCPConn
	s *testServer
}

func (c countedConn) SyscallConn() (syscall.RawConn, error) {
	raw, err := c.TCPConn.SyscallConn()
	return countedRaw{raw, c.s}, err
}

type countedRaw struct {
	syscall.RawConn
	s *testServer
}

func (r countedRaw) Read(f func(uintptr) bool) error {
	return r.RawConn.Read(func(fd uintptr) bool { r.s.reads.Add(1); return f(fd) })
}

func (r countedRaw) Write(f func(uintptr) bool) error {
	r.s.writes.Add(1)
	return r.RawConn.Write(f)
}

// testClient speaks HTTP/1 byte for byte.
type testClient struct {
	*net.TCPConn
	t *testing.T
}

func (s *testServer) dial() testClient {
	s.t.Helper()
	nc, err := net.Dial("tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(patience))
	return testClient{nc.(*net.TCPConn), s.t}
}

// dialUsed returns a connection whose next request will be served inside Poll.
func (s *testServer) dialUsed() testClient {
	s.t.Helper()
	c := s.dial()
	c.say(get("/"), okResponse)
	return c
}

// say sends some bytes and expects others.
func (c testClient) say(send, want string) {
	c.t.Helper()
	io.WriteString(c, send)
	got := make([]byte, len(want))
	if n, err := io.ReadFull(c, got); string(got) != want {
		c.t.Fatalf("after %q: got %q, %v; want %q", send, got[:n], err, want)
	}
}

func (c testClient) wantEnd() {
	c.t.Helper()
	if rest, err := io.ReadAll(c); len(rest) > 0 || err != nil {
		c.t.Fatalf("got %q, %v; want the end of the stream", rest, err)
	}
}

func get(path string) string { return "GET " + path + " HTTP/1.1\r\nHost: a\r\n\r\n" }

const (
	okResponse   = "HTTP/1.1 200 \r\nContent-Length: 2\r\n\r\nok"
	lastResponse = "HTTP/1.1 200 \r\nContent-Length: 2\r\nConnection: close\r\n\r\nok"
)

var okBody = []byte("ok")

func responseHead(x *Exchange, status int) *http1.Head {
	if x.Owner == nil {
		x.Owner = new(http1.Head)
	}
	h := x.Owner.(*http1.Head)
	h.BeginResponse(status, "")
	return h
}

// answer stands in for the pipeline. The path selects what it does.
func answer(x *Exchange) {
	refuse := func(v verdict.Verdict) {
		x.CloseAfter()
		x.Reply(responseHead(x, v.HTTPStatus()), nil, v.Reason)
	}
	if x.Refusal.Refuses() {
		refuse(x.Refusal)
		return
	}
	h := responseHead(x, 200)
	switch string(x.Head.Target()) {
	case "/buffer":
		if body, err := x.Buffer(); err != nil {
			refuse(x.Fault(err))
		} else {
			x.Respond(h, body, x.Start)
		}
	case "/echo":
		x.Begin(h)
		for p, err := x.Next(); err == nil; p, err = x.Next() {
			x.Write(p)
		}
		x.End(x.Trailers())
	case "/cut":
		x.Begin(h)
		x.Write(okBody)
		x.Cut()
	case "/tunnel":
		if c, early, err := x.Switch(responseHead(x, 101)); err == nil {
			x.ReleaseBuffer()
			c.Write(early)
			io.Copy(c, c)
		}
	case "/panic":
		panic("test")
	default:
		x.Reply(h, okBody, verdict.Pass)
	}
}

// special serves /special with f, and everything else with answer.
func special(f func(*Exchange)) func(*Exchange) {
	return func(x *Exchange) {
		if string(x.Head.Target()) == "/special" {
			f(x)
		} else {
			answer(x)
		}
	}
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out waiting until " + what)
		}
	}
}

func blankListener() *Listener {
	l := &Listener{Listener: new(config.Listener), latestName: new(atomic.Pointer[string])}
	l.latestName.Store(&l.Name)
	return l
}
