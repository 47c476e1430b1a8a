package kubeapi

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestDenialAfterAnOutageIsLoggedOnlyIfItLasts(t *testing.T) {
	var text strings.Builder
	o := outageLog{client: new(client), log: slog.New(slog.NewTextHandler(&text, nil))}
	now := time.Unix(0, 0)
	f := func(after time.Duration, status, wantWarnings int) {
		t.Helper()
		now = now.Add(after)
		o.failed(&refusal{status: status}, now)
		if got := strings.Count(text.String(), "level=WARN"); got != wantWarnings {
			t.Errorf("after a %d, the log has %d warnings, want %d", status, got, wantWarnings)
		}
	}
	f(0, http.StatusServiceUnavailable, 1)
	f(time.Hour, http.StatusServiceUnavailable, 1)
	f(time.Second, http.StatusForbidden, 1)
	f(restartTime, http.StatusForbidden, 2)
	f(time.Hour, http.StatusForbidden, 2)
	o.ended()
	f(time.Second, http.StatusForbidden, 3)
}
