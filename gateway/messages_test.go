package gateway

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

const byMessages = `policies: [{name: by-message, dimensions: [ip], algorithm: fixed_window, limit: 1000000, window: 8760h, cost: 10, settle: "request.messages + 100 * response.messages"}]
`

// spent is what byMessages has charged.
func (g *Gateway) spent() int64 {
	u, err := g.Snapshot().Policies.UsageAmong(nil, "127.0.0.1")
	if err != nil { // no bucket yet
		return 0
	}
	return 1_000_000 - u.Policies[0].Remaining
}

// counting is a gateway that charges calls by their messages, before an endpoint that answers as many as their path has letters m. cost checks
// what has been charged since the last time; read is closed when the endpoint has read three messages of 7 bytes at /silent.
func counting(t *testing.T) (p pair, cost func(name string, want int64), read chan struct{}) {
	read = make(chan struct{})
	g, p := calls(t, "    retry: {attempts: 2, budget: 100%, on: [grpc-unavailable]}\n", byMessages, func(w http.ResponseWriter, r *http.Request) {
		c := http.NewResponseController(w)
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		if r.URL.Path == "/failing" {
			w.Header().Set("Grpc-Status", "14")
			return
		}
		if r.URL.Path == "/silent" {
			io.ReadFull(r.Body, make([]byte, len(message(7))*3)) //nolint:errcheck // the cost tells
			close(read)
			<-r.Context().Done()
			return
		}
		if r.URL.Path == "/long" {
			io.ReadFull(r.Body, make([]byte, len(message(3))))     //nolint:errcheck // as above
			io.WriteString(w, message(4)+message(50_000)[:30_000]) //nolint:errcheck // the client tells
			c.Flush()                                              //nolint:errcheck // as above
			<-r.Context().Done()
			return
		}
		io.Copy(io.Discard, r.Body) //nolint:errcheck // as above
		for range strings.Count(r.URL.Path, "m") {
			io.WriteString(w, message(20_000)) //nolint:errcheck // as above
		}
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	})
	before := int64(0)
	return p, func(name string, want int64) {
		t.Helper()
		settled(t, g)
		for end := time.Now().Add(5 * time.Second); g.spent()-before != want && time.Now().Before(end); {
			time.Sleep(time.Millisecond) // A request that fails frees its permit before its cost is corrected.
		}
		now := g.spent()
		if got := now - before; got != want {
			t.Errorf("%s: cost %d, want %d", name, got, want)
		}
		before = now
	}, read
}

