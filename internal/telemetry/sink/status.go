package sink

import (
	"log/slog"
	"sync"
	"time"

	"weir/internal/telemetry"
)

const logEvery = time.Minute // for each message

// Status is a sink's health and its count of dropped items. It logs failures and recoveries.
// It is safe for concurrent use.
type Status struct {
	name    string
	log     *slog.Logger
	failing string

	mu          sync.Mutex
	err         error
	errLogged   bool
	lastSuccess time.Time
	dropped     uint64
	logged      map[string]time.Time // by message
}

// NewStatus returns the status of a sink that is up. failing is the log message for a failure.
func NewStatus(name string, log *slog.Logger, failing string) *Status {
	return &Status{name: name, log: log, failing: failing, logged: map[string]time.Time{}}
}

// Taken records that the receiver took something.
func (s *Status) Taken() {
	s.mu.Lock()
	s.lastSuccess = time.Now()
	s.mu.Unlock()
	s.Clear()
}

// Clear ends a failure without a success, because the items that failed are gone.
func (s *Status) Clear() {
	s.mu.Lock()
	announce := s.errLogged
	s.err = nil
	s.errLogged = false
	s.mu.Unlock()
	if announce {
		s.log.Info("sink recovered", "sink", s.name)
	}
}

// Failed marks the sink as down.
func (s *Status) Failed(err error) {
	logged := s.Warn(s.failing, "error", err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
	s.errLogged = s.errLogged || logged
}

// Dropped counts items that the receiver will never get.
func (s *Status) Dropped(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropped += uint64(n)
}

// Warn logs a message about the sink, and reports whether it did. Each message is logged at most once a minute.
func (s *Status) Warn(message string, args ...any) bool {
	s.mu.Lock()
	due := time.Since(s.logged[message]) >= logEvery
	if due {
		s.logged[message] = time.Now()
	}
	s.mu.Unlock()
	if due {
		s.log.Warn(message, append([]any{"sink", s.name}, args...)...)
	}
	return due
}

// Err returns why the sink is down, or nil.
func (s *Status) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Stats adds the state of the sink's queue: how many items wait, and since when the oldest does.
func (s *Status) Stats(pending int64, oldest time.Time) telemetry.SinkStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	stats := telemetry.SinkStats{Name: s.name, Pending: pending, Dropped: s.dropped, LastSuccess: s.lastSuccess}
	if pending > 0 && !oldest.IsZero() {
		stats.Lag = max(0, time.Since(oldest))
	}
	if s.err != nil {
		stats.Error = s.err.Error()
	}
	return stats
}
