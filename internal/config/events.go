package config

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"weir/internal/telemetry/event"
)

// Events says where events go, beside the log and the admin API.
type Events struct {
	Kafka    Kafka     `yaml:"kafka" doc:"publishes events to a Kafka topic"`
	Webhooks []Webhook `yaml:"webhooks" doc:"URLs that receive a POST request for each event"`
	Quiet    Duration  `yaml:"quiet" default:"1m" min:"2s" max:"24h" doc:"how long a customer must go without being rejected by a policy before the next rejection emits a new limit.reached event"`
	Journal  Size      `yaml:"journal" restart:"true" default:"256MiB" min:"1MiB" doc:"disk space for events awaiting delivery to Kafka or a webhook; when this space is full, the oldest entries are dropped. Changing this setting requires a restart"`

	QuotaThresholds []Percent `yaml:"quota_thresholds" sparse:"hash" doc:"quota usage percentages that emit a quota.threshold event, such as [80%, 100%]; at most 10; default: none"`
}

// Kafka is a topic and the way to its brokers.
type Kafka struct {
	Brokers     []string `yaml:"brokers" doc:"host:port of one or more brokers; default: no Kafka"`
	Topic       string   `yaml:"topic" default:"weir.events" doc:"topic name; the topic must exist unless the brokers create topics automatically"`
	Types       []string `yaml:"types" doc:"event types to send, such as [limit.reached, breaker.*]; default: all"`
	TLS         bool     `yaml:"tls" doc:"if true, weir connects to the brokers over TLS"`
	CA          string   `yaml:"ca" doc:"CA certificates (PEM file) used to verify the brokers; default: the system roots"`
	Cert        string   `yaml:"cert" doc:"client certificate (PEM file); requires the 'key' setting"`
	Key         string   `yaml:"key" doc:"private key (PEM file) for the certificate in 'cert'"`
	ServerName  string   `yaml:"server_name" sparse:"hash" doc:"server name to send (SNI) and verify in the brokers' certificate; default: the host being dialed"`
	SASL        string   `yaml:"sasl" default:"none" enum:"none,plain,scram-sha-256,scram-sha-512" doc:"SASL authentication mechanism"`
	Username    string   `yaml:"username" doc:"SASL username"`
	Password    Secret   `yaml:"password" doc:"SASL password: ${VAR} or file:/path"`
	Compression string   `yaml:"compression" default:"snappy" enum:"none,gzip,snappy,lz4,zstd" sparse:"hash" doc:"how records are compressed"`
}

// Webhook is an HTTP receiver of events.
type Webhook struct {
	Name           string           `yaml:"name" required:"true" doc:"identifies the webhook in metrics and tracks its position in the journal"`
	URL            Secret           `yaml:"url" required:"true" doc:"http:// or https:// URL; always redacted, because webhook URLs often contain a token"`
	Secret         Secret           `yaml:"secret" doc:"key for signing requests in the Standard Webhooks format. Use a key from weir keygen, or the receiver's whsec_ key; default: no signature"`
	PreviousSecret Secret           `yaml:"previous_secret" sparse:"hash" doc:"previous signing key; adds a second signature while you rotate the secret"`
	Headers        []OutboundHeader `yaml:"headers" sparse:"hash" doc:"headers sent with every request; at most 32"`
	Types          []string         `yaml:"types" doc:"event types to send; default: all"`
	CA             string           `yaml:"ca" doc:"CA certificates (PEM file) used to verify the receiver; default: the system roots"`
	Cert           string           `yaml:"cert" sparse:"hash" doc:"client certificate (PEM file); requires the 'key' setting"`
	Key            string           `yaml:"key" sparse:"hash" doc:"private key (PEM file) for the certificate in 'cert'"`
	ServerName     string           `yaml:"server_name" sparse:"hash" doc:"server name to send (SNI) and verify in the receiver's certificate; default: the host being dialed"`
	Timeout        Duration         `yaml:"timeout" default:"15s" min:"100ms" max:"5m" doc:"timeout for each attempt"`
}

// SigningKey returns the decoded Secret. It is empty if Secret is missing or invalid.
func (w *Webhook) SigningKey() []byte { return signingKey(w.Secret) }

// PreviousSigningKey is SigningKey for PreviousSecret.
func (w *Webhook) PreviousSigningKey() []byte { return signingKey(w.PreviousSecret) }

