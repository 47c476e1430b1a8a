package client

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/sys/unix"

	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/net/h2"
	"weir/internal/net/h2/h2test"
	"weir/internal/net/http1"
	"weir/tls"
)

// TestHTTP1 runs each dialogue on a new connection, a used one and a secure one. Its steps alternate between client and server.
func TestHTTP1(t *testing.T) {
	s := start(t, "header_timeout: 1s, body_timeout: 1s, body: 1MiB", answer)
	post := func(path, fields string) string {
		return "POST " + path + " HTTP/1.1\r\nHost: a\r\n" + fields + "\r\n\r\n"
	}
	refusal := func(status string) string {
		return "HTTP/1.1 " + status + " \r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
	}
	const (
		two, chunked = "Content-Length: 2", "Transfer-Encoding: chunked"
		streamed     = "HTTP/1.1 200 \r\n" + chunked + "\r\n\r\n2\r\nok\r\n"
		stays, ends  = true, false
	)
	f := func(name string, open bool, steps ...string) {
		t.Run(name, func(t *testing.T) {
			for i, dial := range []func() testClient{s.dial, s.dialUsed, s.dialUsed} {
				s.secure.Store(i == 2)
				c := testClient{dial().TCPConn, t}
				for step := range slices.Chunk(steps, 2) {
					c.say(step[0], step[1])
				}
				if open {
					c.say(get("/"), okResponse)
					c.CloseWrite()
				}
				c.wantEnd()
			}
		})
	}
	f("pipelined", stays, strings.Repeat(get("/"), 1000), strings.Repeat(okResponse, 1000))
	f("split head", stays, get("/")+"GET / HT", okResponse, "TP/1.1\r\nHost: a\r\n\r\n", okResponse)
	f("empty line", stays, get("/")+"\r\n", okResponse)
	f("HEAD", stays, "HEAD / HTTP/1.1\r\nHost: a\r\n\r\n", strings.TrimSuffix(okResponse, "ok"))
	f("whole body", stays, post("/buffer", two)+"ok", okResponse)
	f("continue", stays, post("/buffer", two+"\r\nExpect: 100-continue"), "HTTP/1.1 100 Continue\r\n\r\n", "ok", okResponse)
	f("trailers", stays, post("/echo", chunked)+"2\r\nok\r\n0\r\nA: b\r\nCookie: c\r\n\r\n", streamed+"0\r\nA: b\r\n\r\n")
	f("unread body", stays, post("/", two)+"ok", okResponse, post("/", two), okResponse, "ok", "")
	f("unread long body", ends, post("/", "Content-Length: 900000")+strings.Repeat("x", 900000), lastResponse)
	f("unsent body", ends, post("/", two+"\r\nExpect: 100-continue"), lastResponse)
	f("close", ends, post("/", "Connection: close")+get("/"), lastResponse)
	f("HTTP/1.0", stays, "GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", strings.Replace(lastResponse, "close", "keep-alive", 1))
	f("HTTP/1.0 stream", ends, "PUT /echo HTTP/1.0\r\nConnection: keep-alive\r\n"+two+"\r\n\r\nok", "HTTP/1.1 200 \r\nConnection: close\r\n\r\nok")
	f("cut", ends, get("/cut"), streamed)
	f("malformed", ends, "GET / HTTP/1.1\n", refusal("400"))
	f("malformed HEAD", ends, "HEAD / HTTP/1.1\n", "HTTP/1.1 400 \r\nConnection: close\r\n\r\n")
	f("late head", ends, "GET /", refusal("408"))
	f("late body", ends, post("/buffer", two), refusal("408"))
	f("long body", ends, post("/buffer", "Content-Length: 2000000"), refusal("413"))
	f("long target", ends, get("/"+strings.Repeat("x", 100000)), refusal("414"))
	f("unknown expectation", ends, post("/", "Expect: more"), refusal("417"))
}

