// Package systemd speaks the service manager's protocols: socket activation, the file descriptor store, notifications and the
// journal's priorities. Outside systemd, everything here does nothing.
package systemd

import (
	"bytes"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/coreos/go-systemd/v22/journal"
)

// Ready ends a start or a reload. status is the line that systemctl status shows.
func Ready(status string) { notify(daemon.SdNotifyReady, statusField(status)) }

// Status replaces the line that systemctl status shows.
func Status(status string) { notify(statusField(status)) }

// Reloading begins a reload, which Ready ends.
func Reloading() { notify(daemon.SdNotifyReloading, daemon.SdNotifyMonotonicUsec()) }

// Stopping begins the shutdown.
// It also extends the unit's TimeoutStopSec, if that is shorter than within.
func Stopping(within time.Duration) {
	notify(daemon.SdNotifyStopping, statusField("stopping"), "EXTEND_TIMEOUT_USEC="+strconv.FormatInt(within.Microseconds(), 10))
}

func statusField(text string) string { return "STATUS=" + strings.Join(strings.Fields(text), " ") }

func notify(fields ...string) {
	_, _ = daemon.SdNotify(false, strings.Join(fields, "\n")) // systemd reports a service that it doesn't hear from
}

// StdoutIsJournal reports whether standard output goes to the journal.
func StdoutIsJournal() bool {
	is, _ := journal.StdoutIsJournalStream() // then it is not
	return is
}

// WithPriorities returns stderr as it is, unless it goes to the journal. Then each line of a slog handler gets its level as the
// priority, so that journalctl -p finds warnings and errors.
func WithPriorities(stderr io.Writer) io.Writer {
	if is, _ := journal.StderrIsJournalStream(); !is {
		return stderr
	}
	return priorityWriter{stderr}
}

type priorityWriter struct{ to io.Writer }

// priorities holds the prefixes of sd-daemon(3), by the first letter of a level.
var priorities = map[byte]string{'E': "<3>", 'W': "<4>", 'I': "<6>", 'D': "<7>"}

func (w priorityWriter) Write(line []byte) (int, error) {
	_, level, _ := bytes.Cut(line, []byte("level")) // only the time comes before it
	level = bytes.TrimLeft(level, `=":`)
	prefix := ""
	if len(level) > 0 {
		prefix = priorities[level[0]]
	}
	if _, err := w.to.Write(append([]byte(prefix), line...)); err != nil {
		return 0, err
	}
	return len(line), nil
}
