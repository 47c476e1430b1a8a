package receiver

import (
	"context"
	"encoding/json"
	"log/slog"
	"time"

	"weir/internal/base/program"
	"weir/internal/monitor/alerts"
)

// Command runs a program for each message, with the alert as JSON on standard input. The program does not inherit the gateway's
// environment, which may hold secrets.
func Command(argv []string, timeout time.Duration, log *slog.Logger) alerts.Receiver {
	return alerts.Receiver{Batch: 1, Send: func(ctx context.Context, batch []alerts.Alert) error {
		a := batch[0]
		text, _ := json.Marshal(a) // strings and times
		env := []string{"ALERT_ID=" + a.ID, "ALERT_STATE=" + a.State, "ALERT_KIND=" + a.Kind, "ALERT_SEVERITY=" + a.Severity, "ALERT_SUMMARY=" + a.Summary}
		stderr, err := program.Call{Argv: argv, Env: env, Stdin: append(text, '\n'), Timeout: timeout}.Run(ctx)
		if err != nil {
			log.Warn("an alert command failed", "program", argv[0], "stderr", stderr)
		}
		return err
	}}
}
