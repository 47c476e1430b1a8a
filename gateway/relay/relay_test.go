package relay

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"

	"weir/gateway/client"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/pool/upstream"
	"weir/gateway/relay/tunnel"
	"weir/gateway/verdict"
	"weir/internal/config"
	"weir/internal/net/conn"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
	"weir/tls"
)

// Whole exchanges, between every pair of protocols, are tested in package gateway.

// TestPrepare: a small body is read before an endpoint is asked, and a bad one is refused by then.
func TestPrepare(t *testing.T) {
	const yaml = "listeners: [{name: web, address: '127.0.0.1:0'}]\nroutes: [{name: r, body: 1MiB, respond: {status: 200}}]"
	conf, err := config.Parse("test.yaml", []byte(yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	f := func(rest string, reason verdict.Reason, stored bool, body string) {
		t.Helper()
		near, far := net.Pipe()
		hub, served := telemetry.NewHub(), false
		s := client.New(client.Options{Hub: hub, Log: slog.New(slog.DiscardHandler), Serve: func(c *client.Exchange) {
			defer far.Close()
			served = true
			r := Relay{Client: c}
			r.Visit, r.Bill = new(pool.Visit), new(policy.Bill)
			r.Use(&Route{Conf: &conf.Routes[0]})
			v := r.Prepare()
			r.Prepare() // as for a fallback pool
			if got, ok := r.Stored(); v.Reason != reason || ok != stored || string(got) != body || !r.Replayable() {
				t.Errorf("%.60q: %v, stored %v, %.20q", rest, v.Reason, ok, got)
			}
		}})
		s.SetListeners(client.Compile(conf, hub))
		go io.WriteString(far, "POST / HTTP/1.1\r\nHost: a\r\n"+rest) //nolint:errcheck // the relay tells
		s.ServeConn(&tls.Conn{Conn: near}, "web")
		if !served {
			t.Errorf("%.60q was not served", rest)
		}
	}
	const chunked = "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n"
	sized := func(n int) string { return fmt.Sprintf("Content-Length: %d\r\n\r\n", n) }
	small := strings.Repeat("x", SmallBody)
	f("\r\n", verdict.Pass, true, "")
	f(sized(SmallBody)+small, verdict.Pass, true, small)
	f(sized(SmallBody+1), verdict.Pass, false, "")
	f(sized(1<<20+1), verdict.TooLarge, false, "")
	f(chunked+"1\r\nc\r\n0\r\n\r\n", verdict.Pass, true, "abc")
	f(chunked, verdict.Pass, false, "")
	f(chunked+"x\r\n", verdict.BadRequest, false, "")
}

// TestFailed: an attempt counts as unsent only if the endpoint can't have acted on it.
func TestFailed(t *testing.T) {
	f := func(err error, fault pool.Fault, sent bool) {
		t.Helper()
		if got, _ := new(Relay).failed(err); got.Fault != fault || got.Sent != sent {
			t.Errorf("%v: %+v", err, got)
		}
	}
	f(io.EOF, pool.FaultReset, true)
	f(os.ErrDeadlineExceeded, pool.FaultTimeout, true)
	f(http1.BadVersion, pool.FaultProtocol, true)
	f(errInterims, pool.FaultProtocol, true)
	f(errSwitched, pool.FaultProtocol, true)
	f(errClientLeft, pool.FaultClient, true)
	f(conn.ErrAborted, pool.FaultClient, true)
	f(upstream.ErrNotActedOn, pool.FaultReset, false)
	f(upstream.ErrTooLong, pool.FaultClient, false)
}

// closeHook is a connection that reports when it is closed.
type closeHook struct {
	net.Conn
	closed func()
}

func (c closeHook) Close() error {
	c.closed()
	return nil
}

// TestFeedEndsFirst: a drain can't reach an event stream's connection once that is given up, as another request may have it.
func TestFeedEndsFirst(t *testing.T) {
	for name, leave := range map[string]func(*Relay){"Discard": (*Relay).Discard, "Abort": (*Relay).Abort} {
		r, feeds := &Relay{Tunnels: new(tunnel.Registry)}, -1
		r.conn = new(upstream.Conn)
		r.conn.Conn.Conn = closeHook{closed: func() { _, feeds = r.Tunnels.Counts() }}
		r.feed = r.Tunnels.StartFeed(tunnel.Place{}, &r.conn.Conn, new(telemetry.Lasting), 0, 0)
		leave(r)
		if feeds != 0 || r.feed != nil {
			t.Errorf("%s: %d event streams were open when the connection was given up", name, feeds)
		}
	}
}
