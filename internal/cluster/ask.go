package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/base/system"
	"weir/internal/cluster/rpc"
)

// MaxCall is the most bytes in a request or a reply.
const MaxCall = 64 << 20

const (
	handshakeTimeout = 5 * time.Second
	idleTimeout      = time.Minute
	dialsAtOnce      = 2 // to one node, well below its maxStreamsIP
)

// After these errors of Ask, no handler has seen the request. After any other, one may have.
var (
	ErrUnreachable = errors.New("the gateway is unreachable")
	ErrNoHandler   = rpc.ErrNoHandler
)

// peerKey holds the peer in a request's context, for dialCall.
type peerKey struct{}

func (c *Cluster) newClient() *http.Transport {
	return &http.Transport{DialTLSContext: c.dialCall, MaxIdleConnsPerHost: 8, IdleConnTimeout: idleTimeout, DisableCompression: true}
}

// Ask sends body to another node's Handler for topic, at most once, and returns the reply. It reuses connections.
// It also tries a node that counts as dead, at its last address.
func (c *Cluster) Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error) {
	req, err := c.newCall(ctx, name, topic, body)
	if err != nil {
		return nil, err
	}
	resp, err := c.client.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return readReply(resp)
}

func (c *Cluster) newCall(ctx context.Context, name, topic string, body []byte) (*http.Request, error) {
	p, known := c.table.find(name)
	switch {
	case !known || p.state == Left:
		return nil, fmt.Errorf("%w: no gateway with this name is in the cluster", ErrUnreachable)
	case len(body) > MaxCall:
		return nil, errTooLarge
	}
	// The host only names a pool of connections. A restart of the peer or a change of keys starts a new pool.
	query := url.Values{"from": {c.cfg.Name}, "to": {name}, "topic": {topic}}
	target := fmt.Sprintf("https://%x-%x/?%s", p.meta.instance, c.credentials.Load().id, query.Encode())
	return http.NewRequestWithContext(context.WithValue(ctx, peerKey{}, &p), http.MethodPost, target, bytes.NewReader(body))
}

func readReply(resp *http.Response) ([]byte, error) {
	switch reply, err := readCall(resp.Body, resp.ContentLength); {
	case err != nil:
		return nil, err
	case resp.StatusCode == http.StatusOK:
		return reply, nil
	case resp.StatusCode == http.StatusNotFound:
		return nil, ErrNoHandler
	case resp.StatusCode == http.StatusMisdirectedRequest:
		return nil, fmt.Errorf("%w: %s", ErrUnreachable, reply)
	default:
		return nil, errors.New(string(reply))
	}
}

var errTooLarge = fmt.Errorf("a message between gateways is larger than %d MiB", MaxCall>>20)

func readCall(r io.Reader, length int64) ([]byte, error) {
	if length < 0 || length > MaxCall {
		return nil, errTooLarge
	}
	b := make([]byte, length)
	_, err := io.ReadFull(r, b)
	return b, err
}

func (c *Cluster) dialCall(ctx context.Context, _, _ string) (net.Conn, error) {
	p := ctx.Value(peerKey{}).(*peer)
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	select {
	case p.dialing <- struct{}{}:
		defer func() { <-p.dialing }()
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %s is not responding", ErrUnreachable, p.address())
	}
	for wait := 10 * time.Millisecond; ; wait *= 2 {
		conn, err := c.transport.DialTimeout(p.address().String(), dialTimeout)
		if err == nil {
			conn, err = c.handshake(ctx, conn.(*stream), tls.Client)
		}
		if err == nil {
			return conn, nil
		}
		// A node hangs up while it has too many handshakes in progress.
		if busy := errors.Is(err, io.EOF) || system.IsReset(err); !busy || wait > 200*time.Millisecond {
			return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
		}
		backoff.Sleep(c.transport.ctx, wait)
	}
}

// handshake authenticates the peer, or closes s. side is tls.Client or tls.Server.
func (c *Cluster) handshake(ctx context.Context, s *stream, side func(net.Conn, *tls.Config) *tls.Conn) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn := side(s, c.credentials.Load().tls)
	if err := conn.HandshakeContext(ctx); err != nil {
		s.Close()
		return nil, err
	}
	c.transport.trust(s)
	return conn, nil
}
