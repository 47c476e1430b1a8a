package control

import (
	"context"
	"errors"
	"time"

	"weir/internal/base/backoff"
)

// checkEvery is how often a store that takes changes is asked whether it still does.
const checkEvery = 10 * time.Second

// A WriteChecker is a [Log] that can tell whether it would take a record, without adding one.
type WriteChecker interface {
	// CheckWrite returns nil if an Append would succeed, or an error that wraps ErrRefused. Other errors tell nothing.
	CheckWrite(ctx context.Context) error
}

// watchWrites checks the log until the store is closed, so that its health follows without anybody trying a change.
func (s *Store) watchWrites(log WriteChecker) {
	var checked time.Time
	for {
		s.mu.Lock()
		due := s.trouble == nil && (s.refusal != nil || time.Since(checked) >= checkEvery)
		s.mu.Unlock()
		if due {
			ctx, cancel := context.WithTimeout(s.life, readTimeout)
			s.reportWrite(log.CheckWrite(ctx))
			cancel()
			checked = time.Now()
		}
		if !backoff.Sleep(s.life, pollEvery) {
			return
		}
	}
}

// append is Log.Append, and records what the result says about the store's health.
func (s *Store) append(ctx context.Context, n uint64, data []byte) error {
	err := s.log.Append(ctx, n, data)
	s.reportWrite(err)
	return err
}

// reportWrite records whether the store takes changes, and logs when that changes.
func (s *Store) reportWrite(err error) {
	if err != nil && !errors.Is(err, ErrRefused) {
		return // reads tell whether it is away
	}
	s.mu.Lock()
	changed := (err == nil) != (s.refusal == nil)
	s.refusal = err
	if changed && s.trouble == nil {
		s.since = time.Now()
	}
	s.mu.Unlock()
	switch {
	case !changed:
	case err == nil:
		s.options.Log.Info("the control store is accepting changes again")
	default:
		s.options.Log.Error("the control store is refusing changes: requests are still served with the current limits", "error", err)
	}
}
