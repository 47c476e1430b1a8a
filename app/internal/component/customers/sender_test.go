package customers

import (
	"context"
	"iter"
	"slices"
	"testing"
	"time"

	"weir/config"
	"weir/events"
	"weir/gateway/policy"
	"weir/internal/customer"
	"weir/internal/event"
)

func TestEndsAreSentOnceAlthoughTheSenderCrashes(t *testing.T) {
	f := withAcme(t)
	f.issueKey("acme", "1h")
	f.send("POST "+keysPath+"/"+f.issueKey("acme", "1h").ID+"/revoke", "", 200)
	f.send(changeAcme, `{"limits":{"daily":{"limit":5,"until":"1h"}}}`, 200)
	f.events = nil
	backup := f.state().Backup()
	if due := f.notices.dueNotices(t.Context(), time.Now()); len(due) > 0 {
		t.Fatalf("%v is due before its time", due)
	}
	f.from.EmitAll = func(_ context.Context, all iter.Seq2[event.Event, events.Data]) {
		for e := range all {
			f.events = append(f.events, e.Type)
		}
	}
	now := time.Now().Add(2 * time.Hour)
	crashed := f.newSender()
	crashed.node = "crashed"
	claimed := crashed.claim(t.Context(), f.notices.dueNotices(t.Context(), now), now)

	s := f.newSender()
	due := f.notices.dueNotices(t.Context(), now.Add(time.Hour))
	if !slices.EqualFunc(claimed, due, func(a, b notice) bool { return a.event.ID == b.event.ID }) {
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

func TestThresholdIsReachedAtItsUnit(t *testing.T) {
	for _, c := range []struct {
		limit, spentAtTopUp, first int64
		share                      config.Percent
	}{
		{limit: 100, share: 0.07, first: 7},
		{limit: 1, share: 0.8, first: 1},
		{limit: customer.MaxLimit, share: 1, first: customer.MaxLimit},
		{limit: 1100, spentAtTopUp: 1000, share: 0.8, first: 1080},
		{limit: 10, spentAtTopUp: 30, share: 0.8, first: 10},
	} {
		for _, spent := range []int64{c.first - 1, c.first} {
			b := policy.Balance{Limit: c.limit, Spent: spent, Credit: customer.Credit{Checkpoint: customer.Checkpoint{Spent: c.spentAtTopUp}}}
			if got := hasUsed(b, c.share); got != (spent == c.first) {
				t.Errorf("%+v with %d spent: reached is %v", c, spent, got)
			}
		}
	}
}

func TestEndedLimitIsDroppedWhenItsEventIsPastDue(t *testing.T) {
	now := time.Now()
	had := []customer.Limit{{Policy: "daily", Until: now.Add(-announceEndsFor)}, {Policy: "rate", Until: now}}
	kept, err := withAcme(t).withLimits(had, nil, now)
	must(t, err)
	if !slices.Equal(kept, had[1:]) {
		t.Errorf("a change keeps %v, want %v", kept, had[1:])
	}
}

func TestTentativeNoticeNeedsTwoSearchesInARow(t *testing.T) {
	var f noticeFinder
	for i, want := range []int{0, 0, 0, 1} {
		due := []notice{{tentative: true}}
		if i == 1 {
			due = nil
		}
		if got := len(f.confirmed(due)); got != want {
			t.Errorf("search %d confirms %d notices, want %d", i, got, want)
		}
	}
}

func TestThresholdEventHasTheFinalCostsOfEndedRequests(t *testing.T) {
	f := withSettledCredit(t)
	resets := resetLog{state: f.state(), policy: f.allowances.quotas()["credit"].Config()}
	balance := policy.Balance{Limit: 20, Spent: 12 + 12 + 5}
	reserved := policy.Reserved{Running: 5, Ended: 5}
	due := f.notices.thresholdsOf(f.directory.Customer("acme"), balance, reserved, resets, []config.Percent{0.8, 1})
	if len(due) != 1 {
		t.Fatalf("%d events are due, but only 80%% is certain", len(due))
	}
	if data := due[0].data; data["used"] != int64(24) || data["remaining"] != int64(0) {
		t.Errorf("the event has %v, want 24 used and 0 remaining", data)
	}
}

func TestNoticeIsSentOnceUnderBothNamesOfAQuota(t *testing.T) {
	former := newNotice(event.QuotaThreshold, "acme", "credit")
	renamed := newNotice(event.QuotaThreshold, "acme", "wallet")
	renamed.formerKeys = []string{former.key()}
	for _, order := range [][]notice{{former, renamed}, {renamed, former}} {
		f := withAcme(t)
		sent := 0
		f.from.EmitAll = func(_ context.Context, all iter.Seq2[event.Event, events.Data]) {
			for range all {
				sent++
			}
		}
		for _, n := range order {
			f.newSender().send(t.Context(), []notice{n}, time.Now())
		}
		if sent != 1 {
			t.Errorf("%d events were sent", sent)
		}
	}
}
