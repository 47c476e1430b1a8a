package gateway

import (
	"bytes"
	"io"
	"net/http"
	"net/url"

	"weir/gateway/client"
	"weir/gateway/verdict"
	"weir/internal/net/http1"
)

// This file serves POST /api/v1/check on a listener with decide: check. The admin API's own handler answers, so tokens, bodies
// and errors are the same at both addresses.

const checkPath = "/api/v1/check"

// Deciding is what listeners that decide need from outside the request path.
type Deciding struct {
	Check   http.Handler  // authenticates and answers a check
	Unready func() string // why the gateway is not ready, or ""
}

// SetDeciding is called once, before the gateway serves. Without it, checks on a listener get 404.
func (g *Gateway) SetDeciding(d Deciding) { g.deciding = d }

func (g *Gateway) serveCheck(x *exchange) verdict.Verdict {
	r := &x.request
	if v := x.snapshot.AdmitAtListener(r, x.client.Listener.Name); v.Refuses() {
		return v
	}
	if r.NormalPath != checkPath {
		return verdict.Verdict{Reason: verdict.NoRoute, Detail: "this listener serves only POST " + checkPath}
	}
	call := &http.Request{
		Method:        r.Method(),
		URL:           &url.URL{Path: checkPath, RawQuery: r.RawQuery},
		Host:          r.Authority,
		Header:        make(http.Header, len(r.Head.Fields)),
		Body:          io.NopCloser(&bodyReader{client: x.client}),
		ContentLength: x.client.Left(),
		RemoteAddr:    r.Conn.Remote.String(),
	}
	for i := range r.Head.Fields {
		call.Header.Add(string(r.Head.Name(i)), http1.View(r.Head.Value(i)))
	}
	call.Header.Set("Weir-Listener", r.Listener)
	answer := bufferedResponse{header: http.Header{}, status: http.StatusOK}
	g.deciding.Check.ServeHTTP(&answer, call)

	h := x.begin(answer.status)
	delete(answer.header, "Content-Length")
	for name, values := range answer.header {
		for _, value := range values {
			h.Add(name, value)
		}
	}
	return x.reply(h, answer.Bytes())
}

// bodyReader reads a request body on demand, so that none is kept for a client without a token.
type bodyReader struct {
	client *client.Exchange
	piece  []byte
}

func (r *bodyReader) Read(p []byte) (n int, err error) {
	if len(r.piece) == 0 {
		if r.client.Done() {
			return 0, io.EOF
		}
		r.piece, err = r.client.Next()
	}
	n = copy(p, r.piece)
	r.piece = r.piece[n:]
	return n, err
}

// bufferedResponse is an http.ResponseWriter that keeps the response.
type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (b *bufferedResponse) Header() http.Header    { return b.header }
func (b *bufferedResponse) WriteHeader(status int) { b.status = status }
