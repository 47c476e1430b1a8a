package eventstream

import (
	"fmt"
	"log/slog"
	"os"

	"weir/config"
	"weir/events"
	"weir/events/kafka"
	"weir/events/webhook"
	"weir/tls"
)

// Targets returns the event sinks that conf names. It reads their TLS files. It opens no connection.
func Targets(conf *config.Config, log *slog.Logger) (targets []events.Target, err error) {
	withRoots := func(settings any, ca string) any {
		roots, _ := os.ReadFile(ca) // ClientConfig reports a missing file
		return []any{settings, roots}
	}
	if k := conf.Events.Kafka; len(k.Brokers) > 0 {
		o := kafka.Options{Brokers: k.Brokers, Topic: k.Topic, SASL: k.SASL, Username: k.Username, Password: string(k.Password), Log: log}
		if k.TLS {
			if o.TLS, err = tls.ClientConfig(tls.ClientOptions{CA: k.CA, Cert: k.Cert, Key: k.Key, Log: log}); err != nil {
				return nil, fmt.Errorf("events.kafka: %w", err)
			}
			o.TLS.NextProtos = nil
		}
		targets = append(targets, events.Target{Name: "kafka", Sink: kafka.New(o), Types: k.Types, Batch: 1000, Settings: withRoots(k, k.CA)})
	}
	for _, w := range conf.Events.Webhooks {
		o, err := WebhookOptions(w)
		if err != nil {
			return nil, fmt.Errorf("webhook %s: %w", w.Name, err)
		}
		targets = append(targets, events.Target{Name: "webhook:" + w.Name, Sink: webhook.New(o), Types: w.Types, Batch: 100, Settings: withRoots(w, w.CA)})
	}
	return targets, nil
}

// WebhookOptions translates a webhook's settings. It reads its TLS files.
func WebhookOptions(w config.Webhook) (webhook.Options, error) {
	client, err := tls.ClientConfig(tls.ClientOptions{CA: w.CA})
	return webhook.Options{URL: string(w.URL), Key: w.SigningKey(), TLS: client, Timeout: w.Timeout}, err
}
