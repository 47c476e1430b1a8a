package config

import (
	"encoding/base64"
	"strings"
)

// Events says where events go, beside the log and the admin API.
type Events struct {
	Kafka    Kafka     `yaml:"kafka" doc:"a topic that gets the events"`
	Webhooks []Webhook `yaml:"webhooks" doc:"URLs that get a POST for each event"`
	Quiet    Duration  `yaml:"quiet" default:"1m" min:"2s" max:"24h" doc:"how long a policy must not refuse a payer before the next refusal is a new limit.reached event"`
	Journal  Size      `yaml:"journal" default:"256MiB" min:"1MiB" doc:"disk for events that wait for Kafka or a webhook; when it is full, the oldest are dropped. Needs a restart"`
}

// Kafka is a topic and the way to its brokers.
type Kafka struct {
	Brokers  []string `yaml:"brokers" doc:"host:port of one or more brokers; default: no Kafka"`
	Topic    string   `yaml:"topic" default:"weir.events" doc:"must exist, unless the brokers create topics on first use"`
	Types    []string `yaml:"types" doc:"event types to send, such as [limit.reached, breaker.*]; default: all"`
	TLS      bool     `yaml:"tls" doc:"true connects with TLS"`
	CA       string   `yaml:"ca" doc:"PEM file to verify the brokers with; default: the system's roots"`
	Cert     string   `yaml:"cert" doc:"PEM file; with key: the client certificate"`
	Key      string   `yaml:"key" doc:"PEM file"`
	SASL     string   `yaml:"sasl" default:"none" enum:"none,plain,scram-sha-256,scram-sha-512" doc:"how to log in"`
	Username string   `yaml:"username" doc:"for sasl"`
	Password Secret   `yaml:"password" doc:"for sasl: ${VAR} or file:/path"`
}

// Webhook is an HTTP receiver of events.
type Webhook struct {
	Name    string   `yaml:"name" required:"true" doc:"names the webhook in metrics, and its place in the journal"`
	URL     Secret   `yaml:"url" required:"true" doc:"http:// or https://; never shown, because such URLs often hold a token"`
	Secret  Secret   `yaml:"secret" doc:"signs requests as Standard Webhooks does: a key from weir keygen, or the receiver's whsec_ key; default: no signature"`
	Types   []string `yaml:"types" doc:"event types to send; default: all"`
	CA      string   `yaml:"ca" doc:"PEM file to verify the receiver with; default: the system's roots"`
	Timeout Duration `yaml:"timeout" default:"15s" min:"100ms" max:"5m" doc:"for one attempt"`
}

// SigningKey returns the decoded Secret. It is empty if Secret is missing or invalid.
func (w *Webhook) SigningKey() []byte {
	key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimPrefix(string(w.Secret), "whsec_"), "="))
	if err != nil {
		return nil
	}
	return key
}
