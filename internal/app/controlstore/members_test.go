package controlstore

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/control/raftlog"
)

func TestMemberIsOverdueAfterARestartsTime(t *testing.T) {
	settled := raftlog.Status{Members: []raftlog.Member{{Name: "a", Role: "leader"}}}
	for name, waiting := range map[string]raftlog.Status{
		"it is down":         {Members: []raftlog.Member{{Name: "a", Problem: "not responding"}}},
		"it is joining":      {Members: []raftlog.Member{{Name: "a", Role: "joining"}}},
		"it is leaving":      {Members: []raftlog.Member{{Name: "a", Role: "leaving"}}},
		"it has not started": {Waiting: "waiting for a"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var s Store
			var status atomic.Pointer[raftlog.Status]
			status.Store(&settled)
			go s.watchMembers(t.Context(), func() raftlog.Status { return *status.Load() })
			for i, step := range []struct {
				status  *raftlog.Status
				lasts   time.Duration
				overdue bool
			}{
				{&settled, 10 * time.Minute, false},
				{&waiting, 5 * time.Minute, false},
				{&waiting, time.Second, true},
				{&settled, time.Second, false},
				{&waiting, 5 * time.Minute, false},
			} {
				status.Store(step.status)
				time.Sleep(step.lasts)
				synctest.Wait()
				if got := s.overdue.Load(); got != step.overdue {
					t.Errorf("%s: overdue is %v after step %d", name, got, i)
				}
			}
		})
	}
}
