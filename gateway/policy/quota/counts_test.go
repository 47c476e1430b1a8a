package quota

import (
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
	"weir/internal/files/store"
	"weir/limiter"
	"weir/limiter/escrow"
)

// fillingStore refuses counts while it is full.
type fillingStore struct {
	*store.Store
	full atomic.Bool
}

func (s *fillingStore) SaveCounts(counts []store.Count, notes map[string][]byte) error {
	if s.full.Load() {
		return errors.New("no space left")
	}
	return s.Store.SaveCounts(counts, notes)
}

func TestCountsWaitForAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, disk := t.TempDir(), new(fillingStore)
		epoch := int64(time.Hour) - int64(mono.Now())
		request := &escrow.Request{Key: escrow.Key{Hi: 1, Lo: 1}, Units: 3, Limit: 10, Now: escrow.Time(time.Hour), Until: escrow.Time(24 * time.Hour)}
		start := func() (*Keeper, *escrow.Table) {
			budget := limiter.NewBudget(1 << 20)
			k, node := New(slog.New(slog.DiscardHandler), budget, epoch), escrow.NewNode(1, budget.ForCounts())
			k.Keep(node)
			err := k.Open(t.Context(), func() (_ Store, err error) {
				disk.Store, err = store.Open(dir)
				return disk, err
			})
			if err == nil {
				_, err = k.Restore(t.Context(), nil, 1<<20)
			}
			if err != nil {
				t.Fatal(err)
			}
			k.Activate()
			return k, node.Table(1, request.Now)
		}
		k, table := start()
		disk.full.Store(true)
		for range 3 { // Each count replaces one that is still waiting.
			table.Take(request, new(escrow.Result))
			time.Sleep(time.Second)
		}
		if why := k.Trouble(mono.Now()); !strings.Contains(why, "no space left") {
			t.Errorf("trouble with a full disk: %q", why)
		}
		disk.full.Store(false)
		time.Sleep(time.Second)
		if err := k.Close(t.Context()); err != nil {
			t.Fatal(err)
		}

		k, table = start()
		defer k.Close(t.Context())
		if used := table.Peek(request).Used; used != 9 {
			t.Errorf("%d units after a restart, want 9", used)
		}
	})
}
