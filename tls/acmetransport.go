package tls

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"weir/internal/remote/outbound"
)

const (
	maxAnswer   = 1 << 20          // bytes of an ACME response
	maxPoll     = 5 * time.Second  // between two looks at an order; an authority may ask for more
	callTimeout = 30 * time.Second // for one call to the authority
)

// cancelTransport makes calls until life ends; then calls in flight are cut and further ones fail.
type cancelTransport struct {
	base *outbound.Transport
	life context.Context
}

// RoundTrip reads the whole answer, so that no body outlives the call, and bounds how long its reader is told to wait.
func (t *cancelTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := t.life.Err(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(t.life, cancel)()
	res, err := t.base.RoundTrip(r.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	res.Body.Close()
	if err != nil {
		return nil, err
	}
	res.Body = io.NopCloser(bytes.NewReader(body))
	if s := res.Header.Get("Retry-After"); s != "" && res.StatusCode != http.StatusTooManyRequests {
		if n, err := strconv.Atoi(s); err != nil || n > int(maxPoll/time.Second) {
			res.Header.Set("Retry-After", strconv.Itoa(int(maxPoll/time.Second)))
		}
	}
	return res, nil
}

// backoff says how long the client waits before it repeats a call that the authority could not answer; negative gives up,
// and the keeper tries again later.
func (t *cancelTransport) backoff(n int, _ *http.Request, res *http.Response) time.Duration {
	if n > 4 || res != nil && res.StatusCode == http.StatusTooManyRequests || t.life.Err() != nil {
		return -1
	}
	return min(time.Duration(n)*time.Second, maxPoll)
}
