package config

import (
	"fmt"
	"os/exec"

	"weir/internal/event"
)

// Alerts says when alerts begin and end, and where their messages go.
type Alerts struct {
	Receivers    []Receiver `yaml:"receivers" doc:"each gets one message when an alert begins and one when it ends"`
	After        Duration   `yaml:"after" default:"30s" max:"24h" doc:"how long trouble with a pool, a store or a sink must last before it is an alert"`
	ResolveAfter Duration   `yaml:"resolve_after" default:"1m" min:"1s" max:"24h" doc:"how long the trouble must be gone before its alert ends"`
	Certificate  Duration   `yaml:"certificate" default:"336h" doc:"how long before a certificate expires its alert begins"`
	FailedShare  Percent    `yaml:"failed_share" default:"5%" sparse:"hash" doc:"a route is failing if more than this share of its requests fail; 100% turns that off"`
}

// Receiver is a destination of alerts.
type Receiver struct {
	Name           string           `yaml:"name" required:"true" doc:"identifies the receiver across reloads and gateways"`
	Type           string           `yaml:"type" default:"webhook" enum:"webhook,alertmanager,slack,command" doc:"the form of the messages"`
	URL            Secret           `yaml:"url" doc:"http:// or https://, with user:password@ if needed; never shown"`
	Secret         Secret           `yaml:"secret" doc:"signs requests as Standard Webhooks does: a key from weir keygen; default: no signature"`
	PreviousSecret Secret           `yaml:"previous_secret" sparse:"hash" doc:"adds a second signature, while the receiver changes from this key to secret"`
	Headers        []OutboundHeader `yaml:"headers" sparse:"hash" doc:"sent with every request; at most 32"`
	Command        []string         `yaml:"command" doc:"for type command: a program and its arguments, run without a shell"`
	Kinds          []string         `yaml:"kinds" doc:"kinds of alerts to send, such as [breaker_open, pool_down]; default: all"`
	CA             string           `yaml:"ca" doc:"PEM file to verify the receiver with; default: the system's roots"`
	Cert           string           `yaml:"cert" sparse:"hash" doc:"PEM file; with key: the client certificate"`
	Key            string           `yaml:"key" sparse:"hash" doc:"PEM file"`
	ServerName     string           `yaml:"server_name" sparse:"hash" doc:"the name to send and to verify in the receiver's certificate; default: the host that is dialed"`
	Timeout        Duration         `yaml:"timeout" default:"15s" min:"100ms" max:"45s" doc:"for one attempt"`
}

// Hook returns the receiver's HTTP settings.
func (r *Receiver) Hook() Webhook {
	return Webhook{
		Name:           r.Name,
		URL:            r.URL,
		Secret:         r.Secret,
		PreviousSecret: r.PreviousSecret,
		Headers:        r.Headers,
		CA:             r.CA,
		Cert:           r.Cert,
		Key:            r.Key,
		ServerName:     r.ServerName,
		Timeout:        r.Timeout,
	}
}

func (k *checker) checkAlerts() {
	all := k.c.Alerts.Receivers
	k.checkNames("alerts.receivers", len(all), func(i int) string { return all[i].Name })
	for i, r := range all {
		path := fmt.Sprintf("alerts.receivers[%d].", i)
		switch {
		case r.Type != "command" && len(r.Command) > 0:
			k.fault(path+"command", "a receiver of type %s runs no command: write type: command", r.Type)
		case r.Type != "command":
			k.checkWebhook(path, r.Hook())
		case r.URL != "" || r.Secret != "" || r.CA != "":
			k.fault(path+"type", "a command uses no url, secret or ca: remove them")
		case r.Cert+r.Key+r.ServerName != "" || r.PreviousSecret != "" || len(r.Headers) > 0:
			k.fault(path+"type", "a command uses no headers, previous_secret, cert, key or server_name: remove them")
		case len(r.Command) == 0:
			k.fault(path+"command", "is missing: write a list such as [/usr/local/bin/page, --team, ops]")
		default:
			k.checkProgram(path+"command", r.Command[0])
		}
		for _, kind := range r.Kinds {
			if err := event.CheckAlertKind(kind); err != nil {
				k.fault(path+"kinds", "%v", err)
			}
		}
	}
}

// checkProgram checks the first item of a command.
func (k *checker) checkProgram(path, program string) {
	if _, err := exec.LookPath(program); err != nil {
		k.fault(path, "%s is not an executable file: write the program's path, then each argument as an item of its own", quote(program))
	}
}
