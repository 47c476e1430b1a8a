package alerting

import (
	"fmt"
	"log/slog"

	"weir/internal/app/eventstream"
	"weir/internal/config"
	"weir/internal/monitor/alerts"
	"weir/internal/monitor/alerts/receiver"
)

// Receivers returns the alert receivers that conf names. It reads their TLS files. It opens no connection.
func Receivers(conf *config.Config, log *slog.Logger) (all []alerts.Receiver, _ error) {
	fleet := conf.Node.Name
	if conf.Cluster.Enabled {
		fleet = conf.Cluster.Name
	}
	for _, c := range conf.Alerts.Receivers {
		hook, err := eventstream.WebhookOptions(c.Hook(), log)
		if err != nil {
			return nil, fmt.Errorf("alert receiver %s: %w", c.Name, err)
		}
		var r alerts.Receiver
		switch c.Type {
		case "webhook":
			r = receiver.Webhook(hook, fleet)
		case "alertmanager":
			r = receiver.Alertmanager(hook, fleet)
		case "slack":
			r = receiver.Slack(hook, fleet)
		case "command":
			r = receiver.Command(c.Command, c.Timeout, log)
		}
		r.Name = c.Name
		r.Kinds = c.Kinds
		all = append(all, r)
	}
	return all, nil
}
