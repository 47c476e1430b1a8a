// Package kafka sends events to a Kafka topic, each once.
//
// The idempotent producer covers retries within one batch. After a start or a failure, the sink cannot know what arrived.
// It then reads the end of the topic, and skips the events that it finds there.
package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"weir/internal/remote/outbound"
	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
)

const (
	timeout     = 30 * time.Second // for producing a batch, and for reading back
	dialTimeout = 10 * time.Second
	retryFor    = 5 * time.Second // before a broker that is away becomes an error
)

// Options configures a Sink.
type Options struct {
	Brokers            []string
	Topic              string
	TLS                *tls.Config // nil for plain TCP
	SASL               string      // plain, scram-sha-256 or scram-sha-512; anything else means none
	Username, Password string
	Compression        string // none, gzip, lz4 or zstd; anything else means snappy
	Log                *slog.Logger
}

// Sink is a producer. It is not safe for concurrent use.
type Sink struct {
	options Options
	client  *kgo.Client     // nil while it is in doubt what the topic has
	settled map[string]bool // ids that are on the topic, and not yet reported as taken
	checked time.Time       // settled covers the events from this time on
	retries *retryLog       // of the current client
}

// New returns a sink. It connects when it first has events.
func New(o Options) *Sink { return &Sink{options: o} }

func (o Options) newClient(more ...kgo.Opt) (*kgo.Client, error) {
	options := append(more, kgo.SeedBrokers(o.Brokers...), kgo.ClientID("weir"), kgo.DisableClientMetrics(),
		kgo.RetryTimeout(time.Second), kgo.MetadataMinAge(time.Second))
	if o.TLS != nil {
		options = append(options, kgo.Dialer(outbound.DialTLS(o.TLS, &net.Dialer{Timeout: dialTimeout})))
	}
	switch login := (scram.Auth{User: o.Username, Pass: o.Password}); o.SASL {
	case "plain":
		options = append(options, kgo.SASL(plain.Auth{User: o.Username, Pass: o.Password}.AsMechanism()))
	case "scram-sha-256":
		options = append(options, kgo.SASL(login.AsSha256Mechanism()))
	case "scram-sha-512":
		options = append(options, kgo.SASL(login.AsSha512Mechanism()))
	}
	return kgo.NewClient(options...)
}

func (o Options) codec() kgo.CompressionCodec {
	switch o.Compression {
	case "none":
		return kgo.NoCompression()
	case "gzip":
		return kgo.GzipCompression()
	case "lz4":
		return kgo.Lz4Compression()
	case "zstd":
		return kgo.ZstdCompression()
	}
	return kgo.SnappyCompression()
}

// Deliver returns what became of each event. One is taken once all in-sync replicas have it.
func (s *Sink) Deliver(ctx context.Context, batch []event.Event) []sink.Outcome {
	outcomes := make([]sink.Outcome, len(batch))
	err := s.connect(ctx, batch)
	if err == nil {
		err = s.produce(ctx, batch...)
	}
	if unacceptable(err) {
		err = s.produceEach(ctx, batch, outcomes)
	}
	if err != nil {
		s.Close()
		err = s.explain(err)
	}
	for i, e := range batch {
		if s.settled[e.ID] {
			outcomes[i] = sink.Outcome{Kind: sink.Taken}
		} else if err != nil {
			outcomes[i] = sink.Outcome{Kind: sink.Unreachable, Err: err}
		}
	}
	for _, e := range batch {
		delete(s.settled, e.ID)
	}
	return outcomes
}

// connect makes sure that there is a client, and that settled covers the batch.
func (s *Sink) connect(ctx context.Context, batch []event.Event) error {
	oldest := slices.MinFunc(batch, func(a, b event.Event) int { return a.Time.Compare(b.Time) })
	if s.client == nil {
		s.retries = new(retryLog)
		client, err := s.options.newClient(
			kgo.WithLogger(s.retries),
			kgo.ProducerLinger(0),
			kgo.RecordDeliveryTimeout(retryFor),
			kgo.ProducerBatchCompression(s.options.codec()),
		)
		if err != nil {
			return err
		}
		s.client = client
		s.settled = map[string]bool{}
	} else if !oldest.Time.Before(s.checked) {
		return nil
	}
	s.checked = oldest.Time
	return s.readBack(ctx, oldest)
}

// produceEach tries each event alone, because one that is unacceptable fails its neighbors too. It records the refusals,
// and skips the events behind them.
func (s *Sink) produceEach(ctx context.Context, batch []event.Event, outcomes []sink.Outcome) error {
	refusedKeys := map[string]bool{}
	for i, e := range batch {
		if refusedKeys[e.Key] {
			continue
		}
		if err := s.produce(ctx, e); unacceptable(err) {
			outcomes[i] = sink.Outcome{Kind: sink.Refused, Err: s.explain(err)}
			refusedKeys[e.Key] = true
		} else if err != nil {
			return err
		}
	}
	return nil
}

func unacceptable(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) || errors.Is(err, kerr.InvalidRecord)
}

// produce writes the events that are not settled.
func (s *Sink) produce(ctx context.Context, batch ...event.Event) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	type result struct {
		id  string
		err error
	}
	results := make(chan result, len(batch))
	sent := 0
	for _, e := range batch {
		if s.settled[e.ID] {
			continue
		}
		sent++
		s.client.Produce(ctx, &kgo.Record{Topic: s.options.Topic, Key: []byte(e.Key), Value: e.JSON(),
			Headers: []kgo.RecordHeader{{Key: "content-type", Value: []byte(event.MediaType)}},
		}, func(_ *kgo.Record, err error) { results <- result{e.ID, err} })
	}
	var refused error
	for sent > 0 {
		select {
		case <-time.After(2 * time.Second): // tell a dead cluster from a slow one
			if err := s.client.Ping(ctx); err != nil {
				return err
			}
		case <-ctx.Done(): // the client itself waits forever for the outcome of a request in flight
			return fmt.Errorf("no acknowledgement from the brokers: %w", ctx.Err())
		case r := <-results:
			if r.err != nil && !unacceptable(r.err) {
				return r.err
			}
			sent--
			s.settled[r.id] = r.err == nil
			refused = cmp.Or(refused, r.err)
		}
	}
	return refused
}

// Close closes the connections.
func (s *Sink) Close() {
	if s.client != nil {
		s.client.Close()
		s.client = nil
	}
}
