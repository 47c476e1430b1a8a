package receiver

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"testing"
	"time"

	"weir/internal/monitor/alerts"
	"weir/internal/monitor/events/webhook"
)

var batch = []alerts.Alert{{ID: "x", State: alerts.Firing, Condition: alerts.Condition{Kind: "anomaly", Summary: "tenant <!here>"}}}

func TestRequests(t *testing.T) {
	requests := make(chan []byte, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := httputil.DumpRequest(r, true)
		requests <- text
		w.Header().Set("Retry-After", "600")
		w.WriteHeader(http.StatusBadRequest)
	}))
	defer server.Close()
	o := webhook.Options{URL: server.URL + "/prefix/", Key: []byte("key")}
	for want, r := range map[string]alerts.Receiver{`"id":"x-firing"`: Webhook(o, "f"), "POST /prefix/api/v2/alerts ": Alertmanager(o, "f"), "lt;!here": Slack(o, "f")} {
		err := r.Send(t.Context(), batch)
		if got := string(<-requests); !errors.Is(err, alerts.ErrRejected) || !strings.Contains(got, want) || !strings.Contains(got, "Webhook-Signature: v1,") {
			t.Errorf("want %s and a signature, got %v for %s", want, err, got)
		}
		if err := r.Send(t.Context(), batch); len(requests) > 0 || err == nil {
			t.Fatal("Retry-After was ignored")
		}
	}
}

func TestCommand(t *testing.T) {
	t.Setenv("TOKEN", "sesame")
	for _, c := range []struct {
		script, want string
		timeout      time.Duration
	}{
		{`test "$TOKEN$ALERT_STATE" = firing && grep -q anomaly`, "<nil>", time.Minute},
		{"echo no pager >&2; exit 3", "no pager", time.Minute},
		{"sleep 30", "did not finish", 20 * time.Millisecond},
	} {
		var log strings.Builder
		err := Command([]string{"sh", "-c", c.script}, c.timeout, slog.New(slog.NewTextHandler(&log, nil))).Send(t.Context(), batch)
		if got := fmt.Sprint(err, log.String()); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.script, got, c.want)
		}
	}
}
