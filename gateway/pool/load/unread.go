package load

import (
	"log/slog"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

// unreadFor is how long a signal may be unreadable before the log says so.
const unreadFor = time.Second

// unreadSignals warns of the signals that are on but can't be read, once until they have been read again.
type unreadSignals [shaping.HostMemory + 1]struct {
	since           mono.Time
	failing, warned bool
}

func (u *unreadSignals) check(log *slog.Logger, l shaping.Load, now mono.Time) {
	for signal, part := range l.All() {
		s := &u[signal]
		switch {
		case part.Err == nil:
			s.failing = false
			s.warned = false
		case !s.failing:
			s.failing = true
			s.since = now
		case !s.warned && now.Sub(s.since) > unreadFor:
			s.warned = true
			log.Warn("backpressure.signals."+signal.String()+" cannot be read, ignoring this load signal", "error", part.Err)
		}
	}
}
