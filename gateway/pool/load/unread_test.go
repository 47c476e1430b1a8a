package load

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

func TestUnreadSignalWarnsOnce(t *testing.T) {
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, nil))
	var unread unreadSignals
	unknown := errors.New("not known here")
	for i, step := range []struct {
		err      error
		warnings int
	}{{unknown, 0}, {nil, 0}, {unknown, 0}, {unknown, 1}, {unknown, 1}, {nil, 1}, {unknown, 1}, {unknown, 2}} {
		var l shaping.Load
		l.Parts[shaping.Memory] = shaping.Part{On: true, Err: step.err}
		unread.check(log, l, mono.Time(time.Duration(i)*2*unreadFor))
		if got := strings.Count(out.String(), "signals.memory cannot be read"); got != step.warnings {
			t.Fatalf("step %d: %d warnings, want %d:\n%s", i, got, step.warnings, &out)
		}
	}
}
