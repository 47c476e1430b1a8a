package customers

import (
	"context"
	"iter"
	"slices"
	"testing"
	"time"

	"weir/internal/customer"
	"weir/internal/monitor/events"
	"weir/internal/telemetry/event"
)

func TestEndsAreSentOnceAlthoughTheSenderCrashes(t *testing.T) {
	f := withAcme(t)
	f.issueKey("acme", "1h")
	f.send("POST "+keysPath+"/"+f.issueKey("acme", "1h").ID+"/revoke", "", 200)
	f.send(changeAcme, `{"limits":{"daily":{"limit":5,"until":"1h"}}}`, 200)
	f.events = nil
	backup := f.state().Backup()
	if due := f.newAnnouncer().dueNotices(t.Context(), time.Now()); len(due) > 0 {
		t.Fatalf("%v is due before its time", due)
	}
	f.from.EmitAll = func(_ context.Context, all iter.Seq2[event.Event, events.Data]) {
		for e := range all {
			f.events = append(f.events, e.Type)
		}
	}
	now := time.Now().Add(2 * time.Hour)
	crashed := f.newAnnouncer().sender
	crashed.node = "crashed"
	claimed := crashed.claim(t.Context(), f.newAnnouncer().dueNotices(t.Context(), now), now)

	s := f.newAnnouncer().sender
	due := f.newAnnouncer().dueNotices(t.Context(), now.Add(time.Hour))
	if !slices.EqualFunc(claimed, due, func(a, b Notice) bool { return a.Event.ID == b.Event.ID }) {
		t.Errorf("the events %v have become %v", claimed, due)
	}
	s.send(t.Context(), due, now)
	f.expectEvents()
	s.send(t.Context(), due, now.Add(takeOverAfter))
	f.expectEvents(event.KeyExpired, event.LimitEnded)

	_, err := f.store.Restore(t.Context(), f.ownCommit("restore"), backup)
	must(t, err)
	crashed.send(t.Context(), due, now)
	f.expectEvents()
}

func TestEndedLimitIsDroppedWhenItsEventIsPastDue(t *testing.T) {
	now := time.Now()
	had := []customer.Limit{{Policy: "daily", Until: now.Add(-announceEndsFor)}, {Policy: "rate", Until: now}}
	kept, err := withAcme(t).allowances.withLimits(had, nil, now)
	must(t, err)
	if !slices.Equal(kept, had[1:]) {
		t.Errorf("a change keeps %v, want %v", kept, had[1:])
	}
}

func TestNoticeIsSentOnceUnderBothNamesOfAQuota(t *testing.T) {
	former := NewNotice(event.QuotaThreshold, "acme", "credit")
	renamed := NewNotice(event.QuotaThreshold, "acme", "wallet")
	renamed.FormerKeys = []string{former.Key()}
	for _, order := range [][]Notice{{former, renamed}, {renamed, former}} {
		f := withAcme(t)
		sent := 0
		f.from.EmitAll = func(_ context.Context, all iter.Seq2[event.Event, events.Data]) {
			for range all {
				sent++
			}
		}
		for _, n := range order {
			f.newAnnouncer().sender.send(t.Context(), []Notice{n}, time.Now())
		}
		if sent != 1 {
			t.Errorf("%d events were sent", sent)
		}
	}
}
