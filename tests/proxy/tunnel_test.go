package proxy

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

func TestTunnel(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.OnePool, map[string]string{"up": harness.TunnelServer(t, harness.EchoFrames)})
	t.Run("echo", func(t *testing.T) {
		c := harness.OpenTunnel(t, w.Addr("web"), "")
		for _, s := range []string{"hello", "", strings.Repeat("x", 125)} {
			c.Send(string(harness.Frame(s, true)))
			harness.ExpectBytes(t, c, harness.Frame(s, false))
		}
	})
	t.Run("bytes-right-behind-the-request", func(t *testing.T) {
		c := harness.OpenTunnel(t, w.Addr("web"), string(harness.Frame("early", true)))
		harness.ExpectBytes(t, c, harness.Frame("early", false))
	})
	t.Run("many", func(t *testing.T) {
		var conns []*harness.Raw
		for range 50 {
			conns = append(conns, harness.OpenTunnel(t, w.Addr("web"), ""))
		}
		for _, c := range conns {
			c.Send(string(harness.Frame("hello", true)))
		}
		for _, c := range conns {
			harness.ExpectBytes(t, c, harness.Frame("hello", false))
		}
	})
	t.Run("client-leaves", func(t *testing.T) {
		tunnels := func(n float64) func() bool {
			return func() bool {
				return w.Metric("weir_upstream_tunnels") == n && w.Metric("weir_upstream_inflight") == 0
			}
		}
		harness.Eventually(t, 3*time.Second, "those before are gone", tunnels(0))
		c := harness.OpenTunnel(t, w.Addr("web"), "")
		harness.Eventually(t, 3*time.Second, "it counts", tunnels(1))
		c.C.Close()
		harness.Eventually(t, 3*time.Second, "it goes", tunnels(0))
	})
}

// TestTunnelUpstreamEnds checks that what the upstream sent last arrives, and then the end.
func TestTunnelUpstreamEnds(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.OnePool, map[string]string{"up": harness.TunnelServer(t, func(c net.Conn, br io.Reader) {
		c.Write(bytes.Repeat([]byte("a"), 100000))
		c.Close()
	})})
	c := harness.OpenTunnel(t, w.Addr("web"), "")
	c.C.SetReadDeadline(time.Now().Add(3 * time.Second))
	if b, err := io.ReadAll(c.Br); len(b) != 100000 || err != nil {
		t.Errorf("%d bytes, %v; want 100000 and the end", len(b), err)
	}
}

// TestTunnelHalfClose checks that the end of one direction leaves the other open.
func TestTunnelHalfClose(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.OnePool, map[string]string{"up": harness.TunnelServer(t, func(c net.Conn, br io.Reader) {
		b, _ := io.ReadAll(br)
		time.Sleep(50 * time.Millisecond)
		c.Write([]byte("received " + string(b)))
		c.Close()
	})})
	c := harness.OpenTunnel(t, w.Addr("web"), "")
	c.Send("ping")
	c.C.(*net.TCPConn).CloseWrite()
	harness.ExpectBytes(t, c, []byte("received ping"))
}

// TestTunnelIdle checks that a WebSocket with no byte either way for the listener's idle timeout is closed, and a busy one isn't; and that a
// client that does not answer that is cut.
func TestTunnelIdle(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web", limits: {idle_timeout: 2s}}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up, timeout: 1s}]
`, map[string]string{"up": harness.TunnelServer(t, harness.EchoFrames)})
	c := harness.OpenTunnel(t, w.Addr("web"), "")
	for range 6 {
		time.Sleep(500 * time.Millisecond)
		c.Send(string(harness.Frame("hello", true)))
		harness.ExpectBytes(t, c, harness.Frame("hello", false))
	}
	harness.ExpectBytes(t, c, []byte("\x88\x13\x03\xe9idle for too long"))
	if err := c.ClosedWithin(4 * time.Second); err != nil {
		t.Errorf("an idle tunnel: %v", err)
	}
}
