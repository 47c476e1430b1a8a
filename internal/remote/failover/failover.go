// Package failover finds a working server among several, without waiting for one that hangs or giving up on one that is slow.
package failover

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"
)

// headStart is how long an attempt runs before the next one joins it.
const headStart = 400 * time.Millisecond

// First starts attempts 0 to n-1 in order, each when another has failed or the one before has had its head start.
// It returns the number of the first to succeed, or -1 and the distinct errors on one line.
// The other attempts are canceled, and have returned when First does. They may have succeeded too.
func First(ctx context.Context, n int, attempt func(ctx context.Context, i int) error) (int, error) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	errs, ended := make([]error, n), make(chan int, n)
	var reasons []string
	for next, failed := 0, 0; failed < n; next++ {
		if next < n {
			running.Go(func() {
				errs[next] = attempt(ctx, next)
				ended <- next
			})
		}
		select {
		case <-time.After(headStart):
		case i := <-ended:
			if errs[i] == nil {
				return i, nil
			}
			failed++
			reasons = append(reasons, strings.Join(strings.Fields(errs[i].Error()), " "))
		}
	}
	slices.Sort(reasons)
	return -1, errors.New(strings.Join(slices.Compact(reasons), "; "))
}

// Pause waits a moment before a retry, or until ctx ends.
func Pause(ctx context.Context) {
	select {
	case <-time.After(200 * time.Millisecond):
	case <-ctx.Done():
	}
}
