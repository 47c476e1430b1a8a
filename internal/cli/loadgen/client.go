package loadgen

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"weir/internal/remote/outbound"
)

// target is one URL and the connections to it.
type target struct {
	url, name string // name hides a password
	options   *Options
	client    *fasthttp.HostClient
	drawn     atomic.Uint64 // numbers the requests for population.pick
}

// newTarget takes a URL that has been checked. The target's connections close when ctx ends.
func newTarget(ctx context.Context, text string, o *Options) *target {
	u, _ := url.Parse(text)
	secure, port := u.Scheme == "https", "80"
	if secure {
		port = "443"
	}
	dialer := net.Dialer{Timeout: o.Timeout}
	tlsConfig := o.TLS
	if tlsConfig != nil {
		tlsConfig = outbound.ForHost(tlsConfig, u.Hostname())
	}
	return &target{url: u.String(), name: u.Redacted(), options: o, client: &fasthttp.HostClient{
		Addr: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)), IsTLS: secure, TLSConfig: tlsConfig,
		Name: "weir-load", MaxConns: o.Connections, DisablePathNormalizing: true, ReadBufferSize: 32 << 10,
		MaxIdemponentCallAttempts: 1,
		// Without retries, a request fails on a connection that the server has closed. So the client closes it first.
		MaxIdleConnDuration: time.Second,
		StreamResponseBody:  true,
		// The TLS handshake reads inside the first write, before the request's read deadline is set.
		WriteTimeout: o.Timeout,
		Dial: func(address string) (net.Conn, error) {
			c, err := dialer.DialContext(ctx, "tcp", address)
			if err != nil {
				return nil, err
			}
			return &interruptible{c, context.AfterFunc(ctx, func() { _ = c.Close() })}, nil
		},
	}}
}

// interruptible is a connection that a context closes.
type interruptible struct {
	net.Conn
	detach func() bool
}

func (c *interruptible) Close() error {
	c.detach()
	return c.Conn.Close()
}

// sender sends one request at a time.
type sender struct {
	*target
	request  fasthttp.Request
	response fasthttp.Response
}

func (t *target) newSender() *sender {
	s, o := &sender{target: t}, t.options
	s.request.SetRequestURI(t.url)
	s.request.Header.SetMethod(o.Method)
	s.request.SetTimeout(o.Timeout)
	s.request.SetBodyRaw(o.Body)
	s.request.URI() // parse the URL before a Host header can replace its host
	for name, values := range o.Header {
		s.request.UseHostHeader = s.request.UseHostHeader || strings.EqualFold(name, "Host")
		for _, value := range values {
			s.request.Header.Add(name, value)
		}
	}
	return s
}

// exchange sends a request for out's caller, discards the response's body, and writes the outcome to out.
func (s *sender) exchange(out *sample) {
	out.identify(s.options, s.request.Header.Set)
	err := s.client.Do(&s.request, &s.response)
	if body := s.response.BodyStream(); err == nil && body != nil {
		out.bytes, err = io.Copy(io.Discard, body)
		if err == nil && out.bytes < int64(s.response.Header.ContentLength()) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			s.response.SetConnectionClose()
		}
		_ = s.response.CloseBodyStream() // only releases the connection
	}
	if err != nil {
		out.failure = describe(err)
		return
	}
	out.status = s.response.StatusCode()
	if field := s.response.Header.Peek("Weir-Reason"); len(field) > 0 {
		var rest string
		out.reason, rest, _ = strings.Cut(string(field), ";")
		_, rest, _ = strings.Cut(rest, `policy="`)
		out.refusedBy, _, _ = strings.Cut(rest, `"`)
	}
}

// describe names an error without its ports, so that equal failures count together.
func describe(err error) string {
	var op *net.OpError
	switch {
	case os.IsTimeout(err) || errors.Is(err, fasthttp.ErrTLSHandshakeTimeout):
		return "timeout"
	case errors.Is(err, fasthttp.ErrConnectionClosed) || errors.Is(err, io.ErrUnexpectedEOF):
		return "the server closed the connection"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return err.Error() + " (see --cacert and --insecure)"
	case errors.As(err, &op):
		return op.Err.Error()
	}
	text := err.Error()
	return text[:min(len(text), 160)]
}
