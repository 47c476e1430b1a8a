package influx

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"weir/internal/pemfile"
)

const (
	writeTimeout  = 30 * time.Second
	maxRetryAfter = 300 // seconds
)

// target is a server, with the connections to it.
type target struct {
	Options
	transport *http.Transport // follows no redirect, which would turn a write into a GET
}

func newTarget(o Options) (*target, error) {
	t := &target{o, &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute}}
	if o.CA == "" {
		return t, nil
	}
	data, err := os.ReadFile(o.CA)
	if err != nil {
		return nil, err
	}
	roots, err := pemfile.Certificates(pemfile.File{Name: o.CA, Data: data})
	if err == nil {
		t.transport.TLSClientConfig = &tls.Config{RootCAs: roots.Pool()}
	}
	return t, err
}

// outcome is the result of one write.
type outcome struct {
	err      error
	rejected bool          // the server would refuse the same lines again
	wait     time.Duration // from Retry-After
}

func (t *target) write(ctx context.Context, gzipped []byte) outcome {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, t.URL, bytes.NewReader(gzipped))
	if err != nil {
		return outcome{err: err}
	}
	req.Header = http.Header{"Content-Type": {"text/plain; charset=utf-8"}, "Content-Encoding": {"gzip"}, "User-Agent": {"weir"},
		"Idempotency-Key": nil} // not sent; lets net/http repeat a write if the server has just closed an idle connection
	switch {
	case t.Username != "":
		req.SetBasicAuth(t.Username, t.Password)
	case t.Token != "" && strings.Contains(req.URL.Path, "/api/v3/"):
		req.Header.Set("Authorization", "Bearer "+t.Token)
	case t.Token != "":
		req.Header.Set("Authorization", "Token "+t.Token)
	}
	resp, err := t.transport.RoundTrip(req)
	if err != nil {
		return outcome{err: err}
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 300))
	err = fmt.Errorf("%s answered %d %s", req.URL.Host, resp.StatusCode, bytes.Join(bytes.Fields(bytes.ToValidUTF8(body, nil)), []byte(" ")))
	switch status := resp.StatusCode; {
	case status/100 == 2 && len(body) > 0 && strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html"):
		return outcome{err: fmt.Errorf("%s answered with a web page: check the path in the url", req.URL.Host)}
	case status/100 == 2:
		return outcome{}
	case status/100 == 3, status == http.StatusNotFound:
		return outcome{err: fmt.Errorf("%w: check the url, and that the database or bucket exists", err)}
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return outcome{err: fmt.Errorf("%w: check the token, or the username and password", err)}
	case status == http.StatusBadRequest, status == http.StatusRequestEntityTooLarge, status == http.StatusUnprocessableEntity:
		return outcome{err: err, rejected: true}
	}
	seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
	return outcome{err: err, wait: time.Duration(min(seconds, maxRetryAfter)) * time.Second}
}
