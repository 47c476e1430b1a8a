package control

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fullBackend can be read while it refuses records.
type fullBackend struct {
	*backend
	full atomic.Bool
}

func (b *fullBackend) CheckWrite(context.Context) error {
	if b.full.Load() {
		return fmt.Errorf("%w: no space", ErrRefused)
	}
	return nil
}

func (b *fullBackend) Append(ctx context.Context, n uint64, data []byte) error {
	if err := b.CheckWrite(ctx); err != nil {
		return err
	}
	return b.backend.Append(ctx, n, data)
}

func TestHealthFollowsWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &fullBackend{backend: newBackend()}
		s := open(log, "")
		s.Start()
		defer s.Close()
		healthAfter := func(d time.Duration, want error) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			wantErr(t, s.Status().Err, want)
		}
		set(t, s, "a")
		healthAfter(time.Second, nil)

		log.full.Store(true)
		wantErr(t, change(s, map[string]string{"b": "x"}), ErrRefused)
		healthAfter(0, ErrRefused)
		healthAfter(time.Minute, ErrRefused) // although reads succeed
		log.full.Store(false)
		healthAfter(pollEvery, nil)

		log.full.Store(true) // and nobody tries a change
		healthAfter(checkEvery+pollEvery, ErrRefused)
		log.full.Store(false)
		set(t, s, "c")
		healthAfter(0, nil)
	})
}
