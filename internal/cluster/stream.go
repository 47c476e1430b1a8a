package cluster

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"time"
)

// upgrade is the protocol that a call switches to when it becomes a stream.
const upgrade = "weir-stream"

// A StreamHandler serves a stream that the named node has opened. The stream is closed when it returns, or when this node stops.
type StreamHandler = func(from string, stream io.ReadWriteCloser)

// Open opens a stream to another node's StreamHandler for topic. ctx limits only the opening. Errors are those of Ask.
func (c *Cluster) Open(ctx context.Context, name, topic string) (io.ReadWriteCloser, error) {
	req, err := c.newCall(ctx, name, topic, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", upgrade)
	resp, err := c.client.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if stream, ok := resp.Body.(io.ReadWriteCloser); ok && resp.StatusCode == http.StatusSwitchingProtocols {
		return &verifiedStream{ReadWriteCloser: stream, cluster: c, state: resp.TLS}, nil
	}
	defer resp.Body.Close()
	if _, err := readReply(resp); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("%s handles %s as a call, not as a stream", name, topic)
}

// serveStream turns an authorized call into a stream. It reports false if there is no handler for its topic.
func (c *Cluster) serveStream(w http.ResponseWriter, r *http.Request) bool {
	query := r.URL.Query()
	var handle StreamHandler
	if c.cfg.Streams != nil {
		handle = c.cfg.Streams(query.Get("topic"))
	}
	if handle == nil {
		return false
	}
	conn, _, err := http.NewResponseController(w).Hijack() // the caller sends nothing before the response, so nothing is buffered
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Time{})
	if _, err := io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+upgrade+"\r\n\r\n"); err == nil {
		handle(query.Get("from"), &verifiedStream{ReadWriteCloser: conn, cluster: c, state: r.TLS})
	}
	return true
}

// verifiedStream ends a stream whose key has been removed since its handshake.
type verifiedStream struct {
	io.ReadWriteCloser
	cluster  *Cluster
	state    *tls.ConnectionState
	verified *credentials
}

func (s *verifiedStream) Read(b []byte) (int, error) {
	n, err := s.ReadWriteCloser.Read(b)
	if current := s.cluster.credentials.Load(); current != s.verified {
		if err := current.verify(*s.state); err != nil {
			return 0, err
		}
		s.verified = current
	}
	return n, err
}
