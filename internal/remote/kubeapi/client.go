package kubeapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/printable"
	"weir/internal/remote/outbound"
)

const (
	maxRefusal = 4 << 10 // bytes that are read of an error response

	connectTimeout = 5 * time.Second
	answerTimeout  = 10 * time.Second // for a response's header
	idleTimeout    = time.Minute
	pingAfter      = 5 * time.Second // of silence on a connection
	pingTimeout    = 10 * time.Second
)

// clients holds the clients that are in use. They belong to the process, so that all its parts share the connections.
var clients = struct {
	sync.Mutex
	byAccess map[Access]*client
}{byAccess: map[Access]*client{}}

// client sends requests to one API server. It is safe for concurrent use.
type client struct {
	Access
	log    *slog.Logger
	users  int         // The mutex of clients guards it.
	isDown atomic.Bool // A follower has logged an outage, so the others don't.

	mu         sync.Mutex
	transport  *outbound.Transport // The first request creates the transport.
	connecting chan struct{}       // The request that dials closes this channel when it connects or fails.
}

// acquireClient returns the client for access. Call release when done.
func acquireClient(access Access, log *slog.Logger) *client {
	clients.Lock()
	defer clients.Unlock()
	c := clients.byAccess[access]
	if c == nil {
		c = &client{Access: access, log: log}
		clients.byAccess[access] = c
	}
	c.users++
	return c
}

// release closes the connection if the caller was the last user.
func (c *client) release() {
	clients.Lock()
	c.users--
	isLast := c.users == 0
	if isLast {
		delete(clients.byAccess, c.Access)
	}
	clients.Unlock()
	if isLast && c.transport != nil {
		c.transport.CloseIdleConnections()
	}
}

// get returns a response with status 200, or an error. It reads the token each time, because Kubernetes rotates it.
func (c *client) get(ctx context.Context, path string) (*http.Response, error) {
	if c.Server == "" {
		return nil, errors.New("this gateway is not running in a pod: set `api_server`, `ca` and `token_file`")
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.Server+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/json")
	request.Header.Set("User-Agent", "weir")
	if c.TokenFile != "" {
		token, err := readLine(c.TokenFile)
		if err != nil && c.isOfPod {
			return nil, fmt.Errorf("reading the service account's token: %w; set automountServiceAccountToken to true in the pod spec", err)
		} else if err != nil {
			return nil, fmt.Errorf("reading the token: %w", err)
		}
		request.Header.Set("Authorization", "Bearer "+token)
	}
	if err := c.prepareTransport(); err != nil {
		return nil, err
	}
	response, err := c.roundTrip(request) // follows no redirect, so the token goes nowhere else
	if err != nil {
		return nil, fmt.Errorf("connecting to the API server %s: %w", c.Server, err)
	}
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		return nil, readRefusal(response)
	}
	return response, nil
}

// roundTrip lets one request connect while the others wait. net/http would dial for each request that finds no connection.
func (c *client) roundTrip(request *http.Request) (*http.Response, error) {
	c.mu.Lock()
	isFirst := c.connecting == nil
	if isFirst {
		c.connecting = make(chan struct{})
	}
	connecting := c.connecting
	c.mu.Unlock()

	if !isFirst {
		select {
		case <-connecting:
		case <-request.Context().Done():
		}
		return c.transport.RoundTrip(request)
	}
	done := sync.OnceFunc(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.connecting = nil
		close(connecting)
	})
	defer done()
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { done() }}
	return c.transport.RoundTrip(request.WithContext(httptrace.WithClientTrace(request.Context(), trace)))
}

func (c *client) prepareTransport() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transport != nil {
		return nil
	}
	secure, err := outbound.TLSConfig(outbound.TLSOptions{CA: c.CA, Cert: c.Cert, Key: c.Key, Log: c.log})
	if err != nil {
		return err
	}
	c.transport = outbound.NewTransport(&http.Transport{
		DialContext:           (&net.Dialer{Timeout: connectTimeout}).DialContext,
		TLSHandshakeTimeout:   connectTimeout,
		ResponseHeaderTimeout: answerTimeout,
		IdleConnTimeout:       idleTimeout,
		ForceAttemptHTTP2:     true,
		// A watch is silent while nothing changes. Only pings tell that from a server that is gone.
		HTTP2: &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
	}, secure)
	return nil
}

// refusal is a response of the API server with a status other than 200.
type refusal struct {
	status  int
	message string
}

func (r *refusal) Error() string {
	return fmt.Sprintf("the API server returned %d (%s)", r.status, r.message)
}

func readRefusal(response *http.Response) error {
	var body struct{ Message string }
	_ = json.NewDecoder(io.LimitReader(response.Body, maxRefusal)).Decode(&body) // a proxy's error has none
	return &refusal{response.StatusCode, printable.Text(cmp.Or(body.Message, http.StatusText(response.StatusCode)))}
}

// statusOf returns the HTTP status of a refusal, or 0 for any other error.
func statusOf(err error) int {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.status
	}
	return 0
}