// TestMessagesAsCost: a call costs what messages passed, however its request came; what is no call costs what was charged before.
func TestMessagesAsCost(t *testing.T) {
	p, f, _ := counting(t)
	f("nothing", 0)
	p.call(t, "/m", strings.NewReader(message(10)))
	f("unary", 101)
	p.call(t, "/", strings.NewReader(""))
	f("empty", 0)
	p.call(t, "/mmm", strings.NewReader(message(100)+message(0)+message(60_000)+message(5)))
	f("streams", 304)
	p.call(t, "/failing", strings.NewReader(message(10)))
	f("tried twice", 1)
	sized, _ := http.NewRequest("POST", p.url+"/m", bytes.NewReader([]byte(message(10)+message(11))))
	sized.Header.Set("Content-Type", "application/grpc+proto")
	resp, err := p.client.Do(sized)
	if err != nil {
		t.Fatal(err)
	}
	io.Copy(io.Discard, resp.Body) //nolint:errcheck // the cost tells
	resp.Body.Close()
	f("of known length", 102)
	plain, _ := http.NewRequest("POST", p.url+"/m", strings.NewReader(message(10)))
	if resp, err = p.client.Do(plain); err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	f("no call", 10)
	nc, err := net.Dial("tcp", strings.TrimPrefix(p.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	body := message(10) + message(20)
	fmt.Fprintf(nc, "POST / HTTP/1.1\r\nHost: a\r\nContent-Type: application/grpc\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(body), body)
	if resp, err = http.ReadResponse(bufio.NewReader(nc), nil); err != nil {
		t.Fatal(err)
	}
	io.Copy(io.Discard, resp.Body) //nolint:errcheck // the cost tells
	f("by HTTP/1", 2)
}

// TestMessagesCut: who leaves pays for what passed.
func TestMessagesCut(t *testing.T) {
	p, f, read := counting(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cut, in := io.Pipe()
	ask := func(path string) (*http.Response, error) {
		req, _ := http.NewRequestWithContext(ctx, "POST", p.url+path, cut)
		req.Header.Set("Content-Type", "application/grpc")
		return p.client.Do(req)
	}
	go io.WriteString(in, message(3)) //nolint:errcheck // the cost tells
	resp, err := ask("/long")
	if err != nil {
		t.Fatal(err)
	}
	io.ReadFull(resp.Body, make([]byte, 20_000)) //nolint:errcheck // as above
	cancel()
	resp.Body.Close()
	f("left in the middle of the second answer", 201)
	ctx, cancel = context.WithCancel(t.Context())
	cut, in = io.Pipe()
	go io.WriteString(in, message(7)+message(7)+message(7)) //nolint:errcheck // as above
	go func() {
		<-read
		cancel()
	}()
	if _, err := ask("/silent"); err == nil {
		t.Error("there is an answer")
	}
	f("left before there was an answer", 3)
}

// TestMessagesOfSockets: the messages of a WebSocket are charged once it has ended; those of another tunnel are not known.
func TestMessagesOfSockets(t *testing.T) {
	closed := make(chan string, 1)
	g := newGateway(t, poolYAML("", endpoint(t, "http1", echoSocket(closed)))+byMessages+"routes: [{name: all, match: {path: /*}, pool: api}]\n")
	addr := front(t, g)
	c, r := upgraded(t, addr, "/", "websocket")
	for range 3 {
		echoed(t, c, r, "hello")
	}
	io.WriteString(c, frameOf(8, "\x03\xe8", true)) //nolint:errcheck // the read tells
	io.Copy(io.Discard, r)                          //nolint:errcheck // as above
	c.Close()
	<-closed
	ended := func() bool { return g.Snapshot().Pools.Views()[0].Tunnels == 0 }
	eventually(t, ended)
	if got := g.spent(); got != 303 {
		t.Errorf("three messages each way cost %d, want 303", got)
	}
	c, r = upgraded(t, addr, "/", "other")
	echoed(t, c, r, "hello")
	c.Close()
	<-closed
	eventually(t, ended)
	if got := g.spent(); got != 303+10 {
		t.Errorf("and a tunnel of something else %d, want 10", got-303)
	}
}

// TestSettleSocketAsItGoes: a WebSocket pays as it goes whichever way its messages go, though the other side is silent.
func TestSettleSocketAsItGoes(t *testing.T) {
	t.Parallel()
	for masked, want := range map[bool]int64{true: 20, false: 2000} {
		accepted := make(chan net.Conn, 1)
		g := newGateway(t, poolYAML("", endpoint(t, "http1", func(w http.ResponseWriter, _ *http.Request) {
			c, _, _ := http.NewResponseController(w).Hijack()
			io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n") //nolint:errcheck // the client tells
			accepted <- c
		}))+"routes: [{name: all, pool: api}]\n"+byMessages)
		sender, _ := upgraded(t, front(t, g), "/", "websocket")
		receiver := <-accepted
		defer receiver.Close()
		if !masked {
			sender, receiver = receiver, sender
		}
		frame := frameOf(2, "x", masked)
		must(io.WriteString(sender, strings.Repeat(frame, 20)))
		must(io.ReadFull(receiver, make([]byte, 20*len(frame))))
		eventually(t, func() bool { // a ping is no message
			must(io.WriteString(sender, frameOf(9, "", masked)))
			return g.spent() == want
		})
	}
}
