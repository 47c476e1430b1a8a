package config

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"weir/internal/event"
)

// Events says where events go, beside the log and the admin API.
type Events struct {
	Kafka    Kafka     `yaml:"kafka" doc:"a topic that gets the events"`
	Webhooks []Webhook `yaml:"webhooks" doc:"URLs that get a POST for each event"`
	Quiet    Duration  `yaml:"quiet" default:"1m" min:"2s" max:"24h" doc:"how long a policy must not refuse a customer before the next refusal is a new limit.reached event"`
	Journal  Size      `yaml:"journal" restart:"true" default:"256MiB" min:"1MiB" doc:"disk for events that wait for Kafka or a webhook; when it is full, the oldest are dropped. Needs a restart"`

	QuotaThresholds []Percent `yaml:"quota_thresholds" sparse:"hash" doc:"shares of a customer's quota whose use is a quota.threshold event, such as [80%, 100%]; at most 10; default: none"`
}

// Kafka is a topic and the way to its brokers.
type Kafka struct {
	Brokers     []string `yaml:"brokers" doc:"host:port of one or more brokers; default: no Kafka"`
	Topic       string   `yaml:"topic" default:"weir.events" doc:"must exist, unless the brokers create topics on first use"`
	Types       []string `yaml:"types" doc:"event types to send, such as [limit.reached, breaker.*]; default: all"`
	TLS         bool     `yaml:"tls" doc:"true connects with TLS"`
	CA          string   `yaml:"ca" doc:"PEM file to verify the brokers with; default: the system's roots"`
	Cert        string   `yaml:"cert" doc:"PEM file; with key: the client certificate"`
	Key         string   `yaml:"key" doc:"PEM file"`
	ServerName  string   `yaml:"server_name" sparse:"hash" doc:"the name to send and to verify in the brokers' certificate; default: the host that is dialed"`
	SASL        string   `yaml:"sasl" default:"none" enum:"none,plain,scram-sha-256,scram-sha-512" doc:"how to log in"`
	Username    string   `yaml:"username" doc:"for sasl"`
	Password    Secret   `yaml:"password" doc:"for sasl: ${VAR} or file:/path"`
	Compression string   `yaml:"compression" default:"snappy" enum:"none,gzip,snappy,lz4,zstd" sparse:"hash" doc:"how records are compressed"`
}

// Webhook is an HTTP receiver of events.
type Webhook struct {
	Name           string           `yaml:"name" required:"true" doc:"names the webhook in metrics, and its place in the journal"`
	URL            Secret           `yaml:"url" required:"true" doc:"http:// or https://; never shown, because such URLs often hold a token"`
	Secret         Secret           `yaml:"secret" doc:"signs requests as Standard Webhooks does: a key from weir keygen, or the receiver's whsec_ key; default: no signature"`
	PreviousSecret Secret           `yaml:"previous_secret" sparse:"hash" doc:"adds a second signature, while the receiver changes from this key to secret"`
	Headers        []OutboundHeader `yaml:"headers" sparse:"hash" doc:"sent with every request; at most 32"`
	Types          []string         `yaml:"types" doc:"event types to send; default: all"`
	CA             string           `yaml:"ca" doc:"PEM file to verify the receiver with; default: the system's roots"`
	Cert           string           `yaml:"cert" sparse:"hash" doc:"PEM file; with key: the client certificate"`
	Key            string           `yaml:"key" sparse:"hash" doc:"PEM file"`
	ServerName     string           `yaml:"server_name" sparse:"hash" doc:"the name to send and to verify in the receiver's certificate; default: the host that is dialed"`
	Timeout        Duration         `yaml:"timeout" default:"15s" min:"100ms" max:"5m" doc:"for one attempt"`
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
		k.fault("events.quota_thresholds", "write up to %d shares above 0%%, such as [80%%, 100%%]", maxQuotaThresholds)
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
		k.fault(path+"url", "is not an HTTP URL: write one such as https://hooks.example.com/weir")
	case u.Scheme == "http":
		k.report(path+"url", plainURLProblem(hook.CA, hook.Cert, hook.ServerName))
	}
	const badKey = "is not a key of 16 bytes or more in base64: make one with weir keygen"
	if hook.Secret != "" && len(hook.SigningKey()) < 16 {
		k.fault(path+"secret", badKey)
	}
	switch {
	case hook.PreviousSecret == "":
	case hook.Secret == "":
		k.fault(path+"secret", "is missing: previous_secret only adds a second signature")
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
			problem = fmt.Sprintf("%s has no port: write %s", quote(broker), quote(broker+":9092"))
		}
		k.report(fmt.Sprintf("%sbrokers[%d]", path, i), problem)
	}
	if k.given(path+"topic") && !k.given(path+"brokers") && len(c.Brokers) == 0 {
		k.fault(path+"brokers", `is missing: write a list such as ["kafka-1:9092"], or [] for no Kafka`)
	}
	if !topicForm.MatchString(c.Topic) || c.Topic == "." || c.Topic == ".." {
		k.fault(path+"topic", "%s is not a topic name: write up to 249 letters, digits, _ . -", quote(c.Topic))
	}
	if !c.TLS && (c.CA != "" || c.Cert != "") {
		k.fault(path+"tls", "ca and cert apply only to TLS: write tls: true")
	} else if !c.TLS && c.ServerName != "" {
		k.fault(path+"tls", "server_name applies only to TLS: write tls: true")
	}
	switch {
	case c.SASL == "none" && (c.Username != "" || c.Password != ""):
		k.fault(path+"sasl", "username and password need a mechanism: write plain, scram-sha-256 or scram-sha-512")
	case c.SASL != "none" && (c.Username == "" || c.Password == ""):
		k.fault(path+"sasl", "needs credentials: write both username and password")
	}
	k.checkClientTLS(path, c.CA, c.Cert, c.Key, c.ServerName)
	k.checkEventTypes(path+"types", c.Types)
}

func (k *checker) checkEventTypes(path string, types event.Filter) {
	if err := types.Check(); err != nil {
		k.fault(path, "%v", err)
	}
}
