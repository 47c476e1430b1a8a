package eventstream

import (
	"fmt"
	"log/slog"

	"weir/internal/config"
	"weir/internal/monitor/events"
	"weir/internal/monitor/events/kafka"
	"weir/internal/monitor/events/webhook"
	"weir/internal/remote/outbound"
)

// kinds has a row for each kind of event sink. It returns the sinks of its kind that the configuration names.
var kinds = []func(*config.Events, *slog.Logger) ([]events.Target, error){
	kafkaTargets,
	webhookTargets,
}

// Targets returns the event sinks that conf names. It reads their TLS files, and opens no connection.
func Targets(conf *config.Config, log *slog.Logger) (all []events.Target, _ error) {
	for _, kind := range kinds {
		targets, err := kind(&conf.Events, log)
		if err != nil {
			return nil, err
		}
		all = append(all, targets...)
	}
	return all, nil
}

func kafkaTargets(conf *config.Events, log *slog.Logger) ([]events.Target, error) {
	c := conf.Kafka
	if len(c.Brokers) == 0 {
		return nil, nil
	}
	o := kafka.Options{
		Brokers:     c.Brokers,
		Topic:       c.Topic,
		SASL:        c.SASL,
		Username:    c.Username,
		Password:    string(c.Password),
		Compression: c.Compression,
		Log:         log,
	}
	if c.TLS {
		secure, err := outbound.TLSConfig(outbound.TLSOptions{
			CA:         c.CA,
			Cert:       c.Cert,
			Key:        c.Key,
			ServerName: c.ServerName,
			Log:        log,
		})
		if err != nil {
			return nil, fmt.Errorf("events.kafka: %w", err)
		}
		o.TLS = secure
	}
	return []events.Target{{Name: "kafka", Sender: kafka.New(o), Types: c.Types, Batch: 1000, Settings: c}}, nil
}

func webhookTargets(conf *config.Events, log *slog.Logger) (all []events.Target, _ error) {
	for _, c := range conf.Webhooks {
		o, err := WebhookOptions(c, log)
		if err != nil {
			return nil, fmt.Errorf("webhook %s: %w", c.Name, err)
		}
		all = append(all, events.Target{
			Name:     "webhook:" + c.Name,
			Sender:   webhook.New(o),
			Types:    c.Types,
			Batch:    100,
			Settings: c,
		})
	}
	return all, nil
}

// WebhookOptions translates a webhook's settings. It reads its TLS files.
func WebhookOptions(c config.Webhook, log *slog.Logger) (webhook.Options, error) {
	secure, err := outbound.TLSConfig(outbound.TLSOptions{
		CA:         c.CA,
		Cert:       c.Cert,
		Key:        c.Key,
		ServerName: c.ServerName,
		Log:        log,
	})
	return webhook.Options{
		URL:         string(c.URL),
		Key:         c.SigningKey(),
		PreviousKey: c.PreviousSigningKey(),
		Header:      config.HTTPHeader(c.Headers),
		TLS:         secure,
		Timeout:     c.Timeout,
	}, err
}