func TestTwoCallsPerRequest(t *testing.T) {
	s := start(t, "", answer)
	c := s.dialUsed()
	req, buf := []byte(get("/")), make([]byte, len(okResponse))
	const n = 1000
	allocs := testing.AllocsPerRun(n, func() {
		c.Write(req)
		io.ReadFull(c.TCPConn, buf)
	})
	if reads, writes := s.reads.Load(), s.writes.Load(); reads > n+10 || writes > 1 { // later responses go straight to the socket
		t.Errorf("%d reads and %d writes for %d requests", reads, writes, n+2)
	}
	info, _ := debug.ReadBuildInfo() // the race detector makes pools lose items
	if allocs > 0 && !slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Errorf("%v allocations per request", allocs)
	}
}

func TestHalfCloseWithLaterRequest(t *testing.T) {
	s := start(t, "", answer)
	for earlier := range 5 {
		c := s.dial()
		for range earlier {
			c.say(get("/"), okResponse)
		}
		raw, _ := c.SyscallConn() // corked, the request and the FIN leave in one segment
		raw.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 1) })
		c.say(get("/"), "")
		c.CloseWrite()
		c.say("", okResponse)
		eventually(t, "the connection ends", func() bool { s.Sweep(); return s.open.Load() == 0 })
		c.wantEnd()
	}
}

func TestIdleTimeout(t *testing.T) {
	c := start(t, "idle_timeout: 1s", answer).dialUsed()
	for end := time.Now().Add(1200 * time.Millisecond); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		c.say(get("/"), okResponse)
	}
	c.wantEnd()
}

func TestIdleHoldsNoBuffer(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	const n = 300
	s, before := start(t, "", answer), heap()
	for range n {
		s.dialUsed().say(get("/"), okResponse)
	}
	if each := (heap() - before) / n; each >= http1.SmallBuffer {
		t.Errorf("both ends of an idle connection hold %d bytes", each)
	}
}

// TestManyConnections has 8,000 busy clients share a pool of the default size, whose endpoint answers at once through the poller.
// No request may find the pool full, and no client may fall behind.
func TestManyConnections(t *testing.T) {
	const clients, seats, rounds = 8000, 1024, 6
	var files unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &files); testing.Short() || files.Cur < 2*clients+2*seats+100 {
		t.Skip("needs a few seconds and 18,000 file descriptors")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	pool := make(chan func(), seats)
	for range seats {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { r.Close(); w.Close() })
		raw, _ := r.SyscallConn()
		pool <- func() {
			sent := false
			raw.Read(func(uintptr) bool {
				if sent = !sent; sent {
					w.Write(okBody)
				}
				return !sent
			})
			r.Read(make([]byte, 2))
		}
	}
	var refused, total atomic.Int64
	s := start(t, "idle_timeout: 5m", special(func(x *Exchange) {
		select {
		case call := <-pool:
			call()
			pool <- call
		default:
			refused.Add(1)
		}
		answer(x)
	}))
	var wg sync.WaitGroup
	served, begin := make([]int, clients), make(chan struct{})
	for i := range served {
		c := s.dialUsed()
		c.SetDeadline(time.Now().Add(3 * time.Minute))
		wg.Go(func() {
			buf := make([]byte, len(okResponse))
			for <-begin; total.Add(1) <= clients*rounds; served[i]++ {
				io.WriteString(c, get("/special"))
				if _, err := io.ReadFull(c, buf); err != nil {
					return
				}
			}
		})
	}
	close(begin)
	wg.Wait()
	least, most := slices.Min(served), slices.Max(served)
	t.Logf("%d to %d requests per client, %d found the pool full", least, most, refused.Load())
	if least < rounds*2/3 || most > rounds*3/2 || refused.Load() > 0 {
		t.Fail()
	}
}

