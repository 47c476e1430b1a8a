package server_test

import (
	"fmt"
	"strings"
	"testing"

	"weir/internal/telemetry/event"
)

func (*gateway) Events(types event.Filter, limit int) []event.Event {
	return []event.Event{{Subject: fmt.Sprint(types, limit)}}
}

func TestEventsQuery(t *testing.T) {
	for query, want := range map[string]string{
		"": "[] 1000", "limit=5000": "[] 1000", "limit=3&type=usage.*,limit.*&type=config.changed": "[usage.* limit.* config.changed] 3",
		"type=limits": "not an event type", "limit=-1": "whole number", "kind=x": "Supported parameters: type, limit",
	} {
		w := ask(open().Handler(), "GET /api/v1/events?"+query, "")
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%q: got %s, want %s", query, w.Body, want)
		}
	}
}
