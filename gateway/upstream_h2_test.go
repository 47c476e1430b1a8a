package gateway

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"golang.org/x/net/http2"

	"weir/gateway/pool"
	"weir/gateway/pool/upstream"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/net/h2"
	"weir/internal/net/h2/h2test"
	"weir/internal/net/http1"
)

// narrowEndpoint is one of HTTP/2 whose window for a body is 3 bytes. It opens it by one byte at a time as long as open says so, and answers with
// what it got, trailers too.
func narrowEndpoint(t *testing.T, open bool) (address string) {
	return eachConn(t, func(c net.Conn, _ int) {
		io.ReadFull(c, make([]byte, len(h2.Preface))) //nolint:errcheck // the next read tells
		h := &hostile{Framer: http2.NewFramer(c, c), c: c}
		h.enc = newEncoder(&h.head)
		h.ReadMetaHeaders = newDecoder()
		h.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 3}) //nolint:errcheck // as above
		var got strings.Builder
		answer := func(id uint32) {
			h.say(id, false, ":status", "200")
			h.WriteData(id, true, []byte(got.String())) //nolint:errcheck // the client tells
		}
		for {
			frame, err := h.ReadFrame()
			if err != nil {
				return
			}
			id := frame.Header().StreamID
			switch frame := frame.(type) {
			case *http2.MetaHeadersFrame:
				for _, f := range frame.RegularFields() {
					if f.Name == "x-a" || f.Name == "x-sum" {
						fmt.Fprintf(&got, "%s: %s;", f.Name, f.Value)
					}
				}
				if frame.StreamEnded() || !open {
					answer(id)
				}
			case *http2.DataFrame:
				if got.Write(frame.Data()); frame.StreamEnded() {
					answer(id)
				} else if open {
					h.WriteWindowUpdate(id, 1) //nolint:errcheck // as above
				}
			}
		}
	})
}

// TestNarrowEndpoint: a body for which there is no window does not hold up the answer, and goes on as there is one, with its trailers behind it.
func TestNarrowEndpoint(t *testing.T) {
	f := func(open bool, request, want string) {
		t.Helper()
		g := newGateway(t, poolYAML("    protocol: h2c\n    retry: {attempts: 1}\n    timeout: {response_header: 5s}\n", narrowEndpoint(t, open))+"routes: [{name: all, match: {path: /*}, pool: api}]\n")
		k := dial(t, g)
		if got := k.roundTrip([]byte("POST / HTTP/1.1\r\nHost: a\r\n"+request), []byte("0\r\n\r\n")); !bytes.Contains(got, []byte("\r\n"+want+"\r\n0\r\n")) {
			t.Errorf("%q: %q, want %s", request, got, want)
		}
		k.c.Close()
	}
	f(true, "Content-Length: 26\r\n\r\nabcdefghijklmnopqrstuvwxyz", "abcdefghijklmnopqrstuvwxyz")
	f(true, "Transfer-Encoding: chunked\r\n\r\n5\r\nabcde\r\n5\r\nfghij\r\n0\r\n\r\n", "abcdefghij")
	f(true, "Transfer-Encoding: chunked\r\n\r\n5\r\nabcde\r\n5\r\nfghij\r\n0\r\nX-Sum: 1\r\n\r\n", "abcdefghijx-sum: 1;")
	f(true, "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\nX-Sum: 1\r\n\r\n", "abcx-sum: 1;")
	f(true, "X-A: b\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "x-a: b;")
	f(false, "X-A: b\r\nContent-Length: 26\r\n\r\nabcdefghijklmnopqrstuvwxyz", "x-a: b;")
}

// TestTrailersKept: what was written is the writer's again, though the rest of it waits for a window.
func TestTrailersKept(t *testing.T) {
	g := newGateway(t, poolYAML("    protocol: h2c\n", narrowEndpoint(t, true))+"routes: [{name: all, match: {path: /*}, pool: api}]\n")
	visit := pool.Visit{Request: new(request.Request), Pool: g.Snapshot().Pools.Get("api"), Begun: mono.Now()}
	e, _ := visit.Lease(false)
	defer visit.Leave(mono.Now())
	var head, trailers http1.Head
	head.ParseRequest([]byte("POST / HTTP/1.1\r\nHost: a\r\n\r\n"), upstream.Limits)
	head.Chunked = true
	for i := range 20 {
		c, body := must(e.Get(mono.Now(), false, false)), []byte("abcde")
		trailers.Reset()
		trailers.Add("X-Sum", "1")
		if err := c.Send(&head, body, &trailers, true); err != nil {
			t.Fatal(err)
		}
		clear(body)
		clear(trailers.Buf)
		must(c.ReadHead())
		if got := must(c.Body.Next()); string(got) != strings.Repeat("abcdex-sum: 1;", i+1) {
			t.Fatalf("%q", got)
		}
		c.Release(true)
	}
}

// indexedEndpoint answers every request with the same, without a look at it and without allocating: a head, data and trailers, which are
// indices of HPACK's tables after the first time.
func indexedEndpoint(t *testing.T) (address string) {
	return eachConn(t, func(c net.Conn, _ int) { h2test.ServeFixed(c) })
}

// TestUpstreamStreamAllocates checks that proxying from HTTP/2 to HTTP/2 allocates nothing per request.
func TestUpstreamStreamAllocates(t *testing.T) {
	once := asker(t, newGateway(t, poolYAML("    protocol: h2c\n", indexedEndpoint(t))+"routes: [{name: all, match: {path: /*}, pool: api}]\n"))
	var err error
	n := testing.AllocsPerRun(2000, func() {
		if e := once(); e != nil {
			err = e
		}
	})
	if n > 0 && !raceEnabled || err != nil {
		t.Errorf("%v allocations per request, %v", n, err)
	}
}
