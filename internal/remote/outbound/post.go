package outbound

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
)

const (
	maxResponse = 64 << 10 // bytes of a body that are read
	maxExcerpt  = 200      // characters of a body in a message
	minSecret   = 4        // shorter values would match ordinary text
	minToken    = 10       // shorter segments of a path are words, not tokens
)

// PostOptions describe an HTTP receiver.
type PostOptions struct {
	URL         string        // a user and password in it become basic authentication
	SecretURL   bool          // the URL's path and query may hold a token
	Header      http.Header   // on every request; the values count as secrets
	TLS         *tls.Config   // nil trusts the system's roots
	Timeout     time.Duration // for one request with its response; 0 means none
	MaxResponse int64         // bytes of a body that are read; 0 means 64 KiB
}

// Poster sends POST requests to one URL. It follows no redirect, which could take the credentials elsewhere.
// Its errors hold no secret. It is safe for concurrent use.
type Poster struct {
	Transport *http.Transport // may be adjusted before the first Post

	transport *Transport
	options   PostOptions
	secrets   *strings.Replacer
}

// NewPoster opens no connection. The poster uses the proxy that the environment names.
func NewPoster(o PostOptions) *Poster {
	p := &Poster{options: o}
	p.Transport = &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		IdleConnTimeout:     time.Minute,
		TLSHandshakeTimeout: o.Timeout,
	}
	p.transport = NewTransport(p.Transport, o.TLS)
	p.options.Header = http.Header{}
	maps.Copy(p.options.Header, o.Header)
	u, err := url.Parse(o.URL)
	if err != nil {
		u = new(url.URL) // Post reports it
	}
	if u.User != nil && p.options.Header.Get("Authorization") == "" {
		password, _ := u.User.Password()
		p.options.Header.Set("Authorization", BasicAuth(u.User.Username(), password))
	}
	p.secrets = redactor(secretsOf(p.options, u))
	return p
}

// BasicAuth returns the value of an Authorization header.
func BasicAuth(username, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(username+":"+password))
}

// secretsOf returns the values that a receiver must not get into a message by repeating them.
func secretsOf(o PostOptions, u *url.URL) (secrets []string) {
	for _, values := range o.Header {
		for _, value := range values {
			scheme, credential, _ := strings.Cut(value, " ")
			secrets = append(secrets, value, credential)
			if login, err := base64.StdEncoding.DecodeString(credential); err == nil && scheme == "Basic" {
				_, password, _ := strings.Cut(string(login), ":")
				secrets = append(secrets, password)
			}
		}
	}
	if !o.SecretURL {
		return secrets
	}
	secrets = append(secrets, u.Path, u.EscapedPath(), u.RawQuery)
	for segment := range strings.SplitSeq(u.Path, "/") {
		if len(segment) >= minToken {
			secrets = append(secrets, segment)
		}
	}
	for _, values := range u.Query() {
		secrets = append(secrets, values...)
	}
	return secrets
}

func redactor(secrets []string) *strings.Replacer {
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // the longest match wins
	var pairs []string
	for _, secret := range secrets {
		if len(secret) >= minSecret {
			pairs = append(pairs, secret, "[redacted]")
		}
	}
	return strings.NewReplacer(pairs...)
}

// Response is a receiver's response, with the start of its body.
type Response struct {
	Status     int
	Header     http.Header // with the trailers
	Body       []byte
	BodyErr    error         // why Body is cut short
	RetryAfter time.Duration // 0 if there is none; the caller bounds it
}

// OK reports whether the status is 2xx.
func (r Response) OK() bool { return r.Status/100 == 2 }

// ConnectError is a failure to connect, so the receiver has seen nothing of the request.
type ConnectError struct{ Err error }

func (e ConnectError) Error() string { return e.Err.Error() }
func (e ConnectError) Unwrap() error { return e.Err }

// Post sends one request with the protocol's header, over which the configured one wins.
// It returns an error only if there is no response.
func (p *Poster) Post(ctx context.Context, header http.Header, body []byte) (Response, error) {
	return p.Call(ctx, http.MethodPost, p.options.URL, header, body)
}

// Call is Post with any method, and another URL of the same receiver.
func (p *Poster) Call(ctx context.Context, method, address string, header http.Header, body []byte) (Response, error) {
	if timeout := p.options.Timeout; timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %v: %w", timeout, context.DeadlineExceeded))
		defer cancel()
	}
	var connecting atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { connecting.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { connecting.Store(false) },
	})
	req, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return Response{}, ConnectError{errors.New("the URL is invalid")} // err would quote it
	}
	req.Header.Set("User-Agent", "weir")
	req.Header["Idempotency-Key"] = nil // not sent; net/http may then retry if an idle connection has just been closed
	maps.Copy(req.Header, header)
	maps.Copy(req.Header, p.options.Header)
	req.Host = cmp.Or(req.Header.Get("Host"), req.Host)
	req.Close = req.Header.Get("Connection") == "close" // Otherwise a server that ignores the header keeps the connection in use.

	resp, err := p.transport.RoundTrip(req)
	if err != nil && connecting.Load() {
		return Response{}, ConnectError{err}
	}
	if err != nil {
		return Response{}, err
	}
	defer resp.Body.Close()
	r := Response{Status: resp.StatusCode, Header: resp.Header, RetryAfter: retryAfter(resp.Header.Get("Retry-After"))}
	r.Body, r.BodyErr = io.ReadAll(io.LimitReader(resp.Body, cmp.Or(p.options.MaxResponse, maxResponse)))
	maps.Copy(r.Header, resp.Trailer)
	return r, nil
}

// Close closes the idle connections. The poster stays usable.
func (p *Poster) Close() { p.transport.CloseIdleConnections() }

// StatusError is a response that is not 2xx.
type StatusError struct {
	Status int
	Reason string // the start of the body
}

func (e StatusError) Error() string {
	text := strings.TrimSpace(fmt.Sprintf("the receiver returned %d %s", e.Status, http.StatusText(e.Status)))
	if e.Reason == "" {
		return text
	}
	return text + ": " + e.Reason
}

// Refusal returns the error for a response that is not 2xx.
func (p *Poster) Refusal(r Response) error {
	return StatusError{Status: r.Status, Reason: p.Excerpt(string(r.Body))}
}

// Excerpt returns the first 200 characters of a receiver's text, on one printable line and without secrets.
func (p *Poster) Excerpt(text string) string { return excerpt(text, p.secrets) }

// Excerpt is [Poster.Excerpt] for the response to any request whose secrets are the values of header.
func Excerpt(text string, header http.Header) string {
	return excerpt(text, redactor(secretsOf(PostOptions{Header: header}, nil)))
}

func excerpt(text string, secrets *strings.Replacer) string {
	text = secrets.Replace(strings.ToValidUTF8(text, ""))
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	line := []rune(strings.Join(words, " "))
	if len(line) > maxExcerpt {
		return string(line[:maxExcerpt]) + "…"
	}
	return string(line)
}

// BlamesBody reports whether a status says that the same request would fail again.
func BlamesBody(status int) bool {
	return status == http.StatusBadRequest ||
		status == http.StatusRequestEntityTooLarge ||
		status == http.StatusUnprocessableEntity
}

func retryAfter(value string) time.Duration {
	if date, err := http.ParseTime(value); err == nil {
		return max(0, time.Until(date))
	}
	seconds, _ := strconv.ParseUint(value, 10, 31) // 0 if it is no number, and the maximum if it is too large
	return time.Duration(seconds) * time.Second
}