func signingKey(secret Secret) []byte {
	key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.TrimPrefix(string(secret), "whsec_"), "="))
	if err != nil {
		return nil
	}
	return key
}

var topicForm = regexp.MustCompile(`^[\w.-]{1,249}$`)

// findFiles finds the input files of the event sinks.
func (c *Events) findFiles(find fileFinder) {
	find.tlsFiles("events.kafka.", &c.Kafka.CA, &c.Kafka.Cert, &c.Kafka.Key)
	for i := range c.Webhooks {
		hook := &c.Webhooks[i]
		find.tlsFiles(fmt.Sprintf("events.webhooks[%d].", i), &hook.CA, &hook.Cert, &hook.Key)
	}
}

const maxQuotaThresholds = 10

func (k *checker) checkEvents() {
	if shares := k.c.Events.QuotaThresholds; len(shares) > maxQuotaThresholds || slices.Contains(shares, 0) {
		k.fault("events.quota_thresholds", "list up to %d percentages above 0%%, such as [80%%, 100%%]", maxQuotaThresholds)
	}
	k.checkKafka(&k.c.Events.Kafka)
	hooks := k.c.Events.Webhooks
	k.checkNames("events.webhooks", len(hooks), func(i int) string { return hooks[i].Name })
	for i, hook := range hooks {
		path := fmt.Sprintf("events.webhooks[%d].", i)
		k.checkWebhook(path, hook)
		k.checkEventTypes(path+"types", hook.Types)
	}
}

func (k *checker) checkWebhook(path string, hook Webhook) {
	u, err := url.Parse(string(hook.URL))
	switch {
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "":
		k.fault(path+"url", "is not an HTTP URL: use one such as https://hooks.example.com/weir")
	case u.Scheme == "http":
		k.report(path+"url", plainURLProblem(hook.CA, hook.Cert, hook.ServerName))
	}
	const badKey = "must be a base64-encoded key of at least 16 bytes: generate one with weir keygen"
	if hook.Secret != "" && len(hook.SigningKey()) < 16 {
		k.fault(path+"secret", badKey)
	}
	switch {
	case hook.PreviousSecret == "":
	case hook.Secret == "":
		k.fault(path+"secret", "is missing: previous_secret can be used only together with `secret`")
	case len(hook.PreviousSigningKey()) < 16:
		k.fault(path+"previous_secret", badKey)
	}
	k.checkOutboundHeaders(path, hook.Headers, err == nil && u.User != nil)
	k.checkClientTLS(path, hook.CA, hook.Cert, hook.Key, hook.ServerName)
}

func (k *checker) checkKafka(c *Kafka) {
	const path = "events.kafka."
	for i, broker := range c.Brokers {
		_, problem := parseAddress(broker, true)
		if isHost(broker) && !strings.Contains(broker, ":") {
			problem = fmt.Sprintf("%s has no port: use %s", quote(broker), quote(broker+":9092"))
		}
		k.report(fmt.Sprintf("%sbrokers[%d]", path, i), problem)
	}
	if k.given(path+"topic") && !k.given(path+"brokers") && len(c.Brokers) == 0 {
		k.fault(path+"brokers", `is missing: use a list such as ["kafka-1:9092"], or [] to disable Kafka`)
	}
	if !topicForm.MatchString(c.Topic) || c.Topic == "." || c.Topic == ".." {
		k.fault(path+"topic", "%s is not a valid topic name: use up to 249 letters, digits, underscores, dots or hyphens", quote(c.Topic))
	}
	if !c.TLS && (c.CA != "" || c.Cert != "") {
		k.fault(path+"tls", "`ca` and `cert` apply only to TLS; set `tls: true`")
	} else if !c.TLS && c.ServerName != "" {
		k.fault(path+"tls", "server_name applies only to TLS; set `tls: true`")
	}
	switch {
	case c.SASL == "none" && (c.Username != "" || c.Password != ""):
		k.fault(path+"sasl", "username and password require a SASL mechanism: use plain, scram-sha-256 or scram-sha-512")
	case c.SASL != "none" && (c.Username == "" || c.Password == ""):
		k.fault(path+"sasl", "requires credentials: set both `username` and `password`")
	}
	k.checkClientTLS(path, c.CA, c.Cert, c.Key, c.ServerName)
	k.checkEventTypes(path+"types", c.Types)
}

func (k *checker) checkEventTypes(path string, types event.Filter) {
	if err := types.Check(); err != nil {
		k.fault(path, "%v", err)
	}
}
