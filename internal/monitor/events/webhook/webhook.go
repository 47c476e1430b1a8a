// Package webhook posts events to a URL, signed as Standard Webhooks describes.
// Its errors never hold the URL's path, query or user.
package webhook

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"strconv"
	"sync"
	"time"

	"weir/internal/remote/outbound"
	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
)

const (
	lanes         = 8 // requests in flight; events with one key share a lane, which keeps their order
	maxRetryAfter = time.Hour
	startWithin   = 2 * time.Second // Deliver starts no request later, so that a slow receiver cannot delay new settings
)

// Options configures a Sink.
type Options struct {
	URL         string
	Key         []byte      // empty sends no signature
	PreviousKey []byte      // adds a second signature during a rotation
	Header      http.Header // on every request
	TLS         *tls.Config
	Timeout     time.Duration // of one request
}

// Sink is a webhook's client. Calls of Deliver and Send must not overlap.
type Sink struct {
	options Options
	poster  *outbound.Poster

	mu        sync.Mutex
	notBefore time.Time // from Retry-After
}

// New returns a sink. It follows no redirects.
func New(o Options) *Sink {
	poster := outbound.NewPoster(outbound.PostOptions{
		URL:       o.URL,
		SecretURL: true,
		Header:    o.Header,
		TLS:       o.TLS,
		Timeout:   o.Timeout,
	})
	poster.Transport.MaxIdleConnsPerHost = lanes
	return &Sink{options: o, poster: poster}
}

// Deliver posts each event at most once, and returns what became of each.
func (s *Sink) Deliver(ctx context.Context, batch []event.Event) []sink.Outcome {
	byLane := map[uint32][]int{}
	for i, e := range batch {
		lane := crc32.ChecksumIEEE([]byte(e.Key)) % lanes
		byLane[lane] = append(byLane[lane], i)
	}
	outcomes := make([]sink.Outcome, len(batch))
	var running sync.WaitGroup
	for _, indexes := range byLane {
		running.Go(func() { s.deliverLane(ctx, batch, indexes, outcomes) })
	}
	running.Wait()
	return outcomes
}

// deliverLane goes on with other keys after a refusal, and stops at any other failure.
func (s *Sink) deliverLane(ctx context.Context, batch []event.Event, indexes []int, outcomes []sink.Outcome) {
	start := time.Now()
	refusedKeys := map[string]bool{}
	for _, i := range indexes {
		e := batch[i]
		if refusedKeys[e.Key] {
			continue
		}
		status, err := s.Post(ctx, e.ID, event.MediaType, e.JSON())
		kind := classify(status, err)
		outcomes[i] = sink.Outcome{Kind: kind, Err: err}
		if kind == sink.Refused {
			refusedKeys[e.Key] = true
		} else if kind != sink.Taken {
			return
		}
		if s.Wait() > 0 || time.Since(start) > startWithin {
			return
		}
	}
}

func classify(status int, err error) sink.Kind {
	if err == nil {
		return sink.Taken
	}
	if errors.As(err, new(outbound.ConnectError)) {
		return sink.Unreachable
	}
	switch status {
	case 0, http.StatusRequestTimeout, http.StatusTooManyRequests,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return sink.Failed
	}
	return sink.Refused
}

// Rejects reports whether a status blames the body, so that another attempt would fail too.
func Rejects(status int) bool { return outbound.BlamesBody(status) }

// Wait returns what is left of the last Retry-After.
func (s *Sink) Wait() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(0, time.Until(s.notBefore))
}

// Post makes one signed request. It is safe for concurrent use.
func (s *Sink) Post(ctx context.Context, id, mediaType string, body []byte) (status int, err error) {
	now := strconv.FormatInt(time.Now().Unix(), 10)
	header := http.Header{"Content-Type": {mediaType}, "Webhook-Id": {id}, "Webhook-Timestamp": {now}}
	if len(s.options.Key) > 0 {
		signatures := sign(s.options.Key, id, now, body)
		if len(s.options.PreviousKey) > 0 {
			signatures += " " + sign(s.options.PreviousKey, id, now, body)
		}
		header.Set("Webhook-Signature", signatures)
	}
	resp, err := s.poster.Post(ctx, header, body)
	if err != nil || resp.OK() {
		return resp.Status, err
	}
	pause := min(resp.RetryAfter, maxRetryAfter)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notBefore = time.Now().Add(max(time.Until(s.notBefore), pause))
	return resp.Status, sink.WithRetryAfter(s.poster.Refusal(resp), pause)
}

func sign(key []byte, id, timestamp string, body []byte) string {
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, timestamp, body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// Close closes the connections.
func (s *Sink) Close() { s.poster.Close() }
