package failover

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestFirst(t *testing.T) {
	const dead, hung = -1, time.Hour
	for _, c := range []struct {
		delays []time.Duration
		winner int
		took   time.Duration
	}{
		{[]time.Duration{5, 0}, 0, 5},
		{[]time.Duration{dead, 5}, 1, 5},
		{[]time.Duration{hung, hung, 0}, 2, 2 * headStart},
		{[]time.Duration{time.Minute, hung, dead}, 0, time.Minute},
		{[]time.Duration{dead, dead}, -1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			winner, err := First(t.Context(), len(c.delays), func(ctx context.Context, i int) error {
				if c.delays[i] == dead {
					return errors.New("no\n\troute")
				}
				select {
				case <-time.After(c.delays[i]):
				case <-ctx.Done():
				}
				return ctx.Err()
			})
			if took := time.Since(start); winner != c.winner || took != c.took || winner < 0 && err.Error() != "no route" {
				t.Errorf("%v: got %d, %v after %v", c.delays, winner, err, took)
			}
		})
	}
}
