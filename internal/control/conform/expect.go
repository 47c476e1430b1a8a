package conform

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"weir/internal/control"
)

// Patience returns a context that ends only when a test hangs.
func Patience(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// Appends checks that record n can be written.
func Appends(t *testing.T, l control.Log, n uint64) {
	t.Helper()
	if err := l.Append(Patience(t), n, []byte("x")); err != nil {
		t.Fatalf("Append(%d) = %v", n, err)
	}
}

// Refuses checks that writing record n gives ErrAway with the reason.
func Refuses(t *testing.T, l control.Log, n uint64, reason string) {
	t.Helper()
	if err := l.Append(Patience(t), n, []byte("x")); !errors.Is(err, control.ErrAway) || !strings.Contains(err.Error(), reason) {
		t.Fatalf("Append(%d) = %v, want ErrAway with %q", n, err, reason)
	}
}

// Doubts checks that writing record n fails without a claim that nothing was written.
func Doubts(ctx context.Context, t *testing.T, l control.Log, n uint64) {
	t.Helper()
	if err := l.Append(ctx, n, []byte("doubt!")); err == nil || errors.Is(err, control.ErrAway) || errors.Is(err, control.ErrBehind) {
		t.Fatalf("Append(%d) = %v, want an open outcome", n, err)
	}
}

// EndsAt checks that the last record is n.
func EndsAt(t *testing.T, l control.Log, n uint64) {
	t.Helper()
	if page, err := l.Read(Patience(t), n); err != nil || page.Last != n || len(page.Records) != int(min(n, 1)) {
		t.Fatalf("Read(%d) = %d records, last %d, %v", n, len(page.Records), page.Last, err)
	}
}

// Wakes checks that Wait blocks until write has added record n, and no longer.
func Wakes(t *testing.T, l control.Log, n uint64, write func()) {
	t.Helper()
	EndsAt(t, l, n-1)
	ctx, woken := Patience(t), make(chan struct{})
	go func() {
		l.Wait(ctx, n-1)
		close(woken)
	}()
	select {
	case <-woken:
		t.Fatal("Wait returned before the write")
	case <-time.After(300 * time.Millisecond):
	}
	write()
	if <-woken; ctx.Err() != nil {
		t.Fatal("Wait missed the write")
	}
}
