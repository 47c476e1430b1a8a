package gateway

import (
	"bytes"
	"io"
	"net/http"
	"net/url"

	"weir/gateway/verdict"
	"weir/internal/http1"
)

// This file serves POST /api/v1/check on a listener with decide: check. The admin API's own handler answers, so tokens, bodies
// and errors are the same at both addresses.

const (
	checkPath    = "/api/v1/check"
	maxCheckBody = 1 << 20 // as at the admin address
)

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
	body, v := x.readBody(nil, maxCheckBody)
	if v.Refuses() {
		return v
	}
	call := &http.Request{
		Method:        r.Method(),
		URL:           &url.URL{Path: checkPath, RawQuery: r.RawQuery},
		Host:          r.Authority,
		Header:        make(http.Header, len(r.Head.Fields)),
		Body:          io.NopCloser(bytes.NewReader(body)),
		ContentLength: int64(len(body)),
		RemoteAddr:    r.Conn.Remote.String(),
	}
	for i := range r.Head.Fields {
		call.Header.Add(string(r.Head.Name(i)), http1.View(r.Head.Value(i)))
	}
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

// bufferedResponse is an http.ResponseWriter that keeps the response.
type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (b *bufferedResponse) Header() http.Header    { return b.header }
func (b *bufferedResponse) WriteHeader(status int) { b.status = status }
