package proxy

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

// distantConn delays what a client sends, without limiting its bandwidth.
type distantConn struct {
	net.Conn
	delay time.Duration
	line  chan harness.Parcel
}

func (c *distantConn) Write(p []byte) (int, error) {
	c.line <- harness.Parcel{Due: time.Now().Add(c.delay), Packet: bytes.Clone(p)}
	return len(p), nil
}

func (c *distantConn) deliver(ctx context.Context) {
	for {
		select {
		case p := <-c.line:
			time.Sleep(time.Until(p.Due))
			c.Conn.Write(p.Packet)
		case <-ctx.Done():
			return
		}
	}
}

// TestLongDistantUpload checks that a stream's small first window doesn't slow a large upload.
func TestLongDistantUpload(t *testing.T) {
	need.Long(t)
	const size = 64 << 20
	up := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if n, err := io.Copy(io.Discard, r.Body); n != size {
			t.Errorf("the server gets %d bytes (%v), want %d", n, err, size)
		}
	})
	config := harness.PartnerListener + `
pools: [{name: files, endpoints: [{address: "` + up.Addr + `"}]}]
routes: [{name: all, pool: files, body: 0}]
`
	client := harness.H2(t)
	client.Transport.(*http.Transport).DialContext = func(_ context.Context, network, addr string) (net.Conn, error) {
		near, err := net.Dial(network, addr)
		c := &distantConn{Conn: near, delay: 50 * time.Millisecond, line: make(chan harness.Parcel, 4096)}
		go c.deliver(t.Context())
		return c, err
	}
	body := string(make([]byte, size))
	vars := map[string]string{"node": "a"}
	var took [2]time.Duration
	var uploads sync.WaitGroup
	for i, w := range []*harness.Weir{harness.Start(t, config, vars), harness.StartAs(t, config, vars, servers.LastRelease(t))} {
		uploads.Go(func() {
			began := time.Now()
			if resp, _, err := harness.TryFetch(client, "POST", w.URL("/"), body); err != nil || resp.StatusCode != http.StatusOK {
				t.Errorf("the upload gets %v (%v), want 200", resp, err)
			}
			took[i] = time.Since(began)
		})
	}
	uploads.Wait()
	t.Logf("the upload takes %v, and %v with the last release", took[0], took[1])
	if took[0] > took[1]*105/100 {
		t.Error("the upload is over 5 % slower")
	}
}
