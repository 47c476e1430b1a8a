package upstream

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/conn"
	"weir/internal/net/h2"
	"weir/internal/net/http1"
	"weir/internal/net/socket"
)

func eachConn(t *testing.T, serve func(net.Conn)) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { serve(c); c.Close() }()
		}
	}()
	return l.Addr().String()
}

func must(t *testing.T, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

func endpoint(t *testing.T, protocol string, secure bool, address string) *Endpoint {
	p := config.Pool{Protocol: protocol}
	p.Connections.DialTimeout, p.Connections.Idle, p.Connections.IdleTimeout = 10*time.Second, 4, time.Minute
	p.TLS.Enabled, p.TLS.InsecureSkipVerify = secure, secure
	o := Options{Name: address, Address: address, Dial: new(atomic.Pointer[Dial]), Log: slog.New(slog.DiscardHandler), Floods: new(conn.FloodLog)}
	d, err := NewDial(&p, o.Log)
	must(t, err)
	o.Dial.Store(d)
	e := NewEndpoint(o)
	t.Cleanup(e.Close)
	return e
}

func get(t *testing.T, e *Endpoint) *Conn {
	c, err := e.Get(mono.Now(), false, false)
	must(t, err)
	c.ReadBy(mono.Now().Add(10 * time.Second))
	return c
}

// post builds a request, which is chunked if length is negative. It also serves as trailers.
func post(length int, fields ...string) *http1.Head {
	h := new(http1.Head)
	h.EndTarget(append(h.BeginRequest("POST"), '/'), "a")
	for i := 0; i < len(fields); i += 2 {
		h.Add(fields[i], fields[i+1])
	}
	h.Length, h.Chunked = int64(length), length < 0
	return h
}

// finish appends the response's body and trailer values to b, and releases c.
func finish(t *testing.T, c *Conn, b []byte) []byte {
	defer c.Release(true)
	_, err := c.ReadHead()
	for err == nil {
		var p []byte
		p, err = c.Body.Next()
		b = append(b, p...)
	}
	if err != io.EOF {
		t.Fatal(err)
	}
	for i := range c.Body.Trailers.Fields {
		b = append(b, c.Body.Trailers.Value(i)...)
	}
	return b
}

func TestExchange(t *testing.T) {
	for _, protocol := range []string{"http1", "h2c", "h2", "auto"} {
		t.Run(protocol, func(t *testing.T) {
			s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				b, _ := io.ReadAll(r.Body)
				if r.Header.Get("Hang") != "" {
					<-r.Context().Done()
				}
				w.Header().Set("Trailer", "X-Sum")
				w.Write(b)
				w.Header().Set("X-Sum", "="+r.Trailer.Get("X-Sum")+r.Trailer.Get("Cookie"))
			}))
			s.Config.Protocols = new(http.Protocols)
			s.Config.Protocols.SetHTTP1(true)
			s.Config.Protocols.SetHTTP2(true)
			s.Config.Protocols.SetUnencryptedHTTP2(true)
			secure := protocol == "h2" || protocol == "auto"
			if s.EnableHTTP2 = protocol == "h2"; secure {
				s.StartTLS()
			} else {
				s.Start()
			}
			defer s.Close()
			e := endpoint(t, protocol, secure, s.Listener.Addr().String())
			trailers := post(0, "Cookie", "no", "X-Sum", "1")
			for _, size := range []int{0, 10, 200_000} {
				body := bytes.Repeat([]byte("x"), size)
				for h, tail := range map[*http1.Head]string{post(size): "=", post(-1, "Trailer", "X-Sum, Cookie"): "=1"} {
					for _, first := range []int{size, size / 2, 0} {
						c := get(t, e)
						must(t, c.Send(h, body[:first], trailers, first == size))
						if first < size {
							must(t, c.Write(body[first:]))
							must(t, c.End(trailers))
						}
						if got := finish(t, c, nil); string(got) != string(body)+tail {
							t.Errorf("%d of %d bytes first, chunked %v: got %d", first, size, h.Chunked, len(got))
						}
					}
				}
			}
			if n := e.Idle() + len(*e.links.Load()); n != 1 {
				t.Errorf("%d connections", n)
			}
			for _, want := range []error{os.ErrDeadlineExceeded, conn.ErrAborted} {
				c := get(t, e)
				must(t, c.Send(post(0, "Hang", "1"), nil, nil, true))
				if want == conn.ErrAborted {
					time.AfterFunc(20*time.Millisecond, c.Abort)
				} else {
					c.ReadBy(mono.Now().Add(20 * time.Millisecond))
				}
				if _, err := c.ReadHead(); !errors.Is(err, want) {
					t.Errorf("%v, want %v", err, want)
				}
				if c.Release(true); e.Idle() > 0 {
					t.Error("a failed connection was kept")
				}
			}
		})
	}
}

