package config

import (
	"fmt"
	"os/exec"
	"strings"

	"weir/internal/telemetry/finding"
)

// Alerts says when alerts begin and end, and where their messages go.
type Alerts struct {
	Receivers    []Receiver `yaml:"receivers" doc:"where to send alerts. Each receiver is notified once when an alert fires and once when it resolves"`
	After        Duration   `yaml:"after" default:"30s" max:"24h" doc:"how long a problem, such as a pool that is down or a failed reload, must last before an alert fires"`
	ResolveAfter Duration   `yaml:"resolve_after" default:"1m" min:"1s" max:"24h" doc:"how long a problem must stay clear before its alert resolves"`
	Certificate  Duration   `yaml:"certificate" default:"336h" doc:"how long before a certificate expires to fire an alert"`
	FailedShare  Percent    `yaml:"failed_share" default:"5%" sparse:"hash" doc:"a route counts as failing if more than this percentage of its requests or of its clients fail; 100% disables the alert"`
}

// Receiver is a destination of alerts.
type Receiver struct {
	Name           string           `yaml:"name" required:"true" doc:"name that identifies the receiver across reloads and gateways"`
	Type           string           `yaml:"type" default:"webhook" enum:"webhook,alertmanager,slack,command" doc:"receiver type, which determines the message format"`
	URL            Secret           `yaml:"url" doc:"http:// or https:// URL, optionally with user:password@; always redacted"`
	Secret         Secret           `yaml:"secret" doc:"key for signing requests in the Standard Webhooks format. Use a key from weir keygen; default: no signature"`
	PreviousSecret Secret           `yaml:"previous_secret" sparse:"hash" doc:"previous signing key; adds a second signature while you rotate the secret"`
	Headers        []OutboundHeader `yaml:"headers" sparse:"hash" doc:"headers sent with every request; at most 32"`
	Command        []string         `yaml:"command" doc:"program and arguments to run (without a shell) when 'type' is 'command'"`
	Kinds          []string         `yaml:"kinds" doc:"kinds of alerts to send, such as [breaker_open, pool_down]; default: all"`
	CA             string           `yaml:"ca" doc:"CA certificates (PEM file) used to verify the receiver; default: the system roots"`
	Cert           string           `yaml:"cert" sparse:"hash" doc:"client certificate (PEM file); requires the 'key' setting"`
	Key            string           `yaml:"key" sparse:"hash" doc:"private key (PEM file) for the certificate in 'cert'"`
	ServerName     string           `yaml:"server_name" sparse:"hash" doc:"server name to send (SNI) and verify in the receiver's certificate; default: the host being dialed"`
	Timeout        Duration         `yaml:"timeout" default:"15s" min:"100ms" max:"45s" doc:"timeout for each attempt"`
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
			k.fault(path+"command", "a receiver of type %s cannot run a command; set `type: command`", r.Type)
		case r.Type != "command":
			k.checkWebhook(path, r.Hook())
		case r.URL != "" || r.Secret != "" || r.CA != "":
			k.fault(path+"type", "`url`, `secret` and `ca` do not apply to a command receiver: remove them")
		case r.Cert+r.Key+r.ServerName != "" || r.PreviousSecret != "" || len(r.Headers) > 0:
			k.fault(path+"type", "`headers`, `previous_secret`, `cert`, `key` and `server_name` do not apply to a command receiver: remove them")
		case len(r.Command) == 0:
			k.fault(path+"command", "is missing: use a list such as [/usr/local/bin/page, --team, ops]")
		default:
			k.checkProgram(path+"command", r.Command[0])
		}
		for _, kind := range r.Kinds {
			if err := finding.CheckAlertKind(kind); err != nil {
				k.fault(path+"kinds", "%v", err)
			}
		}
	}
}

// checkProgram checks the first item of a command.
func (k *checker) checkProgram(path, program string) {
	if strings.Contains(program, "/") {
		k.c.source.noteNamed(program)
	}
	if _, err := exec.LookPath(program); err != nil && k.c.source.review == nil {
		k.fault(path, "%s is not an executable file: list the program's path first, then each argument as a separate item", quote(program))
	}
}
