package receiver

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"time"

	"weir/alerts"
	"weir/internal/system"
)

// Command runs a program for each message, with the alert as JSON on standard input. The program does not inherit the gateway's
// environment, which may hold secrets.
func Command(argv []string, timeout time.Duration, log *slog.Logger) alerts.Receiver {
	return alerts.Receiver{Batch: 1, Send: func(ctx context.Context, batch []alerts.Alert) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		a, cmd := batch[0], exec.CommandContext(ctx, argv[0], argv[1:]...)
		cmd.Env = []string{"ALERT_ID=" + a.ID, "ALERT_STATE=" + a.State, "ALERT_KIND=" + a.Kind, "ALERT_SEVERITY=" + a.Severity, "ALERT_SUMMARY=" + a.Summary}
		for _, name := range system.BasicEnv {
			if value, ok := os.LookupEnv(name); ok {
				cmd.Env = append(cmd.Env, name+"="+value)
			}
		}
		var stderr tail
		text, _ := json.Marshal(a) // strings and times
		cmd.Stdin, cmd.Stderr = bytes.NewReader(append(text, '\n')), &stderr
		cmd.WaitDelay = 200 * time.Millisecond
		switch err := system.RunInGroup(cmd); {
		case err == nil, errors.Is(err, exec.ErrWaitDelay):
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("the command did not finish within %v", timeout)
		default:
			log.Warn("an alert command failed", "program", argv[0], "stderr", withoutArguments(string(stderr), argv[1:])) // not in the error, which every viewer can read
			return fmt.Errorf("the command failed: %w; the gateway's log has its output", err)
		}
	}}
}

// withoutArguments hides a command's longer arguments in its output, since they may be secrets.
func withoutArguments(output string, arguments []string) string {
	for _, argument := range arguments {
		if len(argument) >= 8 {
			output = strings.ReplaceAll(output, argument, "[redacted]")
		}
	}
	return output
}

// tail keeps the end of what is written to it.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	all := append(*t, p...)
	*t = all[max(0, len(all)-1024):]
	return len(p), nil
}
