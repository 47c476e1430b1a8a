package app

import (
	"context"
	"log/slog"
	"sync/atomic"
)

// lateLog is a slog.Handler for a part that starts before the configuration has chosen the log's level and format.
type lateLog struct {
	target *atomic.Pointer[slog.Logger]
	derive func(slog.Handler) slog.Handler // derive adds this handler's attributes and groups to the target.
}

func newLateLog(early *slog.Logger) lateLog {
	l := lateLog{target: new(atomic.Pointer[slog.Logger]), derive: func(h slog.Handler) slog.Handler { return h }}
	l.use(early)
	return l
}

func (l lateLog) logger() *slog.Logger { return slog.New(l) }

// use sends all further records to log.
func (l lateLog) use(log *slog.Logger) { l.target.Store(log) }

// Enabled implements slog.Handler.
func (l lateLog) Enabled(ctx context.Context, level slog.Level) bool {
	return l.target.Load().Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (l lateLog) Handle(ctx context.Context, r slog.Record) error {
	return l.derive(l.target.Load().Handler()).Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (l lateLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return lateLog{target: l.target, derive: func(h slog.Handler) slog.Handler { return l.derive(h).WithAttrs(attrs) }}
}

// WithGroup implements slog.Handler.
func (l lateLog) WithGroup(name string) slog.Handler {
	return lateLog{target: l.target, derive: func(h slog.Handler) slog.Handler { return l.derive(h).WithGroup(name) }}
}
