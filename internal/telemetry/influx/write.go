package influx

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"weir/internal/remote/outbound"
)

const (
	writeTimeout  = 30 * time.Second
	maxRetryAfter = 5 * time.Minute
)

// target is a server, with the connections to it.
type target struct {
	Options
	host   string
	poster *outbound.Poster
}

func newTarget(o Options, log *slog.Logger) (*target, error) {
	secure, err := outbound.TLSConfig(outbound.TLSOptions{
		CA:         o.CA,
		Cert:       o.Cert,
		Key:        o.Key,
		ServerName: o.ServerName,
		Log:        log,
	})
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(o.URL)
	if err != nil {
		u = new(url.URL) // each write reports it
	}
	header := http.Header{}
	switch {
	case o.Username != "":
		header.Set("Authorization", outbound.BasicAuth(o.Username, o.Password))
	case o.Token != "" && strings.Contains(u.Path, "/api/v3/"):
		header.Set("Authorization", "Bearer "+o.Token)
	case o.Token != "":
		header.Set("Authorization", "Token "+o.Token)
	}
	maps.Copy(header, o.Header)
	poster := outbound.NewPoster(outbound.PostOptions{URL: o.URL, Header: header, TLS: secure, Timeout: writeTimeout})
	return &target{Options: o, host: u.Host, poster: poster}, nil
}

// outcome is the result of one write.
type outcome struct {
	err      error
	rejected bool          // the server would refuse the same lines again
	wait     time.Duration // from Retry-After
}

func (t *target) write(ctx context.Context, gzipped []byte) outcome {
	header := http.Header{"Content-Type": {"text/plain; charset=utf-8"}, "Content-Encoding": {"gzip"}}
	resp, err := t.poster.Post(ctx, header, gzipped)
	if err != nil {
		return outcome{err: err}
	}
	if resp.OK() {
		if len(resp.Body) > 0 && strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") {
			return outcome{err: fmt.Errorf("%s returned a web page: check the path in the url", t.host)}
		}
		return outcome{}
	}
	err = fmt.Errorf("%s returned %d %s", t.host, resp.Status, t.poster.Excerpt(string(resp.Body)))
	switch {
	case resp.Status/100 == 3, resp.Status == http.StatusNotFound:
		err = fmt.Errorf("%w: check the url, and that the database or bucket exists", err)
	case resp.Status == http.StatusUnauthorized, resp.Status == http.StatusForbidden:
		err = fmt.Errorf("%w: check the token, or the username and password", err)
	}
	return outcome{err: err, rejected: outbound.BlamesBody(resp.Status), wait: min(resp.RetryAfter, maxRetryAfter)}
}
