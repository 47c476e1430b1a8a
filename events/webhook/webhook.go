// Package webhook posts events to a URL, signed as Standard Webhooks describes. Its errors never hold the URL's path, query or user.
package webhook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"weir/internal/event"
)

const (
	lanes         = 8 // requests in flight; events with one key share a lane, which keeps their order
	maxRetryAfter = time.Hour

	// An event that gets 500 is dropped after maxStrikes more of them while other events succeed, or else after maxFailing.
	// Usage is never dropped for a 500, because the receiver may bill by it.
	maxStrikes = 4
	maxFailing = time.Hour
)

// Options configures a Sink.
type Options struct {
	URL     string
	Key     []byte // empty sends no signature
	TLS     *tls.Config
	Timeout time.Duration // of one request
}

// Sink is a webhook's client. Calls of Send must not overlap.
type Sink struct {
	options  Options
	client   *http.Client
	progress map[string]*progress // of the last batch, by id

	mu        sync.Mutex
	accepted  time.Time // when the receiver last took an event
	notBefore time.Time // from Retry-After
}

type progress struct {
	done    bool
	failing time.Time // of the first 500
	strikes int
}

// New returns a sink. It follows no redirects.
func New(o Options) *Sink {
	return &Sink{options: o, client: &http.Client{
		Timeout:       o.Timeout,
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: o.TLS, MaxIdleConnsPerHost: lanes, IdleConnTimeout: 90 * time.Second},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Send posts the events that the previous Send has not settled. It first waits out a Retry-After.
func (s *Sink) Send(ctx context.Context, batch []event.Event, drop func(event.Event, error)) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(s.Wait()):
	}
	var queues [lanes][]event.Event
	known := s.progress
	s.progress = map[string]*progress{}
	for _, e := range batch {
		if s.progress[e.ID] = cmp.Or(known[e.ID], new(progress)); !s.progress[e.ID].done {
			lane := crc32.ChecksumIEEE([]byte(e.Key)) % lanes
			queues[lane] = append(queues[lane], e)
		}
	}
	var errs [lanes]error
	var running sync.WaitGroup
	for lane, queue := range queues {
		running.Go(func() { errs[lane] = s.sendLane(ctx, queue, drop) })
	}
	running.Wait()
	return cmp.Or(errs[:]...)
}

// sendLane goes on after a failure that the event may have caused, and stops at any other.
func (s *Sink) sendLane(ctx context.Context, queue []event.Event, drop func(event.Event, error)) (failed error) {
	for _, e := range queue {
		p := s.progress[e.ID]
		switch status, err := s.Post(ctx, e.ID, event.MediaType, e.JSON()); {
		case err == nil:
			p.done = true
		case Rejects(status), status == http.StatusInternalServerError && e.Type != event.UsageMinute && s.strike(p):
			p.done = true
			drop(e, err)
		case status == http.StatusInternalServerError:
			failed = err
		default:
			return err
		}
	}
	return failed
}

// strike records a 500, and reports whether to give the event up.
func (s *Sink) strike(p *progress) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.failing = cmp.Or(p.failing, time.Now()); !s.accepted.Before(p.failing) {
		p.strikes++
	}
	return p.strikes >= maxStrikes || time.Since(p.failing) >= maxFailing
}

// Rejects reports whether a status blames the body, so that another attempt would fail too.
func Rejects(status int) bool {
	return status == http.StatusBadRequest || status == http.StatusRequestEntityTooLarge || status == http.StatusUnprocessableEntity
}

// Wait returns what is left of the last Retry-After.
func (s *Sink) Wait() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(0, time.Until(s.notBefore))
}

// Post makes one signed request. It is safe for concurrent use.
func (s *Sink) Post(ctx context.Context, id, mediaType string, body []byte) (status int, err error) {
	now := strconv.FormatInt(time.Now().Unix(), 10)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.options.URL, bytes.NewReader(body))
	if err != nil {
		return 0, withoutURL(err)
	}
	req.Header = http.Header{"Content-Type": {mediaType}, "User-Agent": {"weir"}, "Webhook-Id": {id}, "Webhook-Timestamp": {now}}
	if len(s.options.Key) > 0 {
		req.Header.Set("Webhook-Signature", sign(s.options.Key, id, now, body))
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return 0, withoutURL(err)
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // so that the connection can be reused

	s.mu.Lock()
	defer s.mu.Unlock()
	if resp.StatusCode/100 == 2 {
		s.accepted = time.Now()
		return resp.StatusCode, nil
	}
	s.notBefore = time.Now().Add(max(time.Until(s.notBefore), min(retryAfter(resp.Header.Get("Retry-After")), maxRetryAfter)))
	return resp.StatusCode, fmt.Errorf("the receiver answered %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
}

func sign(key []byte, id, timestamp string, body []byte) string {
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, timestamp, body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

func retryAfter(value string) time.Duration {
	if date, err := http.ParseTime(value); err == nil {
		return time.Until(date)
	}
	seconds, _ := strconv.ParseUint(value, 10, 32) // 0 if it is not a number
	return time.Duration(seconds) * time.Second
}

func withoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// Close closes the connections.
func (s *Sink) Close() { s.client.CloseIdleConnections() }