func TestDrain(t *testing.T) {
	entered, proceed := make(chan bool), make(chan bool)
	s := start(t, "", special(func(x *Exchange) { entered <- true; <-proceed; answer(x) }))
	idle, busy := s.dialUsed(), s.dialUsed()
	idle.say(get("/"), okResponse)
	busy.say(get("/special"), "")
	<-entered
	s.secure.Store(true)
	secure := s.dialUsed()
	s.DrainListener("another")
	idle.say(get("/"), okResponse)
	lost := make(chan int)
	go func() { lost <- s.drain(time.Hour) }()
	idle.wantEnd()
	secure.wantEnd()
	late := s.dial()
	late.say(get("/"), lastResponse)
	late.Close()
	close(proceed)
	busy.say("", lastResponse)
	busy.wantEnd()
	busy.Close()
	if n := <-lost; n != 0 {
		t.Errorf("lost %d requests", n)
	}
}

// TestCutDoesNotWaitForPoll cuts, under the server's lock, a connection whose request is stuck inside the read callback.
func TestCutDoesNotWaitForPoll(t *testing.T) {
	entered, proceed := make(chan *Exchange), make(chan bool)
	s := start(t, "", special(func(x *Exchange) { entered <- x; <-proceed }))
	defer close(proceed)
	c, tunnel := s.dialUsed(), s.dialUsed()
	const upgrade = "Connection: Upgrade\r\nUpgrade: echo\r\n\r\nearly"
	tunnel.say("GET /tunnel HTTP/1.1\r\nHost: a\r\n"+upgrade, "HTTP/1.1 101 \r\n"+upgrade)
	tunnel.say("later", "later")
	c.say(get("/special"), "")
	x, lost := <-entered, make(chan int, 1)
	go func() { lost <- s.drain(0) }()
	c.wantEnd()
	tunnel.wantEnd()
	if n := <-lost; n != 1 || !x.Gone() || !x.ch.polling.Load() {
		t.Errorf("lost %d requests; gone: %v; polling: %v", n, x.Gone(), x.ch.polling.Load())
	}
}

func TestCutResetsUnframedResponse(t *testing.T) {
	s := start(t, "", answer)
	for _, c := range []testClient{s.dial(), s.dialUsed()} {
		c.say("GET /cut HTTP/1.0\r\n\r\n", "")
		if _, err := io.ReadAll(c); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("got %v, want a reset", err)
		}
	}
}

// TestSlowReaderIsCut has the timer cut a write that is blocked inside the read callback.
func TestSlowReaderIsCut(t *testing.T) {
	ended, slow := make(chan error), false
	c := start(t, "body_timeout: 1s", special(func(x *Exchange) {
		x.OnSlowReader = func(mono.Time) { slow = true }
		x.Begin(responseHead(x, 200))
		var err error
		for piece := make([]byte, 64<<10); err == nil; {
			err = x.Write(piece)
		}
		x.OnSlowReader = nil
		ended <- err
	})).dialUsed()
	c.say(get("/special"), "")
	if err := <-ended; err != ErrSilent || !slow {
		t.Errorf("ended with %v; reported as slow: %v", err, slow)
	}
	if _, err := io.Copy(io.Discard, c); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("got %v, want a reset", err)
	}
}

func TestSweepEndsWait(t *testing.T) {
	var aborted atomic.Bool
	s := start(t, "", special(func(x *Exchange) {
		silent, _ := net.Pipe()
		up := &conn.Conn{Conn: silent}
		x.WaitFor(up)
		_, err := up.Read(make([]byte, 1))
		aborted.Store(!x.Waited() && err == conn.ErrAborted)
	}))
	c := s.dialUsed()
	c.say(get("/special"), "")
	c.Close()
	eventually(t, "the wait is aborted", func() bool { s.Sweep(); return aborted.Load() })
}

// slowToAbort holds up Abort until it is told to proceed.
type slowToAbort struct {
	net.Conn
	asked, proceed chan struct{}
}

