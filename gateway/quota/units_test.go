package quota

import (
	"log/slog"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
	"weir/store"
)

func TestCleanupKeepsRecentUnits(t *testing.T) {
	now := time.Date(2026, 6, 15, 0, 0, 0, 0, time.UTC)
	policy := unitsPolicy(7)
	disk := &mapStore{records: map[string]map[[16]byte]store.Record{policy: {
		{1}: {Window: now.AddDate(0, -1, -14).Unix(), Used: 1},
		{2}: {Window: now.AddDate(0, -3, -14).Unix(), Used: 2},
	}}}
	disk.records["former"] = map[[16]byte]store.Record{{1}: {Window: now.AddDate(0, 0, -14).Unix(), Used: 4}}
	k := New(slog.New(slog.DiscardHandler), nil, now.UnixNano())
	k.SaveUnits(7, limiter.Calendar{Period: "month"})
	w := &writer{log: k.log, epoch: k.epoch, counts: &k.counts, ledger: &k.ledger, store: &recordStore{Store: disk}}
	w.active.Store(true)
	w.imported.Store("former", true)
	w.expire(mono.Time(expireEvery), now.Add(expireEvery))
	if got := disk.records[policy]; len(got) != 1 || got[[16]byte{1}].Used != 1 {
		t.Errorf("got %v, want only last month's record", got)
	}
	if len(disk.records["former"]) != 1 {
		t.Error("this month's record of an older version is gone")
	}
}