// A body without a window doesn't hold up the response, and the caller may reuse its memory after Send.
func TestNarrowEndpoint(t *testing.T) {
	f := func(open bool, h *http1.Head, text string, trailers *http1.Head, want string) {
		t.Helper()
		c, body := get(t, endpoint(t, "h2c", false, narrowEndpoint(t, open))), []byte(text)
		must(t, c.Send(h, body, trailers, true))
		if clear(body); trailers != nil {
			clear(trailers.Buf)
		}
		if got := finish(t, c, nil); string(got) != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	f(true, post(10), "abcdefghij", nil, "abcdefghij")
	f(true, post(-1), "abcdefghij", nil, "abcdefghij")
	f(true, post(-1), "abcdefghij", post(0, "X-Sum", "1"), "abcdefghijx-sum: 1;")
	f(true, post(-1), "abc", post(0, "X-Sum", "1"), "abcx-sum: 1;")
	f(true, post(-1, "X-A", " b "), "", nil, "x-a: b;")
	f(false, post(10, "X-A", "b"), "abcdefghij", nil, "x-a: b;")
}

// fixedEndpoint replies to every read with the same bytes.
func fixedEndpoint(t *testing.T, response string) *Endpoint {
	return endpoint(t, "http1", false, eachConn(t, func(c net.Conn) {
		for in, out := make([]byte, 4096), []byte(response); ; c.Write(out) {
			if _, err := c.Read(in); err != nil {
				return
			}
		}
	}))
}

const hello = "HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nhello0"

func TestReleaseUnread(t *testing.T) {
	for response, want := range map[string]int{
		hello: 1, hello + "x": 0, hello[:len(hello)-1]: 0,
		"HTTP/1.1 200 OK\r\n\r\n":                           0,
		"HTTP/1.1 103 OK\r\n\r\n":                           0,
		"HTTP/1.0 204 OK\r\n\r\n":                           0,
		"HTTP/1.0 204 OK\r\nConnection: keep-alive\r\n\r\n": 1,
		"HTTP/1.1 204 OK\r\nConnection: close\r\n\r\n":      0,
	} {
		e := fixedEndpoint(t, response)
		c := get(t, e)
		must(t, c.Send(post(0), nil, nil, true))
		_, err := c.ReadHead()
		must(t, err)
		c.Release(true)
		if e.Expire(mono.Now()); e.Idle() != want {
			t.Errorf("%q: %d idle", response, e.Idle())
		}
		if e.Expire(mono.Now().Add(time.Hour)); e.Idle() != 0 {
			t.Error("it did not expire")
		}
	}
}

func TestSurplusConnectionsLastASecond(t *testing.T) {
	e := fixedEndpoint(t, hello)
	var all []*Conn
	for range 6 {
		all = append(all, get(t, e))
	}
	released := mono.Now()
	for _, c := range all {
		must(t, c.Send(post(0), nil, nil, true))
		finish(t, c, nil)
	}
	if e.Expire(released); e.Idle() != 6 {
		t.Errorf("%d are idle at first", e.Idle())
	}
	if e.Expire(mono.Now().Add(2 * surplusLasts)); e.Idle() != 4 {
		t.Errorf("%d are idle later, and connections.idle is 4", e.Idle())
	}
}

func TestNoAllocationsAndLastRequest(t *testing.T) {
	for _, e := range []*Endpoint{fixedEndpoint(t, hello), endpoint(t, "h2c", false, indexedEndpoint(t))} {
		h, b := post(0), []byte(nil)
		once := func() {
			c := get(t, e)
			must(t, c.Send(h, nil, nil, true))
			if b = finish(t, c, b[:0]); string(b) != "hello0" {
				t.Fatalf("%q", b)
			}
		}
		if n := testing.AllocsPerRun(500, once); n > 0 && !raceEnabled {
			t.Errorf("%v allocations", n)
		}
		e.Close() // a request may hold an endpoint that a reload has removed
		if once(); e.Idle()+len(*e.links.Load()) > 0 {
			t.Error("a closed endpoint kept a connection")
		}
	}
}

func TestTunnel(t *testing.T) {
	h := post(0, "Connection", "Upgrade", "Upgrade", "websocket", "Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==")
	h.UpgradeOpt = true
	echo := func(s *h2.Stream) {
		var accept http1.Head
		accept.BeginResponse(101, "")
		s.WriteHead(&accept, false)
		s.Flush()
		b, _ := io.ReadAll(s)
		s.WriteData(b, true)
	}
	c := get(t, endpoint(t, "h2c", false, eachConn(t, func(nc net.Conn) {
		h2.New(nc, nil, &h2.Options{Handle: echo, Limits: func() http1.Limits { return Limits }, Streams: 1,
			HeadTimeout: time.Minute, IdleTimeout: time.Minute, Stall: time.Minute, Resets: 10, ControlFrames: 100}).Serve()
	})))
	must(t, c.Send(h, nil, nil, true))
	r, err := c.ReadHead()
	must(t, err)
	if v, _ := r.Lookup("sec-websocket-accept"); r.Status != 101 || string(v) != "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=" { // RFC 6455's example
		t.Errorf("%q", r.Buf)
	}
	c.Conn.Write([]byte("ping"))
	must(t, c.stream.CloseWrite())
	if b, err := io.ReadAll(&c.Conn); string(b) != "ping" || err != nil {
		t.Errorf("%q, %v", b, err)
	}
	c.Release(false)

	e := endpoint(t, "h2c", false, indexedEndpoint(t))
	c = get(t, e)
	defer c.Release(false)
	must(t, c.Send(h, nil, nil, true))
	if _, err := c.ReadHead(); err != ErrNoConnect {
		t.Error(err)
	}
	if _, err := e.GetForTunnel(); err != ErrNoTunnel {
		t.Error(err)
	}
}

// A connection that was aborted serves no other request, even if its response came whole.
func TestLeftWithTheAnswerHere(t *testing.T) {
	e := fixedEndpoint(t, hello)
	c := get(t, e)
	must(t, c.Send(post(0), nil, nil, true))
	_, err := c.ReadHead()
	must(t, err)
	c.Abort()
	c.Release(true)
	if e.Idle() > 0 {
		t.Error("it was kept")
	}
}

func TestBeforeReadLastsForOneExchange(t *testing.T) {
	e := fixedEndpoint(t, "HTTP/1.1 204 No Content\r\n\r\n")
	calls := 0
	for _, hook := range []func(){func() { calls++ }, nil} {
		calls = 0
		c := get(t, e)
		if hook != nil {
			c.BeforeRead = hook
		}
		must(t, c.Send(post(0), nil, nil, true))
		_, err := c.ReadHead()
		must(t, err)
		if want := hook != nil && c.CanSendNow(); (calls > 0) != want {
			t.Errorf("the hook was called %d times, want any: %v", calls, want)
		}
		c.Release(true)
		if e.Idle() != 1 {
			t.Fatal("the connection is not kept")
		}
	}
}

// In a burst, one system call looks at several idle connections. It must vouch only for those that are quiet, and only for a moment.
func TestBurstSkipsSpoiledConnections(t *testing.T) {
	served := make(chan net.Conn)
	e := endpoint(t, "http1", false, eachConn(t, func(c net.Conn) {
		served <- c
		<-t.Context().Done()
	}))
	var ours []*Conn
	var theirs []net.Conn
	for range 8 {
		ours, theirs = append(ours, get(t, e)), append(theirs, <-served)
	}
	now := mono.Now()
	for _, c := range ours {
		c.since = now
		e.idle.put(c)
	}
	awaitSpoiled := func(i int) {
		for !ours[i].peeker.Stale() {
			runtime.Gosched()
		}
	}
	wantNext := func(want int) {
		t.Helper()
		c, err := e.Get(now, false, false)
		must(t, err)
		if got := slices.Index(ours, c); got != want {
			t.Errorf("got connection %d, want %d", got, want)
		}
		c.Close()
	}

	theirs[5].Close()
	theirs[3].Write([]byte("stray"))
	awaitSpoiled(5)
	awaitSpoiled(3)
	now = now.Add(2 * peekAfter)
	for _, want := range []int{7, 6, 4} {
		wantNext(want)
	}
	if socket.Direct && ours[2].emptyAt != now {
		t.Error("the burst didn't look ahead")
	}

	theirs[2].Close()
	awaitSpoiled(2)
	now = now.Add(2 * peekAfter)
	wantNext(1)
}

func TestCarefulRequestAvoidsAnOldConnection(t *testing.T) {
	f := func(settings string, careful, wantDialed bool) {
		t.Helper()
		text := "listeners: [{name: web, address: ':8000'}]\npools: [{name: p, endpoints: [{address: 'a.test:80'}], " + settings + "}]"
		conf, err := config.Parse("test.yaml", []byte(text), func(string) (string, bool) { return "", false })
		must(t, err)
		e := fixedEndpoint(t, "HTTP/1.1 204 No Content\r\n\r\n")
		d, err := NewDial(&conf.Pools[0], e.o.Log)
		must(t, err)
		e.o.Dial.Store(d)
		c := get(t, e)
		must(t, c.Send(post(0), nil, nil, true))
		finish(t, c, nil)

		c, err = e.Get(mono.Now().Add(2*time.Second), false, careful)
		must(t, err)
		defer c.Release(false)
		if c.Dialed != wantDialed {
			t.Errorf("dialed is %v", c.Dialed)
		}
	}
	f("", true, true)
	f("", false, false)
	f("connections: {idle_timeout: 30s}", true, false)
}