func (c slowToAbort) SetReadDeadline(time.Time) error {
	close(c.asked)
	<-c.proceed
	return nil
}

// TestEndedWaitIsOver checks that Waited outlasts the abort, which could otherwise hit the next request on either connection.
func TestEndedWaitIsOver(t *testing.T) {
	up := slowToAbort{asked: make(chan struct{}), proceed: make(chan struct{})}
	x := &Exchange{current: current{ch: new(channel)}}
	x.WaitFor(&conn.Conn{Conn: up})
	go x.ch.endWait(x.ch.state.Load())
	<-up.asked
	waited := make(chan bool)
	go func() { waited <- x.Waited() }()
	for range 1000 {
		runtime.Gosched()
		select {
		case <-waited:
			t.Fatal("the request continued while its wait was being ended")
		default:
		}
	}
	close(up.proceed)
	if <-waited {
		t.Error("the wait was not ended")
	}
}

func TestHTTP2(t *testing.T) {
	s := start(t, "", answer)
	cc := h2test.Transport()
	only := s.dial()
	cc.DialContext = func(context.Context, string, string) (net.Conn, error) { return only, nil }
	long := strings.Repeat("x", 600_000)
	for _, c := range []struct {
		method, path, body, want string
		header, trailer          http.Header
		status                   int // 0: the stream is reset
	}{
		{method: "GET", path: "/", status: 200, want: "ok"},
		{method: "HEAD", path: "/", status: 200},
		{method: "GET", path: "/echo", status: 200},
		{method: "GET", path: "/cut"},
		{method: "GET", path: "/panic"},
		{method: "PUT", path: "/", body: long, status: 200, want: "ok"},
		{method: "PUT", path: "/", header: http.Header{"Expect": {"more"}}, status: 417},
		{method: "PUT", path: "/buffer", header: http.Header{"Expect": {"100-continue"}}, body: long[:16000], status: 200, want: long[:16000]},
		{method: "PUT", path: "/echo", body: long, trailer: http.Header{"A": {"b"}}, status: 200, want: long},
		{method: "CONNECT", path: "/tunnel", body: "hello", status: 200, want: "hello"},
		{method: "CONNECT", path: "/", status: 502, want: "ok"},
	} {
		req, _ := http.NewRequest(c.method, "http://a"+c.path, strings.NewReader(c.body))
		maps.Copy(req.Header, c.header)
		req.Trailer = c.trailer
		if c.method == "CONNECT" {
			req = h2test.ExtendedConnect(req, "echo")
		}
		var body []byte
		resp, err := cc.RoundTrip(req)
		if err == nil {
			body, err = io.ReadAll(resp.Body)
			resp.Body.Close()
		}
		if err != nil {
			if c.status != 0 {
				t.Errorf("%s %s: %v", c.method, c.path, err)
			}
		} else if resp.StatusCode != c.status || string(body) != c.want || resp.Trailer.Get("A") != c.trailer.Get("A") {
			t.Errorf("%s %s: status %d, %d bytes, trailers %v", c.method, c.path, resp.StatusCode, len(body), resp.Trailer)
		}
	}
	if n := s.drain(patience); n != 0 {
		t.Errorf("the drain lost %d requests", n)
	}
}

func TestFloodIsCounted(t *testing.T) {
	s := start(t, "", answer)
	c := s.dial()
	c.say(h2.Preface, "")
	fr := http2.NewFramer(c, c)
	fr.WriteSettings()
	for i := 0; i < 10_000 && fr.WritePing(false, [8]byte{}) == nil; i++ {
	}
	floods := (*s.listeners.Load())["web"].floods
	eventually(t, "the flood is counted", func() bool { return floods[h2.TooManyFrames].Value() == 1 })
	if n := floods[h2.TooManyResets].Value(); n != 0 {
		t.Errorf("%d reset floods", n)
	}
}

