// Package receiver writes alerts in the forms that webhooks, Alertmanager, Slack and commands expect.
package receiver

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"strings"
	"time"

	"weir/internal/base/printable"
	"weir/internal/monitor/alerts"
	"weir/internal/monitor/events/webhook"
	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
)

const (
	alertmanagerPath = "/api/v2/alerts"
	validFor         = time.Hour // Alertmanager resolves an alert that is not refreshed for this long
	testValidFor     = 2 * time.Minute
)

func messageID(a alerts.Alert) string { return a.ID + "-" + a.State }

// poster returns a Send function that posts what format makes of a batch.
func poster(o webhook.Options, mediaType string, format func([]alerts.Alert) any) func(context.Context, []alerts.Alert) error {
	hook := webhook.New(o)
	return func(ctx context.Context, batch []alerts.Alert) error {
		defer hook.Close() // messages are too rare to keep a connection
		if wait := hook.Wait(); wait > 0 {
			err := fmt.Errorf("the receiver asked weir to back off for another %s", printable.Duration(wait.Round(time.Second)))
			return sink.WithRetryAfter(err, wait)
		}
		body, _ := json.Marshal(format(batch)) // strings and times
		status, err := hook.Post(ctx, messageID(batch[0]), mediaType, body)
		if webhook.Rejects(status) {
			return fmt.Errorf("%w: %w", alerts.ErrRejected, err)
		}
		return err
	}
}

// Webhook posts a CloudEvent for each message. fleet names the cluster, or the gateway if it runs alone.
func Webhook(o webhook.Options, fleet string) alerts.Receiver {
	return alerts.Receiver{Batch: 1, Send: poster(o, event.MediaType, func(batch []alerts.Alert) any {
		a := batch[0]
		e := event.Event{SpecVersion: "1.0", ID: messageID(a), Source: "/weir/" + url.PathEscape(fleet), Type: "weir.alert." + a.State,
			Subject: a.Kind, Time: a.Began, Key: a.ID, ContentType: "application/json"}
		if e.Data, _ = json.Marshal(a); a.State == alerts.Resolved {
			e.Time = a.Ended
		}
		return e
	})}
}

// Alertmanager posts to API version 2. The labels of an alert are the same from every gateway, so refreshing it notifies no receiver.
// Alertmanager sends reminders by itself, so it gets the silences too.
func Alertmanager(o webhook.Options, fleet string) alerts.Receiver {
	var silence func(context.Context, []alerts.Silence) error
	if u, err := url.Parse(o.URL); err == nil {
		u.Path = strings.TrimSuffix(strings.TrimRight(u.Path, "/"), alertmanagerPath) + alertmanagerPath
		o.URL = u.String()
		silence = newSilenceMirror(o, *u, fleet).sync
	}
	send := poster(o, "application/json", func(batch []alerts.Alert) any {
		var list []map[string]any
		for _, a := range batch {
			labels := a.AllLabels()
			labels["alertname"], labels["fleet"] = "weir_"+a.Kind, fleet
			if a.Kind == alerts.TestKind {
				a.Ended = time.Now().Add(testValidFor)
			} else if a.State == alerts.Firing {
				a.Ended = time.Now().Add(validFor)
			}
			list = append(list, map[string]any{"labels": labels, "startsAt": a.Began, "endsAt": a.Ended,
				"annotations": alerts.Labels{"summary": a.Summary, "gateways": strings.Join(a.Gateways, ", "), "id": a.ID}})
		}
		return list
	})
	return alerts.Receiver{Batch: math.MaxInt, Refresh: 20 * time.Second, Send: send, Silence: silence}
}

// slackEscaper keeps a tenant's name from mentioning people. A zero-width space follows each @.
var slackEscaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "@", "@\u200b")

// Slack posts a line of text for each alert, and at most one message a second.
func Slack(o webhook.Options, fleet string) alerts.Receiver {
	return alerts.Receiver{Batch: 10, Pause: time.Second, Send: poster(o, "application/json", func(batch []alerts.Alert) any {
		var lines []string
		for _, a := range batch {
			state := "FIRING, " + a.Severity
			if a.State == alerts.Resolved {
				state = "RESOLVED after " + printable.Duration(a.Ended.Sub(a.Began).Round(time.Second))
			}
			lines = append(lines, fmt.Sprintf("[%s] %s: %s", state, fleet, a.Summary))
		}
		return map[string]string{"text": slackEscaper.Replace(strings.Join(lines, "\n"))}
	})}
}
