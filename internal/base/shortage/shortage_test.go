package shortage

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
)

func TestLog(t *testing.T) {
	var l Log
	at := func(seconds int) mono.Time { return mono.Time(time.Duration(seconds) * time.Second) }
	l.Note(JSONMemory, at(1), func() string { return "Pool a" })
	l.Note(JSONMemory, at(10), func() string { return "Pool b" })
	l.Note(JSONMemory, at(10), func() string { return "a needless search" })
	got := l.Current(at(24))
	if len(got) != 1 || !strings.Contains(got[0].Summary, "Pool b") || !strings.Contains(got[0].Summary, "json_memory") {
		t.Errorf("14 s after a refusal: got %+v, want pool b and node.json_memory", got)
	}
	if got := l.Current(at(25)); got != nil {
		t.Errorf("15 s after a refusal: got %+v, want nothing", got)
	}
}

func TestReliefEvictsNoMoreThanArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Relief
		r.resumeAt.Store(int64(mono.Now())) // The bubble's clock may be before the process's start.
		evicted := 0
		arrive := func() {
			r.Use(1)
			r.Ask(func() int { evicted += 10; return 10 })
		}
		for range 25 {
			arrive()
		}
		if evicted != 30 || !r.IsUnderWay() {
			t.Errorf("25 arrivals evicted %d (under way: %v), want 30 under way", evicted, r.IsUnderWay())
		}
		time.Sleep(closeTime)
		if r.IsUnderWay() {
			t.Error("an old batch is still under way")
		}
		arrive()
		if evicted != 40 {
			t.Errorf("%d are evicted after a late arrival, want 40", evicted)
		}
	})
}