// TestDrainWaitsForWhatItCuts: requests that are cut are settled when Drain returns. One that doesn't end delays it briefly, and once.
func TestDrainWaitsForWhatItCuts(t *testing.T) {
	f := func(name string, takes, least, most time.Duration, phase uint64, want int) {
		synctest.Test(t, func(t *testing.T) {
			s := &testServer{Server: New(Options{})}
			mine, _ := net.Pipe()
			c := &channel{nc: &tls.Conn{Conn: mine}, listener: blankListener()}
			awaited := &conn.Conn{Conn: mine}
			if phase == phaseWaiting {
				awaited.Conn, _ = net.Pipe()
				c.upstream.Store(awaited)
			}
			c.enter(phase)
			s.add(c)
			ended := make(chan error)
			go func() {
				_, err := awaited.Read(make([]byte, 1))
				time.Sleep(takes)
				s.remove(c)
				ended <- err
			}()
			begin := time.Now()
			if lost, took := s.drain(0), time.Since(begin); lost != want || took < least || took > most {
				t.Errorf("%s: %d lost after %v", name, lost, took)
			}
			begin = time.Now()
			if s.drain(0); time.Since(begin) > 0 {
				t.Errorf("%s: once more: %v", name, time.Since(begin))
			}
			if err := <-ended; (err == conn.ErrAborted) != (phase == phaseWaiting) {
				t.Errorf("%s: ended with %v", name, err)
			}
		})
	}
	f("a request", cutGrace/6, cutGrace/6, cutGrace/2, phaseActive, 1)
	f("a tunnel", cutGrace/6, cutGrace/6, cutGrace/2, phaseTunnel, 0)
	f("a wait for an endpoint", 0, 0, 0, phaseWaiting, 1)
	f("one that doesn't end", 2*cutGrace, cutGrace, cutGrace, phaseActive, 1)
}

func TestLastResponseSurvivesStrayBytes(t *testing.T) {
	body := make([]byte, 1<<20)
	for name, send := range map[string]func(*Exchange) error{
		"whole": func(x *Exchange) error { return x.Respond(responseHead(x, 200), body, 0) },
		"streamed": func(x *Exchange) error {
			x.Begin(responseHead(x, 200))
			return errors.Join(x.Write(body), x.End(nil))
		},
	} {
		began, strayed := make(chan struct{}), make(chan struct{})
		c := start(t, "", special(func(x *Exchange) {
			close(began)
			<-strayed
			if err := send(x); err != nil {
				t.Error(err)
			}
		})).dial()
		c.say("GET /special HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n", "")
		<-began
		c.say("\r\n", "")
		close(strayed)
		if n, err := io.Copy(io.Discard, c); err != nil || n < int64(len(body)) {
			t.Errorf("%s: got %d bytes and %v", name, n, err)
		}
		c.Close()
	}
}

func TestDrainLosesNothingOnAConnectionThatOnlyLingers(t *testing.T) {
	s := start(t, "", special(func(x *Exchange) {
		if err := x.Respond(responseHead(x, 200), make([]byte, 2*maxUnlingered), 0); err != nil {
			t.Error(err)
		}
	}))
	c := s.dial()
	c.say("GET /special HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n", "")
	if _, err := io.Copy(io.Discard, c); err != nil {
		t.Fatal(err)
	}
	if lost := s.drain(0); lost != 0 {
		t.Errorf("%d requests count as lost", lost)
	}
}

func TestTrickles(t *testing.T) {
	tests := []struct {
		name        string
		reads, size int
		want        bool
	}{
		{"a byte at a time", 8, 40, true},
		{"a few short lines", 4, 60, false},
		{"large cookies on a slow link", 20, 20 * 536, false},
	}
	for _, tt := range tests {
		if got := (partialHead{reads: tt.reads}).trickles(tt.size); got != tt.want {
			t.Errorf("%s: trickles = %v, want %v", tt.name, got, tt.want)
		}
	}
}
