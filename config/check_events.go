package config

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"weir/internal/event"
)

var topicForm = regexp.MustCompile(`^[\w.-]{1,249}$`)

func (k *checker) checkEvents() {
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
	switch u, err := url.Parse(string(hook.URL)); {
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "":
		k.fault(path+"url", "is not an HTTP URL: write one such as https://hooks.example.com/weir")
	case u.Scheme == "http" && hook.CA != "":
		k.fault(path+"url", "an http:// URL does not use ca: write https://")
	}
	if hook.Secret != "" && len(hook.SigningKey()) < 16 {
		k.fault(path+"secret", "is not a key of 16 bytes or more in base64: make one with weir keygen")
	}
	k.checkRoots(path+"ca", hook.CA)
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
	}
	switch {
	case c.SASL == "none" && (c.Username != "" || c.Password != ""):
		k.fault(path+"sasl", "username and password need a mechanism: write plain, scram-sha-256 or scram-sha-512")
	case c.SASL != "none" && (c.Username == "" || c.Password == ""):
		k.fault(path+"sasl", "needs credentials: write both username and password")
	}
	k.checkRoots(path+"ca", c.CA)
	k.checkPair(path+"cert", c.Cert, path+"key", c.Key)
	k.checkEventTypes(path+"types", c.Types)
}

func (k *checker) checkEventTypes(path string, types event.Filter) {
	if err := types.Check(); err != nil {
		k.fault(path, "%v", err)
	}
}
