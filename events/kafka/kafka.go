// Package kafka sends events to a Kafka topic, each once.
//
// The idempotent producer covers retries within one Send. After a start or a failed Send, the sink cannot know what arrived.
// It then reads the end of the topic, and skips the events that it finds there.
package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"weir/internal/event"
)

const (
	timeout  = 30 * time.Second // for producing a batch, and for reading back
	retryFor = 5 * time.Second  // before a broker that is away becomes an error
)

// Options configures a Sink.
type Options struct {
	Brokers            []string
	Topic              string
	TLS                *tls.Config // nil for plain TCP
	SASL               string      // plain, scram-sha-256 or scram-sha-512; anything else means none
	Username, Password string
	Log                *slog.Logger
}

// Sink is a producer. It is not safe for concurrent use.
type Sink struct {
	options Options
	client  *kgo.Client     // nil while it is in doubt what the topic has
	settled map[string]bool // ids that are on the topic
}

// New returns a sink. It connects at the first Send.
func New(o Options) *Sink { return &Sink{options: o} }

func (o Options) newClient(more ...kgo.Opt) (*kgo.Client, error) {
	options := append(more, kgo.SeedBrokers(o.Brokers...), kgo.ClientID("weir"), kgo.DisableClientMetrics(),
		kgo.RetryTimeout(time.Second), kgo.MetadataMinAge(time.Second))
	if o.TLS != nil {
		options = append(options, kgo.DialTLSConfig(o.TLS))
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

// Send returns nil once all in-sync replicas have the batch. It drops only events that the topic can never take.
func (s *Sink) Send(ctx context.Context, batch []event.Event, drop func(event.Event, error)) (err error) {
	defer func() {
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("%w: the broker closed the connection; if it is up, check the TLS and SASL settings", err)
		}
		if err != nil {
			s.Close()
			err = fmt.Errorf("topic %s: %w", s.options.Topic, err)
		}
	}()
	if s.client == nil {
		if s.client, err = s.options.newClient(kgo.ProducerLinger(0), kgo.RecordDeliveryTimeout(retryFor)); err != nil {
			return err
		}
		if err = s.readBack(ctx, batch[0]); err != nil {
			return err
		}
	}
	if err = s.produce(ctx, batch...); unacceptable(err) { // one event fails its neighbors too, so try each alone
		for _, e := range batch {
			if err = s.produce(ctx, e); unacceptable(err) {
				drop(e, err)
			} else if err != nil {
				return err
			}
		}
	} else if err != nil {
		return err
	}
	for _, e := range batch {
		delete(s.settled, e.ID)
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
	results, sent := make(chan result, len(batch)), 0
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
			s.settled[r.id], refused = r.err == nil, cmp.Or(refused, r.err)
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
