package gateway

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"weir/gateway/client"
	"weir/gateway/pool"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/telemetry"
	"weir/tls"
)

// offlineGateway is a gateway for which no host name resolves.
func offlineGateway(t testing.TB, yaml string) *Gateway {
	t.Helper()
	g := New(Options{Hub: telemetry.NewHub(), Log: slog.New(slog.DiscardHandler),
		Resolve: func(context.Context, string) ([]string, error) { return nil, errors.New("no such host") }})
	t.Cleanup(g.Close)
	reload(t, g, yaml)
	return g
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// trip is one request over a connection in memory. It is served on the test's goroutine, so it is settled when run returns.
type trip struct {
	net.Conn
	text    string
	onWrite func() // runs before each write to the client
	in      io.Reader
	out     bytes.Buffer

	status int // 0: no response
	header http.Header
	body   string
	whole  bool // there was one complete response, and nothing after it
}

func newTrip(method, target string, fields ...string) *trip {
	return &trip{text: method + " " + target + " HTTP/1.1\r\n" + strings.Join(append(fields, "Host: test.local\r\nConnection: close\r\n\r\n"), "\r\n")}
}

// streamed adds a body that is too long to be sent twice.
func (c *trip) streamed() *trip {
	c.text = strings.TrimSuffix(c.text, "\r\n") + "Content-Length: 20000\r\n\r\n" + strings.Repeat("x", 20000)
	return c
}

func (c *trip) Read(p []byte) (int, error) { return c.in.Read(p) }

func (c *trip) Write(p []byte) (int, error) {
	if c.onWrite != nil {
		c.onWrite()
	}
	return c.out.Write(p)
}

func (c *trip) run(g *Gateway) *trip {
	c.Conn, _ = net.Pipe()
	c.in = strings.NewReader(c.text)
	g.ServeConn(&tls.Conn{Conn: c, Remote: netip.MustParseAddrPort("192.0.2.1:1")}, "web")
	for r := bufio.NewReader(bytes.NewReader(c.out.Bytes())); c.status == 0; {
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			break
		}
		if resp.StatusCode >= 200 {
			b, err := io.ReadAll(resp.Body)
			c.status, c.header, c.body, c.whole = resp.StatusCode, resp.Header, string(b), err == nil && r.Buffered() == 0
		}
	}
	return c
}

// obeying starts an endpoint that does what the request's field X-<name> says.
func obeying(t testing.TB, name string) (address string) {
	return endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.Header().Set("X-From", name)
		w.Header()["Cache-Control"], w.Header()["Etag"] = r.Header["X-Cache-Control"], r.Header["X-Etag"]
		switch order := r.Header.Get("X-" + name); order {
		case "":
		case "reset":
			panic(http.ErrAbortHandler)
		case "hang":
			<-r.Context().Done()
		case "garble":
			c, _, _ := http.NewResponseController(w).Hijack()
			io.WriteString(c, "nonsense\r\n\r\n")
			c.Close()
		case "long", "cut":
			w.Write(make([]byte, 200_000))
			if order == "cut" {
				panic(http.ErrAbortHandler)
			}
		default:
			w.WriteHeader(must(strconv.Atoi(order)))
			io.WriteString(w, name)
		}
	})
}

// closedPort returns an address that refuses connections. It stays bound, so that no other test gets it.
func closedPort(t testing.TB) string {
	fd := must(syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0))
	t.Cleanup(func() { syscall.Close(fd) })
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("127.0.0.1:", must(syscall.Getsockname(fd)).(*syscall.SockaddrInet4).Port)
}

// attemptsAt counts the attempts at the endpoints of the pool at index i.
func attemptsAt(g *Gateway, i int) (n int) {
	for _, e := range g.Snapshot().Pools.Views()[i].Endpoints {
		n += int(e.Requests)
	}
	return n
}

// afterServe has g call f between serve and settle, in place of sending a refusal.
func afterServe(g *Gateway, f func(*exchange, verdict.Verdict)) {
	g.clients = client.New(client.Options{Hub: g.hub, Log: g.log, Serve: func(c *client.Exchange) {
		x := g.open(c)
		defer g.settle(x)
		f(x, g.serve(x))
	}})
	g.clients.SetListeners(g.Snapshot().listeners)
}

// takeSeats takes n seats of the pool api.
func takeSeats(t *testing.T, g *Gateway, n int) (leave func()) {
	t.Helper()
	visits := make([]pool.Visit, n)
	for i := range visits {
		visits[i].Pool = g.Snapshot().Pools.Get("api")
		visits[i].Request = new(request.Request)
		if visits[i].TakeSeat().Refuses() {
			t.Fatal("no seat")
		}
	}
	return func() {
		for i := range visits {
			visits[i].Leave(mono.Now())
		}
	}
}
