package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// Ctl runs a weir command against the gateway, in its directory.
func (w *Weir) Ctl(t *testing.T, command string, code int, want ...string) {
	t.Helper()
	Terminal{t, w.Dir, w.In}.Run("weir "+command+" --admin "+w.Addr("admin"), code, want...)
}

// Output runs a weir command against the gateway, and returns its standard output without the last line break.
func (w *Weir) Output(t *testing.T, command string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	cmd := Terminal{t, w.Dir, w.In}.Command(ctx, "weir "+command+" --admin "+w.Addr("admin"))
	var out, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := w.In.Do(cmd.Run); err != nil {
		t.Fatalf("weir %s: %v\n%s", command, err, &stderr)
	}
	return strings.TrimSuffix(out.String(), "\n")
}

func (w *Weir) StatusShows(text string) func() bool {
	return func() bool {
		_, status := w.Admin("GET", "/api/v1/status", "")
		return strings.Contains(status, text)
	}
}

// StatusSays waits until weir status has, or lacks, a text.
func (w *Weir) StatusSays(text string, want bool, fields ...string) {
	w.T.Helper()
	Eventually(w.T, RenewedWithin, fmt.Sprintf("%q in the status is %v", text, want), func() bool {
		_, body, err := TryFetch(PlainClient, "GET", w.AdminURL("/api/v1/status"), "", fields...)
		return err == nil && strings.Contains(body, text) == want
	})
}

// Headline returns the status's level and headline, and the explanation of its first problem.
func (w *Weir) Headline() string {
	var status struct {
		Level    int
		Headline string
		Problems []struct{ Why string }
	}
	_, body := w.Admin("GET", "/api/v1/status", "")
	NoError(w.T, json.Unmarshal([]byte(body), &status))
	text := fmt.Sprint(status.Level, " ", status.Headline)
	if len(status.Problems) > 0 {
		text += ". " + status.Problems[0].Why
	}
	return text
}

func (w *Weir) AlertsShow(text string) func() bool {
	return func() bool {
		_, view := w.Admin("GET", "/api/v1/alerts", "")
		return strings.Contains(view, text)
	}
}

// Warns waits until the output of weir status has, or lacks, a text.
func (w *Weir) Warns(text string, want bool) {
	w.T.Helper()
	Eventually(w.T, RenewedWithin, fmt.Sprintf("%q in weir status is %v", text, want), func() bool {
		out, _ := exec.Command(Bin, "status", "--admin", w.Addr("admin")).CombinedOutput() // its exit code depends on other problems
		return strings.Contains(string(out), text) == want
	})
}

// AwaitLog waits until the log has a text.
func (w *Weir) AwaitLog(text string) {
	w.T.Helper()
	Eventually(w.T, 10*time.Second, "the log says "+text, func() bool { return strings.Contains(w.Log.String(), text) })
}
